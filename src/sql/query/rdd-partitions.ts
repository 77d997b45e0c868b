import type { Functions } from '../parser/functions.ts'
import type { Query, Select } from '../parser/tree.ts'
import { bytesOfAll } from '../planner/planner-context.ts'
import { piecesMaxOf, piecesOf } from '../planner/steps/divided-groups.ts'
import { weightOfAll, type InputSplit } from '../planner/steps/relation.ts'
import { evenRuns } from '../planner/steps/scan-assignment.ts'
import type { Input, Step } from '../planner/steps/step.ts'
import { PART_BYTES } from '../planner/steps/tuning.ts'
import { filtersAndProjects } from './plain-scan.ts'

/**
 * Partitions the rows that RDD functions read from one table. A row costs them many times what it costs DuckDB, so a plan
 * for SQL has too few tasks. These partitions depend only on the table, so a seeded sample is the same on every mesh.
 */

const PARTITION = { rows: 250_000, bytes: PART_BYTES.min, weight: 128 * 2 ** 20 } as const
const PARTITIONS_MAX = 64

type ScanInput = Extract<Input, { splits: unknown }>

/** Whether each row of a query comes from one row of one table, in its order. @param functions As for `isScanQuery`. */
export function isRowWise(query: Query, functions: Functions | undefined): boolean {
  let select: Query = query
  const levels: Select[] = []
  while (select.type === 'SELECT_NODE') {
    levels.push(select)
    const from: Select['from_table'] = select.from_table
    if (from.type !== 'SUBQUERY')
      return levels.every(each => filtersAndProjects({ ...each, from_table: from }, functions))
    if (from.sample !== null) break
    select = from.subquery.node
  }
  return false
}

/** Whether a step reads enough of one table for several partitions. */
export function isWorthDividing(step: Step): boolean {
  return wantedPartitions(step) !== undefined
}

/** Divides the step of a row-wise query. A table of more than 256 MiB keeps its plan, which has a task for every worker. */
export function dividedForFunctions(step: Step): Step {
  const wanted = wantedPartitions(step)
  if (wanted === undefined) return step
  const { count, input } = wanted
  const all = input.splits.flat()
  const weigh = ({ start, end, rows = end - start }: InputSplit): number => rows
  const weightPerPartition = all.reduce((sum, split) => sum + weigh(split), 0) / count
  const piecesMax = piecesMaxOf(input)
  const pieces = all.flatMap(split => {
    const { rows = 0, isRowGroup = false } = split
    const parts = Math.min(Math.floor(rows / weightPerPartition), piecesMax)
    return isRowGroup && parts > 1 ? piecesOf(split, rows, parts) : [split]
  })
  const splits = evenRuns(pieces, count, weigh)
  if (splits.length === 1) return step
  const { peers: _peers, ...unplaced } = input
  const what = step.how === 'whole' ? 'the rows for RDD functions' : step.what
  return {
    ...step,
    how: 'in place',
    what,
    parts: splits.length,
    inputs: [{ ...unplaced, splits, isLinear: true }],
  }
}

/** Undefined if the step keeps its plan: it reads anything but one plain table, or is too small or too large to divide. */
function wantedPartitions({ inputs }: Step): { count: number; input: ScanInput } | undefined {
  const [input, other] = inputs
  if (input === undefined || other || !('splits' in input) || input.hash || input.where) return undefined
  // Values that compress very well are still much work.
  const byBytes = Math.ceil(
    Math.max(bytesOfAll(inputs) / PARTITION.bytes, weightOfAll(inputs) / PARTITION.weight),
  )
  const rows = input.splits.flat().reduce((sum, split) => sum + (split.rows ?? 0), 0)
  const count = Math.max(byBytes, Math.min(Math.ceil(rows / PARTITION.rows), PARTITIONS_MAX))
  return count > 1 && count <= PARTITIONS_MAX ? { count, input } : undefined
}
