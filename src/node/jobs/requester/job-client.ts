import { createHash } from 'node:crypto'
import { asError } from '../../../base/caught-value.ts'
import {
  fromWire,
  hasCode,
  raceAbort,
  ShoalError,
  toWire,
  withDeadline,
  type AbortOptions,
  type Logger,
} from '../../../base/index.ts'
import { withPlugAndPlayAdvice } from '../../../base/process/plug-and-play.ts'
import {
  asJobEvent,
  encodePlan,
  filePiece,
  isLineageNeeded,
  JOB_EVENT_VERSION,
  jobUpdate,
  listCached,
  oversizedNodes,
  renewLease,
  resultReady,
  unpersist,
  type AttemptOutcome,
  type BroadcastRef,
  type JobEvent,
  type JobLabels,
  type JobRunner,
  type JobSubject,
  type CacheReport,
  type PartialResult,
  type Plan,
  type QueryTrace,
  type RunOptions,
  type SharedAtRequester,
  type StatementTrace,
  type TaskOutput,
} from '../../../rdd/client.ts'
import { retryRefused } from './retry-refused.ts'
import { CLOSED_TOO_EARLY } from '../../access/closable-access.ts'
import { JOB_CLIENT, SMALL_QUERIES } from '../../config.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { QUERIES_WITHOUT_JOBS } from '../../log/gates.ts'
import { queueToLeader, summaryOf, summaryOfChange } from '../small-queries/report-queries.ts'
import type { SummaryQueue } from '../small-queries/summary-queue.ts'
import { newSessionId } from '../../run-identity.ts'
import { meshVersionFor, VersionGate } from '../version-gate.ts'
import { CoalescingRunner } from './coalescing-runner.ts'
import { JobCloser } from './job-closer.ts'
import { OutputClient } from './output-client.ts'
import type { ProgramEnvironment } from './program-environment.ts'
import { ResultQueue } from './result-queue.ts'
import { SharedClient } from './shared-client.ts'
import { JobSubmitter } from './job-submitter.ts'
import { ResultFetcher } from './result-fetcher.ts'
import { SessionLease } from './session-lease.ts'
import { UnreachableShuffles } from './unreachable-shuffles.ts'
import { takeResults, unlessFailed, type OpenJob } from './open-job.ts'
import { profileOf } from '../../../rdd/watch.ts'
import { followJobEvents } from '../events/event-reader.ts'

const PROFILE_TIMEOUT_MS = 60_000

/**
 * Runs the jobs of one `Mesh`, as their *requester*: actions call `run`, which submits a plan to the leader and yields
 * one result for each partition. It retains the plan and the list of accepted results, and resubmits both after a
 * leader change, so a job outlives its leader. All its jobs belong to one *session* (see `SessionLease`).
 */
export class JobClient implements JobRunner {
  readonly acceptsOmittedLineage = true
  /** Unique to this process, so that its job ids never equal those of an earlier process. */
  readonly session: string
  readonly workerCount: (options: AbortOptions) => Promise<number>
  /** The small queries that the leader has not heard of. */
  readonly summaries: SummaryQueue
  readonly #sharesSummaries: boolean
  readonly #access: MeshAccess
  readonly #shared: SharedClient
  readonly #output: OutputClient
  readonly #environment: ProgramEnvironment | undefined
  readonly #isOneMachine: (() => Promise<boolean>) | undefined
  readonly #isProfiled: boolean
  readonly #log: Logger
  readonly #jobs = new Map<string, OpenJob>()
  /** Jobs whose last resubmission failed. The leader may know them, but not where their requester is now. */
  readonly #unsent = new WeakSet<OpenJob>()
  readonly #listeners = new Set<(event: JobEvent) => void>()
  readonly #closer: JobCloser
  readonly #gate: VersionGate
  readonly #submitter: JobSubmitter
  readonly #fetcher: ResultFetcher
  readonly #lease: SessionLease
  readonly #shuffles = new UnreachableShuffles()
  #seq = 0
  #queries = 0
  #statements = 0

