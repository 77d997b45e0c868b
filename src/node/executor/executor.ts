import { join } from 'node:path'
import type { z } from 'zod'
import { pack, ShoalError, toWire, type PeerId, type WireError } from '../../base/index.ts'
import {
  acceptResult,
  attemptKey,
  cancelTasks,
  checkPackages,
  copiesDirectoryIn,
  dropCached,
  expireCopies,
  fetchBuckets,
  fetchResult,
  forgetBroadcast,
  forgetJob,
  forgetSession,
  inventory,
  moveRequester,
  Packages,
  partitionsKept,
  recallTasks,
  resultTaken,
  runTasks,
  unpackLocations,
  type EndedOutcome,
  type Inventory,
  type TaskId,
  type TaskInput,
} from '../../rdd/index.ts'
import { EXECUTOR, PEER } from '../config.ts'
import { MESH_VERSION } from '../log/mesh-version.machine.ts'
import { Broadcasts } from '../broadcast/index.ts'
import { AccumulatorSender } from './results/accumulator-sender.ts'
import { inChunks } from './shuffle/chunks.ts'
import type { ExecutorJob } from './executor-jobs.ts'
import { ExecutorJobs } from './executor-jobs.ts'
import type { ExecutorOptions, ExecutorPorts } from './executor-options.ts'
import { CacheManager } from './cache/cache-manager.ts'
import { OutcomeHandler } from './results/outcome-handler.ts'
import { OutputStore } from './shuffle/output-store.ts'
import { ResultSender, type ResultOwner } from './results/result-sender.ts'
import { shortened } from './results/task-reports.ts'
import { ShuffleExchange } from './shuffle/shuffle-exchange.ts'
import { TakenTasks } from './taken-tasks.ts'
import type { Place, RunningTask, TaskHosts, WorkerUsage } from './pool/task-host.ts'
import type { TaskTally } from './pool/worker-pool.ts'
import { TaskOutputSender } from './results/task-output-sender.ts'
import { TaskParts } from './results/task-parts.ts'
import { TaskReports } from './results/task-reports.ts'
import { TermFence } from './term-fence.ts'
import { WorkerProcesses } from './pool/worker-processes.ts'
import { WorkerPool, type PoolOutcome } from './pool/worker-pool.ts'
import type { WorkerServices } from './pool/worker-services.ts'
import { WorkerThreads } from './pool/worker-threads.ts'

type RunTasks = z.infer<typeof runTasks.request>

/** Runs tasks for whoever leads, keeps what they made, and hands it to those who need it. */
export class Executor {
  readonly #ports: ExecutorPorts
  readonly #options: ExecutorOptions
  readonly #store: OutputStore
  readonly #kept: CacheManager
  readonly #pool: WorkerPool
  readonly #parts: TaskParts
  readonly #outcomes: OutcomeHandler
  readonly #shuffles: ShuffleExchange
  readonly #results: ResultSender
  readonly #reports: TaskReports
  readonly #broadcasts: Broadcasts
  readonly #updates: AccumulatorSender
  readonly #output: TaskOutputSender
  readonly #packages: Packages
  readonly #jobs: ExecutorJobs
  readonly #fence = new TermFence()
  readonly #taken = new TakenTasks()
  readonly #closing = new AbortController()

