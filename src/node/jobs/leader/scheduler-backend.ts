import {
  asPeerId,
  hasCode,
  toWire,
  type Logger,
  type MessageType,
  type Transport,
} from '../../../base/index.ts'
import {
  cancelTasks,
  forgetJob,
  recallTasks,
  runTasks,
  type GateEvent,
  type SchedulerEvent,
  type ShuffleReads,
  type TaskCommand,
} from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import type { ActiveJob, ActiveJobs } from './active-job.ts'
import type { CacheTracker } from './cache-tracker.ts'
import type { ExecutorRegistry } from './executor-registry.ts'
import { runRequest } from './run-request.ts'

export interface SchedulerBackendPorts {
  transport: Transport
  term: number
  executors: ExecutorRegistry
  cache: CacheTracker
  jobs: ActiveJobs
  /** Whether the log lets a detached job read these shuffles. False once the term has ended. */
  admit(jobId: string, reads: ShuffleReads): Promise<boolean>
  step(events: readonly SchedulerEvent[]): void
  log: Logger
}

/**
 * Sends the scheduler's commands to executors for `JobLeader`, with the term as a fencing token. It waits for no reply.
 * An executor that cannot be reached for a launch is dropped, so the scheduler reassigns its tasks.
 */
export class SchedulerBackend {
  readonly #ports: SchedulerBackendPorts
  /** Executor → jobs that it is to forget with the next batch. */
  readonly #toForget = new Map<string, Set<string>>()

  constructor(ports: SchedulerBackendPorts) {
    this.#ports = ports
  }

  /** Launches, cancels or recalls tasks. The commands of a detached job pass its shuffle gate first. */
  command(command: TaskCommand): void {
    const job = this.#ports.jobs.get(command.jobId)
    if (job?.gate === undefined) this.#sendCommand(command)
    else this.stepGate(job, command)
  }

  stepGate(job: ActiveJob, event: GateEvent): void {
    for (const effect of job.gate?.step(event) ?? []) {
      if (effect.type === 'ask-log') void this.#askLog(job, effect.reads)
      else this.#sendCommand(effect)
    }
  }

  async #askLog(job: ActiveJob, reads: ShuffleReads): Promise<void> {
    const { jobId, shuffles } = job.spec
    const compared = reads.shuffles.filter(({ node }) => shuffles[node]?.isRepeatable !== true)
    const isAdmitted = await this.#ports.admit(jobId, { ...reads, shuffles: compared })
    if (isAdmitted && this.#ports.jobs.get(jobId) === job) this.stepGate(job, { type: 'admitted' })
  }

  #sendCommand(command: TaskCommand): void {
    const { term, jobs } = this.#ports
    const { jobId, peer } = command
    if (command.type === 'run-tasks') {
      const job = jobs.get(jobId)
      if (job !== undefined) void this.#launchTasks(job, command)
    } else {
      const type = command.type === 'cancel-tasks' ? cancelTasks : recallTasks
      this.send(type, { term, jobId, ids: command.ids }, [peer])
    }
  }

  async #launchTasks(job: ActiveJob, effect: Extract<TaskCommand, { type: 'run-tasks' }>): Promise<void> {
    const { transport, term, cache, executors, log } = this.#ports
    const { peer, jobId } = effect
    // A command to forget this job would end the new tasks if it arrived after them.
    if (this.#toForget.get(peer)?.has(jobId) === true) this.#flushTo(peer)
    job.repeated?.onLaunched(effect.stage.id, effect.tasks.length)
    const isFirst = !job.sentTo.has(peer)
    job.sentTo.add(peer)
    try {
      const request = runRequest(job, effect, { term, cache, isFirst })
      if (job.spec.runsOnce.includes(effect.stage.id))
        request.capacity = executors.capacityFor(effect.stage, peer)
      if (request.timeoutMs !== undefined && executors.capacityFor(effect.stage, peer).peers === 1)
        request.isOnlyExecutor = true
      if (!executors.hasFormerDuckdb || Object.values(job.spec.shuffles).every(each => each.isRepeatable))
        request.writesFormerShuffles = true
      await transport.call(asPeerId(peer), runTasks, request, { timeoutMs: JOB_LEADER.runTimeoutMs })
      job.locations.acknowledge(peer, request.shuffles)
      if (effect.fewReaders?.awaitsInput === true)
        this.#ports.step([{ type: 'input-fetched', jobId, stage: effect.stage.id }])
    } catch (error) {
      log.warn({ peer, jobId, error: toWire(error) }, 'could not send tasks to an executor')
      if (hasCode(error, 'PACKAGE_MISSING')) {
        // The executor joined after the job began, so its packages were not checked.
        const outcome = { type: 'failed' as const, error: toWire(error) }
        this.#ports.step(effect.tasks.map(({ id }) => ({ type: 'task-ended', peer, jobId, id, outcome })))
      } else if (hasCode(error, 'TOO_LARGE')) {
        // The message is too large for every executor.
        this.#ports.step([{ type: 'job-cancelled', jobId, reason: error.message }])
      } else {
        job.sentTo.delete(peer)
        executors.remove(asPeerId(peer))
      }
    }
  }

  /** Sends a command without waiting for its reply. @param peers @default all executors */
  send<Request>(
    type: MessageType<Request, object>,
    head: Request,
    peers: Iterable<string> = this.#ports.executors,
  ): void {
    const { transport, log } = this.#ports
    for (const peer of peers) {
      transport.call(asPeerId(peer), type, head).catch((error: unknown) => {
        log.debug({ peer, type: type.name, error: toWire(error) }, 'could not send a command to an executor')
      })
    }
  }

  /** Queues a command to forget the job, for the next `flush`. */
  forget(peer: string, jobId: string): void {
    this.#toForget.set(peer, (this.#toForget.get(peer) ?? new Set<string>()).add(jobId))
  }

  flush(): void {
    for (const peer of this.#toForget.keys()) this.#flushTo(peer)
  }

  #flushTo(peer: string): void {
    const jobIds = this.#toForget.get(peer)
    if (!this.#toForget.delete(peer) || jobIds === undefined) return
    this.send(forgetJob, { term: this.#ports.term, jobIds: [...jobIds] }, [peer])
  }
}
