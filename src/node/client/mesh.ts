import { ShoalError, toWire, withDeadline, type AbortOptions, type Logger } from '../../base/index.ts'
import {
  checkedRuntimeEnv,
  checkOptionsOf,
  DETACHED_JOB_OPTIONS,
  emitWarning,
  environmentOf,
  type DetachedJob,
  type JobEvent,
  type RuntimeEnvOptions,
  type TaskOutput,
} from '../../rdd/client.ts'
import type { CachedDataset } from '../../rdd/watch.ts'
import { JOB_CLIENT } from '../config.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SessionFiles, type LocalProgress } from '../files/session-files.ts'
import { DetachedClient } from '../jobs/detached/detached-client.ts'
import type { JobEventsOptions, JobHistory } from '../jobs/events/event-reader.ts'
import { JobClient } from '../jobs/requester/job-client.ts'
import { ProgramEnvironment } from '../jobs/requester/program-environment.ts'
import type { RunOutput, RunOutputOptions } from '../jobs/runs/run-output.ts'
import type { SummaryQueue } from '../jobs/small-queries/summary-queue.ts'
import type { MeshHistory, Placement } from '../messages/history-messages.ts'
import type { JobListing, LeaderWhy, PeerStatus } from '../messages/log-messages.ts'
import type { DrainProgress, FailureImpact } from '../messages/placement-messages.ts'
import type { MeshReport } from '../messages/report-messages.ts'
import type { Schedule } from '../messages/run-messages.ts'
import type { Connectivity } from '../status/connectivity.ts'
import { BundleUploader } from '../packages/bundle-uploader.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { ClosableAccess } from '../access/closable-access.ts'
import type { ShoalContext } from '../shoal-context.ts'
import { collectProfiles, type ProfileListener } from './collect-profiles.ts'
import { MeshControl, type ControlOptions, type DrainOptions, type MeshOperations } from './mesh-control.ts'
import { MeshFiles } from './files/mesh-files.ts'
import type { HistoryOptions } from './mesh-history.ts'
import { meshWorkers } from './mesh-workers.ts'
import { checkFileOptions, CONTROL_OPTIONS } from './option-names.ts'
import { withLeaderRetry } from './leader-retry.ts'
import { QueryFiles, SqlContext, type WorkersOf } from '../../sql/client.ts'
import { isLoopback } from '../../net/client.ts'

/** The options of {@link connect} that configure the client's jobs and callbacks. */
export interface MeshOptions extends ControlOptions {
  /** The default partition count of `parallelize` and `range`. @default 8 */
  defaultPartitions?: number
  /** The default of the action option `speculation`. False disables speculative execution. @default true */
  speculation?: boolean
  /** The default of the action option `optimize`. False disables column pruning and file skipping for RDDs. @default true */
  optimize?: boolean
  /**
   * The default of the option `integers` of all queries, readers and udfs. With `'number'`, 64-bit integers are numbers, and
   * a value beyond 2^53 fails the job. `'bigint'` also allows functions to divide two columns of bigints.
   * @default bigints
   */
  integers?: 'bigint' | 'number'
  /** Environment variables, additional packages and files for tasks. */
  runtimeEnv?: RuntimeEnvOptions
  /** Called with the upload progress of local files (`file:` paths). */
  onLocalFile?: (progress: LocalProgress) => void
  /** Called with warnings about captured functions and undecodable text. @default process.emitWarning */
  onWarning?: (text: string) => void
  /** The global object of a REPL, in which the names that closures use are looked up. */
  globals?: object
  /** Called for each line that this program's tasks print. @default prints it to stderr with `formatTaskOutput` */
  onTaskOutput?: (output: TaskOutput) => void
  /** Enables CPU profiling of this program's tasks. `close()` calls it with each profile of each worker. */
  onProfile?: ProfileListener
}

/** What only Shoal's own code passes to a `Mesh`. @internal */
export interface InternalMeshOptions extends MeshOptions {
  onClose?: () => Promise<void>
  /** Datasets and queries cannot read internal paths. */
  isRestricted?: boolean
  /** A lookup that it shares with other clients. */
  workers?: WorkersOf
  /** Likewise, the queue in which its small queries wait to be listed. */
  summaries?: SummaryQueue
  /** Those of a query process, which outlive this client. @default its own */
  queryFiles?: QueryFiles
}

