import { toWire, withDeadline, type Logger } from '../../base/index.ts'
import {
  checkedRuntimeEnv,
  checkOptionsOf,
  DETACHED_JOB_OPTIONS,
  emitWarning,
  type DetachedJob,
  type JobEvent,
  type RuntimeEnvOptions,
  type TaskOutput,
} from '../../rdd/client.ts'
import { JOB_CLIENT } from '../config.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SessionFiles, type LocalProgress } from '../files/session-files.ts'
import { DetachedClient } from '../jobs/detached/detached-client.ts'
import { JobClient } from '../jobs/requester/job-client.ts'
import { ProgramEnvironment } from '../jobs/requester/program-environment.ts'
import { BundleUploader } from '../packages/bundle-uploader.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { ClosableAccess } from '../access/closable-access.ts'
import type { ShoalContext } from '../shoal-context.ts'
import { collectProfiles, type ProfileListener } from './collect-profiles.ts'
import { MeshControl, type ControlOptions, type MeshOperations } from './mesh-control.ts'
import { MeshFiles } from './mesh-files.ts'
import { meshWorkers } from './mesh-workers.ts'
import { checkFileOptions, CONTROL_OPTIONS } from './option-names.ts'
import { withLeaderRetry } from './leader-retry.ts'
import { SqlContext } from '../../sql/client.ts'
import { isLoopback } from '../../net/client.ts'

export interface MeshOptions extends ControlOptions {
  /** The default partition count of `parallelize` and `range`. @default 8 */
  defaultPartitions?: number
  /** The default of the action option `speculation`. False disables speculative execution. @default true */
  speculation?: boolean
  /** Environment variables, further packages and files for tasks. */
  runtimeEnv?: RuntimeEnvOptions
  /** Called with the upload progress of local files (`file:` paths). */
  onLocalFile?: (progress: LocalProgress) => void
  /** Called with warnings about captured functions, unknown options and undecodable text. @default process.emitWarning */
  onWarning?: (text: string) => void
  /** Global object of a REPL, to look up names that closures use. */
  globals?: object
  /**
   * Called for each line that tasks of its jobs print.
   * @default writes it to stderr, with a label (formatTaskOutput)
   */
  onTaskOutput?: (output: TaskOutput) => void
  /** Turns on CPU profiling of this program's tasks. `close()` calls it with each profile of each worker. */
  onProfile?: ProfileListener
}

/**
 * The entry point to files (`fs`) and datasets (`parallelize`, `textFile`, …). `connect()` returns one, and it is the
 * `mesh` of the REPL and of an embedded peer.
 */
export class Mesh extends SqlContext implements MeshOperations, ShoalContext {
  readonly fs: FileSystem
  readonly #control: MeshControl
  readonly #client: JobClient
  readonly #sessionFiles: SessionFiles
  readonly #log: Logger
  readonly #detached: DetachedClient
  readonly #onWarning: (text: string) => void
  readonly #onClose: () => Promise<void>
  readonly #collectProfiles: () => Promise<void> | undefined

