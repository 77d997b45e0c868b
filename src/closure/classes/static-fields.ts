import { orUndefined } from '../../base/fallbacks.ts'
import { addedKeys } from '../capture/own-properties.ts'
import { ownModules, type TopLevelVariable } from '../program/own-modules.ts'
import { functionSource } from '../syntax/function-source.ts'
import { isObject, textOf } from '../value-shape.ts'
import { FIELD_SEPARATOR } from '../worker-modules.ts'
import { treeOf } from './module-tree.ts'
import { mentionsOf } from './variable-mentions.ts'

/** A static field, or a method that was added to a class. Workers assign it as they do a top-level variable. */
export interface StaticField {
  variable: TopLevelVariable
  /** Leads from the module's variables to the value. */
  path: string[]
  value: unknown
}

/** The state of a class that may differ from what its module makes of it on a worker. */
export function staticFieldsOf(variable: TopLevelVariable, type: Function): StaticField[] {
  const source = orUndefined(() => functionSource(textOf(type)))
  const fieldsOf = (holder: unknown, ...members: string[]): StaticField[] =>
    (isObject(holder) ? addedKeys(holder, source) : []).flatMap(key => {
      const descriptor = Object.getOwnPropertyDescriptor(holder, key)
      if (typeof key !== 'string' || key.includes(FIELD_SEPARATOR) || descriptor?.writable !== true) return []
      if (typeof descriptor.value === 'function' && isSetByModule(variable, key)) return []
      const path = [variable.name, ...members, key]
      const field = { ...variable, name: path.join(FIELD_SEPARATOR), isConstant: false }
      return { variable: field, path, value: descriptor.value }
    })
  return [...fieldsOf(type), ...fieldsOf(type.prototype, 'prototype')]
}

/** Whether only a decorator or the top level has put a method there. They do so on workers too. */
function isSetByModule(variable: TopLevelVariable, key: string): boolean {
  const changes = mentionsOf(variable, ownModules()).filter(
    ({ mention, members }) =>
      mention.isChanged && (members.find(member => member !== 'prototype') ?? key) === key,
  )
  if (changes.length === 0) return treeOf(variable.module).decoratedKeys.has(key)
  return changes.every(({ module, mention }) => module === variable.module && mention.depth === 0)
}
