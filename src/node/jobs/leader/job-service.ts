import { createHash, type Hash } from 'node:crypto'
import {
  bodyOf,
  collect,
  fromWire,
  invariant,
  ShoalError,
  type PeerId,
  type Transport,
} from '../../../base/index.ts'
import {
  cancelJob,
  checkProgram,
  checkSession,
  closeJob,
  dropBroadcast,
  dropCached,
  detachJob,
  fetchPlan,
  forgetBroadcast,
  JOBS,
  listCached,
  NAME_MAX,
  partitionsCached,
  REASON_MAX,
  renewLease,
  resultLost,
  resultTaken,
  resumeJob,
  submitJob,
  takeResult,
  taskPrinted,
  callsCounted,
  tasksEnded,
  unpersist,
} from '../../../rdd/index.ts'
import { recordJobs } from '../../messages/log-messages.ts'
import { reportSmallQueries } from '../../messages/small-query-messages.ts'
import type { QueryRecorder } from '../small-queries/query-recorder.ts'
import { countActiveTasks } from '../../messages/report-messages.ts'
import type { DetachedDriver } from '../detached/detached-driver.ts'
import type { JobLeader } from './job-leader.ts'

/**
 * Receives the job messages of clients and executors, and passes them to the current term's `JobLeader`, which
 * `LeaderRole` sets. Every peer has one. While the peer does not lead, requests fail with NOT_LEADER and a hint.
 */
export class JobService {
  readonly smallQueries: QueryRecorder
  readonly #transport: Transport
  readonly #notLeader: () => { leader?: PeerId; term: number }
  readonly #meshVersion: () => number
  readonly #fence: (jobId: string) => ShoalError | undefined
  #leader: JobLeader | undefined

  constructor(options: {
    transport: Transport
    notLeader: () => { leader?: PeerId; term: number }
    meshVersion: () => number
    smallQueries: QueryRecorder
    /** The error for a job of a submitted program whose attempt is over. */
    fence?: (jobId: string) => ShoalError | undefined
  }) {
    this.smallQueries = options.smallQueries
    this.#transport = options.transport
    this.#notLeader = options.notLeader
    this.#meshVersion = options.meshVersion
    this.#fence = options.fence ?? (() => undefined)
  }

  get leading(): JobLeader | undefined {
    return this.#leader
  }

  /** The manifests of the running jobs' bundles; undefined while this peer does not lead. */
  bundlePaths(): string[] | undefined {
    return this.#leader && [...this.#leader.jobs].flatMap(({ plan }) => plan.runtimeEnv?.bundle?.path ?? [])
  }

  /** The number of running jobs that need the peer. @throws NOT_LEADER */
  jobsOn(peer: PeerId): number {
    return this.#required().jobsOn(peer)
  }

  /** Sets the job leader once this peer's first entry of a term is committed, and clears it when the term ends. */
  lead(leader: JobLeader | undefined): void {
    this.#leader?.stop()
    this.#leader = leader
    leader?.start()
  }

