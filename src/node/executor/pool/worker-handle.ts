import { ShoalError, toWire, type WireError } from '../../../base/index.ts'
import type { CacheKey, CallRecord, TaskOutcome } from '../../../rdd/index.ts'
import { readCallFile } from '../calls-in-flight.ts'
import { TaskRequestHandler } from './task-request-handler.ts'
import type { AssignedTasks, RunningTask, TaskHost, TaskHostEvents } from './task-host.ts'
import { keyIn, type CachedPartition } from '../worker/storage/partition-cache.ts'
import { batchAfter } from '../worker/worker-cells.ts'
import {
  callFileOf,
  type FromWorker,
  type ToWorker,
  type WorkerEnvironment,
} from '../worker/worker-protocol.ts'
import { WorkerBroadcasts } from './worker-broadcasts.ts'
import type { WorkerEnd, WorkerLink, WorkerLinkEvents } from './worker-link.ts'
import type { WorkerServices } from './worker-services.ts'

const MIB = 2 ** 20

export interface WorkerHandleOptions {
  start: (events: WorkerLinkEvents) => WorkerLink
  /** Encoded bytes of broadcasts that stay in the worker between tasks. */
  broadcastBytes: number
  /** Where the worker keeps its files. */
  cacheDirectory: string
  services: WorkerServices
  events: TaskHostEvents
}

/**
 * The peer's side of one worker, through which `WorkerPool` runs tasks. It sends only the plans and broadcasts that the
 * worker lacks, and serves the running task's requests. A `WorkerLink` hides whether it is a process or a thread.
 */
export class WorkerHandle implements TaskHost {
  readonly #services: WorkerServices
  readonly #events: TaskHostEvents
  readonly #broadcasts: WorkerBroadcasts
  readonly #cacheDirectory: string
  readonly #link: WorkerLink
  /** Jobs whose plan the worker has. */
  readonly #plans = new Set<string>()
  #batch = new TaskBatch<RunningTask>(0, [])
  /** Serves the first unfinished task of the batch. */
  #current: TaskRequestHandler | undefined
  #environment: WorkerEnvironment | undefined
  #endProfile: ((gzipped: Uint8Array | undefined) => void) | undefined
  #isReady = false
  #dead = false

