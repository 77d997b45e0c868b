import { crc32 } from 'node:zlib'
import { deserializeClosure, JobReads, type DeserializeContext } from '../../closure/index.ts'
import { declareClass, isDeclared, takeUndeclared, useClasses } from '../../rows/index.ts'
import { checkLostClasses } from '../plan/graph/lost-classes.ts'
import { narrowAncestry } from '../plan/graph/plan-graph.ts'
import type { Plan } from '../plan/plan.ts'
import {
  cachedSource,
  sessionOf,
  type CachedSource,
  type TaskInput,
  type TaskOutcome,
  type TaskPorts,
} from '../plan/task.ts'
import type { CallTimes } from '../shared/call-times.ts'
import { VARIABLES_READ_ID } from '../shared/task-warnings.ts'
import { SetupCache, type JobSetups } from './builtins/setup-cache.ts'
import { CallTracker } from '../task/call-tracker.ts'
import { ENGINE } from '../task/config.ts'
import { CodeNames, type CodeUse } from './code-names.ts'
import { loadModules, type LoadedModules } from './job-modules.ts'
import { hiddenClassAnchors } from './hidden-class-anchors.ts'
import { StageFunctions, type JobCode, CodeCache } from './stage-functions.ts'
import { failedOutcome } from './task-error.ts'
import { TaskContext, type TableChecker } from './task-context.ts'
import { TaskRun } from './task-run.ts'
import { WorkerVariables } from './worker-variables.ts'
import type { FragmentSource } from './branch-runner.ts'

export interface TaskRunnerOptions {
  /** Deserializes a closure into a new function. Tests replace it. */
  deserialize?: (closure: Uint8Array, context: DeserializeContext) => Function
  /** Computes the SQL fragments of plans. @default none: their tasks fail */
  fragmentSource?: FragmentSource | undefined
  /** Checks rows against a table. @default none: such tasks fail */
  tableChecker?: TableChecker | undefined
  /** The tasks run in the program's own thread. @default false */
  isLocal?: boolean
}

type Job = Omit<JobCode, 'plan' | 'names' | 'uses'> & {
  shared: WorkerVariables
  setups: JobSetups | undefined
  calls?: CallTracker
}

/** Numbers the runners of a thread, so that no two share the code of a loop. */
let runners = 0

/**
 * The entry point of the engine: each worker, and the local runner, has one and passes it task attempts. It caches a
 * job's functions and compiled loops until `endJob`, and does all I/O through the attempt's ports. Given deterministic
 * user functions, the same plan and input produce the same bytes on every peer.
 */
export class TaskRunner {
  /** Never read. These objects only have to stay alive. */
  static readonly hiddenClassAnchors = hiddenClassAnchors()
  readonly #deserialize: (closure: Uint8Array, context: DeserializeContext) => Function
  readonly #fragmentSource: FragmentSource | undefined
  readonly #tableChecker: TableChecker | undefined
  readonly #jobs = new Map<string, Job>()
  readonly #names = new CodeNames()
  readonly #setups = new SetupCache()
  readonly #modules = new Map<string, Promise<LoadedModules | undefined>>()
  readonly #reads = new Map<string, JobReads>()
  readonly #isLocal: boolean
  /** The job for which the module variables were last set. */
  #refreshed: string | undefined
  readonly #number = runners++

  constructor(options: TaskRunnerOptions = {}) {
    this.#deserialize = options.deserialize ?? deserializeClosure
    this.#fragmentSource = options.fragmentSource
    this.#tableChecker = options.tableChecker
    this.#isLocal = options.isLocal ?? false
  }

