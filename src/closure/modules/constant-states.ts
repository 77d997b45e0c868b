import { types } from 'node:util'
import { tryCapture, type CaptureOptions } from '../capture/capture.ts'
import { isInputGlobal, isInputModule } from '../capture/outside-reads.ts'
import { isPlainData } from '../capture/plain-data.ts'
import { isClass } from '../classes/own-class.ts'
import { encodeClosure } from '../closure-codec.ts'
import { inspector } from '../function-inspector.ts'
import { fieldsOf, stateDigest } from '../hidden-state.ts'
import { originOf } from '../program/origins.ts'
import { moduleOfScript, type TopLevelVariable } from '../program/own-modules.ts'
import { valueOf } from '../program/scope-index.ts'
import { MODULE_PATH } from '../syntax/data-files.ts'
import { isObject, ownConstructor } from '../value-shape.ts'
import { ALL_FIELDS, type ExpectedState, type VariableCopy } from '../worker-modules.ts'
import type { PossibleChange } from './module-warnings.ts'
import { Reachability } from './reachability.ts'

/** Sources of values that differ between processes although nobody has changed them. */
const OF_THE_MOMENT = /^(Date|Math|crypto|performance|Temporal)$/

export interface ConstantStates {
  copies: VariableCopy[]
  states: ExpectedState[]
  warnings: string[]
  /** About the copies, which a peer of 0.8.0 ignores. */
  upgradeWarnings: string[]
  /** One of the copies has an evident change. */
  needsFields: boolean
}

/**
 * Decides about the constants that workers make themselves, and that the program may have changed. An instance of the
 * program's own class gets the program's fields, if they are plain data and hold nothing that it has read from
 * outside. Workers compare any other with the program's.
 */
export function constantStates(changes: readonly PossibleChange[], options: CaptureOptions): ConstantStates {
  const copies: VariableCopy[] = []
  const states: ExpectedState[] = []
  const warnings: string[] = []
  const upgradeWarnings: string[] = []
  let needsFields = false
  for (const { variable, place, isHarmless, isEvident } of changes) {
    const { name, module } = variable
    const value = valueOf(variable)?.is
    const isOwn = isOwnInstance(value)
    if (isHarmless && !isOwn) continue
    const { sources, readsOutside } = sourcesOf(variable)
    // Each worker is meant to have its own paths and environment, which may also hold secrets.
    const isPortable = !sources.some(source => source === 'process' || MODULE_PATH.test(source))
    const closure = isOwn && isPortable && !readsOutside ? copyOfFields(value, options) : undefined
    if (closure !== undefined)
      copies.push({ url: module.url, name: name + ALL_FIELDS, isConstant: false, closure })
    if (isHarmless) continue
    const lead = `${place}: workers make their own ${name} (${module.placeOf(variable.start)}) and do not run this line`
    const remedy = `put it into everywhere(() => …), and otherwise set runtimeEnv.modules to 'import'`
    if (closure !== undefined) {
      upgradeWarnings.push(`${lead}, and a peer of 0.8.0 gets no copy; if it changes the value, ${remedy}`)
      needsFields ||= isEvident
      continue
    }
    warnings.push(`${lead}; if it changes the value, ${remedy}`)
    const isComparable = isPortable && !sources.some(source => OF_THE_MOMENT.test(source))
    const digest =
      isComparable && (typeof value === 'object' || isClass(value)) ? stateDigest(value) : undefined
    const reason = `${lead}, and the program's ${name} has changed; if tasks need that change, ${remedy}`
    if (digest !== undefined) states.push({ url: module.url, name, digest, reason })
  }
  return { copies, states, warnings, upgradeWarnings, needsFields }
}

/** The globals and built-in modules that a constant's initializer and its class use, and whether they may read a secret. */
function sourcesOf(variable: TopLevelVariable): { sources: string[]; readsOutside: boolean } {
  const reach = new Reachability()
  reach.markImported(variable)
  const origins = [...reach.mentions.values()].flatMap(
    ({ module, mention }) => originOf(module, mention) ?? [],
  )
  const sources = origins.flatMap(origin => {
    if (origin.kind !== 'global' && origin.kind !== 'builtin') return []
    return origin.name === 'Math' && origin.members[0] !== 'random' ? [] : origin.name
  })
  const readsOutside = origins.some(
    origin =>
      origin.kind === 'package' ||
      (origin.kind === 'global' && isInputGlobal(origin.name)) ||
      (origin.kind === 'builtin' && isInputModule(origin.name)),
  )
  return { sources, readsOutside }
}

/** Whether all its classes are the program's. The fields of others may be shared with closures or native code. */
function isOwnInstance(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || types.isProxy(value)) return false
  const classes: (Function | undefined)[] = []
  for (let each = Object.getPrototypeOf(value); isObject(each); each = Object.getPrototypeOf(each))
    classes.push(ownConstructor(each))
  // The last is `Object`.
  classes.pop()
  const isOwn = (type: Function | undefined): boolean => {
    const location = type && inspector().locate(type)
    return location !== undefined && moduleOfScript(location) !== undefined
  }
  return classes.length > 0 && classes.every(isOwn)
}

function copyOfFields(instance: object, options: CaptureOptions): Uint8Array | undefined {
  const fields = fieldsOf(instance)
  const byKey = new Map(fields)
  // A class and its base may have private fields of the same name. Compilers may keep them in weak maps instead.
  const isComplete = byKey.size === fields.length && fields.some(([key]) => key.startsWith('#'))
  if (!isComplete || !isPlainData(byKey)) return undefined
  const result = tryCapture(byKey, options, () => undefined)
  return 'error' in result ? undefined : encodeClosure(result)
}
