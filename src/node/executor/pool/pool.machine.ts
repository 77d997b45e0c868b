import { invariant, resourcesFit, resourcesSum, type Resources, type WireError } from '../../../base/index.ts'
import type { KeptKey, TaskInput } from '../../../rdd/index.ts'
import { WORKERS_PER_SLOT } from '../worker/memory-grants.ts'
import { CacheAffinity } from './cache-affinity.ts'
import type { Place } from './task-host.ts'

/** What the pool knows of a task; it is told apart from others by identity. */
export interface PoolTask {
  task: {
    jobId: string
    input: Pick<TaskInput, 'holders'>
    environment?: Environment | undefined
    resources?: Resources
  }
  place: Place
}

interface Environment {
  key: string
  program?: string | undefined
}

const PEER_ENVIRONMENT: Environment = { key: '' }
/** So many hands may overtake a task for which a worker must be replaced. That takes half a second, or loads a model again. */
const OVERTAKES_MAX = 32

export type PoolEvent<Task> =
  /** A task that waits for a worker; `turn-ended` hands it out. */
  | { type: 'added'; task: Task }
  /** Tasks that came in one turn of the event loop can go to a worker together. */
  | { type: 'turn-ended' }
  /** A worker should be ready before the first task: loading what tasks need takes longer than most of them. */
  | { type: 'warmed-up' }
  /** The worker has loaded all that tasks need. */
  | { type: 'ready'; worker: number }
  /** The worker begins no other task, and is to be killed. */
  | { type: 'retiring'; worker: number }
  /** The first task of the worker's hand has ended. */
  | { type: 'ended'; worker: number }
  /** Answer to `take-back`: so many tasks of the hand have begun, counted from its first, and no other will. */
  | { type: 'taken-back'; worker: number; begun: number }
  /** The worker is gone, after the ends that it could still tell of. */
  | { type: 'exited'; worker: number; begun: number; error: WireError }
  | { type: 'cancelled'; matches: (task: Task) => boolean; graceMs: number }
  /** Who asks wants these tasks back as far as they have not begun. */
  | { type: 'recalled'; matches: (task: Task) => boolean }
  | { type: 'held'; isHeld: boolean }
  /** This peer keeps the partition from now on, or no longer. */
  | { type: 'kept'; key: KeptKey; isGone: boolean }
  | { type: 'program-ended'; program: string }
  | { type: 'closed' }

export type PoolEffect<Task> =
  /** `isLarge`: with the memory of all workers. */
  | { type: 'start'; worker: number; isLarge: boolean }
  /** One after the other; all are of one job. */
  | { type: 'run'; worker: number; tasks: readonly [Task, ...Task[]] }
  | { type: 'take-back'; worker: number }
  /** The task has begun. The worker is to be killed when the task runs on after `graceMs`. */
  | { type: 'stop'; worker: number; task: Task; graceMs: number }
  | { type: 'kill'; worker: number }
  /** No worker has the task any more, and none has begun it. */
  | { type: 'settle'; task: Task; how: 'returned' | 'cancelled' }
  /** The worker has died: under the task, or before it could begin anything. */
  | { type: 'died'; task: Task; hadBegun: boolean; error: WireError }

interface Entry<Task> {
  task: Task
  /** It was cancelled after a worker had got it: how long it may take to stop. */
  graceMs: number | undefined
  isRecalled: boolean
}

interface Worker<Task> {
  number: number
  phase: 'starting' | 'ready' | 'retiring' | 'ending'
  isLarge: boolean
  /** That of its first task, and so of all its tasks. */
  environment: Environment | undefined
  /** What its latest task needs. It holds that for as long as it is busy. All its tasks have the same labels. */
  resources: Resources | undefined
  /** Orders workers by when they were last given tasks. */
  lastUse: number
  /** No task has ended here yet. */
  isFresh: boolean
  /** What it was given and has not ended; the first one runs, or will next. */
  hand: Entry<Task>[]
  /** Tasks of the hand that have ended. */
  ended: number
  /**
   * `open`: the worker begins one task of its hand after the other. `asked`: it was told to begin no more, and has not
   * answered. `closed`: all of `hand` has begun. A hand is asked for once, so what comes of that has an end.
   */
  state: 'open' | 'asked' | 'closed'
}

