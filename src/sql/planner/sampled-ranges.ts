import {
  containsKind,
  DOUBLE,
  UBIGINT,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { LONG_ROW_BYTES, VECTOR_COPIES } from '../duckdb/long-rows.ts'
import { blobLiteral, identifier, literal, nameList, renamed } from '../duckdb/sql-text.ts'
import { PART_NUMBER } from '../../rdd/plan/fragment.ts'
import { bytesOfSplits, weightOfAll } from './steps/relation.ts'
import { evenSplits, evenRuns } from './steps/scan-assignment.ts'
import { checkExchangeable } from './steps/step-runner.ts'
import type { Input, Step } from './steps/step.ts'
import { bucketsMax, exceedsTask, fitBytes, partsFor, type PlannerContext } from './planner-context.ts'
import { lengthText, rowBytesText } from './keys/row-bytes.ts'

/**
 * Range partitioning with sampled bounds. The key is a byte-comparable BLOB, so one comparison covers all types,
 * directions and NULL orders. The sample affects only the balance, never the result.
 *
 *   FROM t ORDER BY ts DESC
 *
 *   key:    create_sort_key(ts, 'DESC NULLS LAST')
 *   sample: SELECT hex(key) FROM t WHERE hash(row number) % stride < the size of the row
 *   task n: the rows with bounds[n - 1] <= key < bounds[n], where the bounds divide the sample evenly
 *
 * A weight is the estimated size of rows in memory.
 */

/** The sample size: `perTask` keys for each task, at least `min`, and roughly at most `max`. */
const SAMPLED = { perTask: 64, min: 2_000, max: 20_000 } as const
/** A sample that overflows is repeated at a rate lower by this factor. */
const THINNING = 16
/** Keys with a common prefix of this length stay in one range. */
const KEY_BYTES_MAX = 1_024
/** Bounds the plan's size, because it lists every range. */
const RANGES_MAX = 2_048

/** A key is frequent if its rows would fill this many ranges. */
const FREQUENT_RANGES = 1.5
/** The skew pretest reads one split in `stride`, but at least `splitsMin`. Its estimate is multiplied by `margin`. */
const PRETEST = { stride: 8, splitsMin: 12, margin: 1.5 } as const
/** Generates a low-discrepancy sequence, which avoids aliasing with a periodic file layout. */
const GOLDEN_RATIO = 0.618034

export interface SampledRow {
  /** In hexadecimal digits. */
  key: string
  /** The hash of the `group` expression. */
  group: string
  shown: string | null
  /** The weight of the input rows that this one represents. */
  bytes: number
}

export interface Sample {
  /** The sampled step, and the key expression over its rows. */
  source: Step
  key: string
  /** Sorted by key. */
  sampled: SampledRow[]
  /** The estimated in-memory size of all rows, and of the most frequent group. */
  weight: number
  groupWeight: number
  /** Explicit range bounds, instead of evenly spaced ones. */
  bounds?: string[]
}

interface SampleOptions {
  /** An expression to check for heavy hitters. */
  group?: string
  /** An expression to return as text for each sampled row. */
  shown?: string
  /** The approximate minimum sample size. */
  rows?: number
}

/** The keys in [from, to), as SQL literals. */
export interface KeyRange {
  from: string
  to: string
}

/** Greater than the first byte of any sort key. */
export const ABOVE_KEYS = blobLiteral('FF')

/** Whether rows of this weight are worth further steps that spread them over tasks. */
export function isHeavy(weight: number, planning: PlannerContext): boolean {
  return weight > planning.tuning.broadcastBytes || exceedsTask(weight, planning)
}

/** Whether a hash of the groups would overload the task that gets the most frequent one. */
export function isSkewed(sample: Sample, planning: PlannerContext): boolean {
  const { weight, groupWeight } = sample
  return (
    groupWeight > fitBytes(planning) ||
    (isHeavy(groupWeight, planning) && groupWeight > weight / rangesFor(sample, planning))
  )
}

/** Describes keys that no bound can separate, if their rows would overload a task. Empty otherwise. */
export function commonPrefixNote({ sampled }: Sample, planning: PlannerContext): string {
  const truncated = sampled.filter(({ key }) => key.length >= 2 * KEY_BYTES_MAX)
  const groups = Map.groupBy(truncated, ({ key }) => key).values()
  return groups.some(rows => exceedsTask(weightOfSampled(rows), planning))
    ? ` (keys with the same first ${KEY_BYTES_MAX} bytes stay in one task: sort by a part that differs)`
    : ''
}

/** ORDER BY compares some types in another form than their sort keys have. */
export function hasSortKey({ type }: Pick<TypedColumn, 'type'>): boolean {
  return type.kind === 'interval' || !containsKind(type, 'interval', 'timetz', 'bit', 'bignum', 'variant')
}

export interface SortTerm {
  text: string
  type: DataType
  /** @default 'ASC NULLS LAST' */
  direction?: string
}

/** Keys over the same expressions are prefix-free, so they can be concatenated with `||`. */
export function sortKey(terms: readonly SortTerm[]): string {
  if (terms.length === 0) return blobLiteral('')
  const items = terms.map(({ text, type, direction = 'ASC NULLS LAST' }) => {
    // `1 month` equals `30 days`.
    return `${type.kind === 'interval' ? `normalized_interval(${text})` : text}, ${literal(direction)}`
  })
  // The empty string forces a BLOB. DuckDB would return a key of up to eight bytes as a number.
  return `create_sort_key(${items.join(', ')}, '', 'ASC NULLS LAST')`
}

/** As much of a sort term as a range's bound can have. A key of whole long values would be several copies of them. */
export function boundedTerm({ name, type }: TypedColumn): string {
  return type.kind === 'text' || type.kind === 'blob'
    ? `if(${lengthText(identifier(name), type)} > ${KEY_BYTES_MAX}, ${identifier(name)}[:${KEY_BYTES_MAX}], ${identifier(name)})`
    : identifier(name)
}

/** A key suffix that lets tied rows fall into different ranges. */
export function tieBreaker(columns: readonly TypedColumn[]): string {
  return sortKey([{ text: `hash(${nameList(columns)})`, type: UBIGINT }])
}

/**
 * Samples rows with probability proportional to size, so each represents the same weight. It is deterministic. For 2,000
 * of the rows in 200 MB, the stride is 100 kB: a row of 100 bytes has a chance of 1 in 1,000, and stands for 100 kB.
 * @throws NotDistributable for column types that cannot be shuffled
 */
export async function sampleOf(
  source: Step,
  key: string,
  planning: PlannerContext,
  options: SampleOptions = {},
): Promise<Sample> {
  checkExchangeable(source.columns)
  const estimated = weightOfAll(source.inputs)
  const wanted = Math.max(options.rows ?? SAMPLED.min, SAMPLED.perTask * source.parts)
  const widestBytes = Math.max(fitBytes(planning) / SAMPLED.perTask, estimated / SAMPLED.max)
  let strideBytes = Math.max(1, estimated / SAMPLED.max, Math.min(widestBytes, estimated / wanted))
  let sampled = await runSample(source, key, Math.ceil(strideBytes), options, planning)
  // The input is larger than estimated, so a task may have hit its LIMIT.
  while (sampled !== undefined && sampled.length >= SAMPLED.max && strideBytes < widestBytes) {
    strideBytes = Math.min(widestBytes, THINNING * strideBytes)
    sampled = await runSample(source, key, Math.ceil(strideBytes), options, planning)
  }
  if (sampled === undefined) {
    // A dry run needs only enough distinct keys to plan its ranges.
    const placeholders = Array.from({ length: RANGES_MAX }, (_, at) => String(at).padStart(4, '0'))
    sampled = placeholders.map(each => ({ key: each, group: each, shown: null, bytes: 0 }))
    return { source, key, sampled, weight: estimated, groupWeight: 0 }
  }
  const groups = Map.groupBy(sampled, each => each.group).values()
  return {
    source,
    key,
    sampled: sampled.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)),
    weight: weightOfSampled(sampled),
    groupWeight: groups.reduce((most, some) => Math.max(most, weightOfSampled(some)), 0),
  }
}

