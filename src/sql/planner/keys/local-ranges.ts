import { largest } from '../planner-context.ts'
import type { ColumnOrigin } from '../scope.ts'
import type { Workers } from '../steps/locality.ts'
import { bytesOf, bytesOfSplits, type InputSplit } from '../steps/relation.ts'
import { assignSplits, type ReadWith } from '../steps/scan-assignment.ts'
import { hashOf, keyText, type Input } from '../steps/step.ts'
import { boundedSplits, conditionsOf, rangesFrom, type Range } from './key-ranges.ts'

/**
 * Range partitioning that follows the replicas. One long range would lie in files on all peers. So each task takes row
 * groups of the largest table that its peer holds, and gets a range of keys for each run of them.
 */

type BoundedSplit = InputSplit & Range

interface Table {
  key: ColumnOrigin
  /** In the order of their least keys. */
  splits: BoundedSplit[]
  bytes: number
}

interface TaskRange extends Range {
  task: number
  condition: string
}

/**
 * The inputs of the tasks, and their peers. Rows do not keep the order of their files.
 * @param keys The driving table's key, and then its followers. All tables must be clustered by them.
 * @param isTogether Rows with equal keys must be in one task.
 */
export function localInputsByRange(
  keys: readonly ColumnOrigin[],
  { parts, isTogether }: { parts: number; isTogether: boolean },
  workers: Workers,
): { inputs: Input[]; peers: string[] } | undefined {
  const tables = keys.map(tableOf)
  const [driving, ...followers] = tables
  const main = largest(tables, ({ bytes }) => bytes)
  if (driving === undefined || main === undefined) return undefined
  const assignment = assignSplits(main.splits, parts, workers, false, readWith(main, tables))
  const taskOf = new Map(assignment.splits.flatMap((own, task) => own.map(split => [split, task] as const)))
  const ranges = rangesOfRuns(main, split => taskOf.get(split)!, driving.key)
  if (ranges === undefined) return undefined
  const tasks = [...Map.groupBy(ranges, ({ task }) => task)]
  if (tasks.length < 2) return undefined
  // Any division of the driving table is right unless equal keys must meet, and whole row groups need no filter.
  const isWhole = driving === main && !isTogether
  const shares = tasks.map(([, own]) => (isWhole ? startingIn(driving, own) : filteredTo(driving, own)))
  const inputOf = ({ key: { occurrence, column } }: Table, splits: InputSplit[][]): Input[] => {
    const { name, columns, relation } = occurrence
    return relation.kind === 'stored'
      ? [{ name, columns, relation, splits, hash: hashOf([keyText(column)]) }]
      : []
  }
  return {
    inputs: [
      ...inputOf(
        driving,
        shares.map(({ splits }) => splits),
      ),
      ...followers.flatMap(table =>
        inputOf(
          table,
          shares.map(({ keys: needed }) => overlapping(table, needed)),
        ),
      ),
    ],
    peers: tasks.map(([task]) => assignment.peers[task]!),
  }
}

function tableOf(key: ColumnOrigin): Table {
  const { relation, columns } = key.occurrence
  const splits = boundedSplits(key)!.sort((a, b) => Number(a.min - b.min))
  return { key, splits, bytes: bytesOf(relation, columns) }
}

/** Lets the assignment prefer a holder that also has the matching rows of the other tables. */
function readWith(main: Table, tables: readonly Table[]): ReadWith {
  const others = tables.filter(table => table !== main && table.splits.length > 0)
  const middles = new Map<InputSplit, bigint>(main.splits.map(each => [each, (each.min + each.max) / 2n]))
  return split =>
    others.map(({ splits, bytes }) => ({
      split: splits[Math.max(0, lastStartingBy(splits, middles.get(split)!))]!,
      bytes: (bytesOfSplits([split]) * bytes) / (main.bytes || 1),
    }))
}

/** A range for each run of splits with the same task. Splits with the same least key follow the first of them. */
function rangesOfRuns(
  { splits }: Table,
  taskOf: (split: InputSplit) => number,
  key: ColumnOrigin,
): TaskRange[] | undefined {
  const firsts: BoundedSplit[] = []
  for (const [at, split] of splits.entries()) {
    const last = firsts.at(-1)
    if (last === undefined || (taskOf(split) !== taskOf(last) && split.min > splits[at - 1]!.min))
      firsts.push(split)
  }
  const ranges = rangesFrom(
    firsts.map(({ min }) => min),
    key,
  )
  const conditions = conditionsOf(key.column, ranges ?? [])
  return ranges?.map((range, at) => ({ ...range, task: taskOf(firsts[at]!), condition: conditions[at]! }))
}

/** A task's part of the driving table, and the keys that may occur in it, as ascending disjoint ranges. */
interface Share {
  splits: InputSplit[]
  keys: readonly Range[]
}

function startingIn({ splits }: Table, ranges: readonly Range[]): Share {
  const own = splits.filter(({ min }) => overlaps(ranges, { min, max: min }))
  const keys: Range[] = []
  for (const { min, max } of own) {
    const last = keys.at(-1)
    if (last === undefined || min > last.max) keys.push({ min, max })
    else if (max > last.max) last.max = max
  }
  return { splits: own, keys }
}

/** Only the splits that cross a border are filtered. They come last, so that one reader takes them all. */
function filteredTo(table: Table, ranges: readonly TaskRange[]): Share {
  const { inside = [], crossing = [] } = Object.groupBy(overlapping(table, ranges), ({ min, max }) =>
    max <= (ranges[lastStartingBy(ranges, min)]?.max ?? max - 1n) ? 'inside' : 'crossing',
  )
  const where = ranges.map(({ condition }) => `(${condition})`).join(' OR ')
  return { splits: [...inside, ...crossing.map(split => ({ ...split, where }))], keys: ranges }
}

function overlapping({ splits }: Table, ranges: readonly Range[]): BoundedSplit[] {
  return splits.filter(split => overlaps(ranges, split))
}

/** @param ranges Ascending and disjoint. */
function overlaps(ranges: readonly Range[], { min, max }: Range): boolean {
  const range = ranges[lastStartingBy(ranges, max)]
  return range !== undefined && range.max >= min
}

/** The index of the last range that starts at or before the value, or -1. */
function lastStartingBy(ascending: readonly Range[], value: bigint): number {
  let low = 0
  let high = ascending.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (ascending[middle]!.min <= value) low = middle + 1
    else high = middle
  }
  return low - 1
}
