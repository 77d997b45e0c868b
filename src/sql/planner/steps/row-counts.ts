import { reportOf } from './loads.ts'
import { bytesOf, rowBytesOf, VALUE_BYTES, weightOf } from './relation.ts'
import type { Input, Step } from './step.ts'

/**
 * Gives each input one row count for all tasks, from which DuckDB derives one join order. That order decides the order
 * of a task's rows, and all attempts must write the same bytes.
 */
export function withRowCounts(step: Step, action: { runsJobs: boolean }): Step {
  // One input has no join to order, and a dry run has no counts.
  if (step.inputs.length < 2 || !action.runsJobs) return step
  const inputs = step.inputs.map(input => ({ ...input, plannedRows: fullestRows(step, input) }))
  return { ...step, inputs }
}

/** The step waits for its fullest task, so the join order must suit that one. Undefined for the rows of an RDD. */
function fullestRows(step: Step, input: Input): number | undefined {
  const load = reportOf({ ...step, inputs: [input] }, true).inputs?.[0]?.fullestTask
  if (load === undefined) return undefined
  if (load.rows !== undefined) return load.rows
  // Text is not counted before it is read.
  const { relation } = input
  const { columns } = relation
  const share = load.bytes / Math.max(1, bytesOf(relation, input.columns))
  const rowWeight = Math.max(2 * VALUE_BYTES * columns.length, rowBytesOf({ relation, columns }))
  return Math.ceil((share * weightOf(relation, columns)) / rowWeight)
}
