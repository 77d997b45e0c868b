import { integerOf, statisticsOf } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import { GREGORIAN_MS } from '../../../rdd/io/formats/parquet/footer/legacy-types.ts'
import type { ParquetFooter, RowGroup } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { SchemaElement, SchemaNode } from '../../../rdd/io/formats/parquet/footer/schema-tree.ts'
import { ThriftReader } from '../../../rdd/io/formats/parquet/footer/thrift-reader.ts'
import type { ColumnStatistics, Key } from '../../../rdd/plan/inputs/may-match.ts'
import { isDateOrTimestamp, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { DAY_MS } from '../../duckdb/values/instants.ts'
import { folded } from '../../duckdb/sql-text.ts'

/** The top-level columns of a file, by position: their folded names and types, and their schemas. */
interface FileColumns {
  columns: readonly TypedColumn[]
  nodes: readonly SchemaNode[]
}

/** Decodes a lower (-1) or upper (1) bound, and rounds it outwards. NaN if it is unusable. */
type Decoder = (bytes: Buffer, side: -1 | 1) => Key

/** From parquet.thrift. The integers are numbered from `uint8` to `int64`, the unsigned ones first. */
const CONVERTED = { utf8: 0, decimal: 5, date: 6, millis: 9, micros: 10, uint8: 11, int8: 15, int64: 18 }
const PHYSICAL = { int32: 1, int64: 2, float: 4, double: 5, fixed: 7 }
/** Covers the rounding of decimals and long integers to doubles. */
const RELATIVE_ERROR = 1e-14

/** The statistics of a row group. Only those of the columns that a query filters or sorts by are decoded. */
export class GroupBounds {
  readonly #file: FileColumns
  readonly #rows: number
  readonly #hasLegacyCalendar: boolean
  readonly #encoded: Uint8Array
  /** Where `#encoded` has the statistics of each leaf. Negative if it has none. */
  readonly #offsets: number[]

  /** @param outlivesFooter Copies the bytes that it needs, so as not to retain the others. */
  constructor(
    { rows, chunks, encoded }: RowGroup,
    footer: ParquetFooter,
    file: FileColumns,
    outlivesFooter: boolean,
  ) {
    const start = encoded.byteOffset - footer.bytes.byteOffset
    this.#file = file
    this.#rows = rows
    this.#hasLegacyCalendar = footer.hasLegacyCalendar
    this.#encoded = outlivesFooter ? new Uint8Array(encoded) : encoded
    this.#offsets = chunks.map(({ statisticsAt = -1 }) => statisticsAt - start)
  }

  /** Undefined if there are none, or if the file has another kind of type than the table. */
  of({ name, type }: TypedColumn): ColumnStatistics | undefined {
    const { columns, nodes } = this.#file
    const wanted = folded(name)
    const node = nodes[columns.findIndex(each => each.name === wanted && each.type.kind === type.kind)]
    if (node === undefined || node.children.length > 0) return undefined
    const decode = decoderOf(node.element, type)
    const offset = this.#offsets[node.leaves[0]!] ?? -1
    if (decode === undefined || offset < 0) return undefined
    const { buffer, byteOffset, length } = this.#encoded
    const stored = statisticsOf(new ThriftReader(Buffer.from(buffer, byteOffset + offset, length - offset)))
    const { nulls = -1 } = stored
    const min = stored.min ? decode(stored.min, -1) : NaN
    const max = stored.max ? decode(stored.max, 1) : NaN
    // Such bounds are shifted like their values, which the task that reads them refuses.
    const isShifted = this.#hasLegacyCalendar && isDateOrTimestamp(type) && Number(min) < GREGORIAN_MS
    return {
      ...(min <= max && !isShifted && { min, max }),
      ...(nulls >= 0 && { nulls }),
      hasNoNulls: nulls === 0,
      hasOnlyNulls: nulls === this.#rows,
    }
  }
}

function decoderOf(element: SchemaElement, type: DataType): Decoder | undefined {
  const { physicalType, convertedType, scale = 0 } = element
  switch (type.kind) {
    case 'integer':
      return integerDecoder(element)
    case 'decimal':
      if (convertedType !== CONVERTED.decimal || scale !== type.scale) return undefined
      return (bytes, side) => widened(storedInteger(bytes, element) / 10 ** scale, side)
    case 'float':
      if (physicalType === PHYSICAL.float) return bytes => (bytes.length === 4 ? bytes.readFloatLE() : NaN)
      if (physicalType !== PHYSICAL.double || type.bits !== 64) return undefined
      return bytes => (bytes.length === 8 ? bytes.readDoubleLE() : NaN)
    case 'date':
      return convertedType === CONVERTED.date ? bytes => storedInteger(bytes, element) * DAY_MS : undefined
    case 'timestamp':
    case 'timestamptz':
      return timestampDecoder(element)
    case 'text':
      if (convertedType !== CONVERTED.utf8) return undefined
      // A maximum may be a truncated prefix. The byte FF sorts above all UTF-8.
      return (bytes, side) => bytes.toString('latin1') + (side > 0 ? '\u00FF' : '')
    default:
      return undefined
  }
}

function integerDecoder(element: SchemaElement): Decoder | undefined {
  const { convertedType = element.hasLogicalType ? -1 : CONVERTED.int64 } = element
  if (convertedType < CONVERTED.uint8 || convertedType > CONVERTED.int64) return undefined
  return (bytes, side) => {
    const value = storedInteger(bytes, element)
    if (value < 0 && convertedType < CONVERTED.int8) return NaN
    return Number.isSafeInteger(value) ? value : widened(value, side)
  }
}

function timestampDecoder(element: SchemaElement): Decoder | undefined {
  const legacy = { [CONVERTED.millis]: 1, [CONVERTED.micros]: 1000 }
  const ticksPerMs = element.ticksPerMs ?? legacy[element.convertedType ?? -1]
  if (ticksPerMs === undefined) return undefined
  return (bytes, side) => {
    const ticks = storedInteger(bytes, element)
    // The extremes stand for infinity. A reader may round other values to a coarser unit.
    return Math.abs(ticks) >= 2 ** 63 ? NaN : widened(ticks / ticksPerMs, side) + side
  }
}

function storedInteger(bytes: Buffer, { physicalType, convertedType }: SchemaElement): number {
  const { length } = bytes
  if (physicalType === PHYSICAL.fixed && convertedType === CONVERTED.decimal && length > 0)
    return Number(BigInt.asIntN(8 * length, BigInt(`0x${bytes.toString('hex')}`)))
  const fits =
    physicalType === PHYSICAL.int32 ? length === 4 : physicalType === PHYSICAL.int64 && length === 8
  return fits ? Number(integerOf(bytes)) : NaN
}

function widened(value: number, side: -1 | 1): number {
  return value + side * Math.abs(value) * RELATIVE_ERROR
}