/** As `sampleOf`, but undefined unless it is skewed. @throws NotDistributable */
export async function skewedSampleOf(
  source: Step,
  key: string,
  group: string,
  planning: PlannerContext,
): Promise<Sample | undefined> {
  if (!(await mayBeSkewed(source, group, planning))) return undefined
  const sample = await sampleOf(source, key, planning, { group })
  return isSkewed(sample, planning) ? sample : undefined
}

/** False if a few splits of the scanned table show no frequent group. @throws NotDistributable */
export async function mayBeSkewed(scan: Step, group: string, planning: PlannerContext): Promise<boolean> {
  const thin = thinned(scan)
  if (thin === undefined) return true
  const some = await sampleOf(thin.step, blobLiteral(''), planning, { group })
  const weight = some.weight / thin.fraction
  const groupWeight = (PRETEST.margin * some.groupWeight) / thin.fraction
  // A filter may have left nothing of these splits, and much of others.
  return some.sampled.length === 0 || isSkewed({ ...some, weight, groupWeight }, planning)
}

/** Reduces a scan to a subset of each task's splits, with their share of the bytes. Undefined if that saves little. */
function thinned(scan: Step): { step: Step; fraction: number } | undefined {
  const [table, ...others] = scan.inputs
  if (table === undefined || !('splits' in table)) return undefined
  const all = table.splits.flat()
  const stride = Math.min(PRETEST.stride, all.length / PRETEST.splitsMin)
  let picked = 0
  const splits = table.splits.map(ofTask =>
    evenSplits(ofTask, Math.ceil(ofTask.length / stride)).map(
      run => run[Math.floor(run.length * ((++picked * GOLDEN_RATIO) % 1))]!,
    ),
  )
  const fraction = bytesOfSplits(splits.flat()) / bytesOfSplits(all)
  // The fraction of an empty table is NaN.
  if (!(fraction <= 1 / 2)) return undefined
  // The weight of a scan is estimated from its relation.
  const input = { ...table, relation: { ...table.relation, splits: splits.flat() }, splits }
  return { step: { ...scan, what: `some parts of ${scan.what}`, inputs: [input, ...others] }, fraction }
}

