import { isDeepStrictEqual, types } from 'node:util'
import { encodeTemporal, isTemporal } from '../../base/values/temporal.ts'
import { inspector } from '../function-inspector.ts'
import { fieldsOf } from '../hidden-state.ts'
import { isObject } from '../value-shape.ts'
import { ALL_FIELDS, FIELD_SEPARATOR } from '../worker-modules.ts'

/**
 * Gives a top-level variable or a static field the program's value. The object of a constant is changed in place, because values that the
 * module has made may hold on to it.
 * @returns Whether it had another value.
 */
export function refreshVariable(
  variables: object,
  name: string,
  isConstant: boolean,
  copy: unknown,
): boolean {
  if (name.endsWith(ALL_FIELDS) && types.isMap(copy))
    return refreshInstance(Reflect.get(variables, name.slice(0, -ALL_FIELDS.length)), copy)
  if (!Object.hasOwn(variables, name)) return refreshField(variables, name, copy)
  const own: unknown = Reflect.get(variables, name)
  if (isEqual(own, copy)) return false
  if (!isConstant || !isObject(own) || !isObject(copy) || !isRefillable(own, copy)) {
    Reflect.set(variables, name, copy)
    return true
  }
  if (types.isMap(own) && types.isMap(copy)) {
    own.clear()
    for (const [key, value] of copy) own.set(key, value)
  } else if (types.isSet(own) && types.isSet(copy)) {
    own.clear()
    for (const value of copy) own.add(value)
  }
  for (const key of Reflect.ownKeys(own)) if (!Object.hasOwn(copy, key)) Reflect.deleteProperty(own, key)
  for (const key of Reflect.ownKeys(copy)) {
    const [old, wanted] = [own, copy].map(holder => Object.getOwnPropertyDescriptor(holder, key))
    if (!isEqual(old, wanted)) Reflect.defineProperty(own, key, wanted!)
  }
  return true
}

function refreshInstance(instance: object, wanted: ReadonlyMap<unknown, unknown>): boolean {
  const own = new Map(fieldsOf(instance))
  if (isEqual(own, wanted)) return false
  // All are replaced, because they may share objects.
  for (const key of own.keys()) {
    if (key.startsWith('#')) inspector().setPrivateField(instance, key, wanted.get(key))
    else if (!wanted.has(key)) Reflect.deleteProperty(instance, key)
  }
  for (const [key, value] of wanted)
    if (!String(key).startsWith('#')) Reflect.set(instance, String(key), value)
  return true
}

function refreshField(variables: object, name: string, copy: unknown): boolean {
  const type = Object.keys(variables).find(each => name.startsWith(each + FIELD_SEPARATOR))
  if (type === undefined) return false
  const members = name.slice(type.length + 1).split(FIELD_SEPARATOR)
  const key = members.pop()!
  const holder: object = [type, ...members].reduce(
    (outer, member) => Object(Reflect.get(outer, member)),
    variables,
  )
  const own = Object.getOwnPropertyDescriptor(holder, key)
  if (own !== undefined && isEqual(own.value, copy)) return false
  // An assignment would call an inherited setter.
  const enumerable = own?.enumerable ?? true
  return Reflect.defineProperty(holder, key, { value: copy, enumerable, writable: true, configurable: true })
}

/** To Node, all `Temporal` values of a type are equal. */
function isEqual(own: unknown, copy: unknown): boolean {
  return isDeepStrictEqual(own, copy) && isDeepStrictEqual(temporalContent(own), temporalContent(copy))
}

/** Each place that holds a `Temporal` value, with its content. */
function temporalContent(root: unknown): unknown[] {
  const found: unknown[] = []
  // The loop also visits what it adds.
  const holders = new Set<object>([[root]])
  let number = 0
  for (const holder of holders) {
    number++
    const content = types.isMap(holder) ? [...holder].flat() : types.isSet(holder) ? [...holder] : holder
    for (const key of ArrayBuffer.isView(content) ? [] : Reflect.ownKeys(content)) {
      const value: unknown = Object.getOwnPropertyDescriptor(content, key)?.value
      if (isTemporal(value)) found.push(number, key, encodeTemporal(value))
      else if (typeof value === 'object' && value !== null) holders.add(value)
    }
  }
  return found
}

function isRefillable(own: object, copy: object): boolean {
  if (Object.getPrototypeOf(own) !== Object.getPrototypeOf(copy) || !Object.isExtensible(own)) return false
  return /^\[object (Object|Array|Map|Set)\]$/.test(Object.prototype.toString.call(own))
}
