import { types } from 'node:util'
import { copyDate } from '../../base/values/date-remainder.ts'
import { extraNames, hasHiddenProperties, isEnumerable } from './extra-properties.ts'

/**
 * A deep copy that is encoded as the row would be now. Unlike `structuredClone`, it keeps classes and extra properties.
 * Errors, regular expressions and other objects with internal state are not copied.
 */
export function copyRow(row: unknown): unknown {
  return typeof row === 'object' && row !== null ? new RowCopier().copy(row) : row
}

class RowCopier {
  /** The objects copied so far, so that cycles stay cycles. A flat row needs no map. */
  #copies: Map<object, object> | undefined

  copy(value: object): object {
    const known = this.#copies?.get(value)
    if (known !== undefined) return known
    const isPlain = Object.getPrototypeOf(value) === Object.prototype
    if (isPlain) return this.#plain(value)
    const copy = this.#content(value)
    if (copy !== undefined) return this.#withProperties(value, copy, extraNames(value, false))
    if (hasInternalState(value)) return value
    return this.#withProperties(
      value,
      Object.create(Object.getPrototypeOf(value)),
      Object.getOwnPropertyNames(value),
    )
  }

  #plain(value: object): object {
    const copy: Record<string, unknown> = { ...value }
    let count = 0
    for (const name in copy) {
      count += 1
      if (typeof copy[name] === 'object') copy[name] = this.#child(copy[name], value, copy)
    }
    return hasHiddenProperties(value, count)
      ? this.#withProperties(value, copy, extraNames(value, true))
      : copy
  }

  /** Copies a built-in container or a date, without its extra properties. */
  #content(value: object): object | undefined {
    if (Array.isArray(value)) {
      const copy: unknown[] = value.slice()
      for (let i = 0; i < copy.length; i++)
        if (typeof copy[i] === 'object') copy[i] = this.#child(copy[i], value, copy)
      return copy
    }
    if (types.isMap(value)) {
      const copy = new Map()
      for (const [key, item] of value) copy.set(this.#child(key, value, copy), this.#child(item, value, copy))
      return Object.setPrototypeOf(copy, Object.getPrototypeOf(value))
    }
    if (types.isSet(value)) {
      const copy = new Set()
      for (const item of value) copy.add(this.#child(item, value, copy))
      return Object.setPrototypeOf(copy, Object.getPrototypeOf(value))
    }
    if (types.isDate(value)) return Object.setPrototypeOf(copyDate(value), Object.getPrototypeOf(value))
    if (Buffer.isBuffer(value)) return Buffer.from(value)
    if (types.isTypedArray(value) || types.isArrayBuffer(value)) return value.slice(0)
    if (!types.isDataView(value)) return undefined
    return new DataView(value.buffer.slice(value.byteOffset, value.byteOffset + value.byteLength))
  }

  #withProperties(value: object, copy: object, names: readonly string[]): object {
    for (const name of names) {
      Object.defineProperty(copy, name, {
        value: this.#child(Reflect.get(value, name), value, copy),
        enumerable: isEnumerable(value, name),
        writable: true,
        configurable: true,
      })
    }
    return copy
  }

  #child(child: unknown, parent: object, parentCopy: object): unknown {
    if (typeof child !== 'object' || child === null) return child
    this.#copies ??= new Map()
    this.#copies.set(parent, parentCopy)
    return this.copy(child)
  }
}

/** Built-in objects such as promises and URLs have a tag of their own. Only a class's source shows private members. */
function hasInternalState(value: object): boolean {
  if (Object.prototype.toString.call(value) !== '[object Object]') return true
  for (let type: unknown = value.constructor; typeof type === 'function'; type = Object.getPrototypeOf(type))
    if (Function.prototype.toString.call(type).includes('this.#')) return true
  return false
}
