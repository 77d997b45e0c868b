import { randomUUID } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { actionSite } from '../call-site.ts'
import { isCalling } from '../plan/graph/calls.ts'
import { ofOneVersion } from '../plan/input-version.ts'
import type {
  JobLabels,
  JobRunner,
  CacheReport,
  PartialResult,
  RunOptions,
} from '../plan/ports/job-runner.ts'
import { isLineageNeeded, omitsLineage } from '../plan/graph/omitted-lineage.ts'
import type { Plan } from '../plan/plan.ts'
import { cut, type QueryTrace } from '../plan/traces/query-trace.ts'
import { hasAnySideEffects } from '../plan/graph/run-once.ts'
import type { StatementTrace } from '../plan/traces/statement-trace.ts'
import { writeOrigin } from '../plan/write-origin.ts'
import { checkOptimize } from '../lineage/arguments.ts'
import { markWritten, withWholeLineage } from '../lineage/assemble-plan.ts'
import { resultPartitions } from '../lineage/requester.ts'
import { shuffleOwners } from '../lineage/shuffle-owners.ts'
import type { Optimizer } from '../optimizer/optimizer.ts'
import type { RemoteFiles } from '../io/remote/remote-files.ts'
import { VARIABLES_READ_ID } from '../shared/task-warnings.ts'
import type { SharedVariables } from '../shared/shared-variables.ts'
import { attemptFor, attemptOrJob } from './attempts.ts'
import { runWithChecksums } from './cache-checksums.ts'
import { DropTracker } from './drop-tracker.ts'
import { explainLostPart } from './stored-parts.ts'
import { RepeatedReads } from './repeated-reads.ts'
import { subjectOf } from './job-subjects.ts'
import { areJobsRefused, jobRefused } from './without-jobs.ts'
import { CallWarnings } from './calls/call-warnings.ts'
import { CopyJobs, hasCopies } from './calls/copy-jobs.ts'
import { FailingJobs } from './calls/failing-jobs.ts'
import { watchIdleWorkers } from './calls/idle-workers.ts'

/** A plan with its job's labels, which are not part of the encoded plan. */
export type LabelledPlan = Plan & { labels: JobLabels }

/** What a server imposes on the jobs that it runs for others. */
export interface JobLimits {
  /** The jobs of a pool are scheduled as one program, whichever sessions run them. */
  pool?: string | undefined
  /** How much of a query's result its tasks may write ahead of the consumer. See `fileBytes`. */
  unfetchedBytes?: number
  /** Small queries are jobs too. */
  hasNoAttempts?: boolean
}

type LabelledOptions = RunOptions & { labels: JobLabels }

type JobDefaults = Required<Pick<JobLabels, 'speculation' | 'optimize'>>

export function withSpeculation(plan: Plan, { speculation }: JobLabels): Plan {
  return speculation ? plan : { ...plan, speculation: false }
}

/** By the labels, which all jobs of an action share. */
const actionIds = new WeakMap<JobLabels, string>()

/** Lets each cached partition add to accumulators once in an action, whichever of its jobs and attempts compute it. */
function withActionId(plan: Plan, labels: JobLabels): Plan {
  if (plan.accumulators === undefined || !plan.nodes.some(({ cached }) => cached)) return plan
  return { ...plan, actionId: actionIds.getOrInsertComputed(labels, () => randomUUID()) }
}

/**
 * The job runner that all actions of a context call. Around the real runner it adds remote credentials, the optimizer,
 * the accounting of malformed records and accumulator updates, and it tracks running jobs so that they can be cancelled
 * by group or tag. As in PySpark, the current group and tags apply to later actions, but here per context.
 */
export class JobGroups implements JobRunner {
  readonly drops: DropTracker
  readonly copies: CopyJobs
  readonly calls: CallWarnings
  readonly failing: FailingJobs
  readonly repeatedReads: RepeatedReads
  /** Aborts the work of `cancellable` when the context closes. */
  readonly closed = new AbortController()
  limits: JobLimits = {}
  readonly #runner: JobRunner
  readonly #variables: SharedVariables
  readonly #running = new Map<AbortController, JobLabels>()
  readonly #tags = new Set<string>()
  readonly #defaults: JobDefaults
  readonly #files: RemoteFiles
  #optimizer: Promise<Optimizer> | undefined
  #group: { id: string; description?: string } | undefined