  constructor(
    given: MeshAccess,
    log: Logger,
    options: MeshOptions & { onClose?: () => Promise<void>; isRestricted?: boolean } = {},
  ) {
    const closable = new ClosableAccess(withLeaderRetry(given, options))
    const { access } = closable
    const { onStale, onTaskOutput, onProfile } = options
    const control = new MeshControl(access, onStale === undefined ? {} : { onStale })
    const { fs } = control
    const { onLocalFile, defaultPartitions, speculation, globals, onClose, onWarning = emitWarning } = options
    const runtimeEnv = checkedRuntimeEnv(options.runtimeEnv)
    const bundles = new BundleUploader(fs, { ...runtimeEnv, onProgress: onLocalFile })
    const environment = new ProgramEnvironment(bundles, runtimeEnv.envVars)
    const client = new JobClient(access, log, {
      onTaskOutput,
      environment,
      isOneMachine: oneMachine(control),
      isProfiled: onProfile !== undefined,
    })
    const sessionFiles = new SessionFiles(fs, {
      session: client.session,
      onStored: () => client.holdSession(),
      onProgress: onLocalFile,
    })
    const files = new MeshFiles(fs, access, client.session, sessionFiles)
    if (options.isRestricted === true) files.restrict()
    const detached = new DetachedClient(access, fs, environment, files)
    super({
      runner: client,
      files,
      detacher: detached,
      workers: meshWorkers(control),
      onWarning,
      runtimeEnv,
      ...(defaultPartitions === undefined ? {} : { defaultPartitions }),
      ...(speculation === undefined ? {} : { speculation }),
      ...(globals === undefined ? {} : { globals }),
    })
    checkOptionsOf<MeshOperations>(this, CONTROL_OPTIONS, () => onWarning)
    checkFileOptions(fs, onWarning)
    this.fs = fs
    this.#onWarning = onWarning
    this.#control = control
    this.#client = client
    this.#sessionFiles = sessionFiles
    this.#detached = detached
    this.#log = log
    let collected: Promise<void> | undefined
    this.#collectProfiles = () =>
      onProfile && (collected ??= collectProfiles(access, client.session, { onProfile, onWarning }))
    this.#onClose = async () => {
      closable.close()
      await onClose?.()
    }
  }

  // These delegate to `MeshControl`, which documents them.
  readonly status: MeshOperations['status'] = (...given) => this.#control.status(...given)
  readonly report: MeshOperations['report'] = (...given) => this.#control.report(...given)
  readonly history: MeshOperations['history'] = (...given) => this.#control.history(...given)
  readonly placement: MeshOperations['placement'] = (...given) => this.#control.placement(...given)
  readonly statusOf: MeshOperations['statusOf'] = (...given) => this.#control.statusOf(...given)
  readonly cutOff: MeshOperations['cutOff'] = (...given) => this.#control.cutOff(...given)
  readonly fillDisk: MeshOperations['fillDisk'] = (...given) => this.#control.fillDisk(...given)
  readonly leaderWhy: MeshOperations['leaderWhy'] = (...given) => this.#control.leaderWhy(...given)
  readonly drain: MeshOperations['drain'] = (...given) => this.#control.drain(...given)
  readonly forget: MeshOperations['forget'] = (...given) => this.#control.forget(...given)
  readonly drainStatus: MeshOperations['drainStatus'] = (...given) => this.#control.drainStatus(...given)
  readonly weigh: MeshOperations['weigh'] = (...given) => this.#control.weigh(...given)
  readonly planIfPeerDies: MeshOperations['planIfPeerDies'] = (...given) =>
    this.#control.planIfPeerDies(...given)
  readonly jobs: MeshOperations['jobs'] = (...given) => this.#control.jobs(...given)
  readonly cancelJob: MeshOperations['cancelJob'] = (...given) => this.#control.cancelJob(...given)
  readonly runOutput: MeshOperations['runOutput'] = (...given) => this.#control.runOutput(...given)
  readonly schedules: MeshOperations['schedules'] = (...given) => this.#control.schedules(...given)
  readonly changeSchedule: MeshOperations['changeSchedule'] = (...given) =>
    this.#control.changeSchedule(...given)
  readonly triggerSchedule: MeshOperations['triggerSchedule'] = (...given) =>
    this.#control.triggerSchedule(...given)
  readonly cachedDatasets: MeshOperations['cachedDatasets'] = (...given) =>
    this.#control.cachedDatasets(...given)
  readonly jobEvents: MeshOperations['jobEvents'] = (...given) => this.#control.jobEvents(...given)
  readonly jobHistory: MeshOperations['jobHistory'] = (...given) => this.#control.jobHistory(...given)

  /** Starts listening for results. The code that constructs the `Mesh` calls this. */
  start(): void {
    this.#client.start()
  }

  /** Returns the handle of any client's detached job. `R` is the result type of its action. */
  detachedJob<R = unknown>(jobId: string): DetachedJob<R> {
    return checkOptionsOf(this.#detached.job<R>(jobId), DETACHED_JOB_OPTIONS, () => this.#onWarning)
  }

  /**
   * Calls the listener with the events of this program's jobs: starts, stages, failures, progress and ends. Events of
   * successful tasks are omitted, and very short jobs report little more than their end. `jobEvents` has everything.
   */
  onJobEvent(listener: (event: JobEvent) => void): Disposable {
    return this.#client.onEvent(listener)
  }

  /** Rejects running jobs with JOB_CANCELLED. */
  async closeJobs(): Promise<void> {
    await Promise.all([this.#client.close(), this.#removeCheckpoints()])
  }

  /** Moves checkpoints without a path of their own to the trash. No other program reads them. */
  async #removeCheckpoints(): Promise<void> {
    const paths = this.ownCheckpoints()
    if (paths.length === 0) return
    try {
      using signal = withDeadline('removing checkpoints', JOB_CLIENT.closeTimeoutMs)
      await Promise.all(paths.map(path => this.fs.rm(path, { recursive: true, signal })))
    } catch (error) {
      this.#log.debug({ paths, error: toWire(error) }, 'could not remove checkpoints')
    }
  }

  async close(): Promise<void> {
    // First, because workers that hold state of this program end with its session.
    await this.#collectProfiles()
    await this.closeJobs()
    await this.#sessionFiles.close()
    await this.#onClose()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/** The answer only affects how rows are sent, so it may be stale. */
const ONE_MACHINE_TTL_MS = 60_000

/** Returns a cached check of whether all peers listen only on loopback. The check never rejects. */
function oneMachine(control: Pick<MeshOperations, 'status'>): () => Promise<boolean> {
  let known: { answer: Promise<boolean>; atMs: number } | undefined
  return () => {
    if (known === undefined || performance.now() - known.atMs > ONE_MACHINE_TTL_MS) {
      const answer = control.status().then(
        ({ members }) => members.every(({ addresses }) => addresses.every(isLoopback)),
        () => false,
      )
      known = { answer, atMs: performance.now() }
    }
    return known.answer
  }
}
