import { types } from 'node:util'
import { decodeTemporal, encodeTemporal, isTemporal } from './temporal.ts'

/**
 * What a task threw, as JSON text of a bounded length. Other than JSON's own primitives, each value is a pair of a tag and
 * its content.
 */

const DEPTH_MAX = 8
/** A string gets this share of the budget and a list twice that, so that either leaves room for other fields. */
const SHARE_MAX = 1 / 4
const VALUE_CHARS = 8
const OMITTED = '…'
const CLASSES = [TypeError, RangeError, SyntaxError, ReferenceError, EvalError, URIError]
const HIDDEN_KEYS = new Set(['name', 'message', 'stack', 'cause', 'errors'])

/** @param editStack Is applied to the stack of each error. */
export function encodeThrown(
  thrown: unknown,
  charsMax: number,
  editStack = (stack: string) => stack,
): string {
  // Escapes and tags make the text longer than the budget.
  for (let budget = charsMax; ; budget /= 2) {
    const text = JSON.stringify(new Encoder(budget, editStack).value(thrown))
    if (text.length <= charsMax || budget < 1) return text
  }
}

class Encoder {
  readonly #shareChars: number
  readonly #editStack: (stack: string) => string
  readonly #holders: object[] = []
  #leftChars: number

  constructor(budget: number, editStack: (stack: string) => string) {
    this.#leftChars = budget
    this.#shareChars = Math.floor(budget * SHARE_MAX)
    this.#editStack = editStack
  }

  value(value: unknown): unknown {
    this.#leftChars -= VALUE_CHARS
    if (typeof value === 'string') return this.#text(value)
    if (typeof value === 'bigint') return ['bigint', this.#text(String(value))]
    if (typeof value === 'number') return Number.isFinite(value) ? value : ['number', String(value)]
    if (typeof value === 'boolean' || value === null) return value
    if (typeof value !== 'object') return ['undefined']
    if (this.#holders.includes(value) || this.#holders.length === DEPTH_MAX) return OMITTED
    this.#holders.push(value)
    try {
      return this.#object(value)
    } catch {
      // A getter or a proxy has thrown.
      return OMITTED
    } finally {
      this.#holders.pop()
    }
  }

  #object(value: object): unknown {
    if (types.isDate(value)) return ['date', String(value.getTime())]
    if (isTemporal(value)) return ['temporal', encodeTemporal(value)]
    if (value instanceof Error || types.isNativeError(value)) return ['error', this.#errorFields(value)]
    if (Array.isArray(value)) return ['array', this.#items(value)]
    // An instance, such as the client that pg attaches to errors, may be huge and hold passwords.
    const proto: object | null = Object.getPrototypeOf(value)
    const isData = proto === null || proto === Object.prototype || this.#holders.length === 1
    return isData ? ['object', this.#fields(value, Object.keys(value))] : `[${proto.constructor.name}]`
  }

  #errorFields(error: Error): unknown[] {
    const keys = new Set(['name', 'message', 'code', ...Object.getOwnPropertyNames(error)])
    // Packages hide both data, such as the `issues` of zod, and internals, such as its `_zod`.
    const isWanted = (key: string): boolean =>
      key in error && key !== 'stack' && (!key.startsWith('_') || error.propertyIsEnumerable(key))
    const stack = this.#text(this.#editStack(String(error.stack)))
    return [['stack', stack], ...this.#fields(error, [...keys].filter(isWanted))]
  }

  /** Primitives come first, because an object may use up the budget. */
  #fields(holder: object, keys: readonly string[]): unknown[] {
    const fields = keys
      .map(key => ({ key, value: fieldOf(holder, key) }))
      .filter(({ value }) => typeof value !== 'function')
      .sort((a, b) => Number(typeof a.value === 'object') - Number(typeof b.value === 'object'))
    return fields.flatMap(({ key, value }) =>
      this.#leftChars > 0 ? [[this.#text(key), this.value(value)]] : [],
    )
  }

  #items(items: readonly unknown[]): unknown[] {
    const floor = Math.max(0, this.#leftChars - 2 * this.#shareChars)
    const encoded: unknown[] = []
    while (encoded.length < items.length && this.#leftChars > floor)
      encoded.push(this.value(items[encoded.length]))
    return encoded.length < items.length ? [...encoded, OMITTED] : encoded
  }

  #text(text: string): string {
    const short = text.length > this.#shareChars ? text.slice(0, this.#shareChars) + OMITTED : text
    this.#leftChars -= short.length
    return short
  }
}

function fieldOf(holder: object, key: string): unknown {
  try {
    return Reflect.get(holder, key)
  } catch {
    return OMITTED
  }
}

/** The inverse of `encodeThrown`. Undefined for malformed text. */
export function decodeThrown(text: string): unknown {
  try {
    return decoded(JSON.parse(text))
  } catch {
    return undefined
  }
}

function decoded(value: unknown): unknown {
  if (!Array.isArray(value)) return value
  const [tag, content]: unknown[] = value
  if (tag === 'number') return Number(content)
  if (tag === 'date') return new Date(Number(content))
  if (tag === 'temporal') return decodeTemporal(String(content))
  if (tag === 'bigint') return /^-?\d+$/.test(String(content)) ? BigInt(String(content)) : content
  if (!Array.isArray(content)) return undefined
  if (tag === 'array') return content.map(decoded)
  const fields = Object.fromEntries(content.map(([key, field]: unknown[]) => [String(key), decoded(field)]))
  return tag === 'error' ? errorOf(fields) : fields
}

function errorOf(fields: Record<string, unknown>): Error {
  const type = CLASSES.find(({ name }) => name === fields['name']) ?? Error
  const error = fields['name'] === 'AggregateError' ? new AggregateError([]) : new type()
  for (const [key, value] of Object.entries(fields))
    Object.defineProperty(error, key, {
      value,
      writable: true,
      configurable: true,
      enumerable: !HIDDEN_KEYS.has(key),
    })
  return error
}
