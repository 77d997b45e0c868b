import { blobLiteral, identifier, literal, nameList, renamed } from '../../duckdb/sql-text.ts'
import { PART_NUMBER, type Column } from '../../plan/fragment.ts'
import { VALUE_BYTES, weightOfAll } from '../steps/relation.ts'
import { evenRuns } from '../steps/shares.ts'
import { checkCarried } from '../steps/step-runner.ts'
import type { Input, Step } from '../steps/step.ts'
import { bucketsMax, fitBytes, type Planning } from './planning.ts'

/**
 * Cuts rows by ranges of a key, with bounds from a sample. The key is a BLOB whose bytes compare as the rows are ordered, so
 * one comparison covers all types, directions and NULLs. The sample decides only how even the ranges are.
 */

/** So many keys are drawn for the rows that fit in a task, and about so many at most in all. */
const SAMPLED = { perTask: 64, max: 20_000 } as const
/** Keys that agree in so many bytes stay in one range. */
const KEY_BYTES_MAX = 1_024
/** Each has its bounds in the plan. */
const RANGES_MAX = 2_048

export interface Sample {
  /** The step whose rows it was drawn from, and the expression over them. */
  source: Step
  key: string
  /** In hexadecimal digits, ascending. */
  keys: string[]
  /** Of all rows, and of those of the most frequent group. */
  weight: number
  groupWeight: number
}

/** The keys from `from` on and below `to`, as SQL. */
export interface KeyRange {
  from: string
  to: string
}

/** Above the first byte of the key of each value. */
export const ABOVE_KEYS = blobLiteral('FF')

/** ORDER BY compares some types in another form than their sort keys have: `1 month` equals `30 days`. */
export function hasSortKey({ type }: Pick<Column, 'type'>): boolean {
  return !/\b(?:INTERVAL|TIME WITH TIME ZONE|BIT|BIGNUM|VARIANT)\b/.test(type)
}

/** Keys may be joined with `||`: of the same expressions, none begins with another. @param direction As in 'ASC NULLS LAST'. */
export function sortKey(terms: readonly { text: string; direction: string }[]): string {
  if (terms.length === 0) return blobLiteral('')
  const items = terms.map(({ text, direction }) => `${text}, ${literal(direction)}`)
  // Without a text among them, DuckDB gives keys of up to eight bytes as numbers.
  return `create_sort_key(${items.join(', ')}, '', 'ASC NULLS LAST')`
}

/** Behind a key, it lets rows that tie lie in several ranges. */
export function tieBreaker(columns: readonly Column[]): string {
  return sortKey([{ text: `hash(${nameList(columns)})`, direction: 'ASC NULLS LAST' }])
}

/**
 * Draws rows with a chance in proportion to their bytes, so each stands for the same weight. The same rows give the same sample.
 * @param group An expression whose most frequent value is of interest.
 * @throws Unproven for columns that no exchange carries
 */
export async function sampleOf(source: Step, key: string, planning: Planning, group = '0'): Promise<Sample> {
  checkCarried(source.columns)
  const guessed = weightOfAll(source.inputs)
  const strideBytes = Math.ceil(Math.max(fitBytes(planning) / SAMPLED.perTask, guessed / SAMPLED.max))
  const rows = `SELECT *, row_number() OVER () AS __row FROM ${renamed(source.sql, source.columns)}`
  const bytes = source.columns.map(bytesText).join(' + ')
  const drawn = await planning.runner.rowsOf<{ key: string; group: string; bytes: number }>({
    ...source,
    what: `a sample of ${source.what}`,
    columns: [
      { name: 'key', type: 'VARCHAR' },
      { name: 'group', type: 'VARCHAR' },
      { name: 'bytes', type: 'DOUBLE' },
    ],
    sql:
      `SELECT left(hex(${key}), ${2 * KEY_BYTES_MAX}), hash(${group}), greatest(${bytes}, ${strideBytes})::DOUBLE FROM (${rows}) ` +
      `WHERE hash(hash(__row, ${PART_NUMBER})) % ${strideBytes} < ${bytes} LIMIT ${SAMPLED.max}`,
  })
  if (drawn === undefined) {
    const keys = Array.from({ length: RANGES_MAX }, (_, at) => String(at).padStart(4, '0'))
    return { source, key, keys, weight: guessed, groupWeight: 0 }
  }
  const weigh = (some: typeof drawn): number => some.reduce((sum, each) => sum + each.bytes, 0)
  const groups = Map.groupBy(drawn, each => each.group).values()
  return {
    source,
    key,
    keys: drawn.map(each => each.key).sort(),
    weight: weigh(drawn),
    groupWeight: groups.reduce((most, some) => Math.max(most, weigh(some)), 0),
  }
}

/** What a value takes in memory, about. */
function bytesText({ name, type }: Column): string {
  if (!/^(?:VARCHAR|JSON|BLOB|STRUCT|MAP)|\]$/.test(type)) return String(2 * VALUE_BYTES)
  const length =
    type === 'BLOB' ? `octet_length(${identifier(name)})` : `strlen(${identifier(name)}::VARCHAR)`
  return `${2 * VALUE_BYTES} + coalesce(${length}, 0)`
}

/**
 * Runs the source of the sample into an exchange. Each task of the input gets one range, in their order. Where there are more
 * ranges than buckets can be written at once, several tasks read a bucket and filter it.
 */
export async function cutByRanges(
  name: string,
  { source, key, keys, weight }: Sample,
  planning: Planning,
): Promise<{ input: Input; ranges: KeyRange[] }> {
  const fitting = planning.tuning.parts ?? Math.ceil(weight / fitBytes(planning))
  const bounds = boundsOf(keys, Math.min(RANGES_MAX, Math.max(fitting, source.parts)))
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

/** Between runs of about as many keys, the shortest texts that part them. */
function boundsOf(keys: readonly string[], parts: number): string[] {
  const firsts = new Set(evenRuns(keys, parts, () => 1).map(([first]) => first!))
  return [...firsts].slice(1).map(first => {
    const before = keys[keys.indexOf(first) - 1]!
    let digits = 2
    while (before.startsWith(first.slice(0, digits))) digits += 2
    return first.slice(0, digits)
  })
}
