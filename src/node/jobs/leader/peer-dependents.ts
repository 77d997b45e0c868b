import { setBounded, slowdown } from '../../../base/index.ts'
import { STEP_GAP_MS, type JobSpec, type Scheduler } from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import type { ActiveJob } from './active-job.ts'
import type { CacheTracker } from './cache-tracker.ts'

type Job = Pick<ActiveJob, 'query'> & { spec: Pick<JobSpec, 'jobId' | 'session' | 'shuffles'> }

export interface PeerDependentsParts {
  running: Iterable<Job>
  scheduler: Pick<Scheduler, 'hasRunTasks' | 'hasOutputsAt' | 'peersOf'>
  cache: Pick<CacheTracker, 'sessionsOn'>
}

interface OpenQuery {
  session: string
  /** The executors of its finished steps. */
  peers: Set<string>
  /** When its last step ended. */
  endedMs: number
}

const REMEMBERED_MAX = 1_000

/**
 * Tells `JobLeader` which work would be repeated if a peer left now, so that a drain can wait for it. Running jobs are
 * not enough: a query is a series of jobs, and so is an action that first samples its rows or infers their columns.
 */
export class PeerDependents {
  readonly #parts: PeerDependentsParts
  /** The queries that have further steps, by id. */
  readonly #queries = new Map<string, OpenQuery>()
  /** The latest finished job of each session. Nothing says whether its action is over. */
  readonly #latest = new Map<string, Pick<JobSpec, 'shuffles'> & { endedMs: number }>()

  constructor(parts: PeerDependentsParts) {
    this.#parts = parts
  }

  /** Call it while the scheduler still has the job. */
  jobDone({ spec: { jobId, session, shuffles }, query }: Job, endedMs: number): void {
    setBounded(this.#latest, session, { shuffles, endedMs }, REMEMBERED_MAX)
    if (query === undefined) return
    if (query.hasNext !== true) return this.endQuery(query.id)
    const earlier = this.#queries.get(query.id)?.peers ?? []
    const peers = new Set([...earlier, ...this.#parts.scheduler.peersOf(jobId)])
    setBounded(this.#queries, query.id, { session, peers, endedMs }, REMEMBERED_MAX)
  }

  endQuery(queryId: string): void {
    this.#queries.delete(queryId)
  }

  endSession(ended: string): void {
    this.#latest.delete(ended)
    for (const [id, { session }] of this.#queries) if (session === ended) this.endQuery(id)
  }

  /** The number of jobs that need the peer. A query counts as one, and so does a program between two jobs. */
  count(peer: string, nowMs: number): number {
    const sessionsOfJobs = this.#jobsOn(peer, nowMs)
    const between = this.#programsOn(peer, nowMs)
    for (const session of sessionsOfJobs.values()) between.delete(session)
    return sessionsOfJobs.size + between.size
  }

  /** The jobs and queries that have run tasks on the peer or read its map outputs, each with its session. */
  #jobsOn(peer: string, nowMs: number): Map<string, string> {
    const { running, scheduler } = this.#parts
    const found = new Map<string, string>()
    const withRunningStep = new Set<string | undefined>()
    for (const { spec, query } of running) {
      withRunningStep.add(query?.id)
      if (scheduler.hasRunTasks(spec.jobId, peer) || scheduler.hasOutputsAt(spec.shuffles, peer))
        found.set(query?.id ?? spec.jobId, spec.session)
    }
    for (const [id, { session, peers, endedMs }] of this.#queries) {
      const isAlive = withRunningStep.has(id) || nowMs - endedMs < STEP_GAP_MS
      if (isAlive && peers.has(peer)) found.set(id, session)
    }
    return found
  }

  /** The busy sessions whose next job may read the peer's cached partitions, or the map outputs of their latest job. */
  #programsOn(peer: string, nowMs: number): Set<string> {
    const { running, scheduler, cache } = this.#parts
    const busy = new Set(Array.from(running, ({ spec }) => spec.session))
    const found = new Set<string>()
    for (const [session, { shuffles, endedMs }] of this.#latest) {
      if (nowMs - endedMs >= JOB_LEADER.nextJobMs * slowdown()) continue
      busy.add(session)
      if (scheduler.hasOutputsAt(shuffles, peer)) found.add(session)
    }
    for (const session of cache.sessionsOn(peer)) if (busy.has(session)) found.add(session)
    return found
  }
}
