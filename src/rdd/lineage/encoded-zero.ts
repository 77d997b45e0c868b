import { ShoalError } from '../../base/errors.ts'
import { orUndefined, succeeds } from '../../base/fallbacks.ts'
import {
  captureTraced,
  checkSerializableClass,
  inspector,
  isNativeText,
  isObject,
  textOf,
} from '../../closure/index.ts'
import { declaredPrototype, encodeRows } from '../../rows/index.ts'
import type { ClassRegistry } from '../plan/class-registry.ts'
import type { LineageFn, UserFunction } from './lineage.ts'
import type { CaptureEnvironment } from './operand.ts'

export type ZeroEnvironment = CaptureEnvironment & { classes: ClassRegistry }

export interface EncodedZero {
  /** One row. */
  bytes: Uint8Array
  /** The ids of the classes that it has instances of. */
  classes: ReadonlySet<string>
}

/**
 * Encodes the zero value of an aggregation. It registers the classes in it, so that the partial results keep them too.
 * @param functions Those that receive the value.
 * @throws VALUE_REFUSED for an instance whose class would be missed
 */
export function encodedZero(
  zero: unknown,
  operator: string,
  functions: readonly UserFunction[],
  { classes, capture }: ZeroEnvironment,
): EncodedZero {
  const encode = (): EncodedZero & { lost: Function[] } => {
    const { result, ids, lost } = classes.encodeWithFound(capture, () => encodeRows([zero]))
    // Another context of this thread may have registered a class, which this one's plans would not carry.
    const foreign = [...ids].filter(id => !classes.classes.some(each => each.id === id))
    lost.push(...foreign.flatMap(id => declaredPrototype(id)?.constructor ?? []))
    return { bytes: result, classes: ids, lost }
  }
  let encoded = encode()
  if (encoded.lost.some(isOfPackage)) {
    // The capture refuses an instance with state outside its fields.
    const options = { ...capture, maxBytes: Infinity, maxNodes: Infinity }
    const { fieldOnlyClasses } = orUndefined(() => captureTraced(zero, options).trace) ?? {}
    for (const type of encoded.lost.filter(isOfPackage))
      if (fieldOnlyClasses?.has(type) === true) succeeds(() => classes.add(type, capture))
    encoded = encode()
  }
  const testsClasses = functions.some(fn => /\binstanceof\b/.test(textOf(fn)))
  const missed = encoded.lost.filter(type => testsClasses || hasMembers(type))
  // The program's class may have been lost only because it uses one of a package.
  const [first = missed[0]] = missed.filter(isOfPackage)
  if (first !== undefined) throw refused(operator, first)
  return encoded
}

/** Marks the function that receives a zero value, so that its jobs carry the classes of the value. */
export function withZero(fn: LineageFn, { classes }: EncodedZero): LineageFn {
  return fn.kind === 'user' ? { ...fn, classes } : fn
}

function isOfPackage(type: Function): boolean {
  return inspector().locate(type)?.url.includes('/node_modules/') === true
}

/** Whether instances inherit anything from it, or from a base class that is not built in. */
function hasMembers(type: Function): boolean {
  for (let at: unknown = type.prototype; isObject(at); at = Object.getPrototypeOf(at)) {
    const owner: unknown = Object.getOwnPropertyDescriptor(at, 'constructor')?.value
    if (typeof owner === 'function' && isNativeText(textOf(owner))) break
    if (Reflect.ownKeys(at).some(key => key !== 'constructor')) return true
  }
  return false
}

function refused(operator: string, type: Function): ShoalError<'VALUE_REFUSED'> {
  const name = type.name || 'a class'
  const remedy =
    !isOfPackage(type) && succeeds(() => checkSerializableClass(type))
      ? `call mesh.registerClass(${name}) first, or use plain data`
      : 'use plain data, and make the instance from the result'
  const reason = `the zero value has an instance of ${name}, which would lose its class in tasks; ${remedy}`
  return new ShoalError('VALUE_REFUSED', { value: 'the zero value', reason }, `${operator}(): ${reason}`)
}