/**
 * A client of a mesh: the entry point to datasets, SQL, files and administration. {@link connect} returns one, and it
 * is the `mesh` of the REPL and of an embedded {@link Peer}. It talks to one peer, the *attached* peer, and fails over
 * to another if that one stops, is cut off from the leader or has a full disk.
 */
export class Mesh extends SqlContext implements MeshOperations, ShoalContext {
  /** The mesh's file system. */
  readonly fs: FileSystem
  readonly #control: MeshControl
  readonly #client: JobClient
  readonly #sessionFiles: SessionFiles
  readonly #store: MeshFiles['store']
  readonly #log: Logger
  readonly #detached: DetachedClient
  readonly #onClose: () => Promise<void>
  readonly #collectProfiles: () => Promise<void> | undefined

  /** @internal */
  constructor(given: MeshAccess, log: Logger, options: InternalMeshOptions = {}) {
    const closable = new ClosableAccess(withLeaderRetry(given, options))
    const { access } = closable
    const { onStale, onTaskOutput, onProfile } = options
    const control = new MeshControl(access, { onWarning: options.onWarning, ...(onStale && { onStale }) })
    const { fs } = control
    const { defaultPartitions, speculation, optimize, integers, globals } = options
    const { onLocalFile, onClose, onWarning = emitWarning } = options
    const runtimeEnv = checkedRuntimeEnv(options.runtimeEnv)
    const bundles = new BundleUploader(fs, { ...runtimeEnv, onProgress: onLocalFile })
    const environment = new ProgramEnvironment(bundles, runtimeEnv.envVars)
    const workers = options.workers ?? meshWorkers(control)
    const client = new JobClient(access, log, {
      workers,
      onTaskOutput,
      environment,
      isOneMachine: oneMachine(control),
      isProfiled: onProfile !== undefined,
      summaries: options.summaries,
    })
    const sessionFiles = new SessionFiles(fs, {
      session: client.session,
      onStored: () => client.holdSession(),
      onProgress: onLocalFile,
    })
    const files = new MeshFiles(fs, access, client.session, sessionFiles)
    if (options.isRestricted === true) files.restrict()
    const detached = new DetachedClient(access, fs, environment, files)
    const queryFiles = options.queryFiles ?? new QueryFiles()
    super({
      runner: client,
      files,
      detacher: detached,
      workers,
      queryFiles,
      hasShortPath: true,
      pinsRows: files.pinsRows,
      onWarning,
      runtimeEnv,
      ...(defaultPartitions === undefined ? {} : { defaultPartitions }),
      ...(speculation === undefined ? {} : { speculation }),
      ...(optimize === undefined ? {} : { optimize }),
      ...(integers === undefined ? {} : { integers }),
      ...(globals === undefined ? {} : { globals }),
    })
    checkOptionsOf<MeshOperations>(this, CONTROL_OPTIONS)
    checkFileOptions(fs)
    this.fs = fs
    this.#control = control
    this.#client = client
    this.#sessionFiles = sessionFiles
    this.#store = files.store
    this.#detached = detached
    this.#log = log
    let collected: Promise<void> | undefined
    this.#collectProfiles = () =>
      onProfile && (collected ??= collectProfiles(access, client.session, { onProfile, onWarning }))
    this.#onClose = async () => {
      closable.close()
      if (options.queryFiles === undefined) queryFiles.close()
      await onClose?.()
    }
  }

  /**
   * Returns the status of the attached peer, and its view of the members and files. Works without a leader.
   * @example
   * const { members } = await mesh.status()
   * members.filter(member => member.role === 'leader').length // → 1
   */
  readonly status = async (options?: AbortOptions): Promise<PeerStatus> => this.#control.status(options)

  /**
   * Returns the status, the load, memory and disk of each live peer, and degraded links. It gives lagging peers 3 s to
   * catch up. Works without a leader.
   * @example
   * const { peers } = await mesh.report()
   * peers.some(peer => (peer.vitals?.workers ?? 0) > 0) // → true
   */
  readonly report = async (
    options?: AbortOptions,
  ): Promise<
    MeshReport & {
      /** The degraded links, and their effect on the quorum. */
      connectivity: Connectivity
    }
  > => this.#control.report(options)

  /**
   * Returns ten minutes of each live peer's load, and the state changes that the attached peer saw. Works without a
   * leader.
   * @example
   * const { events } = await mesh.history()
   * events.some(event => event.type === 'leader') // → true
   */
  readonly history = async (options?: HistoryOptions): Promise<MeshHistory> => this.#control.history(options)

  /** Returns the slots and holders of the first 800 partitions below `paths`, by default `/`. Works without a leader. */
  readonly placement = async (paths?: readonly string[], options?: AbortOptions): Promise<Placement> =>
    this.#control.placement(paths, options)

  /** Returns the status as another peer sees it. `peer` is its id. */
  readonly statusOf = async (peer: string, options?: AbortOptions): Promise<PeerStatus> =>
    this.#control.statusOf(peer, options)

  /**
   * Injects a fault: for `forMs`, the attached peer refuses connections with the peers whose ids are in `from`.
   * @throws UNKNOWN_MESSAGE unless the peer was started with `allowChaos`
   */
  readonly cutOff = async (from: readonly string[], forMs: number, options?: AbortOptions): Promise<void> =>
    this.#control.cutOff(from, forMs, options)

  /**
   * Injects a fault: for `forMs`, the attached peer treats its disk as full.
   * @throws UNKNOWN_MESSAGE unless the peer was started with `allowChaos`
   */
  readonly fillDisk = async (forMs: number, options?: AbortOptions): Promise<void> =>
    this.#control.fillDisk(forMs, options)

  /** Returns the election state of the attached peer, and of the leader if it answers. Works without a leader. */
  readonly leaderWhy = async (options?: AbortOptions): Promise<LeaderWhy> => this.#control.leaderWhy(options)

  /**
   * Starts to decommission a peer, given by name or id: its data and vote move to other peers, it waits for its jobs, and then it leaves and
   * stops. Returns at once; {@link Mesh.drainStatus} reports the progress. A dead peer is forgotten instead.
   * @throws DRAIN_REFUSED if too few peers would be left, CONFIG_INVALID if there is no such peer
   */
  readonly drain = async (peer: string, options?: DrainOptions): Promise<DrainProgress> =>
    this.#control.drain(peer, options)

  /**
   * Removes a dead peer, given by name or id, so that its data is re-replicated at once. It rejoins if it restarts.
   * @throws DRAIN_REFUSED if it is alive, or holds the last replica of a block
   */
  readonly forget = async (peer: string, options?: AbortOptions): Promise<void> =>
    this.#control.forget(peer, options)

  /** Returns the progress of a drain. `peer` is a name or an id. */
  readonly drainStatus = async (peer: string, options?: AbortOptions): Promise<DrainProgress> =>
    this.#control.drainStatus(peer, options)

  /** Sets a peer's relative share of the data, from 0 (none) to 1,000. The mesh rebalances in the background. */
  readonly weigh = async (peer: string, weight: number, options?: AbortOptions): Promise<void> =>
    this.#control.weigh(peer, weight, options)

  /** Simulates a peer's failure, and returns what would be re-replicated and which files would be at risk. */
  readonly planIfPeerDies = async (peer: string, options?: AbortOptions): Promise<FailureImpact> =>
    this.#control.planIfPeerDies(peer, options)

  /**
   * Lists the running and recent jobs of all programs, and the runs of submitted programs, oldest first. Each step of a
   * query is a job of its own, and a small query that ran without one has the field `small`. A short job may be listed
   * only after its action has returned.
   * @example
   * const { jobId } = await mesh.range(10).detached().count()
   * const jobs = await mesh.jobs()
   * jobs.some(job => job.jobId === jobId) // → true
   */
  readonly jobs = async (options?: AbortOptions): Promise<JobListing[]> => {
    await this.#client.summaries.flush()
    return await this.#control.jobs(options)
  }

  /**
   * Cancels a job, query or run of any program. A query can also be cancelled between two of its steps.
   * @throws JOB_UNKNOWN if it is not running
   */
  readonly cancelJob = async (jobId: string, reason?: string, options?: AbortOptions): Promise<void> =>
    this.#control.cancelJob(jobId, reason, options)

  /**
   * Yields what the attempts of a submitted program's run have printed.
   * @throws JOB_UNKNOWN
   */
  readonly runOutput = (runId: string, options?: RunOutputOptions): AsyncIterable<RunOutput> =>
    this.#control.runOutput(runId, options)

  /** Lists the schedules of submitted programs, sorted by name. Works without a leader. */
  readonly schedules = async (options?: AbortOptions): Promise<Schedule[]> => this.#control.schedules(options)

  /**
   * Pauses, resumes or removes a schedule. A run that has started continues. Due times during a pause are skipped.
   * @throws NOT_FOUND
   */
  readonly changeSchedule = async (
    name: string,
    change: 'pause' | 'resume' | 'remove',
    options?: AbortOptions,
  ): Promise<void> => this.#control.changeSchedule(name, change, options)

  /**
   * Starts a run of a schedule now, even if it is paused, and returns its id. With `at`, it runs that past due time.
   * @throws NOT_FOUND, CONFIG_INVALID unless `at` was due, or ALREADY_EXISTS while the schedule has a run
   */
  readonly triggerSchedule = async (name: string, options?: AbortOptions & { at?: Date }): Promise<string> =>
    this.#control.triggerSchedule(name, options)

  /** Lists the 100 largest cached datasets of all programs, with their sizes and peers. */
  readonly cachedDatasets = async (options?: AbortOptions): Promise<CachedDataset[]> =>
    this.#control.cachedDatasets(options)

  /**
   * Yields the stored events of any program's running or recent job, in order and each once.
   *
   * Logging never blocks or fails a job. Each leader writes its events to `events/` in its data directory within 500
   * ms, so a leader that is killed loses its latest ones. It retains 500 files or 256 MiB, and deletes the oldest
   * first. Two other peers get replicas every 250 ms. These are not repaired, and of the successful jobs that begin and
   * end within one such interval, only the last ten are replicated.
   * @throws JOB_UNKNOWN
   * @example
   * const { jobId } = await mesh.range(10).detached().count()
   * const events = await Array.fromAsync(mesh.jobEvents(jobId, { follow: true }))
   * events.at(-1)?.type // → 'job-ended'
   */
  readonly jobEvents = (jobId: string, options?: JobEventsOptions): AsyncIterable<JobEvent> =>
    this.#control.jobEvents(jobId, options)

  /**
   * Returns the events of a job so far, and the peers that may have more but did not answer. It asks the leader, the
   * voters and then other peers, up to 16 in all. A `job-ended` that was lost with its leader is rebuilt from the list
   * of jobs, after a gap in `seq`. {@link Mesh.jobEvents} describes how events are stored.
   * @throws JOB_UNKNOWN
   */
  readonly jobHistory = async (jobId: string, options?: AbortOptions): Promise<JobHistory> =>
    this.#control.jobHistory(jobId, options)

  /** Starts listening for results. The code that constructs the `Mesh` calls this. @internal */
  start(): void {
    this.#client.start()
  }

  /** Returns the handle of any program's detached job. `R` is the result type of its action. */
  detachedJob<R = unknown>(jobId: string): DetachedJob<R> {
    return checkOptionsOf(this.#detached.job<R>(jobId), DETACHED_JOB_OPTIONS)
  }

  /**
   * Calls `listener` with the events and progress of this program's jobs, until the result is disposed. Events arrive
   * every 200 ms, without those of successful tasks. A shorter job reports only `submitted` and `settled`, unless it
   * was skewed. {@link Mesh.jobEvents} reads the whole log.
   * @example
   * const types: string[] = []
   * const listening = mesh.onJobEvent(event => types.push(event.type))
   * await mesh.range(10).count()
   * listening[Symbol.dispose]()
   * types.includes('settled') // → true
   */
  onJobEvent(listener: (event: JobEvent) => void): Disposable {
    return this.#client.onEvent(listener)
  }

  /** Rejects running jobs with JOB_CANCELLED, and ends the waits of loops. @internal */
  async closeJobs(): Promise<void> {
    this.#store.closed.abort(new ShoalError('CANCELLED', { what: 'a loop' }, 'the mesh was closed'))
    environmentOf(this).runner.closed.abort(
      new ShoalError('CANCELLED', { what: 'a copy' }, 'the mesh was closed'),
    )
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

  /**
   * Disconnects, and releases this program's temporary files. Actions that are still running reject with JOB_CANCELLED,
   * but detached jobs continue.
   */
  async close(): Promise<void> {
    // First, because workers that hold state of this program end with its session.
    await this.#collectProfiles()
    await this.closeJobs()
    await this.#sessionFiles.close()
    await this.#onClose()
  }

  /** Calls {@link Mesh.close} at the end of an `await using` block. */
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
