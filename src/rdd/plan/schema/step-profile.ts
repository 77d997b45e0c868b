import { z } from 'zod'
import { documented } from '../../../base/documented-schema.ts'
import { QUERIES } from '../../config.ts'

const amount = z.number().nonnegative()
const text = z.string().max(QUERIES.nameChars)

const operatorProfile = documented({
  /** Such as 'scan', 'filter', 'join', 'aggregate' or 'sort'. */
  name: text,
  /** Its columns or its condition, with `?` for each constant. */
  detail: text,
  /** The rows that it produced. */
  rows: amount,
  /** Its elapsed time in all tasks, including that of the udfs that it calls. */
  ms: amount,
})
export type OperatorProfile = z.infer<typeof operatorProfile>

const udfProfile = documented({
  /** The function, and where it is defined. */
  name: text,
  /** Rows with a NULL or with a repeated text may need no call. */
  calls: amount,
  /** Its elapsed time in all tasks, including the conversion of arguments and results. */
  ms: amount,
})
export type UdfProfile = z.infer<typeof udfProfile>

export const stepProfile = documented({
  /** From DuckDB's profiler, each after its inputs. */
  operators: z.array(operatorProfile).max(QUERIES.operatorsMax),
  /** The JavaScript functions that were called. */
  udfs: z.array(udfProfile).max(QUERIES.operatorsMax),
  /** The peak size of DuckDB's spill files, summed over the tasks. */
  spilledBytes: amount,
  /** The time in which tasks fetched their input and prepared it for DuckDB. Events that 0.6.0 or older stored lack it. */
  fetchMs: amount.exactOptional(),
  /** The time in which tasks waited for their peer to grant memory. Events that 0.6.0 or older stored lack it. */
  memoryWaitMs: amount.exactOptional(),
})
/** Where the tasks of a query's step spent their time. */
export type StepProfile = z.infer<typeof stepProfile>

/** Tasks may choose different plans, so operators are matched by name and detail, not by position. */
export function addProfiles(sum: StepProfile | undefined, more: StepProfile): StepProfile {
  const operators = Map.groupBy(
    [...(sum?.operators ?? []), ...more.operators],
    each => `${each.name} ${each.detail}`,
  )
  const udfs = Map.groupBy([...(sum?.udfs ?? []), ...more.udfs], each => each.name)
  return {
    operators: slowest(
      Array.from(operators.values(), same =>
        same.reduce((a, b) => ({ ...a, rows: a.rows + b.rows, ms: a.ms + b.ms })),
      ),
    ),
    udfs: slowest(
      Array.from(udfs.values(), same =>
        same.reduce((a, b) => ({ ...a, calls: a.calls + b.calls, ms: a.ms + b.ms })),
      ),
    ),
    spilledBytes: (sum?.spilledBytes ?? 0) + more.spilledBytes,
    fetchMs: (sum?.fetchMs ?? 0) + (more.fetchMs ?? 0),
    memoryWaitMs: (sum?.memoryWaitMs ?? 0) + (more.memoryWaitMs ?? 0),
  }
}

/** As many as a profile holds, in their order. */
function slowest<Timed extends { ms: number }>(all: Timed[]): Timed[] {
  if (all.length <= QUERIES.operatorsMax) return all
  const retained = new Set(all.toSorted((a, b) => b.ms - a.ms).slice(0, QUERIES.operatorsMax))
  return all.filter(each => retained.has(each))
}