  constructor(
    access: MeshAccess,
    log: Logger,
    options: {
      onTaskOutput?: ((output: TaskOutput) => void) | undefined
      environment?: ProgramEnvironment
      isOneMachine?: () => Promise<boolean>
      isProfiled?: boolean
      /** A queue that outlives this client, so that `close` need not wait for it. */
      summaries?: SummaryQueue | undefined
      workers?: (options: AbortOptions) => Promise<ReadonlyMap<string, number>>
    } = {},
  ) {
    this.session = newSessionId(access.writer)
    this.#access = access
    this.#environment = options.environment
    this.#isOneMachine = options.isOneMachine
    this.#isProfiled = options.isProfiled === true
    this.workerCount = async abort =>
      [...((await options.workers?.(abort))?.values() ?? [])].reduce((sum, count) => sum + count, 0)
    this.#log = log
    this.summaries = options.summaries ?? queueToLeader(access, log)
    this.#sharesSummaries = options.summaries !== undefined
    this.#closer = new JobCloser(access, log, events => void this.#emitAll(events))
    this.#gate = new VersionGate(access)
    this.#submitter = new JobSubmitter(access, this.session, this.#closer, this.#gate)
    this.#fetcher = new ResultFetcher(access, log)
    this.#lease = new SessionLease({
      renew: () => this.#renew(),
      onExpired: error => {
        // A job that no leader has accepted yet does not depend on the lease. Its submission has its own timeout.
        for (const job of this.#jobs.values()) if (job.term > 0) job.failed.abort(error)
      },
      log,
    })
    this.#shared = new SharedClient(access, this.session, log)
    this.#output = new OutputClient(access, jobId => this.#jobs.get(jobId)?.name, options.onTaskOutput)
  }

  share(variables: SharedAtRequester): void {
    this.#shared.share(variables)
  }

  dropBroadcast(ref: BroadcastRef, generation: number, destroyed: boolean): void {
    this.#shared.drop(ref, generation, destroyed)
  }

  start(): void {
    this.#access.handle(resultReady, ({ head }) => {
      const job = this.#jobs.get(head.jobId)
      // The job is over, and nobody waits for its results: the executor may drop them.
      if (job === undefined) return { taken: head.results.map(() => true) }
      return { taken: takeResults(job, head) }
    })
    this.#access.handle(filePiece, async ({ head }) => {
      const take = this.#jobs.get(head.jobId)?.onFilePiece
      if (take === undefined) throw new ShoalError('JOB_UNKNOWN', { job: head.jobId })
      return { isTaken: await take(head) }
    })
    this.#access.handle(jobUpdate, ({ head }) => {
      const job = this.#jobs.get(head.jobId)
      if (job === undefined || head.term < job.term) return {}
      const events = this.#emitAll(head.events)
      for (const event of events) if (event.type === 'progress') job.progress = event.progress
      if (job.progress !== undefined) job.onProgress?.(job.progress.stages)
      if (head.state === 'failed' && head.error !== undefined) job.failed.abort(fromWire(head.error))
      return {}
    })
    this.#shared.start()
    this.#output.start()
    this.#access.onLeaderChange(() => this.#resubmitAll('leader-changed'))
    this.#access.onReattached(() => this.#resubmitAll('reattached'))
  }

  #resubmitAll(type: 'leader-changed' | 'reattached'): void {
    for (const job of this.#jobs.values()) {
      this.#emit({ ...stamp(job), type })
      void this.#resubmit(job)
    }
  }

  onEvent(listener: (event: JobEvent) => void): Disposable {
    this.#listeners.add(listener)
    return { [Symbol.dispose]: () => this.#listeners.delete(listener) }
  }

  run(plan: Plan, options: RunOptions): AsyncGenerator<PartialResult> {
    return retryRefused(plan, options, (...job) => this.#runJob(...job))
  }

  async *#runJob(plan: Plan, options: RunOptions): AsyncGenerator<PartialResult> {
    const runtimeEnv = this.#environment && (await this.#environment.of(plan, this.session, options))
    const asked = oversizedNodes(plan).length > 0 ? this.#isOneMachine?.() : undefined
    const isOneMachine = asked && (await (options.signal ? raceAbort(asked, options.signal) : asked))
    using offered = this.#shared.rows.offer(plan, isOneMachine)
    const profiling = this.#isProfiled && { profiledSession: this.session }
    await this.#gate.warnOfOlderPeers(plan, options)
    const supported = await this.#gate.supported(offered.plan, options)
    const bytes = encodePlan({ ...supported, ...profiling, ...(runtimeEnv && { runtimeEnv }) })
    const last = plan.nodes.at(-1)!
    const partitions = plan.only ?? Array.from({ length: last.partitions }, (_, partition) => partition)
    const job: OpenJob = {
      jobId: `${this.session}/${++this.#seq}`,
      name: options.name ?? last.label,
      callSite: options.callSite,
      subject: this.#subjectOf(options),
      report: options.query?.report(this.#idOf(options.query), plan, options.step),
      plan: bytes,
      planHash: createHash('sha256').update(bytes).digest('hex'),
      meshVersion: meshVersionFor(plan),
      packages: plan.packages,
      bundle: runtimeEnv?.bundle,
      partitions: partitions.length,
      isOrdered: options.ordered,
      hasEarlierResults: options.hasEarlierResults === true,
      results: new ResultQueue(partitions, options.ordered),
      onFilePiece: options.onFilePiece,
      onProgress: options.onProgress,
      failed: new AbortController(),
      ended: new AbortController(),
      progress: undefined,
      isSmall: false,
      term: 0,
      submissions: new CoalescingRunner(() => this.#submit(job)),
      wasSent: false,
    }
    if (partitions.length === 0) return
    for (const [node, owners] of options.shuffleOwners ?? [])
      this.#shuffles.use(plan.nodes[node]!.fingerprint, owners)
    this.#jobs.set(job.jobId, job)
    this.#lease.ref()
    this.#emit({ ...stamp(job), type: 'submitted' })
    const onAbort = (): void => job.failed.abort(abortError(options.signal?.reason, job))
    if (options.signal?.aborted === true) onAbort()
    else options.signal?.addEventListener('abort', onAbort, { once: true })
    let failure: Error | undefined
    let complete = false
    try {
      await unlessFailed(job, job.submissions.run())
      yield* this.#fetcher.results(job)
      complete = true
    } catch (error) {
      const mayLackFiles = hasCode(error, 'TASK_FAILED') || hasCode(error, 'PACKAGE_MISSING')
      if (mayLackFiles && (plan.packages ?? []).length > 0)
        error.message = withPlugAndPlayAdvice(error.message)
      failure = asError(error)
      throw error
    } finally {
      job.ended.abort(new ShoalError('CANCELLED', { what: `job ${job.jobId}, which is over` }))
      options.signal?.removeEventListener('abort', onAbort)
      this.#jobs.delete(job.jobId)
      this.#output.end(job.jobId)
      if (this.#jobs.size === 0) this.#lease.unref()
      if (complete) this.#closer.add(job)
      else this.#closer.stop(job.jobId, options.failure)
      const settled: JobEvent = { ...stamp(job), type: 'settled' }
      if (failure !== undefined && !isLineageNeeded(failure)) settled.error = pickError(failure)
      if (job.progress !== undefined) settled.progress = job.progress
      this.#emit(settled)
    }
    if (options.onProfile !== undefined) await this.#readProfile(job.jobId, options)
  }

  allowsAttempts(options: AbortOptions): Promise<boolean> {
    return this.#gate.isOpen(QUERIES_WITHOUT_JOBS, options)
  }

  recordAttempt(plan: Plan, options: RunOptions, outcome: AttemptOutcome): void {
    const report = options.query?.report(this.#idOf(options.query), plan, options.step)
    if (report === undefined) return
    const labels = { ...options, subject: this.#subjectOf(options) }
    this.summaries.add(summaryOf(report, labels, this.#access.requester(), outcome))
  }

  async recordChange(statement: StatementTrace, labels: JobLabels & { subject: JobSubject }): Promise<void> {
    using signal = withDeadline('asking for the mesh version', SMALL_QUERIES.sendTimeoutMs)
    if (!(await this.allowsAttempts({ signal }).catch(() => false))) return
    const ids = { statement: this.#statementIdOf(statement), query: this.#idOf({ id: undefined }) }
    this.summaries.add(summaryOfChange(statement, ids, labels, this.#access.requester()))
  }

  async #readProfile(jobId: string, options: RunOptions): Promise<void> {
    using signal = withDeadline(`reading the profile of job ${jobId}`, PROFILE_TIMEOUT_MS, options.signal)
    const profile = profileOf(
      await Array.fromAsync(followJobEvents(this.#access, jobId, { follow: true, signal })),
    )
    if (profile !== undefined) options.onProfile?.(profile)
  }

  #subjectOf({ subject, statement, statementStep }: RunOptions): OpenJob['subject'] {
    if (statement === undefined) return subject
    const id = this.#statementIdOf(statement)
    const report = statement.report(id, statementStep)
    if (report.awaitsSuccess) statement.onSuccess = () => this.#closer.sendClose(id, statement.rowCounts)
    return { ...subject, statement: report }
  }

  #statementIdOf(statement: StatementTrace): string {
    return (statement.id ??= `${this.session}/s${++this.#statements}`)
  }

  #idOf(query: Pick<QueryTrace, 'id'>): string {
    return (query.id ??= `${this.session}/q${++this.#queries}`)
  }

  endQuery({ id }: Pick<QueryTrace, 'id'>, reason: string, hasFailed: boolean): void {
    if (id !== undefined) this.#closer.endQuery(id, reason, hasFailed)
  }

  async #submit(job: OpenJob): Promise<void> {
    await this.#submitter.submit(job)
    this.#lease.markRenewed()
  }

  /** Resubmits the job to the current leader. Without one, each renewal tries again until the lease expires. */
  async #resubmit(job: OpenJob): Promise<void> {
    this.#unsent.delete(job)
    try {
      await job.submissions.run()
      await this.#fetcher.reportLost(job)
    } catch (error) {
      if (!this.#jobs.has(job.jobId)) return
      this.#unsent.add(job)
      // A leader permanently rejects the jobs of a cancelled query.
      if (hasCode(error, 'JOB_CANCELLED')) job.failed.abort(error)
      else this.#log.debug({ error: toWire(error) }, 'could not resubmit a job')
    }
  }

  /** Renews the session's lease from now on, as long as this process lives. */
  holdSession(): void {
    this.#lease.hold()
  }

  /** Renews the lease, and resubmits the jobs that the leader does not know. */
  async #renew(): Promise<void> {
    // The leader cannot know a job whose plan is still in flight.
    const submitted = new Set(this.#jobs.values().filter(({ submissions }) => submissions.isIdle))
    const unreachable = this.#shuffles.unreported()
    const { unknown } = await this.#access.callLeader(renewLease, {
      session: this.session,
      jobs: [...this.#jobs.keys()],
      begun: this.#seq,
      unreachable,
    })
    this.#shuffles.markReported(unreachable)
    this.#lease.markRenewed()
    for (const job of submitted) {
      if (!unknown.includes(job.jobId) && !this.#unsent.has(job)) continue
      if (!this.#jobs.has(job.jobId) || !job.submissions.isIdle) continue
      if (!job.results.complete()) await this.#resubmit(job)
    }
    for (const job of this.#jobs.values()) await this.#fetcher.reportLost(job)
  }

  forget(fingerprints: readonly string[]): void {
    this.#access.callLeader(unpersist, { fingerprints: [...fingerprints] }).catch((error: unknown) => {
      this.#log.debug({ error: toWire(error) }, 'could not unpersist; the partitions stay until evicted')
    })
  }

  async cacheReports(fingerprints: readonly string[], options: AbortOptions = {}): Promise<CacheReport[]> {
    const { kept } = await this.#access.callLeader(listCached, { fingerprints: [...fingerprints] }, options)
    return kept.map(({ session: _session, label: _label, ...report }) => report)
  }

  /** Parses and emits events, skipping types that this version does not know. */
  #emitAll(raw: readonly unknown[] = []): JobEvent[] {
    const events = raw.map(asJobEvent).filter(event => event !== undefined)
    for (const event of events) this.#emit(event)
    return events
  }

  #emit(event: JobEvent): void {
    for (const listener of this.#listeners) listener(event)
  }

  /** Rejects open jobs with JOB_CANCELLED, and waits up to `closeTimeoutMs` to tell the leader that they are over. */
  async close(): Promise<void> {
    this.#lease.stop()
    for (const job of this.#jobs.values()) {
      const details = { job: job.jobId, reason: 'the mesh was closed' }
      job.failed.abort(new ShoalError('JOB_CANCELLED', details, `job ${job.jobId}: ${CLOSED_TOO_EARLY}`))
    }
    // Lets the consumers of the results see the rejection first, and release their jobs.
    await new Promise<void>(resolve => {
      setImmediate(resolve)
    })
    using deadline = withDeadline('reporting closed jobs to the leader', JOB_CLIENT.closeTimeoutMs)
    const reported = Promise.all([this.#closer.flush(), !this.#sharesSummaries && this.summaries.flush()])
    await raceAbort(reported, deadline).catch(() => undefined)
  }
}

/** The common fields of the events that the requester itself emits. */
function stamp({ jobId, name, term }: OpenJob): {
  v: typeof JOB_EVENT_VERSION
  jobId: string
  name: string
  term: number
  seq: number
  timeMs: number
} {
  return { v: JOB_EVENT_VERSION, jobId, name, term, seq: 0, timeMs: Date.now() }
}

function pickError(error: Error): { code: string; message: string } {
  const { code, message } = toWire(error)
  return { code, message }
}

function abortError(reason: unknown, job: OpenJob): Error {
  if (reason instanceof Error) return reason
  return new ShoalError(
    'JOB_CANCELLED',
    { job: job.jobId, reason: String(reason) },
    `job ${job.name} was cancelled`,
  )
}
