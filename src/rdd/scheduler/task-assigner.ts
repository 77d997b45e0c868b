import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { ExecutorState } from './state/executor-capacity.ts'
import type { JobState, PendingTask } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'

interface Queue {
  job: JobState
  /** One pass suffices: capacity only shrinks during a round, so a task without a local executor will not get one. */
  waiting?: Iterator<PendingTask>
  /** Visited tasks whose preferred executors are full. */
  nonLocal: PendingTask[]
  running: number
}

interface Round {
  peers: readonly string[]
  capacityOf: CapacityOf
  /** For tasks whose input the executor caches. At least `capacityOf`. */
  cachedCapacityOf: CapacityOf
  /** For recalled tasks at their preferred executor. At most `capacityOf`. */
  recalledCapacityOf: CapacityOf
  nowMs: number
}

type CapacityOf = (executor: ExecutorState) => number

interface AssignerPorts extends SchedulerState {
  /** Delay scheduling: whether the task should keep waiting for the busy executor that caches its input. */
  waitsForCache: (job: JobState, waiting: PendingTask, nowMs: number) => boolean
}

/**
 * Assigns pending tasks to executors with free capacity. Scheduling is fair: the job with the fewest running tasks goes
 * first.
 */
export class TaskAssigner {
  readonly #ports: AssignerPorts
  #resourceTurns = 0

  constructor(ports: AssignerPorts) {
    this.#ports = ports
  }

