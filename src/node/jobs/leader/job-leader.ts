import type { z } from 'zod'
import { asPeerId, hasCode, ShoalError, toWire, type PeerId, type Transport } from '../../../base/index.ts'
import {
  cancelTasks,
  decodePlan,
  dropCached,
  forgetBroadcast,
  forgetSession,
  isOrdinary,
  JobTracer,
  moveRequester,
  NAME_MAX,
  partsDirectory,
  plannedStages,
  REASON_MAX,
  recallTasks,
  runTasks,
  Scheduler,
  type JobChange,
  type JobEvent,
  type JobRecord,
  type JobProgress,
  type KeptChange,
  type PackageNeed,
  type Requester,
  type SchedulerEffect,
  type dropBroadcast,
  type SchedulerEvent,
  type Inventory,
  type InheritedWork,
} from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import { AwakeClock } from './awake-clock.ts'
import { CacheTracker, type KeptListing } from './cache-tracker.ts'
import { DetachedDriver, type DetachedPorts } from '../detached/detached-driver.ts'
import { SchedulerBackend } from './scheduler-backend.ts'
import { ExecutorRegistry } from './executor-registry.ts'
import type { DeferredReplies, ReadyResults } from './deferred-replies.ts'
import { IdleExchanges } from './idle-exchanges.ts'
import { JobRecorder, type JobRecorderPorts } from './job-recorder.ts'
import { jobSpec } from './job-spec.ts'
import type { ActiveJob, Submission } from './active-job.ts'
import { checkExecutors } from './package-check.ts'
import { RepeatedWork, type EarlierProgress } from '../repeated-work.ts'
import { AttachedListener } from './job-listener.ts'
import { runRequest } from './run-request.ts'

export interface JobLeaderPorts extends JobRecorderPorts {
  transport: Transport
  term: number
  /** Holders of a block, best first. */
  holdersOf(blockId: string): string[]
  /** Peers that may run tasks, this one among them. */
  livePeers(): PeerId[]
  /** The version that the mesh uses. */
  meshVersion(): number
  /** The leader that this peer followed last, and when it last heard of it, by the wall clock. */
  former?: { peer: PeerId; heardMs: number } | undefined
  deliver: Deliver
  answers: DeferredReplies
  /** Stores the events of jobs on this peer's disk. */
  events: { append(events: readonly JobEvent[]): void; letGo(): void }
  /** Undefined: this leader takes no detached jobs. */
  detached?: DetachedPorts
}

/**
 * Leads jobs for one term: gives the scheduler machine its events and performs its effects in order.
 * When the term ends, all of this is dropped. The next leader builds its own state from what executors list
 * (`ExecutorRegistry`) and from the plans that requesters send again.
 */
export class JobLeader {
  readonly term: number
  readonly #ports: JobLeaderPorts
  readonly #scheduler: Scheduler
  readonly #tracer: JobTracer
  /** Jobs that their requester has closed, while the tracer waits for the reports of their last tasks. */
  readonly #ending = new Map<string, { news: AttachedListener; resolve: () => void }>()
  readonly #jobs = new Map<string, ActiveJob>()
  /** Jobs that ran when this term began, until their plans come or they end. */
  readonly #unled: Set<string>
  readonly #executors: ExecutorRegistry
  readonly #orders: SchedulerBackend
  readonly #listing: JobRecorder
  readonly #cachedAt = new CacheTracker()
  readonly #exchanges = new IdleExchanges()
  readonly detached: DetachedDriver | undefined
  /** Runs until the next batch of log entries and of orders to executors leaves. */
  #gathering: NodeJS.Timeout | undefined
  readonly #clock: AwakeClock
  #timer: NodeJS.Timeout | undefined
  #waking: { timer: NodeJS.Timeout; dueMs: number } | undefined
  #stopped = false

