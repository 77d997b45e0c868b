import { below, pick, seededRandom, type Random } from '../../../src/base/index.ts'
import { attemptKey, type TaskId } from '../../../src/rdd/plan/task.ts'
import type { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import type { SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import { check } from '../check.ts'
import type { Trace } from '../trace.ts'
import { VirtualTime } from '../virtual-time.ts'
import { DetachedJobs } from './detached-jobs.ts'
import { JobNetwork } from './job-network.ts'
import { SimCheckpoint } from './sim-checkpoint.ts'
import { SimLeader } from './sim-leader.ts'
import { SimLinks } from './sim-links.ts'
import { SimOutputs } from './sim-outputs.ts'
import { SimPeer } from './sim-peer.ts'
import { SimRequester } from './sim-requester.ts'

/** A bug, planted from outside. */
export interface JobMutant {
  scheduler?: typeof Scheduler
  /** Replaces an event before the scheduler sees it. */
  rewriteEvent?: (event: SchedulerEvent, leader: SimLeader) => SchedulerEvent[]
  obeysAnybody?: boolean
  reportsToAnybody?: boolean
  acceptsTwice?: boolean
  /** The requester accepts results whatever their tasks have read. */
  acceptsAnyInputs?: boolean
  /** What went with an answer is taken for heard. */
  trustsAnswers?: boolean
  /** Recalled tasks are dropped silently. */
  losesRecalled?: boolean
  /** The leader keeps to itself that a requester is behind another peer now. */
  tellsNobodyOfMoves?: boolean
  /** The requester does not notify the leader of that. */
  movesInSilence?: boolean
  /** An executor takes the first death of a worker for the fault of the task that ran. */
  condemnsSuspects?: boolean
  /** An executor assumes that everything it ever cached still exists. */
  trustsWhatWasKept?: boolean
  /** An executor takes what it keeps, whatever that was computed from. */
  takesAnyVersion?: boolean
  /** An executor takes a bucket that it could not prefetch for empty. */
  trustsFailedPrefetches?: boolean
  /** The accumulator updates of a cached partition count only with the result of the attempt that computed it. */
  sendsUpdatesWithResult?: boolean
  /** A reader of a local checkpoint takes the copy of any attempt. */
  readsAnyCopy?: boolean
  /** A peer replaces its partition of a local checkpoint with other rows. */
  replacesCopies?: boolean
  /** A new leader begins detached jobs from their beginning. */
  forgetsWhatIsKept?: boolean
  /** The log is not asked before tasks of these stages read their shuffles. */
  readsUnlogged?: 'map stages' | 'all stages'
  /** What names the attempt at committing an output, so that only one of its copies counts. */
  winnerOf?: (jobId: string, tries: number) => string
}

/** A worker that died under a task. */
export interface WorkerDeath {
  jobId: string
  id: TaskId
  peer: string
}

/** Between the death of a leader and the next one that serves. */
const ELECTION_MS = { min: 300, more: 2_500 }
/** How long membership takes a dead peer for alive. */
const DEAD_AFTER_MS = 3_000
const TICK_MS = 100

/**
 * A mesh as jobs see it: peers that run tasks, one of which leads, and a requester. All that is not the scheduler is a
 * model: whoever is elected leads, an older leader goes on until it hears of the newer one.
 */
export class JobWorld {
  readonly time = new VirtualTime()
  readonly random: Random
  readonly network: JobNetwork
  readonly trace: Trace
  readonly mutant: JobMutant
  readonly peers: SimPeer[]
  readonly links: SimLinks
  readonly requester: SimRequester
  readonly outputs = new SimOutputs()
  readonly detached = new DetachedJobs(this.outputs)
  readonly checkpoint = new SimCheckpoint(this)
  /** Attempts begun beside another one at the same task. */
  speculated = 0
  readonly workerDeaths: WorkerDeath[] = []
  /** The latest that was elected. */
  leader: { term: number; peer: SimPeer } | undefined
  /** `<jobId> <term>`: that term's leader knows that the job ended. */
  readonly #ended = new Set<string>()
  /** The peers after this many are temporary. */
  readonly #permanent: number
  #term = 0
  #electing = false

  /** @param size By default, one to five permanent peers. */
  constructor(
    seed: number,
    trace: Trace,
    mutant: JobMutant,
    size?: { permanent: number; temporary: number },
  ) {
    this.random = seededRandom(seed)
    this.trace = trace
    this.mutant = mutant
    this.network = new JobNetwork(this.time, this.random, (watcher, other) => {
      if (watcher === this.requester.name) this.requester.suspect(other)
      else this.peers.find(peer => peer.name === watcher)?.leading?.suspect(other)
    })
    this.#permanent = size?.permanent ?? 1 + below(this.random, 5)
    const count = this.#permanent + (size?.temporary ?? 0)
    this.peers = Array.from(
      { length: count },
      (_, i) => new SimPeer(this, `p${i}`, 1 + below(this.random, 3)),
    )
    this.links = new SimLinks(
      seed,
      this.peers.map(({ name }) => name),
    )
    this.requester = new SimRequester(this)
    this.#elect()
    this.#tick()
  }

  note(who: string, what: unknown): void {
    this.trace.add(this.time.nowMs, who, what)
  }

  workerDied(death: WorkerDeath): void {
    this.workerDeaths.push(death)
    this.note(death.peer, `a worker died of ${death.jobId} ${attemptKey(death.id)}`)
  }

  peer(name: string): SimPeer | undefined {
    return this.peers.find(peer => peer.name === name)
  }

  isTemporary(name: string): boolean {
    return this.peers.findIndex(peer => peer.name === name) >= this.#permanent
  }

  /** Members that are not known to be dead. */
  livePeers(): SimPeer[] {
    return this.peers.filter(peer => peer.alive || this.time.nowMs - peer.diedMs < DEAD_AFTER_MS)
  }

  crash(peer: SimPeer): void {
    if (!peer.alive) return
    this.note(peer.name, 'crash')
    peer.crash()
    for (const other of [...this.peers, this.requester])
      if (other !== peer) this.network.close(other.name, peer.name)
    if (this.leader?.peer === peer) this.#elect()
  }

  /** The peer hears nothing and ends no task for that long, and then goes on where it was. One sleeps at a time. */
  sleep(peer: SimPeer, sleepMs: number): void {
    this.note(peer.name, 'sleep')
    peer.wakesMs = this.time.nowMs + sleepMs
    for (const other of [...this.peers, this.requester]) this.network.cut(peer.name, other.name)
    this.time.after(sleepMs, () => this.network.mend())
  }

  /** The power fails everywhere. */
  blackout(): void {
    for (const peer of this.peers) this.crash(peer)
  }

  /** Another peer is elected though the leader lives, as after a pause: for a while both lead. */
  depose(): void {
    this.note('world', 'depose')
    this.#elect()
  }

  heal(): void {
    this.network.mend()
    this.network.faults = { duplication: 0, slow: 0, maxMs: 2, slowMs: 0 }
    for (const peer of this.peers) peer.start()
  }

  /** That term's leader knows that the job ended, and must not restart it. */
  ended(jobId: string, term: number): void {
    this.#ended.add(`${jobId} ${term}`)
  }

  /** A leader launches a task. */
  mayBegin(jobId: string, term: number): void {
    check(!this.#ended.has(`${jobId} ${term}`), `term ${term} began a task of ${jobId} after it ended`)
  }

  #elect(): void {
    if (this.#electing) return
    this.#electing = true
    const elect = (): void => {
      const candidate = pick(
        this.random,
        this.peers.filter(peer => peer.alive && !this.isTemporary(peer.name)),
      )
      if (candidate === undefined) {
        this.time.after(ELECTION_MS.min, elect)
        return
      }
      this.#electing = false
      const term = ++this.#term
      this.leader = { term, peer: candidate }
      this.note(candidate.name, `leads term ${term}`)
      candidate.lead(new SimLeader(this, candidate, term))
    }
    this.time.after(ELECTION_MS.min + this.random.next() * ELECTION_MS.more, elect)
  }

  /** Everybody hears of the leader sooner or later. */
  #tick(): void {
    const { leader } = this
    if (leader !== undefined && leader.peer.alive) {
      for (const end of [...this.peers, this.requester])
        if (end.alive && this.random.next() < 0.4) end.hear(leader)
    } else if (leader !== undefined) this.#elect()
    this.time.after(TICK_MS, () => this.#tick())
  }
}