  /** Runs one attempt. Never rejects: failures are part of the outcome. */
  async runTask(jobKey: string, plan: Plan, input: TaskInput, ports: TaskPorts): Promise<TaskOutcome> {
    // In a local task, capture has found the environment variables that the program's own functions read.
    if ((plan.packages ?? plan.modules ?? plan.runtimeEnv?.unsent ?? plan.runtimeEnv?.bundle) === undefined)
      return await this.#run(jobKey, plan, input, ports)
    const reads = this.#reads.getOrInsertComputed(jobKey, () => new JobReads(plan, this.#isLocal))
    const outcome = await reads.watch(() => this.#run(jobKey, plan, input, ports))
    const refusal = reads.refusal()
    if (refusal !== undefined) return failedOutcome(refusal, input)
    // A missing variable may be why it failed.
    if (outcome.type === 'failed' && plan.values === undefined && reads.all().length > 0)
      outcome.error.details = { ...outcome.error.details, [VARIABLES_READ_ID]: reads.all() }
    return outcome
  }

  async #run(jobKey: string, plan: Plan, input: TaskInput, ports: TaskPorts): Promise<TaskOutcome> {
    let job: Job
    let modules: LoadedModules | undefined
    try {
      if (plan.modules !== undefined || plan.packages !== undefined)
        modules = await this.#reads.get(jobKey)?.prepare(() => this.#modulesOf(jobKey, plan))
      job = this.#jobOf(jobKey, plan)
      if (modules !== undefined && this.#refreshed !== jobKey) {
        this.#refreshed = undefined
        this.#setups.dropStale(modules.variables, modules.refresh({ shared: job.shared }))
        job.setups?.useVariables(modules.variables)
        this.#refreshed = jobKey
      }
    } catch (error) {
      return failedOutcome(error, input)
    }
    const { shared } = job
    const tracker = input.tracking && (job.calls ??= new CallTracker())
    using _tracking = tracker?.track(input, ports)
    const uses = new Set<CodeUse>()
    const startMs = threadMs()
    const functions = new StageFunctions(
      { ...job, plan, tracker, names: this.#names, uses },
      String(input.id.stage),
    )
    using remote =
      plan.remote && (await import('../io/remote/remote-blocks.ts')).withRemoteBlocks(ports, plan.remote)
    shared.begin(ports, cachedSourcesOf(plan, input))
    for (const warning of modules?.warnings ?? []) shared.warnings.add(warning, warning)
    using _running = job.setups?.beginTask()
    const context = new TaskContext(plan, input, {
      ports: remote ?? ports,
      notices: shared.notices,
      warnings: shared.warnings,
      drops: shared.drops,
      tallies: shared.tallies,
      shares: shared.shares,
      reports: shared.reports,
      tableChecker: this.#tableChecker,
    })
    try {
      const outcome = await new TaskRun(context, functions, this.#fragmentSource).run()
      const lost = takeUndeclared()
      if (input.sink.kind === 'shuffle') checkLostClasses(plan, input.sink.node, lost)
      return withUpdates(outcome, shared.updates(callTimesOf(context), this.#reads.get(jobKey), lost))
    } catch (error) {
      return { ...failedOutcome(error, input, plan, await context.failedLine()), ...context.callTotals }
    } finally {
      context.close()
      const processorMs = threadMs() - startMs
      for (const use of uses) {
        use.records += context.metrics.recordsRead
        use.processorMs += processorMs
      }
    }
  }

  /** Drops the job's functions, with all that they have captured. */
  endJob(jobKey: string): void {
    this.#jobs.get(jobKey)?.setups?.end()
    this.#jobs.delete(jobKey)
    this.#modules.delete(jobKey)
    this.#reads.delete(jobKey)
  }

  /** Disposes of the cached setup results. */
  close(): void {
    this.#setups.close()
  }

  async #modulesOf(jobKey: string, plan: Plan): Promise<LoadedModules | undefined> {
    if (!this.#modules.has(jobKey)) this.#modules.set(jobKey, loadModules(plan))
    try {
      return await this.#modules.get(jobKey)
    } catch (error) {
      this.#modules.delete(jobKey)
      throw error
    }
  }

  #jobOf(jobKey: string, plan: Plan): Job {
    useClasses(plan.classes ?? [])
    let job = this.#jobs.get(jobKey)
    if (job === undefined) {
      const shared = new WorkerVariables(plan)
      const setups = this.#setups.ofJob(plan, shared, this.#deserialize)
      job = {
        program: `${this.#number}:${sessionOf(jobKey)}`,
        code: new CodeCache(ENGINE.pipelinesMax),
        states: new Map(),
        shared,
        setups,
        deserialize:
          setups?.deserialize ?? ((closure, context) => this.#deserialize(closure, { ...context, shared })),
      }
      for (const { id, closure } of plan.classes ?? []) {
        if (!isDeclared(id)) declareClass(id, job.deserialize(closure, {}))
      }
      this.#jobs.set(jobKey, job)
    }
    return job
  }
}

/** The persisted partitions behind the task's own, ancestors first. It names those too that a cache hit spares it. */
function cachedSourcesOf(plan: Plan, { root, id }: TaskInput): CachedSource[] {
  const { actionId, nodes } = plan
  if (actionId === undefined) return []
  return [...narrowAncestry(plan, { node: root, partition: id.partition })]
    .filter(({ node }) => nodes[node]!.cached && nodes[node]!.op !== 'kept')
    .sort((a, b) => a.node - b.node || a.partition - b.partition)
    .map(({ node, partition }) =>
      cachedSource(actionId, { fingerprint: nodes[node]!.fingerprint, partition }),
    )
}

function threadMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

/** The requester warns before it repeats slow calls. */
function callTimesOf({ callTotals: { calls }, plan, input }: TaskContext): CallTimes | undefined {
  if (calls === undefined) return undefined
  return {
    root: plan.nodes[input.root]!.fingerprint,
    calls: calls.finished + calls.failed,
    totalMs: calls.totalMs,
  }
}

/** Attaches the accumulator updates to the task's output, so that both count or neither does. */
function withUpdates(outcome: TaskOutcome, updates: Uint8Array | undefined): TaskOutcome {
  if (updates === undefined || outcome.type === 'failed') return outcome
  if (outcome.type !== 'result') return { ...outcome, updates }
  const bytes = new Uint8Array(outcome.bytes.byteLength + updates.byteLength)
  bytes.set(outcome.bytes)
  bytes.set(updates, outcome.bytes.byteLength)
  const checksum = crc32(updates, outcome.checksum)
  return { ...outcome, bytes, checksum, updateBytes: updates.byteLength }
}
