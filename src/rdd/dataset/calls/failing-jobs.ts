import { z } from 'zod'
import { fromWire, ShoalError, type WireError } from '../../../base/errors.ts'
import { setBounded } from '../../../base/maps.ts'
import { counted } from '../../../base/units.ts'
import { ASYNC_CALLS } from '../../config.ts'
import { ownersByFingerprint } from '../../lineage/assemble-plan.ts'
import { operatorAt, policyIn } from '../../plan/graph/calls.ts'
import type { JobRunner, PartialResult, RunOptions } from '../../plan/ports/job-runner.ts'
import type { Plan, PlanNode } from '../../plan/plan.ts'
import type { JobBatch } from '../../plan/schema/job-subject.ts'
import { wireError } from '../../plan/schema/task-schema.ts'
import { decodeUpdates } from '../../shared/accumulator.ts'
import { CALL_TALLIES_ID, STOP_REMEDY, type CallTally, type FailedCalls } from '../../shared/call-tally.ts'
import type { SharedVariables } from '../../shared/shared-variables.ts'

/** Failures without a success that are too few for a stop cause a warning from this many rows on. */
const WARNED_ROWS_MIN = 3
const STREAMS_MAX = 1_024

const count = z.int().min(0)
const talliesSchema: z.ZodType<CallTally[]> = z.array(
  z.object({
    id: z.string(),
    task: z.string(),
    succeeded: count,
    failed: z.object({ calls: count, rows: count, error: wireError }).exactOptional(),
  }),
)

/** An operator with `onError` in one job. */
interface Watched {
  node: PlanNode
  /** By task. */
  tallies: Map<string, CallTally>
}

/** The calls of such an operator in all tasks. */
interface Outcome {
  operator: string
  succeeded: number
  failed: FailedCalls
  error: WireError | undefined
}

/** What the batches of a stream have shown so far. A job outside a stream has one of its own. */
interface FailingStream {
  /** The operators that have had a success. */
  succeeded: Set<string>
  /** By operator, and then by batch: the failures since the operator's last success. */
  failed: Map<string, Map<number, FailedCalls>>
  /** The size of the current batch, if it can come again. */
  postponableRows?: number | undefined
  /** It can, and the calls for all its rows have failed. */
  shouldPostpone?: boolean
}

/**
 * Fails a job in which `onError` has replaced all calls of an operator, before its action stores anything. A task sees
 * only its own calls, which may be few, so this adds up those of all tasks, and of successive batches of a stream.
 * If `onError` has replaced only most calls, the cause may be the same, but that is worth no more than a warning.
 */
export class FailingJobs {
  readonly #variables: SharedVariables
  readonly #warn: (topic: string, text: string) => void
  /** By checkpoint. */
  readonly #streams = new Map<string, FailingStream>()

  constructor(variables: SharedVariables, warn: (topic: string, text: string) => void) {
    this.#variables = variables
    this.#warn = warn
  }

  /** @throws TASK_FAILED after the last result */
  run(plan: Plan, options: RunOptions, run: JobRunner['run']): AsyncIterable<PartialResult> {
    const operators = new Map<string, Watched>()
    for (const node of plan.nodes) {
      const { tallyId } = policyIn(node)
      if (typeof tallyId === 'string') operators.set(tallyId, { node, tallies: new Map() })
    }
    return operators.size === 0 ? run(plan, options) : this.#watched(plan, options, run, operators)
  }

  /** Call before a batch. @param rows Its size, if it can store nothing and come again. */
  allowPostponing(checkpoint: string, rows: number | undefined): void {
    Object.assign(this.#streamOf(checkpoint), { postponableRows: rows, shouldPostpone: false })
  }

  /** Whether the write of the current batch must store nothing. It answers once for each job. */
  takePostponement(checkpoint: string): boolean {
    const stream = this.#streamOf(checkpoint)
    const { shouldPostpone = false } = stream
    stream.shouldPostpone = false
    return shouldPostpone
  }

  /** These calls of the stream no longer count. */
  forget(checkpoint: string, calls: 'succeeded' | 'failed'): void {
    this.#streams.get(checkpoint)?.[calls].clear()
  }

  #streamOf(checkpoint: string | undefined): FailingStream {
    const fresh: FailingStream = { succeeded: new Set(), failed: new Map() }
    if (checkpoint === undefined) return fresh
    const stream = this.#streams.get(checkpoint) ?? fresh
    setBounded(this.#streams, checkpoint, stream, STREAMS_MAX)
    return stream
  }

  async *#watched(
    plan: Plan,
    options: RunOptions,
    run: JobRunner['run'],
    operators: ReadonlyMap<string, Watched>,
  ): AsyncGenerator<PartialResult> {
    const record = (updates: Uint8Array | undefined): void => {
      for (const tally of talliesIn(updates)) operators.get(tally.id)?.tallies.set(tally.task, tally)
    }
    using _maps = this.#variables.watchMapUpdates(record)
    try {
      for await (const partial of run(plan, options)) {
        record(partial.updates)
        yield partial
      }
      this.#check([...operators.values()], options.subject?.batch)
    } catch (error) {
      if (error instanceof ShoalError && Object(error.details).retriesExhausted === true)
        for (const { node, tallies } of operators.values())
          if (tallies.values().some(({ succeeded }) => succeeded === 0)) preventReuse(plan, node)
      throw error
    }
  }