/**
 * Decides which worker of a peer runs which tasks. A worker gets several tasks at once (a hand), for telling it of each by
 * itself costs more than a tiny task does. Some tasks take a thousand times as long as others, so a worker that has nothing
 * to do gets what another one has not begun. A worker serves one runtime environment. Idle workers of other environments
 * stay beside the running ones, so that two programs which take turns do not restart them.
 *
 * Tasks that need resources have workers of their own, one kind for each set of labels. Such a worker is idle whenever its
 * resources are free, so the next task finds it, with the model that it has loaded.
 */
export class PoolMachine<Task extends PoolTask> {
  readonly #workersMax: number
  readonly #handMax: number
  readonly #workers: Worker<Task>[] = []
  readonly #resources: Resources
  /** Tasks that wait for resources. Those in the other lists have theirs. */
  #blocked: Task[] = []
  /** Tasks whose resources would be unused while they waited behind `#queue`. */
  #urgent: Task[] = []
  #queue: Task[] = []
  /** Tasks that want a worker which has run nothing. */
  #fresh: Task[] = []
  /** Tasks that want all memory. */
  #alone: Task[] = []
  readonly #affinity = new CacheAffinity()
  #uses = 0
  /** Since the last worker was started. */
  #overtakes = 0
  #isHeld = false
  #isClosed = false
  #effects: PoolEffect<Task>[] = []

  constructor({ workers, resources, handMax }: { workers: number; resources: Resources; handMax: number }) {
    this.#resources = resources
    this.#workersMax = workers
    this.#handMax = handMax
  }