  assign(nowMs: number): SchedulerEffect[] {
    const { executors, jobs, outputs, self } = this.#ports
    if (this.#totalCapacity(executors.peers, capacityAt(SCHEDULER.queueDepthMax)) === 0) return []
    const leaderLocal: Queue[] = []
    const queues: Queue[] = []
    let waitingTotal = 0
    for (const job of jobs.values()) {
      if (job.finished) continue
      const waiting = job.pendingEstimate(outputs, ({ resources }) => executors.hasFree(resources))
      if (waiting === 0) continue
      const queue = { job, nonLocal: [], running: job.running }
      if (job.leaderLocal === undefined) {
        waitingTotal += waiting
        queues.push(queue)
      } else leaderLocal.push(queue)
    }
    const effects: SchedulerEffect[] = []
    if (leaderLocal.length > 0) {
      const peers = executors.peers.filter(peer => peer === self)
      const capacityOf = capacityAt(SCHEDULER.unknownDepthMax)
      effects.push(
        ...this.#drain(leaderLocal, {
          peers,
          capacityOf,
          cachedCapacityOf: capacityOf,
          recalledCapacityOf: capacityOf,
          nowMs,
        }),
      )
    }
    if (waitingTotal > 0) {
      // Jobs that wait for a single GPU all run zero tasks, so the tie is broken round-robin.
      queues.sort((a, b) => a.job.resourceTurn - b.job.resourceTurn)
      const depth = this.#queueDepth(queues, waitingTotal)
      const latencyDepth = Math.max(depth, this.#latencyDepth(queues, waitingTotal, depth))
      const cachedDepth = Math.max(latencyDepth, this.#cachedDepth(queues))
      const round = {
        peers: executors.peers,
        capacityOf: capacityAt(latencyDepth),
        cachedCapacityOf: capacityAt(cachedDepth),
        recalledCapacityOf: capacityAt(depth),
        nowMs,
      }
      effects.push(...this.#drain(queues, round))
    }
    return effects
  }

  #totalCapacity(peers: readonly string[], capacityOf: CapacityOf): number {
    let capacity = 0
    for (const peer of peers) capacity += Math.max(0, capacityOf(this.#ports.executors.get(peer)!))
    return capacity
  }

  /** Assigns tasks until the queues are empty or all executors are full. */
  #drain(queues: Queue[], round: Round): SchedulerEffect[] {
    const batches = new TaskBatches(this.#ports)
    let capacity = this.#totalCapacity(round.peers, round.cachedCapacityOf)
    let open = queues
    while (open.length > 0 && capacity > 0) {
      const queue = open.reduce((least, other) => (other.running < least.running ? other : least))
      const next = this.#nextOf(queue, round)
      if (next === undefined) {
        open = open.filter(candidate => candidate !== queue)
        continue
      }
      batches.begin(queue.job, next, next.peer, round.nowMs)
      if (next.task.resources !== undefined) queue.job.resourceTurn = ++this.#resourceTurns
      queue.running += 1
      capacity -= 1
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
  #latencyDepth(queues: readonly Queue[], waiting: number, depth: number): number {
    const { executors } = this.#ports
    const taskMs = this.#taskMs(queues)
    if (!executors.hasHighLatencyFor(taskMs)) return 0
    const ahead = Math.ceil((SCHEDULER.queueRoundTrips * executors.roundTripMs) / taskMs)
    const evenShare = Math.ceil((waiting + executors.running) / executors.workers)
    return Math.min(depth + ahead, evenShare, SCHEDULER.queueDepthMax)
  }

  /** Tasks wait for the executor that caches their input anyway, so they may queue there. */
  #cachedDepth(queues: readonly Queue[]): number {
    if (!queues.some(({ job }) => job.readsCache)) return 0
    return Math.min(SCHEDULER.queueDepthMax, this.#doneIn(SCHEDULER.cachedQueueMs, queues))
  }

  /** How many tasks a worker finishes in `ms`. */
  #doneIn(ms: number, queues: readonly Queue[]): number {
    return Math.floor(ms / this.#taskMs(queues))
  }

  /** The estimated task duration of the slowest session. */
  #taskMs(queues: readonly Queue[]): number {
    return Math.max(...queues.map(({ job }) => this.#ports.sessions.taskMs(job.spec.session)))
  }

  /** Picks a task and its executor, preferring data-local placements. */
  #nextOf(
    queue: Queue,
    { peers, capacityOf, cachedCapacityOf, recalledCapacityOf, nowMs }: Round,
  ): (PendingTask & { peer: string }) | undefined {
    const { executors, outputs, waitsForCache } = this.#ports
    const { job, nonLocal } = queue
    const suited = (some: readonly string[], stage: Stage): readonly string[] =>
      withoutSlowPeers(this.#ports, some, { job, stage, nowMs })
    // Avoids scanning a whole stage when only slow peers, which it may not use, have capacity.
    const isOpen = (stage: Stage): boolean =>
      executors.hasFree(stage.resources, capacityOf) &&
      (this.#ports.rates.slowCount === 0 ||
        !job.runsAnywhere(stage) ||
        this.#totalCapacity(suited(peers, stage), capacityOf) > 0)
    const waiting = (queue.waiting ??= job.pending(outputs, isOpen))
    while (nonLocal.length < SCHEDULER.lookAheadMax) {
      const { done, value: each } = waiting.next()
      if (done === true) break
      if (job.runsAnywhere(each.stage)) {
        if (each.task.isRunning) continue
        const anywhere = executors.leastLoaded(suited(peers, each.stage), each.task, capacityOf)
        if (anywhere !== undefined) return { ...each, peer: anywhere }
        continue
      }
      const firstChoice = this.#firstChoice(job, each, nowMs)
      const holders = job.spec.preferred[each.stage.id]?.[each.task.partition] ?? []
      const fastHolders = suited(holders, each.stage)
      // An input that only a slow peer has would cross its link, too.
      const preferred = firstChoice.length > 0 ? firstChoice : fastHolders.length > 0 ? fastHolders : holders
      // A recalled task must not queue at the same executor again.
      const localCapacityOf =
        each.task.returned > 0 ? recalledCapacityOf : firstChoice.length > 0 ? cachedCapacityOf : capacityOf
      const peer = executors.leastLoaded(preferred, each.task, localCapacityOf)
      if (peer === undefined) {
        nonLocal.push(each)
        continue
      }
      if (firstChoice.length > 0) job.lastLocalLaunchMs = nowMs
      return { ...each, peer }
    }
    for (let each = nonLocal.shift(); each !== undefined; each = nonLocal.shift()) {
      // It may be in the queue twice, when it has failed before.
      if (each.task.isRunning) continue
      if (this.#firstChoice(job, each, nowMs).length > 0 && waitsForCache(job, each, nowMs)) continue
      const peer = executors.leastLoaded(suited(peers, each.stage), each.task, capacityOf)
      if (peer !== undefined) return { ...each, peer }
    }
    return undefined
  }

  /** Peers that have the task's cached input, or else that the SQL planner has chosen without knowing of slow links. */
  #firstChoice(job: JobState, { stage, task }: PendingTask, nowMs: number): readonly string[] {
    const cachedAt = job.spec.cachedAt[stage.id]?.[task.partition]
    return cachedAt ?? withoutSlowPeers(this.#ports, job.cachedAt(task), { job, stage, nowMs })
  }
}

/** The free capacity when each worker may have `depth` tasks, including the running one. */
function capacityAt(depth: number): CapacityOf {
  return ({ workers, running }) => workers * depth - running.size
}