  #check(operators: readonly Watched[], batch: JobBatch | undefined): void {
    const stream = this.#streamOf(batch?.checkpoint)
    const outcomes = operators.map(outcomeOf)
    decidePostponement(stream, outcomes)
    for (const [place, { operator, succeeded, failed, error }] of outcomes.entries()) {
      // Each batch has operators of its own, which only their place in the program connects.
      const key = `${batch?.id} ${place} ${operator}`
      if (succeeded > 0) {
        stream.succeeded.add(key)
        stream.failed.delete(key)
      }
      if (error === undefined) continue
      if (succeeded > 0) {
        this.#warnIfMostFailed({ operator, succeeded, failed }, error)
        continue
      }
      const batches = stream.failed.getOrInsertComputed(key, () => new Map<number, FailedCalls>())
      batches.set(batch?.number ?? 0, failed)
      const sum = sumOfFailed(batches.values())
      const scope = batches.size > 1 ? ` of the last ${batches.size} batches` : ''
      const fact = `${operator}: no call${scope} has succeeded, and ${counted(sum.calls, 'call')} failed`
      // One bad row fails a large call. Only another batch, earlier or later, can show that the service works.
      const mayBlameRows = stream.succeeded.has(key) || stream.shouldPostpone === true
      const callsMin = mayBlameRows ? ASYNC_CALLS.allFailedBatchesMin : 1
      if (sum.rows >= ASYNC_CALLS.allFailedMin && sum.calls >= callsMin) {
        if (batch !== undefined) this.#streams.delete(batch.checkpoint)
        throw fromWire({
          ...error,
          message: `${fact}, so stopAfterFailures has stopped the job. ${STOP_REMEDY}. One error: ${error.message}`,
          details: { ...error.details, retriesExhausted: true },
        })
      }
      if (sum.rows >= WARNED_ROWS_MIN)
        this.#warn(
          `failures of ${operator}`,
          `${fact}, which is too few to stop the job. One error: ${error.message}`,
        )
    }
  }

  #warnIfMostFailed({ operator, succeeded, failed }: Omit<Outcome, 'error'>, error: WireError): void {
    const calls = succeeded + failed.calls
    if (calls < ASYNC_CALLS.mostFailedMin || failed.calls <= succeeded) return
    this.#warn(
      `most calls of ${operator}`,
      `${operator}: ${failed.calls} of ${calls} calls have failed and gone to onError. ` +
        `If that is expected, pass stopAfterFailures: Infinity. One error: ${error.message}`,
    )
  }
}

/** A batch is postponed if the calls for all its rows have failed. */
function decidePostponement(stream: FailingStream, outcomes: readonly Outcome[]): void {
  const { rows } = sumOfFailed(outcomes.map(({ failed }) => failed))
  if (outcomes.some(({ succeeded }) => succeeded > 0)) stream.shouldPostpone = false
  // With fewer, some rows have taken another way, and may be paid for.
  else if (rows > 0) stream.shouldPostpone = rows >= (stream.postponableRows ?? Infinity)
}

function talliesIn(updates: Uint8Array | undefined): CallTally[] {
  const sent = updates && decodeUpdates(updates).find(([id]) => id === CALL_TALLIES_ID)?.[1]
  return talliesSchema.safeParse(sent ?? []).data ?? []
}

function sumOfFailed(parts: Iterable<FailedCalls>): FailedCalls {
  const sum = { calls: 0, rows: 0 }
  for (const { calls, rows } of parts) {
    sum.calls += calls
    sum.rows += rows
  }
  return sum
}

function outcomeOf({ node, tallies }: Watched): Outcome {
  const failures = [...tallies.values()].flatMap(({ failed }) => failed ?? [])
  return {
    operator: operatorAt(node),
    succeeded: tallies.values().reduce((sum, { succeeded }) => sum + succeeded, 0),
    failed: sumOfFailed(failures),
    error: failures[0]?.error,
  }
}

/**
 * Tasks that ended before a stop have left the rows of `onError` in caches and shuffles. With a new identity, the RDD
 * and its descendants get other fingerprints, so the next action makes the calls again.
 */
function preventReuse(plan: Plan, { fingerprint }: PlanNode): void {
  for (const marks of ownersByFingerprint(plan).get(fingerprint) ?? []) delete marks.id
}