  constructor(ports: ExecutorPorts, options: ExecutorOptions) {
    this.#ports = ports
    this.#options = options
    this.#packages = new Packages(options.packages)
    this.#jobs = new ExecutorJobs({
      transport: ports.transport,
      packages: this.#packages,
      name: options.name,
    })
    this.#store = new OutputStore({
      directory: options.outputDirectory,
      memoryBytesMax: options.outputBytes,
      peer: ports.transport.self,
      onBehind: isBehind => this.#pool.hold(isBehind),
    })
    this.#kept = new CacheManager(
      {
        transport: ports.transport,
        replicaTargets: key => ports.replicaTargets(key),
        share: entry => this.#pool.shareCached(entry),
        unshare: key => this.#pool.unshareCached(key),
        tell: () => this.#tellKept(),
        log: ports.log,
      },
      {
        directory: join(options.outputDirectory, 'kept'),
        memoryBytes: options.cacheBytes,
        diskBytes: options.cacheDiskBytes,
        diskReserveBytes: options.diskReserveBytes,
      },
    )
    this.#shuffles = new ShuffleExchange(ports.transport, this.#store, peer => ports.isFar(peer))
    this.#results = new ResultSender({
      self: ports.transport.self,
      store: this.#store,
      deliver: ports.deliver,
      withAnswer: ports.withAnswer,
      onTaken: (jobId, partition) => this.#onTaken(jobId, partition),
      wanted: (jobId, job) => this.#jobs.get(jobId) === job,
      signal: this.#closing.signal,
      log: ports.log,
    })
    const signal = this.#closing.signal
    const { transport, deliver, log } = ports
    const wanted = (jobId: string, job: ResultOwner): boolean => this.#jobs.get(jobId) === job
    this.#broadcasts = new Broadcasts({
      transport,
      deliver,
      peers: () => ports.peers(),
      directory: options.outputDirectory,
      memoryBytesMax: options.broadcastBytes,
      signal,
      log,
    })
    this.#updates = new AccumulatorSender({ deliver, wanted, signal, log })
    this.#output = new TaskOutputSender({
      peer: { id: transport.self, name: options.name },
      deliver,
      signal,
      log,
    })
    this.#reports = new TaskReports({
      transport: ports.transport,
      leader: () => ports.leader(),
      term: () => this.#fence.term,
      workers: options.workers,
      signal: this.#closing.signal,
      log: ports.log,
    })
    this.#parts = new TaskParts({
      saveOf: jobId => this.#jobs.get(jobId)?.save,
      putPart: (part, source) => ports.putPart(part, source),
    })
    this.#outcomes = new OutcomeHandler({
      peer: { id: transport.self, name: options.name },
      store: this.#store,
      parts: this.#parts,
      results: this.#results,
      updates: this.#updates,
      tellKept: () => this.#tellKept(),
    })
    this.#pool = new WorkerPool({
      workers: options.workers,
      hosts: this.#hosts(),
      cached: () => this.#kept.cache.entries(),
      log: ports.log,
    })
  }

  #hosts(): TaskHosts {
    const options = this.#options
    const common = {
      workers: options.workers,
      oldSpaceMb: options.oldSpaceMb,
      aloneOldSpaceMb: options.aloneOldSpaceMb,
      broadcastBytes: options.broadcastBytes,
      memoryBytes: options.tasksBytes,
      settings: {
        dataDirectory: options.dataDirectory,
        self: this.#ports.transport.self,
        memoryLimitBytes: options.taskBytes,
        workers: options.workers,
        tasksBytes: options.tasksBytes,
        spillDirectory: options.outputDirectory,
        keptDirectory: this.#kept.files.directory,
        diskReserveBytes: options.diskReserveBytes,
        packages: this.#packages.directory,
      },
      services: this.#services(),
    }
    return options.tasks === 'processes'
      ? new WorkerProcesses({
          ...common,
          copiedBytes: options.cacheBytes,
          totalBytes: options.totalBytes,
          memoryReserveBytes: PEER.memoryReserveBytes,
        })
      : new WorkerThreads(common)
  }

  /** What tasks ask for while they run. */
  #services(): WorkerServices {
    const ports = this.#ports
    return {
      readBlock: (blockId, start, end, holders, signal, onRemote) =>
        ports.readBlock(blockId, { start, end, onRemote }, holders, signal),
      fetchBuckets: (locations, reduce, signal) => this.#shuffles.fetch(locations, reduce, signal),
      keptRoom: (task, place, key, bytes) => this.#kept.cache.room(task, place, key, bytes),
      keepPartition: (task, content) => {
        const { jobId } = task
        const job = this.#jobs.get(jobId)
        // A job that was forgotten meanwhile: nobody would ever say that it may go.
        if (job === undefined) this.#kept.refuse(content)
        else this.#kept.keep(task, { id: jobId, session: job.session }, content)
      },
      usedPartition: (key, damaged) => {
        if (damaged) this.#kept.cache.dropDamaged(key)
        else this.#kept.cache.touch(key)
      },
      fetchKept: (key, holders, signal) => this.#kept.fetch(key, holders, signal),
      taskOver: task => this.#kept.cache.release(task),
      writeOutput: (task, bytes) => this.#parts.write(task, bytes),
      onPrinted: (task, lines) => {
        const job = this.#jobs.get(task.jobId)
        if (job !== undefined) this.#output.add(job, task.jobId, task.shownAs ?? task.input.id, lines)
      },
      onStray: (attempt, text) => {
        const job = attempt === undefined ? undefined : this.#jobs.get(attempt.jobId)
        if (attempt === undefined || job === undefined) {
          ports.log.warn({ from: 'task', jobId: attempt?.jobId }, text)
          return
        }
        const lines = [STRAY_NOTE, ...text.split('\n')].slice(0, STRAY_LINES_MAX)
        this.#output.add(
          job,
          attempt.jobId,
          attempt.id,
          lines.map(text => ({ level: 'error', text })),
        )
      },
      onConsole: text => ports.log.info({ from: 'task' }, text.trimEnd()),
      onWorkerEnd: prefix => this.#kept.threadEnded(prefix),
    }
  }

  async start(): Promise<void> {
    await this.#store.open()
    await this.#kept.start()
    expireCopies(copiesDirectoryIn(this.#kept.files.directory), this.#closing.signal)
    setTimeout(() => this.#pool.warmUp(), EXECUTOR.warmUpAfterMs).unref()
    const { transport } = this.#ports
    transport.handle(runTasks, async ({ from, head }) => {
      this.#fence.pass(head.term)
      await this.#onRunTasks(from, head)
      return {}
    })
    transport.handle(cancelTasks, ({ head }) => {
      this.#fence.pass(head.term)
      const keys = new Set(head.ids.map(attemptKey))
      this.#cancel((jobId, id) => jobId === head.jobId && keys.has(attemptKey(id)))
      return {}
    })
    transport.handle(recallTasks, ({ head }) => {
      this.#fence.pass(head.term)
      const keys = new Set(head.ids.map(attemptKey))
      this.#pool.recall(({ jobId, input }) => jobId === head.jobId && keys.has(attemptKey(input.id)))
      return {}
    })
    transport.handle(moveRequester, ({ head }) => {
      this.#fence.pass(head.term)
      const moved = this.#jobs.moveRequester(head.jobId, head.requester)
      if (moved !== undefined) this.#results.requesterMoved(moved)
      return {}
    })
    transport.handle(forgetJob, async ({ head }) => {
      this.#fence.pass(head.term)
      for (const jobId of head.jobIds) await this.#onForgetJob(jobId)
      return {}
    })
    transport.handle(forgetSession, async ({ head }) => {
      this.#fence.pass(head.term)
      // Jobs too: of one that ended while leaders changed nobody else says so.
      for (const jobId of this.#jobs.ofSession(head.session)) await this.#onForgetJob(jobId)
      await this.#store.dropSession(head.session)
      this.#pool.forgetBroadcasts(await this.#broadcasts.dropSession(head.session))
      this.#kept.cache.dropSession(head.session)
      return {}
    })
    this.#broadcasts.start()
    transport.handle(forgetBroadcast, async ({ head }) => {
      this.#fence.pass(head.term)
      await this.#broadcasts.forget(head.id, head.generation, head.destroyed)
      this.#pool.forgetBroadcasts([head.id])
      return {}
    })
    transport.handle(dropCached, async ({ head }) => {
      this.#fence.pass(head.term)
      for (const fingerprint of head.fingerprints) this.#kept.cache.dropFingerprint(fingerprint)
      if (head.shuffles !== undefined) await this.#store.dropShuffles(head.shuffles)
      return {}
    })
    transport.handle(checkPackages, ({ head }) => {
      const { directory } = this.#packages
      return { name: this.#options.name, directory, ...this.#packages.check(head.packages) }
    })
    transport.handle(inventory, async ({ head }) => {
      this.#fence.pass(head.term)
      const { workers } = this.#options
      return { head: { workers, meshVersion: MESH_VERSION }, body: inChunks(pack(this.#inventory())) }
    })
    transport.handle(fetchBuckets, async ({ head }) => this.#shuffles.serve(head))
    transport.handle(fetchResult, async ({ head }) => await this.#results.serve(head))
    transport.handle(acceptResult, async ({ head }) => {
      await this.#onTaken(head.jobId, head.partition)
      return {}
    })
  }

  /** The requester has a result that was sealed here. */
  async #onTaken(jobId: string, partition: number): Promise<void> {
    await this.#store.dropResult(jobId, partition)
    const leader = this.#ports.leader()
    if (leader === undefined) return
    await this.#ports.transport.call(leader, resultTaken, { term: this.#fence.term, jobId, partition })
  }

  /** What this peer keeps of cached RDDs. */
  get kept(): { partitions: number; memoryBytes: number; diskBytes: number } {
    const { cache } = this.#kept
    return { partitions: cache.count, memoryBytes: cache.memoryBytes, diskBytes: cache.diskBytes }
  }

  /** What its workers take beside this process. */
  get workerUsage(): WorkerUsage {
    return this.#pool.usage
  }

  get tally(): Readonly<TaskTally> {
    return this.#pool.tally
  }

  /** Tasks that were taken on and have not ended. */
  get runningTasks(): number {
    return this.#taken.size
  }

  /** What tasks here got of other peers' map outputs since the start. */
  get shuffleTraffic(): ShuffleExchange['traffic'] {
    return this.#shuffles.traffic
  }

  /** Written to disk for want of memory since the start. */
  get spilledBytes(): number {
    return this.#outcomes.spilledBytes + this.#store.spilledBytes
  }

  #inventory(): Inventory {
    const kept = this.#kept.list()
    const sessions = new Set([
      ...this.#store.sessions(),
      ...this.#broadcasts.store.sessions(),
      ...this.#jobs.sessions(),
      ...kept.map(({ session }) => session),
    ])
    return {
      sessions: [...sessions],
      kept,
      running: this.#taken.awaited,
      outputs: this.#store.list(),
    }
  }

  async #onRunTasks(from: PeerId, head: RunTasks): Promise<void> {
    const shuffles = head.shuffles.map(unpackLocations)
    const job = this.#jobs.take(from, head)
    const { jobId } = head
    // Taken on from here, so that it can be cancelled and is in the inventory while the plan is still on its way.
    const taken = this.#taken.take(jobId, head.tasks)
    let plan: Uint8Array
    try {
      plan = await job.plan
    } catch (error) {
      for (const { id } of taken) this.#taken.end(jobId, id)
      throw error
    }
    for (const { id, holders, returned } of taken) {
      if (!this.#taken.start(jobId, id)) continue
      const input: TaskInput = {
        id,
        root: head.stage.root,
        sink: head.stage.sink,
        shuffles,
        holders,
      }
      const task: RunningTask = { jobId, input }
      if (head.timeoutMs !== undefined) task.timeoutMs = head.timeoutMs
      if (returned !== undefined) task.shownAs = { ...id, attempt: id.attempt - returned }
      void this.#run(job, task, plan, head.output)
    }
  }

  async #run(
    job: ExecutorJob,
    task: RunningTask,
    plan: Uint8Array,
    output: string | undefined,
  ): Promise<void> {
    const { jobId } = task
    const { id } = task.input
    let ended: EndedOutcome
    try {
      const broadcasts = await this.#broadcasts.ready(job.broadcasts, job.session, () => job.requester)
      const outcome = this.#taken.isCancelled(jobId, id)
        ? cancelledOutcome(task)
        : await this.#compute(job, task, plan, broadcasts)
      // Before its end is known: who waits for the job has seen all of it by then.
      await this.#output.flush(jobId)
      await this.#kept.copied(jobId)
      ended = await this.#outcomes.handle(job, task, output, outcome)
    } catch (error) {
      ended = { type: 'failed', error: toWire(error) }
    }
    // User code may throw megabytes, which would never get through.
    if ('error' in ended) ended = { ...ended, error: shortened(ended.error) }
    const cancelled = this.#taken.isCancelled(jobId, id)
    this.#taken.end(jobId, id)
    // A cancelled attempt that came to an end all the same has made something that may be of use.
    const useless = ended.type !== 'map-output' && ended.type !== 'result'
    if (cancelled && useless) return
    const report = { jobId, id, outcome: ended }
    this.#reports.add(report, this.#kept.takeChanges(), this.#pool.queued)
  }

  /**
   * A task whose worker dies under it runs again here at once: with all memory when it had too little, else where nothing
   * has run that an earlier task could have left behind. What happens there is its own doing.
   */
  async #compute(
    job: ExecutorJob,
    ...[task, plan, broadcasts]: Parameters<WorkerPool['run']>
  ): Promise<PoolOutcome> {
    job.computing += 1
    try {
      let place: Place = 'any'
      let unstarted = 0
      // Another object each time: what the one before was granted is over.
      for (let attempt = task; ; attempt = { ...task }) {
        const outcome = await this.#pool.run(attempt, plan, broadcasts, place)
        if (outcome.type !== 'worker-died' || this.#taken.isCancelled(task.jobId, task.input.id))
          return outcome
        if (!outcome.hadBegun) {
          // It is not the task's doing that no worker would start.
          if (++unstarted < EXECUTOR.startTriesMax) continue
          return outcome
        }
        const next = outcome.error.code === 'TASK_OOM' ? 'alone' : 'fresh'
        if (place === 'alone' || place === next) {
          return next === 'alone' ? outcome : { ...outcome, error: poison(task, outcome.error) }
        }
        const { jobId, input } = task
        this.#ports.log.warn({ jobId, id: input.id, error: outcome.error, next }, 'the task runs again')
        place = next
        await this.#outcomes.discard(attempt)
      }
    } finally {
      job.computing -= 1
    }
  }

  /** Before the result is handed over: the requester's next job may come at once, and should find what is kept. */
  async #tellKept(): Promise<void> {
    const leader = this.#ports.leader()
    if (leader === undefined) return
    const kept = this.#kept.takeChanges()
    if (kept.length === 0) return
    const options = { timeoutMs: EXECUTOR.keptTimeoutMs }
    try {
      await this.#ports.transport.call(leader, partitionsKept, { term: this.#fence.term, kept }, options)
    } catch {
      // With the report, then.
      this.#kept.giveBack(kept)
    }
  }

  async #onForgetJob(jobId: string): Promise<void> {
    this.#jobs.forget(jobId)
    this.#cancel(other => other === jobId)
    this.#output.forgetJob(jobId)
    this.#pool.forgetJob(jobId)
    await this.#store.dropJob(jobId)
  }

  /** The waiting never start, the running stop within a slice or lose their thread. */
  #cancel(matches: (jobId: string, id: TaskId) => boolean): void {
    this.#taken.cancel(matches)
    this.#pool.cancel(task => matches(task.jobId, task.input.id), EXECUTOR.cancelGraceMs)
  }

  async close(): Promise<void> {
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'executor' }))
    await this.#pool.close()
    await this.#broadcasts.close()
    await this.#store.close()
  }
}

/** Above an error that came after the end of its attempt, in the program's output. */
const STRAY_NOTE = 'nobody awaited what failed here, and its task was over:'
/** Of such an error; the rest is frames. */
const STRAY_LINES_MAX = 10

/** Without the peer, which is filled in with others' errors. */
function poison({ input }: RunningTask, cause: WireError): WireError {
  const { stage, partition } = input.id
  return {
    code: 'TASK_POISON',
    message:
      `partition ${partition} of stage ${stage} ended two workers, the second of which had run nothing else ` +
      `(${cause.message}); it is not tried again`,
    details: { stage, partition, peers: [] },
    cause,
  }
}

/** Of an attempt that was cancelled before it had all that it needs. */
function cancelledOutcome({ jobId }: RunningTask): PoolOutcome {
  const what = `a task of ${jobId}`
  return { type: 'failed', error: toWire(new ShoalError('CANCELLED', { what })) }
}
