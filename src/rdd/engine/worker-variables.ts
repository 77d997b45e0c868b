import { ShoalError } from '../../base/errors.ts'
import { encodeUpdates, type AccumulatorKind, type AccumulatorUpdates } from '../shared/accumulator.ts'
import { CACHED_SOURCES_ID } from '../shared/cached-updates.ts'
import { AccumulatorShares } from './accumulator-shares.ts'
import { recordCaptured, type JobReads, type SharedPort, type ShippedHandle } from '../../closure/index.ts'
import { takeUndeclared } from '../../rows/index.ts'
import type { Plan } from '../plan/plan.ts'
import { CALL_TALLIES_ID } from '../shared/call-tally.ts'
import { CALL_TIMES_ID, type CallTimes } from '../shared/call-times.ts'
import { DROPS_ID, type DropReport } from '../shared/drop-report.ts'
import {
  describeUndecodable,
  EncodingWarnings,
  ENCODING_WARNINGS_ID,
  TaskWarnings,
  UNDECLARED_ID,
  VARIABLES_READ_ID,
  WARNINGS_ID,
} from '../shared/task-warnings.ts'
import { decodeValue, encodeValue } from '../shared/shared-codec.ts'
import type { CachedSource, TaskPorts } from '../plan/task.ts'
import type { CallTallies } from '../task/task-calls.ts'

/**
 * The broadcasts and accumulators of one job in one worker, which deserialized closures reach through handles.
 * `TaskRunner` calls `begin` and `updates` around each attempt, so the updates of a failed attempt are never sent.
 */
export class WorkerVariables implements SharedPort {
  readonly shares = new AccumulatorShares()
  /** The job's own copies of broadcasts: encoded until a function reads them, decoded from then on. */
  readonly #values: Map<string, { bytes: Uint8Array } | { value: unknown }>
  readonly #changedBroadcasts: readonly string[]
  /** False for a detached job, which has no requester to receive updates and warnings. */
  readonly #hasRequester: boolean
  /** Reset for each attempt. */
  readonly notices = new EncodingWarnings()
  readonly warnings = new TaskWarnings()
  readonly #printed = new Set<string>()
  readonly reports = new Map<string, unknown>()
  readonly drops: DropReport[] = []
  readonly tallies: CallTallies = { ofAttempt: [], ofWorker: new Map() }
  #ports: TaskPorts | undefined

  constructor({ values, changedBroadcasts = [] }: Pick<Plan, 'values' | 'changedBroadcasts'>) {
    this.#changedBroadcasts = changedBroadcasts
    this.#hasRequester = values === undefined
    this.#values = new Map(values?.map(({ id, bytes }) => [id, { bytes }]))
  }

  /** Starts an attempt, discarding the updates of the previous one. */
  begin(ports: TaskPorts, sources: readonly CachedSource[]): void {
    this.#ports = ports
    this.shares.take()
    this.reports.clear()
    if (sources.length > 0) this.reports.set(CACHED_SOURCES_ID, sources)
    this.notices.take()
    this.warnings.take()
    this.drops.length = 0
    this.tallies.ofAttempt.length = 0
    takeUndeclared()
  }

  /**
   * Encodes the attempt's updates, if any.
   * @param lost The classes whose instances it has encoded as plain objects.
   * @throws VALUE_REFUSED if they are too large
   */
  updates(calls?: CallTimes, reads?: JobReads, lost: readonly Function[] = []): Uint8Array | undefined {
    const updates: AccumulatorUpdates = [...this.reports, ...this.shares.take()]
    if (!this.notices.isEmpty) {
      const notices = this.notices.take()
      if (this.#hasRequester) updates.push([ENCODING_WARNINGS_ID, notices])
      else console.warn(describeUndecodable(notices))
    }
    const warnings = this.warnings.take()
    if (!this.#hasRequester) this.#print(warnings)
    else if (warnings.length > 0) updates.push([WARNINGS_ID, warnings])
    // The program that submitted a detached job has counted these beforehand.
    if (this.drops.length > 0 && this.#hasRequester) updates.push([DROPS_ID, this.drops.splice(0)])
    const undeclared = lost.map(({ name }) => name)
    if (undeclared.length > 0 && this.#hasRequester) updates.push([UNDECLARED_ID, undeclared])
    if (calls !== undefined && this.#hasRequester) updates.push([CALL_TIMES_ID, calls])
    const tallies = this.tallies.ofAttempt.splice(0)
    if (tallies.length > 0 && this.#hasRequester) updates.push([CALL_TALLIES_ID, tallies])
    const variables = reads?.takeNew() ?? []
    if (variables.length > 0 && this.#hasRequester) updates.push([VARIABLES_READ_ID, variables])
    return updates.length === 0 ? undefined : encodeUpdates(updates)
  }

  /** A detached job has no requester to deduplicate warnings, so each worker prints a topic once. */
  #print(warnings: readonly [topic: string, text: string][]): void {
    for (const [topic, text] of warnings) {
      if (!this.#printed.has(topic)) console.warn(text)
      this.#printed.add(topic)
    }
  }

  handle(what: ShippedHandle['what'], id: string, of: unknown): object {
    if (what === 'broadcast') {
      return new TaskBroadcast(id, () => {
        const known = this.#values.get(id)
        if (known !== undefined) return this.#valueOf(id, known)
        if (this.#ports?.broadcast === undefined)
          throw new ShoalError('BROADCAST_LOST', { broadcast: id, tried: [] })
        const shared = this.#ports.broadcast(id)
        if (!this.#changedBroadcasts.includes(id)) return shared
        // The worker keeps the shared value for later jobs, which must not see this one's changes.
        return this.#valueOf(id, {
          bytes: encodeValue(shared, { operator: 'broadcast()', maxBytes: Infinity }),
        })
      })
    }
    return new TaskAccumulator(id, this.shares.adder(id, of as AccumulatorKind))
  }

  /** Decodes a broadcast once, so that all functions of the job share the object. */
  #valueOf(id: string, known: { bytes: Uint8Array } | { value: unknown }): unknown {
    if ('value' in known) return known.value
    const value = decodeValue(known.bytes)
    this.#values.set(id, { value })
    return value
  }
}

class TaskBroadcast {
  readonly id: string
  readonly #read: () => unknown
  #value: { is: unknown } | undefined

  constructor(id: string, read: () => unknown) {
    this.id = id
    this.#read = read
  }

  get value(): unknown {
    if (this.#value === undefined) {
      this.#value = { is: this.#read() }
      recordCaptured(this.#value.is)
    }
    return this.#value.is
  }

  unpersist(): void {
    throw requesterOnly('unpersist()')
  }

  destroy(): void {
    throw requesterOnly('destroy()')
  }
}

class TaskAccumulator {
  readonly id: string
  readonly #add: (term: unknown) => void

  constructor(id: string, add: (term: unknown) => void) {
    this.id = id
    this.#add = add
  }

  add(term: unknown): void {
    this.#add(term)
  }

  get value(): never {
    throw new ShoalError(
      'ACCUMULATOR_READ',
      { accumulator: this.id },
      'an accumulator cannot be read in a task, which knows its own share only: read .value where the action was called, ' +
        'when it has resolved',
    )
  }
}

function requesterOnly(what: string): ShoalError<'VALUE_REFUSED'> {
  const reason = 'it is called where the broadcast was made, not in a task'
  return new ShoalError('VALUE_REFUSED', { value: what, reason }, `${what} of a broadcast: ${reason}`)
}