  constructor(ports: JobLeaderPorts) {
    this.#ports = ports
    this.term = ports.term
    this.#scheduler = new Scheduler({ term: ports.term, self: ports.transport.self })
    this.#tracer = new JobTracer({ term: ports.term })
    this.#clock = new AwakeClock(ports.clock)
    this.#unled = new Set(ports.listedAsRunning())
    this.#listing = new JobRecorder(ports)
    this.#orders = new SchedulerBackend(ports)
    this.#executors = new ExecutorRegistry({
      transport: ports.transport,
      term: ports.term,
      livePeers: () => ports.livePeers(),
      meshVersion: () => ports.meshVersion(),
      onJoined: (peer, workers, has) => this.#onExecutorJoined(peer, workers, has),
      onGone: peer => this.#onExecutorGone(peer),
      log: ports.log,
    })
    this.detached = ports.detached === undefined ? undefined : this.#keeper(ports.detached)
  }

  #keeper(ports: DetachedPorts): DetachedDriver {
    return new DetachedDriver(ports, {
      takeUp: (job, planBytes, done) => this.#takeUp(job, planBytes, done),
      accept: (jobId, partitions) =>
        this.#step({ type: 'result-accepted', jobId, partitions: [...partitions] }),
      letGo: jobId => this.#step({ type: 'job-closed', jobId }),
      renew: jobIds => {
        const nothing = { type: 'lease-renewed', begun: 1 } as const
        this.#stepAll(jobIds.map(jobId => ({ ...nothing, session: sessionOf(jobId), jobs: [jobId] })))
      },
    })
  }

  /** Asks all executors for their inventory, and merges answers as they come. */
  start(): void {
    this.#executors.start(() => this.detached?.look())
    this.#timer = setInterval(() => this.#tick(), JOB_LEADER.tickMs)
    this.#timer.unref()
  }

  /**
   * Resolves when all executors have answered, or their time is over. A job that is submitted before that would be
   * given tasks that another executor runs, or has finished, under an earlier leader.
   */
  get begun(): Promise<void> {
    return this.#executors.begun
  }

  /**
   * Resolves when the scheduler may take the plan. A plan with kept partitions waits for the inventory of every
   * executor, at most `inventoryTimeoutMs`: else partitions that a slow executor keeps would be computed again, and
   * those of a local checkpoint would count as lost.
   */
  async readyFor(planBytes: Uint8Array): Promise<void> {
    await this.begun
    if (this.#executors.hasHeard) return
    if (decodePlan(planBytes).nodes.some(({ cached }) => cached)) await this.#executors.heard
  }

  stop(): void {
    this.#flush()
    this.#stopped = true
    this.detached?.stop()
    this.#ports.answers.letAllGo()
    this.#executors.stop()
    clearInterval(this.#timer)
    clearTimeout(this.#waking?.timer)
    const nowMs = this.#clock.nowMs()
    this.#tellOf(this.#tracer.finish({ nowMs, epochMs: Date.now() }))
    this.#ports.events.letGo()
  }

  /**
   * Asks the executors for the packages that the job's closures name. Called before the job is submitted; does
   * nothing for known jobs.
   * @returns warnings, as text, of versions that differ but are compatible
   * @throws PACKAGE_MISSING when an executor lacks a package
   */
  async checkPackages({ jobId, packages }: { jobId: string; packages?: PackageNeed[] }): Promise<string[]> {
    if (packages === undefined || this.#jobs.has(jobId)) return []
    return await checkExecutors(Array.from(this.#executors, asPeerId), packages, this.#ports)
  }

  /**
   * Takes a job on, or the plan of a known job again.
   * @returns results that are there already: all of them when a small job is over at once, else none
   */
  async submit(submission: Submission, planBytes: Uint8Array): Promise<ReadyResults['results']> {
    const { jobId, over = [] } = submission
    for (const other of over) this.#onOver(other)
    const { requester, planHash } = submission
    const known = this.#jobs.get(jobId)
    const job = known ?? this.#newJob(submission, planBytes)
    const hasMoved = requester.epoch > (known?.requester.epoch ?? 0)
    // A late plan may come through a peer that the client has left since. Its epoch is lower, and the requester stays
    // where it is.
    if (requester.epoch > job.requester.epoch) job.requester = requester
    const spec = { ...job.spec, requester: job.requester, accepted: submission.accepted }
    this.#jobs.set(jobId, job)
    if (hasMoved) for (const peer of this.#executors) this.#tellMoved(peer, jobId, requester)
    if (known === undefined) {
      const name = submission.name.slice(0, NAME_MAX)
      const { client, relay } = requester
      const { accepted, earlier } = submission
      this.#announce(job, this.#unled.delete(jobId) || accepted.length > 0 || earlier !== undefined, earlier)
      this.#record({ type: 'job-start', jobId, name, requester: client, relay, planHash, agoMs: 0 })
    }
    this.#step({ type: 'job-submitted', job: spec })
    // The requester sends broadcasts only after this answer, so a job that needs some cannot be held.
    if (!this.#scheduler.isNear(jobId) || job.plan.broadcasts !== undefined) return []
    const accepted = new Set(submission.accepted)
    const wanted = spec.stages.at(-1)!.partitions.filter(partition => !accepted.has(partition))
    return await this.#ports.answers.hold(jobId, wanted)
  }

  #announce(job: ActiveJob, resumed: boolean, earlier?: EarlierProgress): void {
    const { name, plan, spec, requester } = job
    const { former, transport } = this.#ports
    const inherited = (): InheritedWork => {
      const work = this.#scheduler.inherited(spec.jobId)
      if (earlier !== undefined) job.repeated = new RepeatedWork(earlier, work)
      return work
    }
    this.#tracer.announce({
      jobId: spec.jobId,
      name: name.slice(0, NAME_MAX),
      leader: transport.self,
      requester: requester.client,
      action: plan.action.kind,
      resumed,
      stages: plannedStages(plan, spec),
      ...(resumed && { inherited }),
      ...(resumed &&
        former !== undefined && { former: { ...former, isDead: !this.#executors.has(former.peer) } }),
    })
  }

  /**
   * Tells an executor which peer the requester is attached to now. Else its results would wait at the peer that is
   * gone.
   */
  #tellMoved(peer: string, jobId: string, requester: Requester): void {
    this.#orders.tell(peer, moveRequester, { term: this.term, jobId, requester })
  }

  /** Goes on with a detached job from its stored plan. `done` are the partitions whose part files are durable. */
  #takeUp(record: JobRecord, planBytes: Uint8Array, done: readonly number[]): void {
    const { jobId, name, planHash, detached } = record
    const self = this.#ports.transport.self
    const session = sessionOf(jobId)
    const requester = { client: self, relay: self, epoch: 0 }
    const submission = { jobId, name, session, planHash, requester, accepted: [...done] }
    const job = this.#newJob(submission, planBytes)
    job.kept = { directory: partsDirectory(jobId), suffix: detached?.suffix ?? '' }
    this.#jobs.set(jobId, job)
    this.#announce(job, done.length > 0 || record.startedMs < (this.#ports.former?.heardMs ?? 0))
    this.#step({ type: 'job-submitted', job: job.spec })
  }

  /** Resolves, for a detached job, when the log has its end. @throws JOB_UNKNOWN */
  cancel(jobId: string, reason: string): void | Promise<void> {
    if (this.detached?.isOurs(jobId) === true) return this.#cancelDetached(this.detached, jobId, reason)
    const known = this.#scheduler.hasJob(jobId)
    this.#step({ type: 'job-cancelled', jobId, reason })
    if (known) return
    this.#endUntold(jobId, { status: 'cancelled', reason: reason.slice(0, REASON_MAX) })
    throw new ShoalError('JOB_UNKNOWN', { job: jobId }, `no job ${jobId} is running`)
  }

  async #cancelDetached(keeper: DetachedDriver, jobId: string, reason: string): Promise<void> {
    await keeper.cancel(jobId, reason)
    this.#step({ type: 'job-cancelled', jobId, reason })
  }

  /**
   * The requester needs no more results.
   * @returns events that it has not been sent. They come after the reports of the last tasks, which may come after
   * their results.
   */
  async close(jobId: string): Promise<JobEvent[]> {
    const news = this.#jobs.get(jobId)?.news
    this.#onOver(jobId)
    if (news === undefined) return []
    if (this.#tracer.isEnding(jobId)) {
      const ended = Promise.withResolvers<void>()
      this.#ending.set(jobId, { news, resolve: ended.resolve })
      await ended.promise
    }
    return news.rest()
  }

  #onOver(jobId: string): void {
    if (!this.#scheduler.hasJob(jobId)) this.#endUntold(jobId, { status: 'done' })
    this.#step({ type: 'job-closed', jobId })
  }

  /** Lists a job as ended that this leader never led, and has executors drop what they keep for it. */
  #endUntold(jobId: string, end: { status: 'done' | 'cancelled'; reason?: string }): void {
    this.#record({ type: 'job-end', jobId, ...end })
    if (this.#unled.delete(jobId)) this.#tellOf([this.#tracer.endedUnled(jobId, end.status, Date.now())])
    for (const peer of this.#executors) this.#forget(peer, jobId)
  }

  /** Renews the lease of a session. @returns those of its jobs that this leader does not know */
  renew(session: string, jobs: string[], begun: number): string[] {
    this.#step({ type: 'lease-renewed', session, jobs, begun })
    return jobs.filter(jobId => !this.#scheduler.hasJob(jobId))
  }

  dropBroadcast(drop: z.infer<typeof dropBroadcast.request>): void {
    for (const peer of this.#executors) this.#orders.tell(peer, forgetBroadcast, { term: this.term, ...drop })
  }

  knowsSession(session: string): boolean {
    return this.#scheduler.hasSession(session)
  }

  unpersist(fingerprints: string[]): void {
    for (const fingerprint of fingerprints) this.#cachedAt.dropFingerprint(fingerprint)
    for (const peer of this.#executors) this.#orders.tell(peer, dropCached, { term: this.term, fingerprints })
  }

  planOf(jobId: string, planHash: string): Uint8Array {
    const job = this.#jobs.get(jobId)
    if (job === undefined || job.planHash !== planHash) throw new ShoalError('JOB_UNKNOWN', { job: jobId })
    return job.planBytes
  }

  tasksEnded(
    peer: PeerId,
    tasks: readonly Omit<Extract<SchedulerEvent, { type: 'task-ended' }>, 'type' | 'peer'>[],
    kept: readonly KeptChange[],
  ): void {
    this.keptPartitions(peer, kept)
    // The attempt may have failed only because the answer of its commit was lost. Then its part file is durable, and
    // counts.
    const failed = tasks.filter(({ outcome }) => outcome.type === 'failed' || outcome.type === 'worker-died')
    if (failed.length > 0) this.detached?.countParts(failed.map(({ jobId }) => jobId))
    this.#stepAll(tasks.map(task => ({ type: 'task-ended', peer, ...task })))
  }

  keptPartitions(peer: PeerId, kept: readonly KeptChange[]): void {
    for (const change of kept) this.#cachedAt.change(peer, change)
    // An executor may receive a copy after it was told to forget the session. The scheduler then has it forget the
    // session again.
    const sessions = new Set(kept.flatMap(({ isGone, session }) => (isGone ? [] : [session])))
    for (const session of sessions) this.#step({ type: 'session-found', session })
  }

  keptListing(fingerprints?: readonly string[]): KeptListing[] {
    return this.#cachedAt.list(fingerprints)
  }

  resultTaken(jobId: string, partition: number): void {
    this.#step({ type: 'result-accepted', jobId, partitions: [partition] })
  }

  resultLost(jobId: string, partition: number, executor: string): void {
    this.#step({ type: 'result-lost', jobId, partition, peer: executor })
  }

  /** The connection to an executor has closed. If the executor does not answer now either, its tasks go to others. */
  suspect(peer: PeerId): void {
    if (!this.#executors.has(peer)) return
    this.#executors.strike(peer)
    void this.#executors.askNew()
  }

  /** The version of the mesh has risen. An outdated executor that joined just before must get no more tasks. */
  reviewExecutors(): void {
    void this.#executors.askNew()
  }

  list(): { jobId: string; name: string; progress: JobProgress }[] {
    return this.#scheduler.jobs()
  }

  #newJob(submission: Submission, planBytes: Uint8Array): ActiveJob {
    const { jobId, name, planHash, session, requester } = submission
    const { deliver, log } = this.#ports
    const plan = decodePlan(planBytes)
    const spec = jobSpec(submission, plan, {
      cachedAt: this.#cachedAt,
      holdersOf: blockId => this.#ports.holdersOf(blockId),
    })
    for (const { cached, fingerprint, label, name: given } of plan.nodes) {
      if (cached) this.#cachedAt.describe(fingerprint, given === undefined ? label : `${given} (${label})`)
    }
    const news = new AttachedListener({
      jobId,
      term: this.term,
      requester: () => job.requester,
      isLed: () => this.#jobs.get(jobId) === job,
      deliver,
      log,
    })
    const sentTo = new Set<string>()
    const job: ActiveJob = { name, planBytes, planHash, session, requester, plan, spec, sentTo, news }
    this.#exchanges.neededBy(job, this.#ports.clock.nowMs())
    return job
  }

  #tick(): void {
    void this.#executors.askNew()
    this.detached?.tick(this.#clock.nowMs())
    this.#step({ type: 'tick' })
    this.#dropIdleExchanges(this.#ports.clock.nowMs())
    // When a requester died together with an earlier leader, nobody else ends its jobs in the list.
    const isLed = (jobId: string): boolean => this.#scheduler.hasJob(jobId)
    for (const jobId of this.#listing.unclaimed(isLed, this.#clock.nowMs()))
      this.#endUntold(jobId, { status: 'cancelled', reason: 'its requester is gone' })
  }

  #dropIdleExchanges(nowMs: number): void {
    for (const job of this.#jobs.values()) this.#exchanges.neededBy(job, nowMs)
    const shuffles = this.#exchanges.take(nowMs)
    if (shuffles.length === 0) return
    this.#step({ type: 'shuffles-dropped', shuffles })
    for (const peer of this.#executors)
      this.#orders.tell(peer, dropCached, { term: this.term, fingerprints: [], shuffles })
  }

  #onExecutorJoined(peer: PeerId, workers: number, has: Inventory): void {
    const { sessions, kept, running, outputs } = has
    for (const change of kept) this.#cachedAt.change(peer, change)
    this.#step({ type: 'executor-joined', peer, workers })
    this.#step({ type: 'inventory-received', peer, running, outputs })
    for (const [jobId, { requester }] of this.#jobs) {
      if (requester.epoch > 0) this.#tellMoved(peer, jobId, requester)
    }
    // The scheduler ends sessions whose lease nobody renews, also those that only an executor remembers.
    for (const session of sessions) this.#step({ type: 'session-found', session })
  }

  #onExecutorGone(peer: PeerId): void {
    this.#cachedAt.dropPeer(peer)
    // Part files that it finished but did not report are durable, and need not be computed again.
    this.detached?.countParts()
    this.#step({ type: 'executor-gone', peer })
  }

  #step(event: SchedulerEvent): void {
    this.#stepAll([event])
  }

  #stepAll(events: readonly SchedulerEvent[]): void {
    if (this.#stopped) return
    const nowMs = this.#clock.nowMs()
    const effects = this.#scheduler.stepAll(events, nowMs)
    const said = this.#tracer.trace(events, effects, { nowMs, epochMs: Date.now() })
    if (said.length > 0) this.#tellOf(said)
    for (const effect of effects) this.#perform(effect)
  }

  /** Stores events, and sends them to the requester, except those of single tasks that went well. */
  #tellOf(said: readonly JobEvent[]): void {
    this.#ports.events.append(said)
    for (const event of said) {
      if (event.type === 'task-started') continue
      if (event.type === 'task-ended' && isOrdinary(event.outcome)) continue
      const ending = this.#ending.get(event.jobId)
      const news = ending?.news ?? this.#jobs.get(event.jobId)?.news
      news?.add(withoutTasks(event))
      if (ending === undefined || event.type !== 'job-ended') continue
      this.#ending.delete(event.jobId)
      ending.resolve()
    }
  }

  /** Who is woken too soon asks again, so the earliest timer will do. */
  #wakeAfter(waitMs: number): void {
    const dueMs = this.#ports.clock.nowMs() + waitMs
    if (this.#waking !== undefined && this.#waking.dueMs <= dueMs) return
    clearTimeout(this.#waking?.timer)
    const timer = setTimeout(() => {
      this.#waking = undefined
      this.#step({ type: 'woken' })
    }, waitMs)
    this.#waking = { timer, dueMs }
  }

  #perform(effect: SchedulerEffect): void {
    switch (effect.type) {
      case 'run-tasks':
        void this.#runTasks(effect)
        break
      case 'cancel-tasks':
        this.#orders.tell(effect.peer, cancelTasks, { term: this.term, jobId: effect.jobId, ids: effect.ids })
        break
      case 'recall-tasks':
        this.#orders.tell(effect.peer, recallTasks, { term: this.term, jobId: effect.jobId, ids: effect.ids })
        break
      case 'wake':
        this.#wakeAfter(effect.afterMs)
        break
      case 'progress': {
        const event = this.#tracer.progress(effect, Date.now())
        const job = this.#jobs.get(effect.jobId)
        if (event !== undefined && job !== undefined && job.kept === undefined) job.news.progress(event)
        break
      }
      case 'job-done':
        this.#finish(effect.jobId, effect.progress)
        break
      case 'job-failed':
        this.#failed(effect.jobId, effect.error)
        break
      case 'spread':
        this.#ports.answers.letGo(effect.jobId)
        break
      case 'forget-job':
        this.#jobs.delete(effect.jobId)
        this.#ports.answers.letGo(effect.jobId)
        for (const peer of effect.peers) this.#forget(peer, effect.jobId)
        break
      case 'nondeterministic':
        // The tracer has told it as an event. There is nothing else to do.
        break
      case 'forget-session':
        this.#cachedAt.dropSession(effect.session)
        for (const peer of effect.peers)
          this.#orders.tell(peer, forgetSession, { term: this.term, session: effect.session })
        break
    }
  }

  async #runTasks(effect: Extract<SchedulerEffect, { type: 'run-tasks' }>): Promise<void> {
    const job = this.#jobs.get(effect.jobId)
    if (job === undefined) return
    const { peer } = effect
    this.#orders.flushBefore(peer, effect.jobId)
    job.repeated?.handedOut(effect.stage.id, effect.tasks.length)
    const isFirst = !job.sentTo.has(peer)
    job.sentTo.add(peer)
    try {
      const request = runRequest(job, effect, { term: this.term, cachedAt: this.#cachedAt, isFirst })
      const options = { timeoutMs: JOB_LEADER.runTimeoutMs }
      await this.#ports.transport.call(asPeerId(peer), runTasks, request, options)
    } catch (error) {
      const { jobId } = effect
      this.#ports.log.warn({ peer, jobId, error: toWire(error) }, 'tasks could not be handed over')
      if (hasCode(error, 'PACKAGE_MISSING')) {
        // The executor joined after the job began, so nobody had asked it for packages.
        const outcome = { type: 'failed' as const, error: toWire(error) }
        this.#stepAll(effect.tasks.map(({ id }) => ({ type: 'task-ended', peer, jobId, id, outcome })))
        return
      }
      if (hasCode(error, 'TOO_LARGE')) {
        // The message is too large for every executor.
        this.#step({ type: 'job-cancelled', jobId, reason: error.message })
        return
      }
      job.sentTo.delete(peer)
      this.#executors.strike(asPeerId(peer))
    }
  }

  #finish(jobId: string, progress: JobProgress): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    const tasks = progress.stages.reduce((sum, stage) => sum + stage.tasks, 0)
    if (job.kept !== undefined) {
      this.detached?.completed(jobId, { tasks, retried: progress.retried })
      return
    }
    const retried = progress.retried + (job.repeated?.retried ?? 0)
    this.#record({ type: 'job-end', jobId, status: 'done', tasks, retried })
    if (!job.news.isAwaited) return
    job.news.done(this.#tracer.progress({ type: 'progress', jobId, progress }, Date.now()))
  }

  #failed(jobId: string, error: ReturnType<typeof toWire>): void {
    const job = this.#jobs.get(jobId)
    if (job === undefined) return
    if (job.kept !== undefined) {
      this.detached?.failed(jobId, error)
      return
    }
    const status = error.code === 'JOB_CANCELLED' ? 'cancelled' : 'failed'
    this.#record({ type: 'job-end', jobId, status, reason: error.message.slice(0, REASON_MAX) })
    job.news.failed(error)
  }

  #record(change: JobChange): void {
    this.#listing.add(change)
    this.#gather()
  }

  #forget(peer: string, jobId: string): void {
    this.#orders.forget(peer, jobId)
    this.#gather()
  }

  #gather(): void {
    this.#gathering ??= setTimeout(() => this.#flush(), JOB_LEADER.gatherMs)
  }

  #flush(): void {
    clearTimeout(this.#gathering)
    this.#gathering = undefined
    this.#orders.flush()
    void this.#listing.write()
  }
}

/** The list of what a new leader found may be too long for a message. */
function withoutTasks(event: JobEvent): JobEvent {
  if (event.type !== 'job-started') return event
  const { found: _, ...rest } = event
  return rest
}

/** Job ids are `<session>/<number>`. */
function sessionOf(jobId: string): string {
  return jobId.slice(0, jobId.lastIndexOf('/'))
}