function weightOfSampled(sampled: readonly SampledRow[]): number {
  return sampled.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Samples about one row per `strideBytes`. Undefined in a dry run. */
function runSample(
  source: Step,
  key: string,
  strideBytes: number,
  { group = '0', shown = 'NULL' }: SampleOptions,
  { runner }: PlannerContext,
): Promise<SampledRow[] | undefined> {
  const decoded = rowBytesText(source.columns)
  const rows = `SELECT *, ${decoded} AS __decoded, row_number() OVER () AS __drawn FROM ${renamed(source.sql, source.columns)}`
  // Adds what `longRowOverhead` does.
  const bytes = `__decoded + ${VECTOR_COPIES - 1} * greatest(0, __decoded - ${LONG_ROW_BYTES})`
  return runner.rowsOf<SampledRow>(
    {
      ...source,
      what: `a sample of ${source.what}`,
      columns: [
        { name: 'key', type: VARCHAR },
        { name: 'group', type: VARCHAR },
        { name: 'shown', type: VARCHAR },
        { name: 'bytes', type: DOUBLE },
      ],
      sql:
        `SELECT hex((${key})[:${KEY_BYTES_MAX}]), hash(${group})::VARCHAR, (${shown})::VARCHAR, ` +
        `greatest(${bytes}, ${strideBytes})::DOUBLE FROM (${rows}) ` +
        `WHERE hash(hash(__drawn, ${PART_NUMBER})) % ${strideBytes} < ${bytes} LIMIT ${SAMPLED.max}`,
    },
    'sample',
  )
}

function rangesFor({ source, weight }: Sample, planning: PlannerContext): number {
  const fitting = planning.tuning.parts ?? Math.ceil(weight / fitBytes(planning))
  return Math.min(RANGES_MAX, Math.max(fitting, source.parts, partsFor(weight, weight, planning)))
}

/**
 * Runs the source of the sample into an exchange. Each task of the input gets one range, in their order. Where there are more
 * ranges than buckets can be written at once, several tasks read a bucket and filter it.
 */
export async function partitionByRange(
  name: string,
  sample: Sample,
  planning: PlannerContext,
): Promise<{ input: Input; ranges: KeyRange[] }> {
  const { source, key, bounds = boundsOf(sample, planning) } = sample
  const ranges = ['', ...bounds].map((from, at) => ({
    from: blobLiteral(from),
    to: blobLiteral(bounds[at] ?? 'FFFF'),
  }))
  const runs = evenRuns([...ranges.keys()], bucketsMax(planning), () => 1)
  const cut = { by: 'range', key, bounds: runs.slice(1).map(([first]) => bounds[first! - 1]!) } as const
  const relation = await planning.runner.exchange(source, cut)
  const buckets = runs.flatMap((run, bucket) => run.map(() => [bucket]))
  const where = ranges.map(({ from, to }) => `${key} >= ${from} AND ${key} < ${to}`)
  return {
    input: {
      name,
      columns: source.columns,
      relation,
      buckets,
      ...(runs.length < ranges.length && { where }),
    },
    ranges,
  }
}

/** Spreads the rows of each frequent key over ranges that hold no other key. Undefined if no key is frequent. */
export function withFrequentKeysSplit(sample: Sample, planning: PlannerContext): Sample | undefined {
  const { source, key, sampled } = sample
  const perRange = sampled.length / rangesFor(sample, planning)
  const groups = [...Map.groupBy(sampled, each => each.key)]
  const even = new Set(boundsOf(sample, planning))
  const added: string[] = []
  for (const [at, [frequent, { length }]] of groups.entries()) {
    if (length < Math.max(2, FREQUENT_RANGES * perRange)) continue
    // A truncated key may represent several keys.
    if (frequent.length >= 2 * KEY_BYTES_MAX) continue
    const next = groups[at + 1]?.[0] ?? frequent
    for (const bound of even) if (bound > (groups[at - 1]?.[0] ?? '') && bound <= next) even.delete(bound)
    const ranges = Math.round(length / perRange)
    // A tie breaker begins with 01 for "not NULL", and goes on with its hash.
    const within = Array.from({ length: Math.max(0, ranges - 1) }, (_, before) =>
      (0x1_0000 + Math.floor(((before + 1) * 0x1_0000) / ranges)).toString(16).toUpperCase().padStart(6, '0'),
    )
    added.push(...['', ...within, 'FF'].map(suffix => frequent + suffix))
  }
  if (added.length === 0) return undefined
  const bounds = [...even, ...added].filter(bound => bound !== '').sort()
  return { ...sample, key: `${key} || ${tieBreaker(source.columns)}`, bounds }
}

/** The shortest separators that divide the sampled keys into runs of similar length. */
function boundsOf(sample: Sample, planning: PlannerContext): string[] {
  const keys = sample.sampled.map(each => each.key)
  const firsts = new Set(evenRuns(keys, rangesFor(sample, planning), () => 1).map(([first]) => first!))
  return [...firsts].slice(1).map(first => {
    const before = keys[keys.indexOf(first) - 1]!
    let digits = 2
    while (before.startsWith(first.slice(0, digits))) digits += 2
    return first.slice(0, digits)
  })
}
