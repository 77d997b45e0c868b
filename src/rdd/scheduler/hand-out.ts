import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { ExecutorRoom } from './state/executor-rooms.ts'
import type { JobState, Waiting } from './state/job-state.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'

interface Queue {
  job: JobState
  /** One pass suffices: capacity only shrinks during a round, so a task without a local executor will not get one. */
  waiting?: Iterator<Waiting>
  /** Visited tasks whose preferred executors are full. */
  elsewhere: Waiting[]
  running: number
}

interface Round {
  peers: readonly string[]
  roomOf: RoomOf
  /** For tasks whose input the executor caches. At least `capacityOf`. */
  keptRoomOf: RoomOf
  /** For recalled tasks at their preferred executor. At most `capacityOf`. */
  returnedRoomOf: RoomOf
  nowMs: number
}

type RoomOf = (executor: ExecutorRoom) => number

interface HandOutPorts extends SchedulerBooks {
  /** Delay scheduling: whether the task should keep waiting for the busy executor that caches its input. */
  waitsForKept: (job: JobState, waiting: Waiting, nowMs: number) => boolean
}

/**
 * Assigns pending tasks to executors with free capacity. Scheduling is fair: the job with the fewest running tasks goes
 * first.
 */
export class HandOut {
  readonly #ports: HandOutPorts
  #resourceTurns = 0

  constructor(ports: HandOutPorts) {
    this.#ports = ports
  }

