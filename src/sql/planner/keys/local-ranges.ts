import { largest } from '../planner-context.ts'
import type { ColumnOrigin } from '../scope.ts'
import type { Workers } from '../steps/locality.ts'
import { bytesOf, type InputSplit } from '../steps/relation.ts'
import { assignSplits } from '../steps/scan-assignment.ts'
import { hashOf, keyText, type Input } from '../steps/step.ts'
import { boundedSplits, conditionsOf, rangesFrom, type Range } from './key-ranges.ts'

/**
 * Range partitioning that follows the replicas. One long range would lie in files on all peers. So each task takes the
 * row groups of the largest table that a scan would give it, and gets a range of keys for each run of them.
 *
 *   FROM orders o JOIN items i ON i.order_id = o.id
 *
 *   the task on a peer that holds the items of orders 0 to 99 and 300 to 399:
 *   FROM (FROM orders WHERE id < 100 UNION ALL FROM orders WHERE id >= 300 AND id < 400) o JOIN (those items) i ON …
 *
 * Each row of the driving table, here orders, goes to one task. Its followers, here items, may be read by several.
 */

type BoundedSplit = InputSplit & Range

interface Table {
  key: ColumnOrigin
  /** In the order of their least keys. */
  splits: BoundedSplit[]
}

interface TaskRange extends Range {
  task: number
  /** Selects its rows of the driving table. */
  where: string
}

/** A task's part of the driving table, and the keys that may occur in it, as ascending disjoint ranges. */
interface Share {
  splits: InputSplit[]
  keys: readonly Range[]
}

/**
 * The inputs of the tasks, and their peers. Rows do not keep the order of their files.
 * @param keys The driving table's key, and then its followers. All tables must be clustered by them.
 * @param options.isTogether Rows with equal keys must be in one task.
 */
export function localInputsByRange(
  keys: readonly ColumnOrigin[],
  { parts, isTogether }: { parts: number; isTogether: boolean },
  workers: Workers,
): { inputs: Input[]; peers: string[] } | undefined {
  const tables = keys.map(key => ({
    key,
    splits: boundedSplits(key)!.toSorted((a, b) => Number(a.min - b.min)),
  }))
  const [driving, ...followers] = tables
  const main = largest(tables, ({ key: { occurrence } }) => bytesOf(occurrence.relation, occurrence.columns))
  if (driving === undefined || main === undefined) return undefined
  const assignment = assignSplits(main.splits, parts, workers, false)
  const tasks = Map.groupBy(rangesOfRuns(main, assignment.splits, driving.key), ({ task }) => task)
  // One task would get all keys.
  if (tasks.size < 2) return undefined
  // Any division of the driving table is right unless equal keys must meet, and whole row groups need no filter.
  const shareOf = driving === main && !isTogether ? wholeShare : filteredShare
  const shares = [...tasks.values()].map(ranges => ({ ...shareOf(driving, ranges), ranges }))
  const followed = (table: Table): InputSplit[][] =>
    shares.map(share => {
      const needed = table.splits.filter(split => overlaps(share.keys, split))
      return ownFirst(needed, split => startsIn(share.ranges, split))
    })
  const driven = shares.map(({ splits }) => splits)
  return {
    inputs: [...inputOf(driving, driven), ...followers.flatMap(table => inputOf(table, followed(table)))],
    peers: [...tasks.keys()].map(task => assignment.peers[task]!),
  }
}

function inputOf({ key: { occurrence, column } }: Table, splits: InputSplit[][]): Input[] {
  const { name, columns, relation } = occurrence
  if (relation.kind !== 'stored') return []
  return [{ name, columns, relation, splits, hash: hashOf([keyText(column)]) }]
}

/** A range for each run of splits with the same task. Splits with the same least key follow the first of them. */
function rangesOfRuns({ splits }: Table, byTask: readonly InputSplit[][], key: ColumnOrigin): TaskRange[] {
  const taskOf = new Map(byTask.flatMap((ofTask, task) => ofTask.map(split => [split, task] as const)))
  const runs: { min: bigint; task: number }[] = []
  for (const [at, split] of splits.entries()) {
    const task = taskOf.get(split)!
    if (task !== runs.at(-1)?.task && split.min !== splits[at - 1]?.min) runs.push({ min: split.min, task })
  }
  const starts = runs.map(({ min }) => min)
  const ranges = rangesFrom(starts, key) ?? []
  const conditions = conditionsOf(key.column, ranges)
  return ranges.map((range, at) => ({ ...range, task: runs[at]!.task, where: conditions[at]! }))
}

function wholeShare({ splits }: Table, ranges: readonly Range[]): Share {
  const startingIn = splits.filter(split => startsIn(ranges, split))
  const keys: Range[] = []
  for (const { min, max } of startingIn) {
    const last = keys.at(-1)
    if (last === undefined || min > last.max) keys.push({ min, max })
    else if (max > last.max) last.max = max
  }
  return { splits: startingIn, keys }
}

/** Each range is read with its own filter, which DuckDB skips for the row groups that lie inside it. */
function filteredShare({ splits }: Table, ranges: readonly TaskRange[]): Share {
  const needed = splits.filter(split => overlaps(ranges, split))
  const filtered = ranges.flatMap(range => {
    const overlapping = needed.filter(split => overlaps([range], split))
    return ownFirst(overlapping, split => startsIn([range], split)).map(split => ({
      ...split,
      where: range.where,
    }))
  })
  return { splits: filtered, keys: ranges }
}

/**
 * Adjacent splits are copied and cached as one. Those that a task only shares with a neighbour come last, so that its
 * own give the same copies in every query.
 */
function ownFirst(splits: readonly BoundedSplit[], isOwn: (split: BoundedSplit) => boolean): BoundedSplit[] {
  return [...splits.filter(isOwn), ...splits.filter(split => !isOwn(split))]
}

function startsIn(ranges: readonly Range[], { min }: Range): boolean {
  return overlaps(ranges, { min, max: min })
}

/** A binary search for the last range that starts in time. @param ranges Ascending and disjoint. */
function overlaps(ranges: readonly Range[], { min, max }: Range): boolean {
  let low = 0
  let high = ranges.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (ranges[middle]!.min <= max) low = middle + 1
    else high = middle
  }
  return low > 0 && ranges[low - 1]!.max >= min
}