  start(): void {
    const transport = this.#transport
    transport.handle(submitJob, async ({ head, body }) => {
      const known = this.#required().jobs.get(head.jobId)
      const fenced = this.#fence(head.jobId)
      if (fenced !== undefined) throw fenced
      const [version, needed = 1] = [this.#meshVersion(), head.meshVersion]
      if (version < needed) throw new ShoalError('TOO_OLD', { what: 'the mesh', version, needed })
      const plan = known?.planHash === head.planHash ? known.planBytes : await readPlan(body, head.planHash)
      await this.#required().executors.readyFor(plan)
      const warnings = await this.#required().checkPackages(head)
      const leader = this.#required()
      const results = await leader.submit(head, plan)
      return {
        term: leader.term,
        ...(results.length > 0 && { ready: { executor: transport.self, results } }),
        ...(warnings.length > 0 && { warnings }),
      }
    })
    transport.handle(cancelJob, async ({ head }) => {
      const { jobId, reason, hasFailed, code } = head
      if (code === undefined) await this.#required().cancel(jobId, reason, hasFailed)
      else this.#required().fail(jobId, { code, message: reason.slice(0, REASON_MAX), details: {} })
      return {}
    })
    transport.handle(detachJob, async ({ head: { requester, packages = [], bundle, ...head } }) => {
      if (bundle !== undefined) await this.#required().checkPackages({ jobId: head.jobId, packages, bundle })
      const { client, relay } = requester
      const job = { ...head, name: head.name.slice(0, NAME_MAX), requester: client, relay }
      const result = await this.#detached().accept(job)
      if (!result.ok) throw fromWire(result.error)
      return {}
    })
    transport.handle(checkProgram, async ({ head }) => {
      await this.#required().checkPackages({ ...head, jobId: '' })
      return {}
    })
    transport.handle(resumeJob, async ({ head }) => {
      const result = await this.#detached().resume(head)
      if (!result.ok) throw fromWire(result.error)
      return {}
    })
    transport.handle(takeResult, async ({ head }) => {
      await this.#detached().resultFetched(head.jobId)
      return {}
    })
    transport.handle(closeJob, async ({ head }) => {
      const events = await this.#required().close(head.jobId, head.rowCounts)
      return events.length === 0 ? {} : { events }
    })
    transport.handle(recordJobs, async () => {
      const written = await Promise.all([this.#required().recorder.flush(), this.smallQueries.flush()])
      return { hasWritten: written.includes(true) }
    })
    transport.handle(reportSmallQueries, ({ head }) => {
      this.#required()
      this.smallQueries.add(head.queries, head.omitted)
      return {}
    })
    transport.handle(countActiveTasks, () => ({ tasks: this.#required().activeTasks() }))
    transport.handle(resultLost, ({ head: { jobId, partition, executor } }) => {
      this.#required().step({ type: 'result-lost', jobId, partition, peer: executor })
      return {}
    })
    transport.handle(renewLease, ({ head: { session, jobs, begun, unreachable } }) => ({
      unknown: this.#required().renew(session, jobs, begun, unreachable),
    }))
    transport.handle(checkSession, ({ head: { session } }) => {
      const status = this.#required().sessionStatus(session)
      return this.#fence(session) === undefined ? status : { hasEnded: true }
    })
    transport.handle(dropBroadcast, ({ head }) => {
      const { backend, term } = this.#required()
      backend.send(forgetBroadcast, { term, ...head })
      return {}
    })
    transport.handle(unpersist, ({ head: { fingerprints } }) => {
      const { backend, cache, term } = this.#required()
      for (const fingerprint of fingerprints) cache.dropFingerprint(fingerprint)
      backend.send(dropCached, { term, fingerprints })
      return {}
    })
    transport.handle(listCached, ({ head: { fingerprints } }) => {
      const { cache } = this.#required()
      return { kept: fingerprints === undefined ? cache.overview() : cache.list(fingerprints) }
    })
    transport.handle(fetchPlan, ({ head }) => ({
      head: {},
      body: bodyOf(this.#required().jobs.planOf(head.jobId, head.planHash)),
    }))
    transport.handle(tasksEnded, ({ from, head: { term, tasks, kept, links } }) => {
      if (links !== undefined) this.#required(term).step({ type: 'rates-observed', peer: from, rates: links })
      this.#required(term).tasksEnded(from, tasks, kept)
      return {}
    })
    transport.handle(taskPrinted, ({ from, head }) => {
      this.#required().printed({ ...head, peer: from })
      return {}
    })
    transport.handle(callsCounted, ({ head }) => {
      this.#required().callsCounted(head.tasks)
      return {}
    })
    transport.handle(partitionsCached, ({ from, head }) => {
      this.#required(head.term).cacheChanged(from, head.kept)
      return {}
    })
    transport.handle(resultTaken, ({ head: { term, jobId, partition } }) => {
      this.#required(term).step({ type: 'result-accepted', jobId, partitions: [partition] })
      return {}
    })
  }

  #detached(): DetachedDriver {
    const { detached } = this.#required()
    invariant(detached !== undefined, 'a peer that leads keeps detached jobs')
    return detached
  }

  /** @param atLeast The newest term that the caller has seen. A leader of an earlier term is stale. */
  #required(atLeast = 0): JobLeader {
    if (this.#leader !== undefined && this.#leader.term >= atLeast) return this.#leader
    const hint = this.#notLeader()
    throw new ShoalError('NOT_LEADER', hint, `this peer does not lead (term ${hint.term})`)
  }
}

/** @throws PLAN_INVALID, also for the empty body of a requester that only offers the hash */
async function readPlan(body: AsyncIterable<Uint8Array>, planHash: string): Promise<Uint8Array> {
  const hash = createHash('sha256')
  const plan = await collect(hashed(body, hash), JOBS.planBytesMax)
  if (hash.digest('hex') === planHash) return plan
  throw new ShoalError('PLAN_INVALID', { reason: 'the plan that arrived is not the plan that was sent' })
}

/** Hashes a plan incrementally. Hashing a large one at once would delay heartbeats. */
async function* hashed(body: AsyncIterable<Uint8Array>, hash: Hash): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of body) {
    hash.update(chunk)
    yield chunk
  }
}
