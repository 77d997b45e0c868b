import { CHUNK_METADATA, ELEMENT, FILE, GROUP, METADATA, STATISTICS } from './footer-fields.ts'
import { integerBytes, ThriftReader, TYPE } from './thrift-reader.ts'

/**
 * Bounds are the minimum and maximum of a column chunk, by which readers skip row groups. Parquet defines `min_value`
 * and `max_value` only if the footer's `column_orders` names their order, and the deprecated `min` and `max` only in
 * signed order. Neither DuckDB nor hyparquet checks that, so both get a footer without the other bounds.
 */

/** Members of the union ColumnOrder: TYPE_ORDER and IEEE_754_TOTAL_ORDER. */
const KNOWN_ORDERS = [1, 2]
/** The physical types BOOLEAN, INT32, INT64, FLOAT and DOUBLE. */
const SIGNED_TYPES = [0, 1, 2, 4, 5]
/** The converted types UINT_8 to UINT_64. */
const UNSIGNED_CONVERTED_TYPES = [11, 12, 13, 14]
/** This physical type and this converted type have no order. */
const INT96 = 3
const INTERVAL = 21

/** How the values of a leaf, a column without children, are ordered. */
type TypeOrder = 'signed' | 'other' | 'none'

interface ChunkStatistics {
  /** They are bytes [start, end) of the footer. */
  start: number
  end: number
  /** The ids of the fields that are present. */
  fields: number[]
  nulls: number | undefined
}

/**
 * Returns `footer` itself if all its bounds are defined.
 * @param footer Without the trailing length and magic.
 * @throws RangeError if it is malformed
 */
export function withoutUndefinedBounds(footer: Buffer): Buffer {
  const reader = new ThriftReader(footer)
  let typeOrders: TypeOrder[] = []
  let groups: (ChunkStatistics | undefined)[][] = []
  let hasKnownOrder: boolean[] = []
  reader.struct(field => {
    if (field === FILE.schema) typeOrders = reader.list(() => readTypeOrder(reader)).flat()
    else if (field === FILE.rowGroups) groups = reader.list(() => readGroup(reader))
    else if (field === FILE.columnOrders) hasKnownOrder = reader.list(() => readIsKnownOrder(reader))
  })
  const pieces: Uint8Array[] = []
  let copied = 0
  for (const chunks of groups)
    for (const [leaf, statistics] of chunks.entries()) {
      if (statistics === undefined) continue
      if (areBoundsDefined(statistics, typeOrders[leaf] ?? 'none', hasKnownOrder[leaf] ?? false)) continue
      pieces.push(footer.subarray(copied, statistics.start), onlyNullCount(statistics))
      copied = statistics.end
    }
  return pieces.length === 0 ? footer : Buffer.concat([...pieces, footer.subarray(copied)])
}

/** A deprecated bound counts only where it stands alone: writers that set both fields copy one value into them. */
function areBoundsDefined({ fields }: ChunkStatistics, order: TypeOrder, hasKnownOrder: boolean): boolean {
  const isDefined = (bound: number, deprecated: number): boolean => {
    if (fields.includes(bound)) return hasKnownOrder && order !== 'none'
    return order === 'signed' || !fields.includes(deprecated)
  }
  return (
    isDefined(STATISTICS.min, STATISTICS.deprecatedMin) && isDefined(STATISTICS.max, STATISTICS.deprecatedMax)
  )
}

/** Encodes a Statistics struct, which ends with a zero. */
function onlyNullCount({ nulls }: ChunkStatistics): Uint8Array {
  if (nulls === undefined || nulls < 0) return Uint8Array.of(0)
  return Uint8Array.of((STATISTICS.nulls << 4) | TYPE.i64, ...integerBytes(nulls), 0)
}

/** Empty for a schema element that is no leaf. */
function readTypeOrder(reader: ThriftReader): TypeOrder[] {
  let type = -1
  let convertedType = -1
  let children = 0
  reader.struct(field => {
    if (field === ELEMENT.type) type = reader.integer()
    else if (field === ELEMENT.convertedType) convertedType = reader.integer()
    else if (field === ELEMENT.children) children = reader.integer()
  })
  if (type < 0 || children > 0) return []
  if (type === INT96 || convertedType === INTERVAL) return ['none']
  return [
    SIGNED_TYPES.includes(type) && !UNSIGNED_CONVERTED_TYPES.includes(convertedType) ? 'signed' : 'other',
  ]
}

function readIsKnownOrder(reader: ThriftReader): boolean {
  let isKnown = false
  reader.struct(member => {
    isKnown = KNOWN_ORDERS.includes(member)
  })
  return isKnown
}

/** The statistics of each leaf in a row group. */
function readGroup(reader: ThriftReader): (ChunkStatistics | undefined)[] {
  const readMetadata = () => reader.field(METADATA.statistics, () => readStatistics(reader))
  const readChunk = () => reader.field(CHUNK_METADATA, readMetadata)
  return reader.field(GROUP.chunks, () => reader.list(readChunk)) ?? []
}

function readStatistics(reader: ThriftReader): ChunkStatistics {
  const start = reader.at
  const fields: number[] = []
  let nulls: number | undefined
  reader.struct(field => {
    fields.push(field)
    if (field === STATISTICS.nulls) nulls = reader.integer()
  })
  return { start, end: reader.at, fields, nulls }
}
