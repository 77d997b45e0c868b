import { CacheTracker } from '../../../src/node/jobs/leader/cache-tracker.ts'
import { SCHEDULER } from '../../../src/rdd/config.ts'
import { partitionInputs } from '../../../src/rdd/plan/inputs/partition-inputs.ts'
import type { Plan } from '../../../src/rdd/plan/plan.ts'
import { planStages } from '../../../src/rdd/plan/planner.ts'
import { runOnceStages } from '../../../src/rdd/plan/graph/run-once.ts'
import { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import type { JobSpec, SchedulerEffect, SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import {
  ShuffleGate,
  type GateEvent,
  type TaskCommand,
} from '../../../src/rdd/scheduler/shuffle-gate.machine.ts'
import { attemptKey, type CacheKey, type TaskId } from '../../../src/rdd/plan/task.ts'
import { check } from '../check.ts'
import type { JobWorld } from './job-world.ts'
import type { Place, SimPeer } from './sim-peer.ts'

const TICK_MS = 500
/** The longest that a log entry takes. */
const LOG_MS = 200

/** The driver of the real scheduler for one term, as `node/jobs/leader/job-leader.ts` is. */
export class SimLeader {
  readonly term: number
  readonly scheduler: Scheduler
  readonly #world: JobWorld
  readonly #peer: SimPeer
  readonly #plans = new Map<string, Plan>()
  readonly #places = new Map<string, Place>()
  readonly #cacheTracker = new CacheTracker()
  /** Partitions of detached jobs that were there when this leader took them on. */
  readonly #keptBefore = new Map<string, number[]>()
  /** Of the runs whose shuffles are logged. */
  readonly #gates = new Map<string, ShuffleGate>()
  readonly #executors = new Set<SimPeer>()
  readonly #asking = new Set<SimPeer>()
  /** Attempts that were given to an executor, or found there, and have not been reported. */
  readonly #handed = new Map<string, { peer: string; jobId: string; id: TaskId }>()
  /** Attempts of earlier leaders of which the end was heard, perhaps before the inventory that calls them running. */
  readonly #heard = new Set<string>()
  /** A fast executor has reported its rates to all present ones, of which there are enough to tell which end is slow. */
  #knowsSlowPeer = false
  #draining: readonly string[] = []
  /** Jobs with tasks that belong where their input is cached. */
  readonly #readingKept = new Set<string>()
  #wakeMs = Infinity
  #stopped = false

  constructor(world: JobWorld, peer: SimPeer, term: number) {
    this.#world = world
    this.#peer = peer
    this.term = term
    this.scheduler = new (world.mutant.scheduler ?? Scheduler)({ term, self: peer.name })
  }

  start(): void {
    const { life } = this.#peer
    const { roundTripMs } = this.#world.links
    if (roundTripMs > 0) this.step({ type: 'round-trip-observed', roundTripMs })
    const tick = (): void => {
      if (this.#stopped || this.#peer.life !== life) return
      this.#askNew()
      this.goOnWithDetached()
      this.step({ type: 'tick' })
      this.#world.time.after(TICK_MS, tick)
    }
    tick()
  }

  /** The leader is the requester of detached jobs: it submits their plans and renews their leases. */
  goOnWithDetached(): void {
    // Nobody else knows that a newer one has been elected, but for the log.
    if (this.#stopped || this.#world.leader?.term !== this.term) return
    const running = this.#world.detached.running()
    for (const jobId of this.#gates.keys()) {
      if (running.some(run => run.jobId === jobId)) continue
      this.step({
        type: 'job-aborted',
        jobId,
        error: { code: 'JOB_CANCELLED', message: 'over', details: {} },
      })
      this.#gates.delete(jobId)
    }
    for (const { jobId, plan, kept } of running) {
      const session = jobId.slice(0, jobId.lastIndexOf('/'))
      if (!this.#plans.has(jobId)) {
        this.#keptBefore.set(jobId, kept)
        if (this.#world.detached.logsShuffles(jobId)) this.#gates.set(jobId, new ShuffleGate())
        const known = this.#world.mutant.forgetsWhatIsKept === true ? [] : kept
        this.submit(jobId, session, plan, known, { relay: this.#peer, epoch: 0 })
      } else this.step({ type: 'lease-renewed', session, jobs: [jobId], begun: 1 })
    }
  }

  stop(): void {
    this.#stopped = true
  }

  submit(jobId: string, session: string, plan: Plan, accepted: number[], place: Place): void {
    this.#plans.set(jobId, plan)
    const known = this.#places.get(jobId)
    if (known === undefined || place.epoch > known.epoch) this.#places.set(jobId, place)
    const stages = planStages(plan)
    const shuffles: JobSpec['shuffles'] = {}
    for (const { sink, partitions } of stages) {
      if (sink.kind !== 'shuffle') continue
      const key = `${session}/${plan.nodes[sink.node]!.fingerprint}`
      shuffles[sink.node] = { key, maps: partitions.length }
    }
    const requester = { client: 'requester', relay: 'requester', epoch: 0 }
    const cachedAt: JobSpec['cachedAt'] = {}
    for (const { id, root, partitions } of stages) {
      const here: Record<number, string[]> = (cachedAt[id] = {})
      for (const partition of partitions) {
        const { cached } = partitionInputs(plan, root, partition)
        const peers = cached.flatMap(each => this.#cacheTracker.peers(each.fingerprint, each.partition))
        if (peers.length === 0) continue
        here[partition] = peers
        this.#readingKept.add(jobId)
      }
    }
    const runsOnce = runOnceStages(plan, stages)
    const fillsCache = plan.nodes.some(({ cached }) => cached)
    const fixed = { jobId, name: jobId, session, requester, stages, shuffles, accepted, fillsCache, runsOnce }
    this.step({ type: 'job-submitted', job: { ...fixed, preferred: cachedAt, cachedAt, holders: {} } })
    if (place.epoch > (known?.epoch ?? 0))
      for (const name of this.scheduler.peersOf(jobId)) this.#tellMoved(this.#world.peer(name)!, jobId)
  }

  hearKept(peer: SimPeer, kept: readonly CacheKey[]): true {
    if (this.#executors.has(peer))
      for (const { fingerprint, partition } of kept) {
        const copy = { session: 's', memoryBytes: 8, diskBytes: 0, isGone: false }
        this.#cacheTracker.change(peer.name, { fingerprint, partition, ...copy })
      }
    return true
  }

  hearRates({ name }: SimPeer): void {
    const { links } = this.#world
    const rates = links.ratesOf(name)
    if (rates.length === 0) return
    const names = Array.from(this.#executors, executor => executor.name)
    this.#knowsSlowPeer ||= name !== links.slowPeer && names.includes(name) && names.length >= 3
    this.step({ type: 'rates-observed', peer: name, rates })
  }

  #tellMoved(peer: SimPeer, jobId: string): void {
    if (this.#world.mutant.tellsNobodyOfMoves === true) return
    const place = this.#places.get(jobId)!
    if (place.epoch > 0) this.#tell(peer.name, executor => executor.moveRequester(this.term, jobId, place))
  }

  /** What acts on the world outside is begun again only when nothing is heard any more of the attempt before. */
  #checkAlone(jobId: string, id: TaskId): void {
    const [other] = this.#attemptsAt(jobId, id)
    check(
      other === undefined,
      `${jobId} ${id.stage}.${id.partition} acts twice: it runs at ${other?.peer} and begins again`,
    )
  }

  /** Those that run, as far as this leader knows. */
  #attemptsAt(jobId: string, { stage, partition }: TaskId): { peer: string }[] {
    return [...this.#handed.values()].filter(
      handed =>
        handed.jobId === jobId &&
        handed.id.stage === stage &&
        handed.id.partition === partition &&
        this.#executors.has(this.#world.peer(handed.peer)!),
    )
  }

  #hand(peer: string, jobId: string, id: TaskId): void {
    this.#handed.set(`${jobId} ${attemptKey(id)}`, { peer, jobId, id })
  }

  handedTo(peer: string): { jobId: string; id: TaskId }[] {
    return [...this.#handed.values()].filter(handed => handed.peer === peer)
  }

  /** Its connection is closed. */
  suspect(name: string): void {
    const peer = this.#world.peer(name)
    if (peer === undefined || !this.#executors.has(peer)) return
    this.#forget(peer)
    this.#askNew()
  }

  step(event: SchedulerEvent): void {
    if (this.#stopped) return
    for (const delivered of this.#world.mutant.rewriteEvent?.(event, this) ?? [event]) {
      this.#world.note(`${this.#peer.name}/${this.term}`, shown(delivered))
      if (delivered.type === 'task-ended') {
        this.#handed.delete(`${delivered.jobId} ${attemptKey(delivered.id)}`)
        if (delivered.id.term !== this.term) this.#heard.add(`${delivered.jobId} ${attemptKey(delivered.id)}`)
      }
      if (delivered.type === 'executors-draining') this.#draining = delivered.peers
      const effects = this.scheduler.step(delivered, this.#world.time.nowMs)
      this.scheduler.assertInvariants()
      for (const effect of effects) this.#perform(effect)
    }
  }

  #askNew(): void {
    const live = new Set(this.#world.livePeers())
    for (const peer of this.#executors) if (!live.has(peer)) this.#forget(peer)
    for (const peer of live) if (!this.#executors.has(peer)) this.#ask(peer)
  }

  #ask(peer: SimPeer): void {
    if (this.#asking.has(peer)) return
    this.#asking.add(peer)
    this.#world.network.call(
      this.#peer,
      peer,
      () => peer.inventory(this.term),
      ({ workers, running, outputs, sessions, kept }) => {
        this.#asking.delete(peer)
        if (this.#stopped) return
        this.#executors.add(peer)
        this.#knowsSlowPeer = false
        const isTemporary = this.#world.isTemporary(peer.name)
        this.step({ type: 'executor-joined', peer: peer.name, workers, isTemporary })
        this.hearKept(peer, kept)
        for (const { jobId, id } of running)
          if (!this.#heard.has(`${jobId} ${attemptKey(id)}`)) this.#hand(peer.name, jobId, id)
        this.step({ type: 'inventory-received', peer: peer.name, running, outputs })
        for (const jobId of this.#places.keys()) this.#tellMoved(peer, jobId)
        for (const session of sessions)
          this.step({ type: 'session-found', session, peer: peer.name, isInherited: true })
      },
      () => this.#asking.delete(peer),
    )
  }

  #allOthersDrain(peer: string): boolean {
    return [...this.#executors].every(({ name }) => name === peer || this.#draining.includes(name))
  }

  #forget(peer: SimPeer): void {
    this.#executors.delete(peer)
    this.#knowsSlowPeer = false
    this.#cacheTracker.dropPeer(peer.name)
    for (const jobId of this.#gates.keys()) this.#stepGate(jobId, { type: 'executor-gone', peer: peer.name })
    this.step({ type: 'executor-gone', peer: peer.name })
    for (const [key, handed] of this.#handed) if (handed.peer === peer.name) this.#handed.delete(key)
  }

  #perform(effect: SchedulerEffect): void {
    const { network, requester, mutant } = this.#world
    switch (effect.type) {
      case 'run-tasks': {
        const peer = this.#world.peer(effect.peer)!
        this.#world.mayBegin(effect.jobId, this.term)
        for (const { peers } of effect.shuffles) {
          const absent = peers.find(holder => !this.#executors.has(this.#world.peer(holder)!))
          check(absent === undefined, `a task is sent to read what ${absent} had, which is gone`)
        }
        check(
          effect.tasks.length <= SCHEDULER.queueDepthMax * peer.workers,
          `${effect.tasks.length} tasks at once for ${peer.workers} workers`,
        )
        const readsBuckets = effect.shuffles.some(({ peers }) => peers.length > 0)
        if (this.#knowsSlowPeer && readsBuckets && !this.#readingKept.has(effect.jobId))
          check(
            effect.peer !== this.#world.links.slowPeer || this.#allOthersDrain(effect.peer),
            `${effect.jobId} reads a shuffle through a slow link`,
          )
        const plan = this.#plans.get(effect.jobId)!
        const kept = this.#keptBefore.get(effect.jobId)
        if (effect.stage.sink.kind === 'result')
          for (const { id } of effect.tasks)
            check(
              kept?.includes(id.partition) !== true,
              `${effect.jobId} begins ${id.partition} again, which is kept`,
            )
        if (plan.action.kind === 'forEach' && effect.stage.sink.kind === 'result')
          for (const { id } of effect.tasks) this.#checkAlone(effect.jobId, id)
        for (const { id } of effect.tasks) {
          if (this.#attemptsAt(effect.jobId, id).length > 0) this.#world.speculated += 1
          this.#hand(effect.peer, effect.jobId, id)
        }
        this.#command(effect)
        break
      }
      case 'cancel-tasks':
        for (const id of effect.ids) this.#handed.delete(`${effect.jobId} ${attemptKey(id)}`)
        this.#command(effect)
        break
      case 'recall-tasks':
        this.#command(effect)
        break
      case 'wake':
        this.#wakeAfter(effect.afterMs)
        break
      case 'forget-job':
        this.#gates.delete(effect.jobId)
        for (const name of effect.peers) this.#tell(name, peer => peer.forgetJob(this.term, effect.jobId))
        break
      case 'forget-session':
        for (const name of effect.peers)
          this.#tell(name, peer => peer.forgetSession(this.term, effect.session))
        break
      case 'job-failed':
        if (this.#world.detached.has(effect.jobId)) {
          if (this.#world.leader?.term === this.term)
            this.#world.detached.fail(effect.jobId, this.#world.time.nowMs, effect.error.code)
          break
        }
        network.call(
          this.#peer,
          requester,
          () => requester.jobFailed(effect.jobId, effect.error),
          () => {},
          () => {},
          this.#places.get(effect.jobId)?.relay,
        )
        break
      case 'job-done':
        if (this.#world.detached.has(effect.jobId)) {
          this.#world.detached.finish(effect.jobId, this.#world.time.nowMs)
          this.step({ type: 'job-closed', jobId: effect.jobId })
          break
        }
        if (mutant.acceptsTwice !== true) requester.leaderSaysDone(effect.jobId)
        break
      case 'spread':
      case 'progress':
      case 'nondeterministic':
        break
    }
  }

  #command(command: TaskCommand): void {
    if (this.#gates.has(command.jobId)) this.#stepGate(command.jobId, command)
    else this.#send(command)
  }

  #stepGate(jobId: string, event: GateEvent): void {
    const { time, random, detached, mutant } = this.#world
    const { life } = this.#peer
    const gate = this.#gates.get(jobId)
    for (const effect of gate?.step(event) ?? []) {
      if (effect.type !== 'ask-log') {
        this.#send(effect)
        continue
      }
      const { reads } = effect
      const isSkipped =
        mutant.readsUnlogged === 'all stages' || (mutant.readsUnlogged !== undefined && !reads.writesParts)
      // The entry may be applied after its leader has died.
      time.after(LOG_MS * random.next(), () => {
        const terms = { term: this.term, logTerm: this.#world.leader?.term ?? 0 }
        const isAdmitted = isSkipped || detached.admit(jobId, reads, terms, time.nowMs)
        if (isAdmitted && !this.#stopped && this.#peer.life === life)
          this.#stepGate(jobId, { type: 'admitted' })
      })
    }
    gate?.assertInvariants()
  }

  #send(command: TaskCommand): void {
    const { jobId } = command
    if (command.type === 'cancel-tasks')
      this.#tell(command.peer, peer => peer.cancelTasks(this.term, jobId, command.ids))
    else if (command.type === 'recall-tasks')
      this.#tell(command.peer, peer => peer.recallTasks(this.term, jobId, command.ids))
    else {
      const peer = this.#world.peer(command.peer)!
      const plan = this.#plans.get(jobId)!
      this.#world.network.call(
        this.#peer,
        peer,
        () => peer.runTasks(this.term, command, plan, this.#places.get(jobId)!),
        () => {},
        () => {
          if (this.#executors.has(peer)) this.#forget(peer)
        },
      )
    }
  }

  /** The earliest wake will do. */
  #wakeAfter(waitMs: number): void {
    const { time } = this.#world
    const dueMs = time.nowMs + waitMs
    if (this.#wakeMs <= dueMs) return
    this.#wakeMs = dueMs
    time.after(waitMs, () => {
      if (this.#wakeMs !== dueMs) return
      this.#wakeMs = Infinity
      this.step({ type: 'woken' })
    })
  }

  /** Sent once. A peer that misses it is notified when it returns. */
  #tell(name: string, serve: (peer: SimPeer) => true | undefined): void {
    const peer = this.#world.peer(name)!
    this.#world.network.call(
      this.#peer,
      peer,
      () => serve(peer),
      () => {},
      () => {},
    )
  }
}

/** What the trace keeps of an event. */
function shown(event: SchedulerEvent): unknown {
  switch (event.type) {
    case 'job-submitted':
      return [event.type, event.job.jobId, event.job.accepted]
    case 'task-ended':
      return [event.type, event.peer, event.jobId, attemptKey(event.id), event.outcome.type]
    default:
      return event
  }
}
