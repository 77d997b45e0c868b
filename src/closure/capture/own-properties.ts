import { types } from 'node:util'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector, type InspectedLocation } from '../function-inspector.ts'
import { accessOf } from '../state/access.ts'
import { functionSource, type FunctionSource } from '../syntax/function-source.ts'
import { isPlainData } from './plain-data.ts'
import { symbolValue } from '../symbol-value.ts'
import { isNativeText, isViewWithProperties, textOf } from '../value-shape.ts'

/** Selects the own properties to serialize: those that constructing the copy does not create. */

type Key = string | symbol

/** Skips non-enumerable properties under unique symbols: code could read them only by capturing the symbol. */
export function ownKeys(value: object): Key[] {
  return Reflect.ownKeys(value).filter(
    key =>
      typeof key === 'string' ||
      symbolValue(key) !== undefined ||
      Object.prototype.propertyIsEnumerable.call(value, key),
  )
}

/** Leaves out the elements of an array or a string, and its length. */
export function namedKeys(value: object): Key[] {
  return ownKeys(value).filter(key => typeof key !== 'string' || !/^(0|[1-9]\d*|length)$/.test(key))
}

/** For dates, URLs and the like. Skips the properties that hold internal state. */
export function keysOfNative(value: object): Key[] {
  return namedKeys(value).filter(
    key => typeof key === 'string' && (key !== 'lastIndex' || !types.isRegExp(value)),
  )
}

export function keysOfView(view: ArrayBufferView): Key[] {
  return isViewWithProperties(view) ? namedKeys(view) : []
}

const BUILTIN_FUNCTION_KEYS: readonly Key[] = ['length', 'name', 'prototype', 'arguments', 'caller']

/** The keys of a function or its prototype that were added or replaced after its definition. */
export function addedKeys(holder: object, source: FunctionSource | undefined): Key[] {
  const isStatic = typeof holder === 'function'
  return ownKeys(holder).filter(key => {
    const { enumerable, ...descriptor } = { ...Object.getOwnPropertyDescriptor(holder, key) }
    if (key === 'prototype' && isStatic) return false
    if (!enumerable && (isStatic ? BUILTIN_FUNCTION_KEYS.includes(key) : key === 'constructor')) return false
    const isInText = (fn: unknown): boolean =>
      typeof fn === 'function' &&
      source?.members.some(
        member =>
          member.isStatic === isStatic && (member.key ?? key) === key && member.text.endsWith(textOf(fn)),
      ) === true
    return !(
      'value' in descriptor ? [descriptor.value] : [descriptor.get, descriptor.set].filter(Boolean)
    ).every(isInText)
  })
}

/** Finds a member of the class body that has since been deleted. */
export function deletedMember(type: Function, { members }: FunctionSource): string | undefined {
  return members.find(
    ({ key, isStatic }) => key !== undefined && !Object.hasOwn(isStatic ? type : type.prototype, key),
  )?.key
}

const PURE_GLOBALS = new Set(
  'undefined NaN Infinity Math Object Array Map Set Number String Boolean JSON Error TypeError RangeError'.split(
    ' ',
  ),
)

/**
 * Whether an accessor is serialized as functions: if they use only `this` and captured data, or if a read or a setter of the
 * program changes state. Any other getter is read once in the program, because it may use local files or throw.
 */
export function isLiveAccessor(get: Function | undefined, set: Function | undefined): boolean {
  if (get === undefined) return set !== undefined && usesOnlyData(set)
  if (hasState(get) || (set !== undefined && [get, set].every(isOfProgram))) return true
  if (!usesOnlyData(get) || !usesOnlyData(set)) return false
  return (
    !/\bthrow\b/.test(textOf(get)) &&
    functionSource(textOf(get))
      .free.uses.values()
      .every(({ assigned }) => !assigned)
  )
}

/** A getter that only fills its cache, as in `return (config ??= load())`, or counts its calls, always gives one value. */
function hasState(get: Function): boolean {
  const source = orUndefined(() => functionSource(textOf(get)))
  if (source === undefined) return false
  const accesses = [...source.free.uses].flatMap(([name, use]) =>
    use.assigned ? accessOf(source, name) : [],
  )
  const changes = accesses.some(({ affects, isCache }) => affects !== 'nothing' && !isCache)
  return changes && !isOfLibrary(inspector().locate(get))
}

function isOfProgram(accessor: Function): boolean {
  return !isNativeText(textOf(accessor)) && !isOfLibrary(inspector().locate(accessor))
}

function isOfLibrary(location: InspectedLocation | undefined): boolean {
  return /^node:|\/node_modules\//.test(location?.url ?? '')
}

function usesOnlyData(accessor: Function | undefined): boolean {
  if (accessor === undefined) return true
  const text = textOf(accessor)
  if (isNativeText(text)) return false
  const { scopes, location } = inspector().inspect(accessor)
  if (isOfLibrary(location)) return false
  try {
    const { uses, obstacle, dynamicImports } = functionSource(text).free
    const isData = (name: string): boolean => {
      const scope = scopes.find(({ variables }) => name in variables)
      return (
        (scope?.type === 'Global' && PURE_GLOBALS.has(name)) ||
        (scope !== undefined && isPlainData(Reflect.get(scope.variables, name)))
      )
    }
    return obstacle === undefined && dynamicImports.length === 0 && uses.keys().every(isData)
  } catch {
    // The source is invalid in strict mode, or a variable is uninitialized.
    return false
  }
}
