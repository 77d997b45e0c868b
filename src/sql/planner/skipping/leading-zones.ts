import { textKey, type ColumnStatistics, type Key } from '../../../rdd/plan/inputs/may-match.ts'
import type { DataType } from '../../../rows/types/data-type.ts'
import { NO_STATISTICS, type Zone, type ZoneMap } from './zone.ts'

/** A query needs only the first rows of a table. */
export interface ScanLimit {
  /** LIMIT plus OFFSET. */
  rows: number
  /** The first term of ORDER BY. Without it, rows have the order of the files. */
  order?: ScanOrder
}

interface ScanOrder {
  column: string
  isDescending: boolean
  hasNullsFirst: boolean
}

/** A position in the sort order. Keys are compared within a tier. */
type Rank = readonly [tier: number, key: Key]

const TIER = { nullsFirst: 0, beforeValues: 1, value: 2, afterValues: 3, nullsLast: 4 } as const

/** Some rows of a zone, which all sort from `first` to `last`. */
interface Run {
  zone: Zone
  rows: number
  first: Rank
  last: Rank
}

/**
 * Finds a rank up to which enough rows certainly exist, and drops the zones that begin after it. Zones that tie with it
 * stay, because later terms of ORDER BY may prefer their rows. A zone is a file or a row group.
 *
 *   FROM t ORDER BY ts LIMIT 10, over zones of 100 rows with ts from 1 to 5, from 4 to 8, and from 6 to 9
 *
 *   the first has 10 rows up to 5, so the third is dropped
 *
 * @param partial The zones of which a filter may drop rows, so that none of them are certain.
 */
export function leadingZones<Each extends Zone>(
  map: ZoneMap<Each>,
  partial: ReadonlySet<Zone>,
  { rows, order }: ScanLimit,
): readonly Each[] {
  const { zones } = map
  if (zones.every(zone => partial.has(zone))) return zones
  const sign = order?.isDescending ? -1 : 1
  const compare = ([tierA, a]: Rank, [tierB, b]: Rank): number =>
    tierA - tierB || sign * (Number(a > b) - Number(a < b))
  const runs = zones.flatMap((zone, at): Run[] =>
    order === undefined
      ? [{ zone, rows: zone.rows, first: [TIER.value, at], last: [TIER.value, at] }]
      : runsOf(zone, sortStatistics(map, zone, order.column), order),
  )
  const certain = runs.filter(({ zone }) => !partial.has(zone)).sort((a, b) => compare(a.last, b.last))
  const end = runReaching(rows, certain)?.last
  // Too few rows are certain.
  if (end === undefined) return zones
  const needed = new Set(runs.filter(({ first }) => compare(first, end) <= 0).map(({ zone }) => zone))
  return zones.filter(zone => needed.has(zone))
}

/** Assumes the worst of deletion vectors: that they delete the first rows of each file. */
function runReaching(wanted: number, runs: readonly Run[]): Run | undefined {
  const deletionsLeft = new Map<number, number>()
  let found = 0
  return runs.find(({ zone, rows }) => {
    const deleted = deletionsLeft.get(zone.file) ?? zone.deletedRows
    deletionsLeft.set(zone.file, Math.max(0, deleted - rows))
    found += Math.max(0, rows - deleted)
    return found >= wanted
  })
}

function runsOf(zone: Zone, statistics: ColumnStatistics, { isDescending, hasNullsFirst }: ScanOrder): Run[] {
  const { min, max, nulls, hasNoNulls, hasOnlyNulls } = statistics
  const { rows } = zone
  const [from, to] = isDescending ? [max, min] : [min, max]
  const first: Rank = from === undefined ? [TIER.beforeValues, 0] : [TIER.value, from]
  const last: Rank = to === undefined ? [TIER.afterValues, 0] : [TIER.value, to]
  const ofNull: Rank = [hasNullsFirst ? TIER.nullsFirst : TIER.nullsLast, 0]
  if (hasNoNulls) return [{ zone, rows, first, last }]
  if (hasOnlyNulls) return [{ zone, rows, first: ofNull, last: ofNull }]
  if (nulls === undefined || nulls > rows)
    return [hasNullsFirst ? { zone, rows, first: ofNull, last } : { zone, rows, first, last: ofNull }]
  return [
    { zone, rows: rows - nulls, first, last },
    { zone, rows: nulls, first: ofNull, last: ofNull },
  ]
}

function sortStatistics({ stored, partitions }: ZoneMap, zone: Zone, name: string): ColumnStatistics {
  const at = partitions.findIndex(each => each.name === name)
  if (at >= 0) return partitionStatistics(zone.values[at] ?? null, partitions[at]!.type)
  const column = stored.find(each => each.name === name)
  if (column === undefined) return NO_STATISTICS
  // NaN sorts above the maximum.
  return { ...zone.statistics(column), ...(column.type.kind === 'float' && { max: undefined }) }
}

function partitionStatistics(text: string | null, { kind }: DataType): ColumnStatistics {
  if (text === null) return { hasNoNulls: false, hasOnlyNulls: true }
  const only = (key: Key): ColumnStatistics => ({ min: key, max: key, hasNoNulls: true, hasOnlyNulls: false })
  // Only such dates sort as their texts do, and only such integers are exact as numbers.
  if (kind === 'text' || (kind === 'date' && /^\d{4}-\d\d-\d\d$/.test(text))) return only(textKey(text))
  return kind === 'integer' && /^-?\d{1,15}$/.test(text) ? only(Number(text)) : NO_STATISTICS
}
