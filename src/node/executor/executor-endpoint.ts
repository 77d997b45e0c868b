import {
  pack,
  ShoalError,
  type Handler,
  type Incoming,
  type MessageType,
  type Resources,
  type Transport,
} from '../../base/index.ts'
import {
  acceptResult,
  cancelTasks,
  checkPackages,
  dropCached,
  fetchBuckets,
  fetchResult,
  forgetBroadcast,
  forgetJob,
  forgetSession,
  inventory,
  moveRequester,
  recallTasks,
  runTasks,
  type Inventory,
} from '../../rdd/index.ts'
import { MESH_VERSION } from '../log/mesh-version.machine.ts'
import { fetchProfiles } from '../messages/profile-messages.ts'
import type { BundleCache } from '../packages/bundle-cache.ts'
import { installedNeeds } from './executor-jobs.ts'
import type { WorkerPool } from './pool/worker-pool.ts'
import type { ResultSender } from './results/result-sender.ts'
import { inChunks } from './shuffle/chunks.ts'
import type { OutputStore } from './shuffle/output-store.ts'
import type { TaskAttempts } from './task-attempts.ts'
import type { WorkerParts } from './worker-setup.ts'

interface ExecutorEndpointParts extends WorkerParts {
  attempts: TaskAttempts
  bundles: BundleCache
  pool: WorkerPool
  results: ResultSender
  store: OutputStore
  /** Called when the requester (the program that runs the job) has received a result that was stored here. */
  onIdentityTaken(jobId: string, partition: number): Promise<void>
}

/**
 * The executor's message handlers: the leader's commands, and the requests of peers and programs for task outputs. Each
 * command carries its leader's term as a fencing token, and fails with STALE_LEADER once a higher one was seen.
 */
export class ExecutorEndpoint {
  readonly #transport: Transport
  readonly #parts: ExecutorEndpointParts
  #term = 0

  constructor(transport: Transport, parts: ExecutorEndpointParts) {
    this.#transport = transport
    this.#parts = parts
  }

  /** The highest term seen. */
  get term(): number {
    return this.#term
  }

  listen({ name, workers, resources = {} }: { name: string; workers: number; resources?: Resources }): void {
    const { attempts, broadcasts, bundles, cached, jobs, packages, pool, results, shuffles, store } =
      this.#parts
    this.#command(runTasks, (head, { from, onProgress }) => attempts.launch(head, from, onProgress))
    this.#command(cancelTasks, ({ jobId, ids }) => attempts.cancel(jobId, ids))
    this.#command(recallTasks, ({ jobId, ids }) => attempts.recall(jobId, ids))
    this.#command(moveRequester, ({ jobId, requester }) => {
      const moved = jobs.moveRequester(jobId, requester)
      if (moved !== undefined) results.requesterMoved(moved)
    })
    this.#command(forgetJob, ({ jobIds }) => this.#forgetJobs(jobIds))
    this.#command(forgetSession, async ({ session }) => {
      // Forget its jobs too: one that ended during a change of leader gets no other cleanup.
      await this.#forgetJobs(jobs.ofSession(session))
      pool.endProgram(session)
      await store.dropSession(session)
      pool.forgetBroadcasts(await broadcasts.dropSession(session))
      cached.cache.dropSession(session)
    })
    this.#command(forgetBroadcast, async ({ id, generation, destroyed }) => {
      await broadcasts.forget(id, generation, destroyed)
      pool.forgetBroadcasts([id])
    })
    this.#command(dropCached, async head => {
      for (const fingerprint of head.fingerprints) cached.cache.dropFingerprint(fingerprint)
      if (head.shuffles !== undefined) await store.dropShuffles(head.shuffles)
    })
    this.#fromLeader(inventory, async () => ({
      head: { workers, resources, meshVersion: MESH_VERSION },
      body: inChunks(pack(this.#inventory())),
    }))
    this.#transport.handle(checkPackages, async ({ head: { packages: needs, bundle } }) => {
      const installed = installedNeeds(needs, bundle)
      const { missing, warnings } = packages.check(installed)
      const sent = bundle && (await bundles.check(bundle, needs))
      const isFinal = installed.length === 0 && sent?.usesOwn === false
      return {
        name,
        directory: packages.directory,
        missing,
        warnings: [...warnings, ...(sent?.warnings ?? [])],
        isFinal,
      }
    })
    this.#transport.handle(fetchBuckets, ({ head, onProgress }) => shuffles.serve(head, onProgress))
    this.#transport.handle(fetchResult, ({ head }) => results.serve(head))
    this.#transport.handle(fetchProfiles, async ({ head }) => {
      const { bytes, lost } = await this.#parts.profiles.fetch(head.session)
      return { head: { lost }, body: inChunks(bytes) }
    })
    this.#transport.handle(acceptResult, async ({ head }) => {
      await this.#parts.onIdentityTaken(head.jobId, head.partition)
      return {}
    })
  }

  #fromLeader<Request extends { term: number }, Reply>(
    type: MessageType<Request, Reply>,
    handler: Handler<Request, Reply>,
  ): void {
    this.#transport.handle(type, incoming => {
      const { term } = incoming.head
      if (term < this.#term) {
        const text = `a command of term ${term} came after one of term ${this.#term}`
        throw new ShoalError('STALE_LEADER', { term, seen: this.#term }, text)
      }
      this.#term = term
      return handler(incoming)
    })
  }

  /** Handles a message of the leader that has an empty reply. */
  #command<Request extends { term: number }>(
    type: MessageType<Request, object>,
    run: (head: Request, incoming: Incoming<Request>) => Promise<void> | void,
  ): void {
    this.#fromLeader(type, async incoming => {
      await run(incoming.head, incoming)
      return {}
    })
  }

  async #forgetJobs(jobIds: readonly string[]): Promise<void> {
    const { attempts, cached, jobs, output, pool, store } = this.#parts
    for (const jobId of jobIds) {
      jobs.forget(jobId)
      attempts.cancel(jobId)
      output.forgetJob(jobId)
      pool.forgetJob(jobId)
      cached.files.removeOfJob(jobId)
      await store.dropJob(jobId)
    }
  }

  #inventory(): Inventory {
    const { attempts, broadcasts, cached, jobs, store } = this.#parts
    const kept = cached.list()
    const sessions = new Set([
      ...store.sessions(),
      ...broadcasts.store.sessions(),
      ...jobs.sessions(),
      ...kept.map(({ session }) => session),
    ])
    return { sessions: [...sessions], kept, running: attempts.awaited, outputs: store.list() }
  }
}