  /** How many tasks wait for a worker, be it in the hand of one. */
  get waiting(): number {
    return this.#workers.reduce(
      (sum, worker) => sum + waitingAt(worker),
      this.#urgent.length + this.#queue.length + this.#fresh.length + this.#alone.length,
    )
  }

  get resourcesInUse(): Resources {
    return this.#claims().reduce(resourcesSum, {})
  }

  /** The resources of each task that has got its own. */
  #claims(): Resources[] {
    const waiting = [...this.#urgent, ...this.#queue, ...this.#fresh, ...this.#alone].map(({ task }) => task)
    return [...this.#workers.filter(isBusy), ...waiting]
      .map(({ resources }) => resources)
      .filter(resources => resources !== undefined)
  }

  /** What the worker runs, or will next. */
  running(worker: number): Task | undefined {
    return this.#workers.find(({ number }) => number === worker)?.hand[0]?.task
  }

  step(event: PoolEvent<Task>): PoolEffect<Task>[] {
    this.#apply(event)
    if (event.type !== 'added') this.#decide()
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  #apply(event: PoolEvent<Task>): void {
    switch (event.type) {
      case 'added':
        this.#enqueue([event.task])
        break
      case 'turn-ended':
        break
      case 'warmed-up':
        if (this.#workers.length === 0 && !this.#isClosed) this.#start(false)
        break
      case 'ready':
        this.#pass(this.#at(event.worker), 'ready')
        break
      case 'retiring':
        this.#pass(this.#at(event.worker), 'retiring')
        break
      case 'ended':
        this.#onEnded(this.#at(event.worker))
        break
      case 'taken-back':
        this.#onTakenBack(this.#at(event.worker), event.begun)
        break
      case 'exited':
        this.#onExited(this.#at(event.worker), event.begun, event.error)
        break
      case 'cancelled':
        this.#onCancelled(event.matches, event.graceMs)
        break
      case 'recalled':
        this.#onRecalled(event.matches)
        break
      case 'held':
        this.#isHeld = event.isHeld
        break
      case 'kept':
        if (event.isGone) this.#affinity.forget(event.key)
        else this.#affinity.keep(event.key)
        break
      case 'program-ended':
        for (const worker of this.#workers)
          if (worker.environment?.program === event.program && isStaying(worker)) worker.phase = 'retiring'
        break
      case 'closed':
        this.#isClosed = true
        this.#onCancelled(() => true, 0)
        break
    }
  }

  #at(number: number): Worker<Task> {
    const worker = this.#workers.find(worker => worker.number === number)
    invariant(worker !== undefined, `worker ${number} was started and has not exited`)
    return worker
  }

  /** Phases come in their order, though what a worker says may come late. */
  #pass(worker: Worker<Task>, phase: 'ready' | 'retiring'): void {
    if (worker.phase === 'starting' || (worker.phase === 'ready' && phase === 'retiring'))
      worker.phase = phase
  }

  #settle(tasks: readonly Task[], how: 'returned' | 'cancelled'): void {
    for (const task of tasks) this.#effects.push({ type: 'settle', task, how })
  }

  /** @param isFirst They have waited longer than the others. */
  #enqueue(tasks: readonly Task[], isFirst = false): void {
    if (this.#isClosed) {
      this.#settle(tasks, 'cancelled')
      return
    }
    for (const task of isFirst ? tasks.toReversed() : tasks) {
      const queue = needsResources(task) ? this.#blocked : this.#queueOf(task)
      if (isFirst) queue.unshift(task)
      else queue.push(task)
    }
  }

  #queueOf({ place }: Task): Task[] {
    return place === 'any' ? this.#queue : place === 'fresh' ? this.#fresh : this.#alone
  }

  /** Gives free resources to the tasks that wait for them. They go before other tasks in up to half of the slots. */
  #unblock(): void {
    if (this.#blocked.length === 0) return
    const claims = this.#claims()
    let used = claims.reduce(resourcesSum, {})
    for (const next of this.#blocked.splice(0)) {
      const { resources = {} } = next.task
      if (!resourcesFit(resources, this.#resources, used)) {
        this.#blocked.push(next)
        continue
      }
      const isUrgent = next.place === 'any' && claims.length < this.#workersMax / 2
      const queue = isUrgent ? this.#urgent : this.#queueOf(next)
      queue.push(next)
      claims.push(resources)
      used = resourcesSum(used, resources)
    }
  }

  #onEnded(worker: Worker<Task>): void {
    const ended = worker.hand.shift()
    invariant(ended !== undefined, `worker ${worker.number} ends only tasks that it was given`)
    worker.ended += 1
    worker.isFresh = false
    this.#stopCurrent(worker)
  }

  #onTakenBack(worker: Worker<Task>, begun: number): void {
    invariant(worker.state === 'asked', `worker ${worker.number} was asked for what it has not begun`)
    worker.state = 'closed'
    this.#putBack(worker.hand.splice(Math.max(0, begun - worker.ended)))
    this.#stopCurrent(worker)
  }

  /** What has not begun is as if no worker had ever had it. */
  #putBack(entries: readonly Entry<Task>[]): void {
    const [cancelled, others] = parted(entries, ({ graceMs }) => graceMs !== undefined)
    const [recalled, waiting] = parted(others, ({ isRecalled }) => isRecalled)
    this.#settle(cancelled.map(taskOf), 'cancelled')
    this.#settle(recalled.map(taskOf), 'returned')
    this.#enqueue(waiting.map(taskOf), true)
  }

  /**
   * What had begun has died with the worker. So has the first task of a worker that died before it did anything: else one
   * that can never start would be tried for ever.
   */
  #onExited(worker: Worker<Task>, begun: number, error: WireError): void {
    this.#workers.splice(this.#workers.indexOf(worker), 1)
    this.#affinity.forgetWorker(worker.number)
    const hadBegun = begun > worker.ended
    const lost = worker.hand.splice(0, Math.max(worker.isFresh ? 1 : 0, begun - worker.ended))
    for (const { task } of lost) this.#effects.push({ type: 'died', task, hadBegun, error })
    this.#putBack(worker.hand)
  }

  #onCancelled(matches: (task: Task) => boolean, graceMs: number): void {
    this.#settle(this.#takeWaiting(matches), 'cancelled')
    for (const worker of this.#workers) {
      const cancelled = worker.hand.filter(({ task }) => matches(task))
      if (cancelled.length === 0) continue
      for (const entry of cancelled) entry.graceMs = Math.min(entry.graceMs ?? Infinity, graceMs)
      this.#askBack(worker)
      this.#stopCurrent(worker)
    }
  }

  /** Who wants a place of its own has begun before. */
  #onRecalled(matches: (task: Task) => boolean): void {
    const isMeant = (task: Task): boolean => task.place === 'any' && matches(task)
    this.#settle(this.#takeWaiting(isMeant), 'returned')
    for (const worker of this.#workers) {
      const recalled = worker.hand.filter(({ task }) => isMeant(task))
      for (const entry of recalled) entry.isRecalled = true
      if (recalled.length > 0) this.#askBack(worker)
    }
  }

  #takeWaiting(matches: (task: Task) => boolean): Task[] {
    const [alone, aloneLeft] = parted(this.#alone, matches)
    const [fresh, freshLeft] = parted(this.#fresh, matches)
    const [queued, queueLeft] = parted(this.#queue, matches)
    const [urgent, urgentLeft] = parted(this.#urgent, matches)
    const [blocked, blockedLeft] = parted(this.#blocked, matches)
    this.#urgent = urgentLeft
    this.#blocked = blockedLeft
    this.#alone = aloneLeft
    this.#fresh = freshLeft
    this.#queue = queueLeft
    return [...alone, ...fresh, ...urgent, ...queued, ...blocked]
  }

  #askBack(worker: Worker<Task>): void {
    if (worker.state !== 'open' || worker.hand.length === 0) return
    worker.state = 'asked'
    this.#effects.push({ type: 'take-back', worker: worker.number })
  }

  /** Only once it is sure that the task has begun: one that has not costs its worker nothing. */
  #stopCurrent({ number, state, hand: [current] }: Worker<Task>): void {
    if (state !== 'closed' || current?.graceMs === undefined) return
    this.#effects.push({ type: 'stop', worker: number, task: current.task, graceMs: current.graceMs })
  }

  #decide(): void {
    if (this.#isClosed) return
    this.#unblock()
    for (const worker of this.#workers) if (worker.phase === 'retiring') this.#retire(worker)
    if (this.#isHeld) for (const worker of this.#workers) this.#askBack(worker)
    else if (this.#workers.some(({ isLarge }) => isLarge)) this.#endLarge()
    else if (this.#alone.length > 0) this.#makeRoomForAlone()
    else {
      this.#handOutFresh()
      this.#handOut()
      this.#makeRoomForUrgent()
      this.#share()
    }
  }

  #retire(worker: Worker<Task>): void {
    this.#askBack(worker)
    if (worker.hand.length === 0 && worker.state !== 'asked') this.#kill(worker)
  }

  /** A worker with the memory of all others runs one task. */
  #endLarge(): void {
    for (const worker of this.#workers) if (worker.hand.length === 0) this.#kill(worker)
  }

  #makeRoomForAlone(): void {
    for (const worker of this.#workers) this.#askBack(worker)
    if (this.#workers.some(({ hand }) => hand.length > 0)) return
    // Idle ones hold what earlier tasks have left.
    for (const worker of this.#workers) this.#kill(worker)
    if (this.#workers.length === 0) this.#give(this.#start(true), [this.#alone.shift()!])
  }

  /** The first task that ends frees its slot. */
  #makeRoomForUrgent(): void {
    if (this.#urgent.length === 0 || this.#hasFreeSlot) return
    for (const worker of this.#workers) if (worker.hand.length > 1) this.#askBack(worker)
  }

  #kill(worker: Worker<Task>): void {
    if (worker.phase === 'ending') return
    worker.phase = 'ending'
    this.#effects.push({ type: 'kill', worker: worker.number })
  }

  #start(isLarge: boolean): Worker<Task> {
    this.#overtakes = 0
    let number = 0
    while (this.#workers.some(worker => worker.number === number)) number++
    const worker: Worker<Task> = {
      number,
      phase: 'starting',
      isLarge,
      environment: undefined,
      resources: undefined,
      lastUse: 0,
      isFresh: true,
      hand: [],
      ended: 0,
      state: 'closed',
    }
    this.#workers.push(worker)
    this.#effects.push({ type: 'start', worker: number, isLarge })
    return worker
  }

  #give(worker: Worker<Task>, tasks: readonly [Task, ...Task[]]): void {
    worker.hand = tasks.map(task => ({ task, graceMs: undefined, isRecalled: false }))
    worker.environment ??= tasks[0].task.environment ?? PEER_ENVIRONMENT
    worker.resources = tasks[0].task.resources
    worker.lastUse = ++this.#uses
    worker.ended = 0
    worker.state = 'open'
    for (const { task } of tasks) this.#affinity.note(task.input, worker.number)
    this.#effects.push({ type: 'run', worker: worker.number, tasks })
  }

  get #hasFreeSlot(): boolean {
    return this.#workers.filter(isBusy).length < this.#workersMax
  }

  /** The workers that could be given the task now. */
  #idleFor(task: Task): Worker<Task>[] {
    return this.#hasFreeSlot ? this.#workers.filter(worker => isIdle(worker) && serves(worker, task)) : []
  }

  /** Starts a worker for the task if there may be one more, or else ends the least recently used of another environment. */
  #startFor(task: Task): Worker<Task> | undefined {
    const [serving, others] = parted(this.#workers, worker => serves(worker, task))
    if (!this.#hasFreeSlot || serving.length >= this.#workersMax) return undefined
    if (this.#workers.length < WORKERS_PER_SLOT * this.#workersMax) return this.#start(false)
    const [oldest] = others.filter(isIdle).sort((a, b) => a.lastUse - b.lastUse)
    if (oldest !== undefined && this.#workers.every(({ phase }) => phase !== 'ending')) this.#kill(oldest)
    return undefined
  }

  #handOutFresh(): void {
    for (let next = this.#fresh[0]; next !== undefined; next = this.#fresh[0]) {
      const worker = this.#idleFor(next).find(({ isFresh }) => isFresh) ?? this.#startFor(next)
      if (worker === undefined) break
      this.#give(worker, [this.#fresh.shift()!])
    }
    // Each of those that are left waits for a worker that goes.
    const serving = this.#workers.filter(worker => this.#fresh.some(task => serves(worker, task)))
    const staying = serving.filter(isStaying)
    const lacking = this.#fresh.length - (serving.length - staying.length)
    if (lacking <= 0) return
    for (const worker of staying.sort((a, b) => a.hand.length - b.hand.length).slice(0, lacking)) {
      if (isIdle(worker)) this.#kill(worker)
      // A single task may be another that wants such a place: they would take it from each other.
      else if (worker.hand.length > 1) this.#askBack(worker)
    }
  }

  /** The first task, after one that has an idle worker has moved ahead of one that would replace a worker. */
  #nextInQueue(): Task | undefined {
    if (this.#urgent.length > 0) return this.#urgent[0]
    const [first] = this.#queue
    const isFull = this.#workers.length === WORKERS_PER_SLOT * this.#workersMax
    if (first === undefined || !isFull || !this.#hasFreeSlot || this.#overtakes === OVERTAKES_MAX)
      return first
    const idle = this.#workers.filter(isIdle)
    const served = this.#queue.find(task => idle.some(worker => serves(worker, task)))
    if (served === undefined || served === first) return first
    this.#overtakes += 1
    this.#queue = [served, ...this.#queue.filter(task => task !== served)]
    return served
  }

  #handOut(): void {
    for (let next = this.#nextInQueue(); next !== undefined; next = this.#nextInQueue()) {
      const { input } = next.task
      const idle = this.#idleFor(next)
      if (needsResources(next)) idle.sort((a, b) => b.lastUse - a.lastUse)
      const ready = idle.filter(({ phase }) => phase === 'ready')
      const worker =
        ready.find(({ number }) => this.#affinity.suits(input, number)) ??
        ready[0] ??
        idle[0] ??
        this.#startFor(next)
      if (worker === undefined) return
      this.#give(
        worker,
        needsResources(next) ? [this.#urgent.shift() ?? this.#queue.shift()!] : this.#takeFor(worker.number),
      )
    }
  }

  /** The next ones of one job; of those that read kept partitions one at a time, best what the worker has read before. */
  #takeFor(worker: number): [Task, ...Task[]] {
    const { jobId } = this.#queue[0]!.task
    const isAlike = (other: Task): boolean => other.task.jobId === jobId && !needsResources(other)
    const at = this.#queue.findIndex(
      other => isAlike(other) && this.#affinity.suits(other.task.input, worker),
    )
    if (at >= 0) return [this.#queue.splice(at, 1)[0]!]
    const others = this.#queue.findIndex(other => !isAlike(other) || this.#affinity.knows(other.task.input))
    const alike = others < 0 ? this.#queue.length : others
    const share = Math.ceil(alike / this.#workersMax)
    const [next, ...more] = this.#queue.splice(0, Math.max(1, Math.min(share, this.#handMax)))
    return [next!, ...more]
  }

  /** A worker that could begin at once gets what the fullest other one has not begun. */
  #share(): void {
    // One at a time: what comes back may be enough for all.
    if (!this.#hasFreeSlot || this.#workers.some(({ state }) => state === 'asked')) return
    const fullest = this.#workers
      .filter(worker => waitingAt(worker) > 0)
      .sort((a, b) => waitingAt(b) - waitingAt(a))
      .find(({ hand }) => this.#couldBegin(hand[0]?.task))
    if (fullest !== undefined) this.#askBack(fullest)
  }

  #couldBegin(task: Task | undefined): boolean {
    return task !== undefined && this.#idleFor(task).some(({ phase }) => phase === 'ready')
  }

  assertInvariants(): void {
    invariant(
      this.#workers.length <= WORKERS_PER_SLOT * this.#workersMax,
      'there are no more workers than there may be',
    )
    invariant(
      this.#workers.filter(isBusy).length <= this.#workersMax,
      'no more workers run than there are slots',
    )
    invariant(
      this.#workers.every(worker => worker.hand.every(({ task }) => serves(worker, task))),
      'a worker serves one environment and one set of labels',
    )
    invariant(resourcesFit(this.resourcesInUse, this.#resources), 'no more resources are used than there are')
    invariant(
      this.#workers.every(({ resources, hand }) => resources === undefined || hand.length <= 1),
      'a worker has one task with resources at a time',
    )
    const hands = this.#workers.flatMap(({ hand }) => hand.map(taskOf))
    const all = [...this.#blocked, ...this.#urgent, ...this.#queue, ...this.#fresh, ...this.#alone, ...hands]
    invariant(new Set(all).size === all.length, 'each task is in one place')
    const isLarge = this.#workers.some(({ isLarge }) => isLarge)
    invariant(!isLarge || this.#workers.length === 1, 'a worker with all memory has no others beside it')
    for (const { hand, state } of this.#workers) {
      invariant(
        state !== 'open' || hand.every(({ graceMs, isRecalled }) => graceMs === undefined && !isRecalled),
        'a worker that has a cancelled or recalled task begins no other',
      )
    }
    if (this.#isHeld || this.#isClosed || isLarge || this.#alone.length > 0) return
    const isAsked = this.#workers.some(({ state }) => state === 'asked')
    const used = this.resourcesInUse
    invariant(
      this.#blocked.every(({ task }) => !resourcesFit(task.resources ?? {}, this.#resources, used)),
      'no task waits for resources that are free',
    )
    const waiting = [
      this.#urgent[0] ?? this.#queue[0],
      ...this.#workers.filter(worker => waitingAt(worker) > 0).map(({ hand }) => hand[0]?.task),
    ]
    invariant(isAsked || !waiting.some(task => this.#couldBegin(task)), 'no worker is idle while tasks wait')
  }
}

function isStaying({ phase }: Worker<unknown>): boolean {
  return phase === 'ready' || phase === 'starting'
}

function isBusy({ hand, state }: Worker<unknown>): boolean {
  return hand.length > 0 || state === 'asked'
}

function isIdle(worker: Worker<unknown>): boolean {
  return !isBusy(worker) && isStaying(worker)
}

function serves({ environment, resources }: Worker<unknown>, { task }: PoolTask): boolean {
  if (environment === undefined) return true
  return (
    environment.key === (task.environment ?? PEER_ENVIRONMENT).key &&
    labelsOf(resources) === labelsOf(task.resources)
  )
}

function labelsOf(resources: Resources | undefined): string {
  return resources === undefined ? '' : Object.keys(resources).sort().join()
}

function needsResources({ task }: PoolTask): boolean {
  return task.resources !== undefined
}

/** How many tasks of its hand another worker could begin sooner. */
function waitingAt({ hand, state, phase }: Worker<PoolTask>): number {
  if (state === 'closed' || hand[0]?.task.place !== 'any') return 0
  return phase === 'ready' ? hand.length - 1 : hand.length
}

function taskOf<Task>({ task }: Entry<Task>): Task {
  return task
}

function parted<Item>(items: readonly Item[], isFirst: (item: Item) => boolean): [Item[], Item[]] {
  const [first, second]: [Item[], Item[]] = [[], []]
  for (const item of items) (isFirst(item) ? first : second).push(item)
  return [first, second]
}