  constructor({ start, broadcastBytes, cacheDirectory, services, events }: WorkerHandleOptions) {
    this.#cacheDirectory = cacheDirectory
    this.#services = services
    this.#events = events
    this.#broadcasts = new WorkerBroadcasts(broadcastBytes)
    this.#link = start({
      onMessage: message => this.#onMessage(message),
      onBatchClosed: begun => this.#onBatchClosed(begun),
      onConsole: text => services.onConsole(text),
      onExit: end => this.#onExit(end),
    })
  }

  /** True when it holds state of one program, such as a loaded model. */
  get isPrivate(): boolean {
    return this.#environment?.program !== undefined
  }

  run({ tasks, plan, broadcasts }: AssignedTasks): void {
    const { jobId, environment } = tasks[0]!
    if (this.#environment === undefined && environment !== undefined)
      this.#post({ type: 'environment', environment })
    this.#environment ??= environment
    const { send, drop } = this.#broadcasts.prepare(broadcasts)
    if (drop.length > 0) this.#post({ type: 'forget-broadcasts', ids: drop })
    for (const { id, bytes } of send) this.#post({ type: 'broadcast', id, bytes })
    this.#batch = new TaskBatch(batchAfter(this.#batch.number), tasks)
    const known = this.#plans.has(jobId)
    this.#plans.add(jobId)
    const inputs = tasks.map(({ input }) => input)
    const batch = this.#batch.number
    this.#post({ type: 'run', jobId, plan: known ? undefined : plan, inputs, batch })
    this.#next()
  }

  takeBack(): void {
    this.#link.closeBatch(this.#batch.number)
  }

  stop(task: RunningTask): void {
    if (this.#current?.task !== task) return
    this.#link.stopTask(this.#batch.number, this.#batch.currentNumber)
    this.#current.stop()
  }

  async kill(why?: string): Promise<void> {
    await this.#link.kill(why)
  }

  forgetJob(jobId: string): void {
    if (this.#plans.delete(jobId)) this.#post({ type: 'forget-job', jobId })
  }

  forgetBroadcasts(ids: readonly string[]): void {
    const known = this.#broadcasts.forget(ids)
    if (known.length > 0) this.#post({ type: 'forget-broadcasts', ids: known })
  }

  shareCached(entry: CachedPartition): void {
    const at = this.#link.cacheLocation(entry)
    if (at !== undefined) this.#post({ type: 'cached', key: keyIn(entry), at })
  }

  unshareCached({ fingerprint, partition }: CacheKey): void {
    this.#post({ type: 'uncached', key: { fingerprint, partition } })
  }

  #post(message: ToWorker): void {
    if (!this.#dead) this.#link.post(message)
  }

  #next(): void {
    const task = this.#batch.current
    this.#current =
      task === undefined
        ? undefined
        : new TaskRequestHandler(task, this.#services, message => this.#post(message))
    this.#link.watch(task !== undefined)
  }

  #onBatchClosed(begun: number): void {
    this.#batch.close(begun)
    if (this.#batch.current === undefined) this.#next()
    this.#events.onTakenBack(begun)
  }

  #onMessage(message: FromWorker): void {
    switch (message.type) {
      case 'ready':
        this.#isReady = true
        this.#events.onReady()
        break
      case 'ended':
        this.#onEnded(message.outcome, message.inFlight)
        break
      case 'retiring':
        this.#events.onRetiring()
        break
      case 'uncaught':
        this.#services.onUncaught(message.attempt, message.text)
        break
      case 'profile-started': {
        const ended = new Promise<Uint8Array | undefined>(resolve => void (this.#endProfile = resolve))
        const stop = (): void => this.#post({ type: 'stop-profile' })
        this.#services.profiles.add(message.session, this.#link.filePrefix.slice(0, -1), stop, ended)
        break
      }
      case 'profile-ended':
        this.#endProfile?.(message.gzipped)
        break
      case 'used':
        this.#services.usedPartition(message.key, message.damaged)
        break
      default:
        this.#current?.onMessage(message)
        break
    }
  }

  #onEnded(outcome: TaskOutcome, inFlight: CallRecord | undefined): void {
    const ended = this.#current
    if (ended === undefined) return
    if (inFlight !== undefined) ended.task.inFlight = inFlight
    this.#batch.endCurrent()
    this.#next()
    ended.end()
    this.#events.onEnded(ended.completed(outcome))
  }

  #onExit(end: WorkerEnd): void {
    this.#dead = true
    this.#endProfile?.(undefined)
    const current = this.#current
    if (end.unreportedLines > 0) current?.onPrinted([{ suppressed: end.unreportedLines }])
    const begun = this.#isReady ? this.#batch.begunAtDeath(end.begun) : 0
    if (current?.task.input.tracking !== undefined)
      current.task.inFlight = readCallFile(callFileOf(this.#cacheDirectory, this.#link.filePrefix))
    current?.end()
    this.#services.onWorkerEnd(this.#link.filePrefix)
    // No task can have exhausted the memory before the worker was ready.
    const isEarly = !this.#isReady && end.cause.type === 'memory'
    const cause: WorkerEnd['cause'] = isEarly
      ? { type: 'crash', reason: 'it was killed before it was ready' }
      : end.cause
    this.#events.onExit(begun, causeOfDeath(cause, current?.task))
  }
}

function causeOfDeath(cause: WorkerEnd['cause'], task: RunningTask | undefined): WireError {
  if (cause.type === 'memory') {
    const { limitBytes, heldBytes } = cause
    const { stage, partition } = task?.input.id ?? { stage: 0, partition: 0 }
    const limitMb = Math.round(limitBytes / MIB)
    const held =
      heldBytes === undefined
        ? `the task held more than the ${limitMb} MB that it may have`
        : `the task's process held ${Math.round(heldBytes / MIB)} MB, where its peer may have ${limitMb} MB in all`
    const details = { peer: '', stage, partition, limitBytes }
    return toWire(
      new ShoalError(
        'TASK_OOM',
        details,
        `${held}; hold less data at once, use more partitions, or give peers more --memory`,
      ),
    )
  }
  const { reason } = cause
  return toWire(new ShoalError('INTERNAL', { reason }, `the worker exited while running the task: ${reason}`))
}

/** The peer's record of the tasks that it sent to a worker in one message, to run in order. */
export class TaskBatch<Task> {
  readonly number: number
  readonly #tasks: readonly Task[]
  #ended = 0
  #begun: number | undefined

  constructor(number: number, tasks: readonly Task[]) {
    this.number = number
    this.#tasks = tasks
  }

  /** The task that is running or runs next. */
  get current(): Task | undefined {
    return this.#ended < (this.#begun ?? Infinity) ? this.#tasks[this.#ended] : undefined
  }

  /** Counted from 1, as in the worker. */
  get currentNumber(): number {
    return this.#ended + 1
  }

  endCurrent(): void {
    this.#ended += 1
  }

  /** Records that only the first `begun` tasks will run. */
  close(begun: number): void {
    this.#begun = begun
  }

  /** How many tasks had started when the worker died. If that is unknown, the current task is presumed to have. */
  begunAtDeath(begun: number | undefined): number {
    return begun ?? this.#begun ?? this.#ended + (this.current === undefined ? 0 : 1)
  }
}
