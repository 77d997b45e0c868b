import { orUndefined } from '../../base/fallbacks.ts'
import { addedKeys } from '../capture/own-properties.ts'
import { ownModules, type TopLevelVariable } from '../program/own-modules.ts'
import { functionSource } from '../syntax/function-source.ts'
import { isObject, textOf } from '../value-shape.ts'
import { FIELD_SEPARATOR } from '../worker-modules.ts'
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
  const isPatched = (key: string): boolean =>
    mentionsOf(variable, ownModules()).some(({ module, mention, members }) => {
      const changed = members.find(member => member !== 'prototype') ?? key
      return mention.isChanged && changed === key && (mention.depth > 0 || module !== variable.module)
    })
  const fieldsOf = (holder: unknown, ...members: string[]): StaticField[] =>
    (isObject(holder) ? addedKeys(holder, source) : []).flatMap(key => {
      const descriptor = Object.getOwnPropertyDescriptor(holder, key)
      if (typeof key !== 'string' || key.includes(FIELD_SEPARATOR) || descriptor?.writable !== true) return []
      const isMethod =
        source?.type === 'class'
          ? source.members.some(member => member.key === key)
          : typeof descriptor.value === 'function'
      // Otherwise a decorator or the top level has put it there, and does so on workers too.
      if (isMethod && !isPatched(key)) return []
      const path = [variable.name, ...members, key]
      const field = { ...variable, name: path.join(FIELD_SEPARATOR), isConstant: false }
      return { variable: field, path, value: descriptor.value }
    })
  return [...fieldsOf(type), ...fieldsOf(type.prototype, 'prototype')]
}
