import { decimalText } from '../../../rdd/io/formats/parquet/parquet-values.ts'
import type { DecimalType } from '../../../rows/types/data-type.ts'
import { scalarOf, type DeltaType, type Field } from '../log/schema.ts'

/** Normalizes partition values, which the log stores as text in writer-specific formats. */

const NUMBER = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,3}))?$/i
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(\.\d{1,6})?0*(Z|[+-]\d\d:\d\d)?$/

/** The text of a partition column among the values of a file. */
export function partitionTextOf(values: Record<string, string | null>, { name }: Field): string | null {
  return Object.entries(values).find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1] ?? null
}

/** The text of a `timestamp` column if it has no offset. It is read as UTC, but to its writer it was a local time. */
export function localTimeOf(values: Record<string, string | null>, column: Field): string | undefined {
  const text = scalarOf(column.type)?.kind === 'timestamptz' ? partitionTextOf(values, column) : null
  return text && !/(?:Z|[+-]\d\d:\d\d)$/.test(text) ? text : undefined
}

/** The canonical text of a value, whose cast is independent of the session's time zone. Undefined if invalid. */
export function canonicalValue(stored: DeltaType, text: string): string | undefined {
  const type = scalarOf(stored)
  if (type === undefined) return undefined
  switch (type.kind) {
    case 'integer':
      return /^[+-]?\d+$/.test(text) && BigInt.asIntN(type.bits, BigInt(text)) === BigInt(text)
        ? String(BigInt(text))
        : undefined
    case 'text':
    case 'json':
      return text
    case 'boolean':
      return /^(?:true|false)$/i.test(text) ? text.toLowerCase() : undefined
    case 'float':
      return fractionOf(text)
    case 'date':
      return dateMs(text) === undefined ? undefined : text
    case 'timestamp':
    case 'timestamptz':
      // The column may have been widened from a date.
      return timestampOf(dateMs(text) === undefined ? text : `${text} 00:00:00`, type.kind === 'timestamptz')
    case 'blob':
      return bytesOf(text).toString('hex').replaceAll(/../g, '\\x$&')
    case 'decimal':
      return decimalValue(type, text)
  }
}

/** Milliseconds since 1970 of `2025-03-01`. Undefined for other text. */
export function dateMs(text: string): number | undefined {
  const ms = /^\d{4}-\d\d-\d\d$/.test(text) ? Date.parse(text) : NaN
  // V8 rolls February 30 over into March.
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(text) ? ms : undefined
}

function fractionOf(text: string): string | undefined {
  if (/^nan$/i.test(text)) return 'NaN'
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith('-') ? '-Infinity' : 'Infinity'
  if (!NUMBER.test(text)) return undefined
  return Object.is(Number(text), -0) ? '-0.0' : String(Number(text))
}

/** A timestamp without an offset is assumed to be UTC, because the log does not record the writer's time zone. */
function timestampOf(text: string, hasZone: boolean): string | undefined {
  const [, day = '', time, fraction = '', zone = 'Z'] = TIMESTAMP.exec(text) ?? []
  const local = `${day}T${time}${fraction}`
  if (dateMs(day) === undefined || Number.isNaN(Date.parse(local + zone))) return undefined
  return hasZone ? local + zone : zone === 'Z' ? local : undefined
}

/** deltalake escapes each byte, as in `\u00FF`. Spark writes the bytes decoded as UTF-8. */
function bytesOf(text: string): Buffer {
  return /^(?:\\u00[\dA-F]{2})+$/i.test(text)
    ? Buffer.from(text.replaceAll(/\\u00/gi, ''), 'hex')
    : Buffer.from(text)
}

function decimalValue(decimal: DecimalType, text: string): string | undefined {
  const [match, sign, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? []
  if (match === undefined) return undefined
  const shift = decimal.scale + Number(exponent) - fraction.length
  const digits = BigInt(whole + fraction)
  const power = 10n ** BigInt(Math.abs(shift))
  if (shift < 0 && digits % power !== 0n) return undefined
  const unscaled = shift < 0 ? digits / power : digits * power
  if (unscaled >= 10n ** BigInt(decimal.precision)) return undefined
  return decimalText(sign === '-' ? -unscaled : unscaled, decimal.scale)
}
