import { succeeds } from '../../base/fallbacks.ts'
import { ShoalError } from '../../base/errors.ts'
import { ByteWriter } from './byte-writer.ts'
import { writeTagged } from './tagged/encode-tagged.ts'
import { extraNames } from './extra-properties.ts'
import { isRecord } from './record-value.ts'

/** The maximum depth of the search for the offending value. */
const SEARCH_DEPTH_MAX = 16
const PROBE_BYTES = 256

/** Creates the error for the first unserializable value in `rows`, with its path and a remedy. */
export function refusedRow(rows: readonly unknown[], cause: unknown): ShoalError<'VALUE_REFUSED'> {
  const row = rows.findIndex(value => !isSerializable(value))
  const found = row < 0 ? { path: '', value: undefined } : descend(rows[row], '', SEARCH_DEPTH_MAX)
  const what = cause instanceof RangeError ? 'nested deeper than the stack' : describe(found.value)
  const where = found.path === '' ? 'an element' : `an element's ${found.path.replace(/^\./, '')}`
  return new ShoalError(
    'VALUE_REFUSED',
    { value: found.path, reason: what },
    `${where} is ${what}, which cannot leave the peer: map it to plain data first${hint(found)}`,
    { cause },
  )
}

function descend(value: unknown, path: string, depth: number): { path: string; value: unknown } {
  if (depth > 0 && typeof value === 'object' && value !== null) {
    for (const [step, part] of [...parts(value), ...extras(value)]) {
      if (!isSerializable(part)) return descend(part, path + step, depth - 1)
    }
  }
  return { path, value }
}

function parts(value: object): [string, unknown][] {
  if (Array.isArray(value)) return value.map((part, i) => [`[${i}]`, part])
  if (value instanceof Map) {
    return [...value].flatMap(([key, part]) => [
      ['.<key>', key] as [string, unknown],
      [`.get(${String(key)})`, part] as [string, unknown],
    ])
  }
  if (value instanceof Set) return [...value].map(part => ['.<member>', part])
  return Object.entries(value).map(([name, part]) => [`.${name}`, part])
}

function extras(value: object): [string, unknown][] {
  return extraNames(value, isRecord(value)).map(name => [`.${name}`, Reflect.get(value, name)])
}

function isSerializable(value: unknown): boolean {
  return succeeds(() => writeTagged(new ByteWriter(PROBE_BYTES), [value], 1))
}

function describe(value: unknown): string {
  if (typeof value === 'function') return `the function "${value.name || 'anonymous'}"`
  if (typeof value === 'symbol') return 'a symbol'
  return `a value of type ${Object.prototype.toString.call(value).slice('[object '.length, -1)}`
}

function hint({ path, value }: { path: string; value: unknown }): string {
  // As in decimal.js, whose classes share one prototype.
  if (typeof value === 'function' && path.endsWith('.constructor'))
    return ', such as a text; registerClass() does not help a class whose instances have a function in a field'
  return value instanceof Promise ? '; mapAsync() waits for an async function' : ''
}
