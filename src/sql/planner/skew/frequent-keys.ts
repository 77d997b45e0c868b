import { ofPart } from '../../../rdd/plan/fragment.ts'
import type { MapRange } from '../../../rdd/plan/task.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Placement } from '../placement.ts'
import { fitBytes, type PlannerContext } from '../planner-context.ts'
import { titleOf } from '../scan-planner.ts'
import type { TableOccurrence } from '../scope.ts'
import { weightOf, type Exchange } from '../steps/relation.ts'
import { hashOf, isPartitioned, type Input } from '../steps/step.ts'
import { oversizedInput, splitsOf, sumIn, type TaskShare, type TaskSplit } from './skewed-tasks.ts'

/** A co-partitioned input of a shuffle join. */
interface Side {
  input: Input & { relation: Exchange; buckets: number[][] }
  /** For each task, its rows from each map output. */
  rows: number[][]
  /** Absent unless its rows may be divided in any way. */
  table: TableOccurrence | undefined
}

/** A task of the new step. It has the buckets of the former task `of`. */
interface Task {
  of: number
  /** Its position among the tasks with these buckets. */
  index: number
  divided?: { side: Side; range: MapRange }
}

/**
 * Splits the tasks of a shuffle join that a frequent key overloads. One side is divided by its map outputs, which a
 * recomputation fills with the same rows, whatever their order. A key that exceeds a task's memory may also be sliced
 * within the task, which then works through its rows in several runs. Undefined if neither applies.
 *
 *   FROM events e JOIN users u ON u.id = e.user_id, where one user has most events
 *
 *   before: one task joins bucket 3 of events with bucket 3 of users
 *   after:  one joins bucket 3 from map outputs 0 to 3 of events with all of bucket 3 of users, another 4 to 7
 *
 * @param linear The tables whose rows may be divided in any way. Equal keys are then no longer processed together.
 */
export function splitFrequentKeys(
  placement: Placement,
  linear: readonly TableOccurrence[],
  planning: PlannerContext,
): Placement | undefined {
  const { how, parts, inputs } = placement
  if (how !== 'by key' || parts === 1) return undefined
  const sides: Side[] = []
  for (const input of inputs.filter(isPartitioned)) {
    // A table that is scanned with a filter of keys has no map outputs to divide.
    if (!('buckets' in input)) return undefined
    const table = linear.find(({ name }) => name === input.name)
    sides.push({ input, rows: rowsByTask(input.relation, parts), table })
  }
  const shares = Array.from({ length: parts }, (_, task) => sides.map(side => shareOf(side, task)))
  const splits = splitsOf(shares, planning.tuning.wholeBytes)
  const split = splits.some(Boolean) ? withSplits(placement, sides, splits) : undefined
  const oversized = oversizedInput(shares, fitBytes(planning))
  return oversized === undefined ? split : slicedByRows(split ?? placement, sides[oversized]!.input.name)
}

/** Slices by key would each hold all rows of a key, so one input is sliced as in a scan, and the others stay whole. */
function slicedByRows(placement: Placement, name: string): Placement {
  const inputs = placement.inputs.map(({ hash: _ofKey, ...input }): Input =>
    input.name === name
      ? { ...input, isLinear: true, hash: hashOf(input.columns.map(each => identifier(each.name))) }
      : input,
  )
  return { ...placement, inputs, isTogether: false }
}

function withSplits(
  { how, what, inputs }: Placement,
  sides: readonly Side[],
  splits: readonly (TaskSplit | undefined)[],
): Placement {
  const tasks = splits.flatMap((split, task) => tasksOf(task, split, sides))
  const titles = tasks.flatMap(({ divided }) => divided?.side.table ?? []).map(titleOf)
  return {
    how,
    what: `${what}, frequent keys of ${[...new Set(titles)].join(', ')} split into ${titles.length} tasks`,
    parts: tasks.length,
    inputs: [...sides.map(side => inputOf(side, tasks)), ...inputs.filter(each => !isPartitioned(each))],
    isTogether: false,
  }
}

/** Assigns buckets to tasks as `bucketOf` does. A dry run has no counts, and so splits nothing. */
function rowsByTask({ mapRows = [] }: Exchange, parts: number): number[][] {
  const rows = Array.from({ length: parts }, () => mapRows.map(() => 0))
  for (const [map, counts] of mapRows.entries())
    for (const [bucket, count] of counts) rows[bucket % parts]![map]! += count
  return rows
}

function shareOf({ input: { relation }, rows, table }: Side, task: number): TaskShare {
  const rowWeight = weightOf(relation, relation.columns) / Math.max(1, relation.rows)
  return { byMap: rows[task]!.map(count => count * rowWeight), isDivisible: table !== undefined }
}

function tasksOf(of: number, split: TaskSplit | undefined, sides: readonly Side[]): Task[] {
  if (split === undefined) return [{ of, index: 0 }]
  return split.ranges.map((range, index) => ({ of, index, divided: { side: sides[split.input]!, range } }))
}

function inputOf(side: Side, tasks: readonly Task[]): Input {
  const { buckets, where, peers } = side.input
  return {
    ...side.input,
    buckets: tasks.map(({ of }) => buckets[of]!),
    maps: tasks.map(({ of, divided }) => {
      const rows = side.rows[of]!
      const range = divided?.side === side ? divided.range : { start: 0, end: rows.length }
      return { range, rows: sumIn(rows, range) }
    }),
    ...(where && { where: tasks.map(({ of }) => ofPart(where, of)) }),
    ...(peers && { peers: tasks.map(({ of, index }) => peers[(of + index) % peers.length]!) }),
  }
}