  handOut(nowMs: number): SchedulerEffect[] {
    const { executors, jobs, outputs, self } = this.#ports
    if (this.#roomFor(executors.peers, roomAt(SCHEDULER.queueDepthMax)) === 0) return []
    const near: Queue[] = []
    const queues: Queue[] = []
    let waitingTotal = 0
    for (const job of jobs.values()) {
      if (job.finished) continue
      const waiting = job.waitingAbout(outputs, ({ resources }) => executors.hasFree(resources))
      if (waiting === 0) continue
      const queue = { job, elsewhere: [], running: job.running }
      if (job.near === undefined) {
        waitingTotal += waiting
        queues.push(queue)
      } else near.push(queue)
    }
    const effects: SchedulerEffect[] = []
    if (near.length > 0) {
      const peers = executors.peers.filter(peer => peer === self)
      const roomOf = roomAt(SCHEDULER.unknownDepthMax)
      effects.push(...this.#empty(near, { peers, roomOf, keptRoomOf: roomOf, returnedRoomOf: roomOf, nowMs }))
    }
    if (waitingTotal > 0) {
      // Jobs that wait for a single GPU all run zero tasks, so the tie is broken round-robin.
      queues.sort((a, b) => a.job.resourceTurn - b.job.resourceTurn)
      const depth = this.#queueDepth(queues, waitingTotal)
      const farDepth = Math.max(depth, this.#farDepth(queues, waitingTotal, depth))
      const keptDepth = Math.max(farDepth, this.#keptDepth(queues))
      const round = {
        peers: executors.peers,
        roomOf: roomAt(farDepth),
        keptRoomOf: roomAt(keptDepth),
        returnedRoomOf: roomAt(depth),
        nowMs,
      }
      effects.push(...this.#empty(queues, round))
    }
    return effects
  }

  #roomFor(peers: readonly string[], roomOf: RoomOf): number {
    let room = 0
    for (const peer of peers) room += Math.max(0, roomOf(this.#ports.executors.get(peer)!))
    return room
  }

  /** Assigns tasks until the queues are empty or all executors are full. */
  #empty(queues: Queue[], round: Round): SchedulerEffect[] {
    const batches = new TaskBatches(this.#ports)
    let room = this.#roomFor(round.peers, round.keptRoomOf)
    let open = queues
    while (open.length > 0 && room > 0) {
      const queue = open.reduce((least, other) => (other.running < least.running ? other : least))
      const next = this.#nextOf(queue, round)
      if (next === undefined) {
        open = open.filter(candidate => candidate !== queue)
        continue
      }
      batches.begin(queue.job, next, next.peer, round.nowMs)
      if (next.task.resources !== undefined) queue.job.resourceTurn = ++this.#resourceTurns
      queue.running += 1
      room -= 1
    }
    return batches.effects
  }

  /**
   * Tasks assigned per worker. A depth of one balances long tasks. Short tasks queue at the executor, so that no worker
   * waits for the leader: about a quarter of its share of the pending tasks, at most `queueDepthMax`. If recent tasks
   * of these sessions were tiny, a worker gets as much of its share as it can finish in `queueMs`.
   */
  #queueDepth(queues: readonly Queue[], waiting: number): number {
    const { workers } = this.#ports.executors
    const share = Math.ceil(waiting / (workers * 4))
    const quick = Math.min(Math.ceil(waiting / workers), this.#doneIn(SCHEDULER.queueMs, queues))
    const { queueDepthMax, unknownDepthMax, manyQueueMs } = SCHEDULER
    const depthMax = Math.min(queueDepthMax, Math.max(unknownDepthMax, this.#doneIn(manyQueueMs, queues)))
    return Math.max(1, Math.min(depthMax, share), Math.min(queueDepthMax, quick))
  }

  /** With high latency, a worker needs extra tasks to cover the round trips to the leader, up to an even share. */
  #farDepth(queues: readonly Queue[], waiting: number, depth: number): number {
    const { executors } = this.#ports
    const paceMs = this.#paceMs(queues)
    if (!executors.areFarFor(paceMs)) return 0
    const ahead = Math.ceil((SCHEDULER.queueRoundTrips * executors.roundTripMs) / paceMs)
    const evenShare = Math.ceil((waiting + executors.running) / executors.workers)
    return Math.min(depth + ahead, evenShare, SCHEDULER.queueDepthMax)
  }

  /** Tasks wait for the executor that caches their input anyway, so they may queue there. */
  #keptDepth(queues: readonly Queue[]): number {
    if (!queues.some(({ job }) => job.readsKept)) return 0
    return Math.min(SCHEDULER.queueDepthMax, this.#doneIn(SCHEDULER.keptQueueMs, queues))
  }

  /** How many tasks a worker finishes in `ms`. */
  #doneIn(ms: number, queues: readonly Queue[]): number {
    return Math.floor(ms / this.#paceMs(queues))
  }

  /** The estimated task duration of the slowest session. */
  #paceMs(queues: readonly Queue[]): number {
    return Math.max(...queues.map(({ job }) => this.#ports.sessions.paceMs(job.spec.session)))
  }

  /** Picks a task and its executor, preferring data-local placements. */
  #nextOf(
    queue: Queue,
    { peers, roomOf, keptRoomOf, returnedRoomOf, nowMs }: Round,
  ): (Waiting & { peer: string }) | undefined {
    const { executors, outputs, waitsForKept } = this.#ports
    const { job, elsewhere } = queue
    const suited = (some: readonly string[], stage: Stage): readonly string[] =>
      withoutSlowPeers(this.#ports, some, { job, stage, nowMs })
    // Avoids scanning a whole stage when only slow peers, which it may not use, have capacity.
    const isOpen = (stage: Stage): boolean =>
      executors.hasFree(stage.resources, roomOf) &&
      (this.#ports.rates.slowCount === 0 ||
        !job.runsAnywhere(stage) ||
        this.#roomFor(suited(peers, stage), roomOf) > 0)
    const waiting = (queue.waiting ??= job.waiting(outputs, isOpen))
    while (elsewhere.length < SCHEDULER.lookAheadMax) {
      const { done, value: each } = waiting.next()
      if (done === true) break
      if (job.runsAnywhere(each.stage)) {
        if (each.task.isRunning) continue
        const anywhere = executors.roomiest(suited(peers, each.stage), each.task, roomOf)
        if (anywhere !== undefined) return { ...each, peer: anywhere }
        continue
      }
      const kept = this.#firstChoice(job, each, nowMs)
      const holders = job.spec.preferred[each.stage.id]?.[each.task.partition] ?? []
      const fastHolders = suited(holders, each.stage)
      // An input that only a slow peer has would cross its link, too.
      const near = kept.length > 0 ? kept : fastHolders.length > 0 ? fastHolders : holders
      // A recalled task must not queue at the same executor again.
      const nearRoomOf = each.task.returned > 0 ? returnedRoomOf : kept.length > 0 ? keptRoomOf : roomOf
      const peer = executors.roomiest(near, each.task, nearRoomOf)
      if (peer === undefined) {
        elsewhere.push(each)
        continue
      }
      if (kept.length > 0) job.nearMs = nowMs
      return { ...each, peer }
    }
    for (let each = elsewhere.shift(); each !== undefined; each = elsewhere.shift()) {
      // It may be in the queue twice, when it has failed before.
      if (each.task.isRunning) continue
      if (this.#firstChoice(job, each, nowMs).length > 0 && waitsForKept(job, each, nowMs)) continue
      const peer = executors.roomiest(suited(peers, each.stage), each.task, roomOf)
      if (peer !== undefined) return { ...each, peer }
    }
    return undefined
  }

  /** Peers that have the task's cached input, or else that the SQL planner has chosen without knowing of slow links. */
  #firstChoice(job: JobState, { stage, task }: Waiting, nowMs: number): readonly string[] {
    const cachedAt = job.spec.keptAt[stage.id]?.[task.partition]
    return cachedAt ?? withoutSlowPeers(this.#ports, job.keptAt(task), { job, stage, nowMs })
  }
}

/** The free capacity when each worker may have `depth` tasks, including the running one. */
function roomAt(depth: number): RoomOf {
  return ({ workers, running }) => workers * depth - running.size
}
