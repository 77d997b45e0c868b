import { isUtf8 } from 'node:buffer'
import { decimalText } from '../../../rdd/io/formats/parquet/parquet-values.ts'
import { scaleOf, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { integerOf } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'

/** The statistics of a file in a Delta table's log, from the footer that DuckDB has written. */

/** Delta Lake's defaults. */
const COLUMNS_MAX = 32
const TEXT_CHARACTERS_MAX = 32
const LAST_CHARACTER = '\u{10FFFF}'

type Side = 'min' | 'max'

/** @returns JSON. A bound that is unknown, or that JSON cannot hold, is left out. */
export function fileStatistics(footer: ParquetFooter, columns: readonly TypedColumn[]): string {
  const all = footer.scalarStatistics()
  const members: Record<Side | 'nulls', string[]> = { min: [], max: [], nulls: [] }
  for (const { name, type } of columns.slice(0, COLUMNS_MAX)) {
    const chunks = all.map(group => group.get(name))
    if (!chunks.every(chunk => chunk?.nulls !== undefined)) continue
    const known = chunks.filter(chunk => chunk !== undefined)
    const key = JSON.stringify(name)
    members.nulls.push(`${key}:${known.reduce((sum, { nulls = 0 }) => sum + nulls, 0)}`)
    const filled = known.filter(({ nulls, values }) => nulls !== values)
    for (const side of ['min', 'max'] as const) {
      const bounds = filled.flatMap(chunk => chunk[side] ?? [])
      const bound =
        bounds.length > 0 && bounds.length === filled.length ? boundOf(bounds, type, side) : undefined
      if (bound !== undefined) members[side].push(`${key}:${bound}`)
    }
  }
  const rows = footer.groups.reduce((sum, group) => sum + group.rows, 0)
  return `{"numRecords":${rows},"minValues":{${members.min.join()}},"maxValues":{${members.max.join()}},"nullCount":{${members.nulls.join()}}}`
}

/** The outermost of the bounds of all row groups, as JSON. */
function boundOf(bounds: Buffer[], type: DataType, side: Side): string | undefined {
  const outermost = <T>(values: T[], compare: (a: T, b: T) => number): T =>
    values.sort(compare).at(side === 'min' ? 0 : -1)!
  const integer = (): bigint => outermost(bounds.map(integerOf), (a, b) => Number(a - b))
  switch (type.kind) {
    case 'text':
      return textBound(
        outermost(bounds, (a, b) => a.compare(b)),
        side,
      )
    case 'float': {
      const values = bounds.map(bytes => (type.bits === 32 ? bytes.readFloatLE() : bytes.readDoubleLE()))
      return values.every(Number.isFinite) ? JSON.stringify(outermost(values, (a, b) => a - b)) : undefined
    }
    case 'integer':
    case 'decimal':
      return decimalText(integer(), scaleOf(type))
    case 'date':
      return timeBound(integer() * 86_400_000_000n, text => text.slice(0, 10))
    case 'timestamp':
      return timeBound(integer(), text => text)
    case 'timestamptz':
      return timeBound(integer(), text => `${text}Z`)
    default:
      return undefined
  }
}

function timeBound(micros: bigint, shown: (text: string) => string): string | undefined {
  const fraction = ((micros % 1_000_000n) + 1_000_000n) % 1_000_000n
  const date = new Date(Number((micros - fraction) / 1_000n))
  const year = date.getUTCFullYear()
  if (!(year >= 1 && year <= 9999)) return undefined
  return JSON.stringify(shown(`${date.toISOString().slice(0, 19)}.${String(fraction).padStart(6, '0')}`))
}

function textBound(bytes: Buffer, side: Side): string | undefined {
  if (!isUtf8(bytes)) return undefined
  const characters = Array.from(bytes.toString())
  const head = characters.slice(0, TEXT_CHARACTERS_MAX).join('')
  const next = characters[TEXT_CHARACTERS_MAX]
  if (side === 'min' || next === undefined) return JSON.stringify(head)
  return next === LAST_CHARACTER ? undefined : JSON.stringify(head + LAST_CHARACTER)
}
