import { inspect, types } from 'node:util'
import { describeTemporal, isTemporal } from '../../base/values/temporal.ts'
import { truncate } from '../../base/printable.ts'

/** Fields are left out beyond this length. */
const ELEMENT_CHARS_MAX = 240
const FIELD_CHARS_MAX = 60
const PATH_START_CHARS = 16
const PATH_END_CHARS = 84
/** Longer strings are not paths. */
const PATH_CHARS_MAX = 4_096
const DEPTH_MAX = 3
const ITEMS_MAX = 10
/** Bounds the work for a large element. */
const VISITS_MAX = 300
const IDENTIFYING_KEY =
  /(?:^|_)(?:id|key|name|file|filename|path|ur[il])$|[a-z](?:Id|Key|Name|File|Path|Ur[il])$/

/** Where not all fields fit, those of a higher rank stay. */
const RANK = { other: 0, identifier: 1, path: 2 } as const

interface Shown {
  text: string
  rank: number
}

const GETTER: Shown = { text: '[Getter]', rank: RANK.other }

/** Maps an error to the element that caused it. Thrown primitives are not tracked. */
const elements = new WeakMap<object, { element: unknown }>()

/** The first call wins, because the error also passes through the loops of later operators. */
export function failedWith(error: unknown, element: unknown): void {
  if (typeof error === 'object' && error !== null && !elements.has(error)) elements.set(error, { element })
}

/** The result is wrapped, because the element itself may be undefined. */
export function failedElement(error: unknown): { element: unknown } | undefined {
  return typeof error === 'object' && error !== null ? elements.get(error) : undefined
}

/** An element on one short line, for messages. Each field is shortened by itself, and a path keeps its end. */
export function abbreviate(element: unknown): string {
  try {
    return shown(element, 0, { visits: 0 }).text
  } catch {
    // A custom inspect method may throw.
    return typeof element
  }
}

function shown(value: unknown, depth: number, work: { visits: number }): Shown {
  work.visits++
  if (typeof value === 'string') return shownString(value)
  if (isTemporal(value)) return { text: describeTemporal(value), rank: RANK.other }
  if (!hasFields(value)) {
    const text = inspect(value, { depth: 0, breakLength: Infinity, compact: true, maxArrayLength: 4 })
    return { text: truncate(text.split('\n', 1)[0]!, FIELD_CHARS_MAX), rank: RANK.other }
  }
  const isArray = Array.isArray(value)
  if (depth === DEPTH_MAX) return { text: isArray ? '[Array]' : '[Object]', rank: RANK.other }
  const keys = isArray ? Array.from(value.keys().take(ITEMS_MAX), String) : Object.keys(value)
  const fields: Shown[] = []
  for (const key of keys) {
    if (work.visits >= VISITS_MAX) break
    // A getter may be slow, or have effects.
    const property = Object.getOwnPropertyDescriptor(value, key)
    const field = property?.get === undefined ? shown(property?.value, depth + 1, work) : GETTER
    fields.push(isArray ? { ...field } : withKey(key, field))
  }
  const kept = fitting(fields, ELEMENT_CHARS_MAX)
  const texts = kept.map(({ text }) => text)
  if (kept.length < (isArray ? value.length : keys.length)) texts.push('…')
  const inside = texts.length === 0 ? '' : ` ${texts.join(', ')} `
  return {
    text: isArray ? `[${inside}]` : `${className(value)}{${inside}}`,
    rank: Math.max(RANK.other, ...kept.map(({ rank }) => rank)),
  }
}

/** Arrays, plain objects and instances of the user's classes. */
function hasFields(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || types.isProxy(value)) return false
  if (inspect.custom in value) return false
  return Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]'
}

function className(value: object): string {
  const name: unknown = Reflect.getPrototypeOf(value)?.constructor?.name
  return typeof name === 'string' && name !== 'Object' && name !== '' ? `${name} ` : ''
}

function withKey(key: string, { text, rank }: Shown): Shown {
  const short = truncate(key, FIELD_CHARS_MAX)
  return {
    text: `${/^[a-z_$][\w$]*$/i.test(short) ? short : inspect(short)}: ${text}`,
    rank: IDENTIFYING_KEY.test(short) ? rank + RANK.identifier : rank,
  }
}

/** The fields that fit, in their order. The first of the highest rank always does. */
function fitting(fields: Shown[], charsMax: number): Shown[] {
  const kept = new Set<Shown>()
  let chars = 0
  for (const field of fields.toSorted((a, b) => b.rank - a.rank)) {
    chars += field.text.length + 2
    if (chars > charsMax && kept.size > 0) break
    kept.add(field)
  }
  return fields.filter(field => kept.has(field))
}

function shownString(text: string): Shown {
  const isPath = text.length <= PATH_CHARS_MAX && /[/\\]/.test(text) && !/[\n<{]/.test(text)
  const short = isPath ? shortPath(text) : truncate(text, FIELD_CHARS_MAX)
  return { text: inspect(short, { breakLength: Infinity }), rank: isPath ? RANK.path : RANK.other }
}

function shortPath(path: string): string {
  const charsMax = PATH_START_CHARS + PATH_END_CHARS
  // The end of a long URL is usually a signature.
  const name = path.length > charsMax && /^https?:/.test(path) ? path.replace(/\?.*/, '?…') : path
  if (name.length <= charsMax) return name
  return truncate(name, PATH_START_CHARS) + name.slice(-PATH_END_CHARS).replace(/^[\udc00-\udfff]/, '')
}
