import { ShoalError, type PeerId, type WireError } from '../../../base/index.ts'
import { inputsOf, type EndedOutcome } from '../../../rdd/index.ts'
import type { AccumulatorSender } from './accumulator-sender.ts'
import type { ExecutorJob } from '../executor-jobs.ts'
import type { OutputStore } from '../shuffle/output-store.ts'
import type { ResultSender } from './result-sender.ts'
import type { TaskParts } from './task-parts.ts'
import type { PoolOutcome } from '../pool/worker-pool.ts'
import { outputFileOf } from '../worker/worker-protocol.ts'
import type { RunningTask } from '../pool/task-host.ts'

export interface OutcomeHandlerPorts {
  /** For error messages. */
  peer: { id: PeerId; name: string }
  store: OutputStore
  parts: TaskParts
  results: ResultSender
  updates: AccumulatorSender
  /** Reports cache changes to the leader. */
  reportCacheChanges(): Promise<void>
}

/**
 * Turns a worker's outcome into the one that `TaskAttempts` reports to the leader. It seals a map output (adds it to
 * the `OutputStore`, where others can fetch it), offers a result to the program, or removes a failed attempt's files. A
 * task thus counts as successful only once its output is stored or delivered.
 */
export class OutcomeHandler {
  readonly #ports: OutcomeHandlerPorts
  #spilledBytes = 0

  constructor(ports: OutcomeHandlerPorts) {
    this.#ports = ports
  }

  /** Bytes spilled by finished tasks. The output store counts its own. */
  get spilledBytes(): number {
    return this.#spilledBytes
  }

  async handle(
    job: ExecutorJob,
    task: RunningTask,
    output: string | undefined,
    outcome: PoolOutcome,
  ): Promise<EndedOutcome> {
    const { jobId } = task
    const { id } = task.input
    const read = inputsOf(task.input.shuffles)
    if ('metrics' in outcome) this.#spilledBytes += outcome.metrics.spilledBytes
    switch (outcome.type) {
      case 'map-output':
      case 'map-file': {
        const { offsets, checksum, metrics, updates } = outcome
        if (output === undefined)
          throw new ShoalError('PLAN_INVALID', { reason: 'a map task without an output name' })
        try {
          if (updates !== undefined)
            await this.#ports.updates.send(job, { jobId, id, shuffle: output, map: id.partition }, updates)
        } catch (error) {
          if (outcome.type === 'map-file') await this.#ports.store.discard(outputFileOf(task))
          throw error
        }
        const seal = { jobId, session: job.session, id, shuffle: output, ...read, offsets, checksum }
        const stored = await (outcome.type === 'map-file'
          ? this.#ports.store.sealMapFile(seal, outcome)
          : this.#ports.store.sealMapOutput(seal, outcome.bytes))
        return {
          type: 'map-output',
          shuffle: output,
          checksum: stored.checksum,
          sizeBytes: stored.sizeBytes,
          ...read,
          metrics,
        }
      }
      case 'result': {
        if (job.save !== undefined) await this.#ports.parts.close(task)
        const { checksum, rows, metrics } = outcome
        await this.#ports.reportCacheChanges()
        // The stored part is the whole result of a detached job, so there is nothing to deliver.
        const sizeBytes = outcome.bytes.byteLength
        const accepted =
          job.save?.kept !== undefined ||
          (await this.#ports.results.send(
            job,
            jobId,
            id,
            { ...outcome, ...read, sizeBytes },
            job.computing > 0,
          ))
        return { type: 'result', checksum, sizeBytes, rows, accepted, metrics }
      }
      case 'result-file': {
        const { rows, metrics } = outcome
        const sealed = await this.#ports.store.sealResultFile({ jobId, session: job.session, id }, outcome)
        await this.#ports.reportCacheChanges()
        const updateBytes = outcome.updates?.byteLength
        const made = {
          bytes: undefined,
          rows,
          ...sealed,
          ...read,
          ...(updateBytes === undefined ? {} : { updateBytes }),
        }
        const accepted = await this.#ports.results.send(job, jobId, id, made, job.computing > 0)
        return { type: 'result', ...sealed, rows, accepted, metrics }
      }
      case 'failed': {
        await this.discard(task)
        const error = this.located(outcome.error, task)
        const { fetch, calls } = outcome
        return { type: 'failed', error, ...(fetch && { fetch }), ...(calls && { calls }) }
      }
      case 'returned':
        return outcome
      case 'worker-died':
        await this.discard(task)
        return { type: 'worker-died', error: this.located(outcome.error, task) }
    }
  }

  /** Removes the files of an attempt that has failed, or whose worker died. */
  async discard(task: RunningTask): Promise<void> {
    await this.#ports.parts.abandon(task)
    await this.#ports.store.discard(outputFileOf(task))
  }

  /** Adds this peer and the attempt to a task error, and the peer's name to an error about its full disk. */
  located(error: WireError, task: RunningTask): WireError {
    const { id, name } = this.#ports.peer
    if (error.code === 'DISK_FULL' && error.details['peer'] === id && !namesPeer(error, name))
      return { ...error, message: `the disk of peer ${name} is full: ${error.message}` }
    if (!error.code.startsWith('TASK_')) return error
    const { stage, partition, attempt } = task.shownAs ?? task.input.id
    const where = { peer: id, peerName: name, stage, partition, attempt }
    return { ...error, details: { ...error.details, ...where } }
  }
}

/** Errors about packages and about the log name their peer themselves. Workers know only its id. */
function namesPeer({ message }: WireError, name: string): boolean {
  return message.startsWith(`peer ${name} `) || message.startsWith(`the disk of ${name} `)
}