  /** @param defaults For actions that do not have these options. */
  constructor(runner: JobRunner, variables: SharedVariables, defaults: JobDefaults, files: RemoteFiles) {
    checkOptimize(defaults.optimize)
    this.#files = files
    this.#defaults = defaults
    this.#runner = runner
    this.#variables = variables
    this.copies = new CopyJobs(text => variables.warn(text))
    this.calls = new CallWarnings(variables)
    this.failing = new FailingJobs(variables, (topic, text) => this.calls.warnOnce(topic, text))
    this.repeatedReads = new RepeatedReads(runner, text => variables.warn(text))
    const run: JobRunner['run'] = (...job) =>
      this.failing.run(...job, (...watched) => this.#runCalls(...watched))
    this.drops = new DropTracker({ run }, variables)
  }

  set(id: string | undefined, description: string | undefined): void {
    this.#group = id === undefined ? undefined : { id, ...(description !== undefined && { description }) }
  }

  /** Tags for subsequent actions. */
  get tags(): Set<string> {
    return this.#tags
  }

  /** Combines the options of one action with what is set. */
  labels({
    tags = [],
    speculation = this.#defaults.speculation,
    optimize,
    name,
  }: Partial<JobLabels> = {}): JobLabels {
    checkOptimize(optimize)
    const { id, description } = this.#group ?? {}
    const callSite = writeOrigin.getStore()?.callSite ?? actionSite()
    return {
      ...(callSite !== undefined && { callSite }),
      ...(name !== undefined && { name }),
      tags: [...this.#tags, ...tags],
      speculation,
      ...(optimize !== undefined && { optimize }),
      ...(id !== undefined && { group: id }),
      ...(description !== undefined && { description }),
    }
  }

  /** The context's optimizer, unless the options turn it off. It is loaded on demand, because peers never need it. */
  async optimizer({ optimize }: Partial<JobDefaults>): Promise<Optimizer | undefined> {
    checkOptimize(optimize)
    if (!(optimize ?? this.#defaults.optimize)) return undefined
    this.#optimizer ??= import('../optimizer/optimizer.ts').then(({ Optimizer }) => new Optimizer())
    return await this.#optimizer
  }

  /** @throws PLAN_INVALID if a function takes bigints for numbers */
  async checkIntegers(plan: Plan, abort: AbortOptions): Promise<void> {
    if (plan.closures.length === 0 || !plan.nodes.some(({ op }) => op === 'fragment' || op === 'files'))
      return
    const { checkIntegers } = await import('../optimizer/integer-check.ts')
    await checkIntegers(plan, this.#files, abort)
  }

  /** Other plans pay nothing for what guards calls and stored copies. */
  #runCalls(plan: Plan, options: RunOptions): AsyncIterable<PartialResult> {
    const makesCalls = plan.nodes.some(isCalling)
    if (!makesCalls && !hasCopies(plan)) return this.#runChecked(plan, options)
    return this.copies.run(plan, options, each =>
      makesCalls
        ? this.calls.run(each, options, (...job) => this.#runChecked(...job))
        : this.#runChecked(each, options),
    )
  }

  async *#runChecked(plan: Plan, options: RunOptions): AsyncGenerator<PartialResult> {
    using idle = watchIdleWorkers(plan, {
      workerCount: async abort => (await this.#runner.workerCount?.(abort)) ?? 0,
      isCached: node => this.repeatedReads.isCached(node),
      warn: (topic, text) => this.calls.warnOnce(topic, text),
    })
    const watched = { ...options, onProgress: idle.onProgress }
    yield* this.repeatedReads.run(plan, checked => this.#runOptimized(checked, watched))
  }

  /** The drop tracker's own scans have no labels, and run as they are. */
  async *#runOptimized(plan: Plan, { labels, ...options }: RunOptions): AsyncGenerator<PartialResult> {
    const optimizer = labels && (await this.optimizer(labels))
    const { isHelper = false, signal } = options
    await this.checkIntegers(plan, { signal })
    const optimized = await optimizer?.optimizeJob(plan, {
      isHelper,
      hold: (fileIds, owners) => this.#files.hold(fileIds, owners, { signal }),
    })
    for (const [id, { fingerprint }] of (optimized?.nodes ?? []).entries())
      this.#variables.countAs(fingerprint, plan.nodes[id]!.fingerprint)
    const { pool } = this.limits
    const chosen = optimized ?? plan
    const pooled = pool === undefined ? chosen : { ...chosen, pool }
    yield* this.#runner.run(pooled, { ...options, shuffleOwners: shuffleOwners(plan) })
    if (this.#runner.acceptsOmittedLineage === true) markWritten(chosen)
  }

  /** If the job turns out to need the lineage that its plan omits, a second job computes the remaining partitions. */
  async *#runOmitting(plan: Plan, options: LabelledOptions): AsyncGenerator<PartialResult> {
    const missing = new Set(resultPartitions(plan))
    let hasEarlierResults = false
    // A second job repeats the tasks whose results had not been taken, and a cancelled job would end its query.
    const mayOmit = !hasAnySideEffects(plan) && options.query === undefined
    if (mayOmit && this.#runner.acceptsOmittedLineage === true) {
      try {
        for await (const partial of this.#runGranted(plan, options)) {
          missing.delete(partial.partition)
          hasEarlierResults = true
          yield partial
        }
        return
      } catch (error) {
        if (!isLineageNeeded(error)) throw error
      }
    }
    yield* this.#runGranted(
      { ...withWholeLineage(plan), only: [...missing] },
      { ...options, hasEarlierResults },
    )
  }

  async *#runGranted(plan: Plan, options: LabelledOptions): AsyncGenerator<PartialResult> {
    const { labels, signal, title } = options
    try {
      const granted = await this.#files.withAccess(plan, false, { signal })
      const subject = { ...subjectOf(plan, labels.output), ...(title !== undefined && { title: cut(title) }) }
      yield* runWithChecksums(
        withSpeculation(withActionId(granted, labels), labels),
        this.#variables,
        checked => this.drops.run(checked, { ...options, subject }, labels),
      )
    } catch (error) {
      throw explainLostPart(error, plan)
    }
  }

  async *run(plan: Plan, options: RunOptions): AsyncGenerator<PartialResult, void, undefined> {
    if (areJobsRefused()) throw jobRefused()
    const { labels = this.labels() } = options
    const stop = new AbortController()
    const signal = options.signal === undefined ? stop.signal : AbortSignal.any([options.signal, stop.signal])
    const { description, query, callSite } = labels
    const described = (own: string | undefined): string | undefined =>
      description === undefined ? own : [description, own].filter(Boolean).join(': ')
    const name = described(options.name)
    const title = options.title && described(options.title)
    this.#running.set(stop, labels)
    const write = writeOrigin.getStore()
    if (write !== undefined) write.lastQuery = query
    const updates = this.#variables.resultUpdates(resultPartitions(plan))
    try {
      const job = {
        ...options,
        labels,
        signal,
        ...(name !== undefined && { name }),
        ...(title !== undefined && { title }),
        ...(query !== undefined && { query }),
        ...(write?.statement !== undefined && { statement: write.statement }),
        ...(callSite !== undefined && { callSite }),
      }
      const runJob = (): AsyncIterable<PartialResult> =>
        omitsLineage(plan) ? this.#runOmitting(plan, job) : this.#runGranted(plan, job)
      // The history knows a write by its jobs.
      const attempt = write === undefined && !this.limits.hasNoAttempts ? attemptFor(plan, job) : undefined
      const partials = attempt ? attemptOrJob(attempt, plan, job, this.#runner, runJob) : runJob()
      for await (const partial of ofOneVersion(partials)) {
        if (options.isHelper === true) this.#variables.helperUpdates(partial.updates)
        else updates.take(partial.partition, partial.updates)
        yield partial
      }
    } catch (error) {
      if (write !== undefined) write.lastQuery = undefined
      if (error instanceof ShoalError) {
        this.#variables.noteVariablesRead(error.details[VARIABLES_READ_ID])
        delete error.details[VARIABLES_READ_ID]
      }
      throw this.#files.explainFailure(error)
    } finally {
      this.#running.delete(stop)
      updates.flush()
      this.#variables.settle()
    }
  }

  /** A signal for an action's work in this process, which is cancelled like the action's jobs. */
  cancellable({
    signal,
    labels = this.labels(),
  }: AbortOptions & { labels?: JobLabels | undefined }): AbortSignal & Disposable {
    const stop = new AbortController()
    this.#running.set(stop, labels)
    return Object.assign(AbortSignal.any([stop.signal, this.closed.signal, signal ?? []].flat()), {
      [Symbol.dispose]: () => void this.#running.delete(stop),
    })
  }

  endQuery(query: QueryTrace | StatementTrace, reason: string, hasFailed: boolean): void {
    this.#runner.endQuery?.(query, reason, hasFailed)
  }

  /** Adds a row change that has run no job to the job history. */
  async listChange(statement: StatementTrace, table: string): Promise<void> {
    const subject = subjectOf({ nodes: [] }, table)
    await this.#runner.recordChange?.(statement, { ...this.labels(), subject })
  }

  forget(fingerprints: readonly string[]): void {
    this.calls.forget(fingerprints)
    this.#runner.forget(fingerprints)
  }

  async cacheReports(fingerprints: readonly string[], options: AbortOptions = {}): Promise<CacheReport[]> {
    if (fingerprints.length === 0) return []
    return (await this.#runner.cacheReports?.(fingerprints, options)) ?? []
  }

  /** Returns the number of cancelled jobs. */
  cancel(why: string, matches: (labels: JobLabels) => boolean = () => true): number {
    let cancelled = 0
    for (const [stop, labels] of this.#running) {
      if (!matches(labels)) continue
      const what = `a job of ${why}`
      stop.abort(new ShoalError('CANCELLED', { what }, `${what} was cancelled`))
      cancelled++
    }
    return cancelled
  }
}
