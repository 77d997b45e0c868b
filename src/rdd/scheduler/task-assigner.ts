import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { JobState, PendingTask } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { slowPeerFilter } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'
import { depthMaxFor, queueDepths, type QueueDepths } from './queue-depths.ts'
import { loadOf } from './state/load-order.ts'

/** The attempts that a pool or session has at executors, and its tasks that may go to any of them. */
interface Program {
  running: number
  waiting: number
  jobs: JobState[]
}

interface Queue {
  job: JobState
  program: Program
  /** One pass suffices: capacity only shrinks during a round, so a task without a local executor will not get one. */
  waiting?: Iterator<PendingTask>
  /** Visited tasks whose preferred executors are full. */
  nonLocal: PendingTask[]
  /** For each stage with few readers, those that get a batch in this round. */
  refills: ReadonlyMap<Stage, Refill>
}

interface Refill {
  peers: string[]
  depth: number
}

interface Round extends QueueDepths {
  programs: ReadonlyMap<string, Program>
  batches: TaskBatches
  /** The only executor that gets tasks. */
  only?: string
  tasksMax?: number
  nowMs: number
}

interface AssignerPorts extends SchedulerState {
  /** Delay scheduling: whether the task should keep waiting for the busy executor that caches its input. */
  waitsForCache: (job: JobState, waiting: PendingTask, nowMs: number) => boolean
}

/**
 * Assigns pending tasks to executors with free capacity, preferably near their input. `Scheduler` calls it after each
 * batch of events. It is fair: the program with the fewest running tasks goes first, then its job with the fewest.
 */
export class TaskAssigner {
  readonly #ports: AssignerPorts
  #resourceTurns = 0

  constructor(ports: AssignerPorts) {
    this.#ports = ports
  }

  assign(nowMs: number): SchedulerEffect[] {
    const { executors, jobs, outputs, self } = this.#ports
    if (executors.workers === 0) return []
    const programs = new Map<string, Program>()
    const leaderLocal: JobState[] = []
    const spread: JobState[] = []
    let waitingTotal = 0
    let runningMax = 0
    for (const job of jobs.values()) {
      if (job.finished) continue
      const program = programs.get(programOf(job)) ?? { running: 0, waiting: 0, jobs: [] }
      programs.set(programOf(job), program)
      program.running += job.running
      runningMax = Math.max(runningMax, program.running)
      const waiting = job.pendingEstimate(outputs, ({ resources }) => executors.hasFree(resources))
      if (waiting === 0) continue
      if (job.leaderLocal === undefined) {
        waitingTotal += waiting
        program.waiting += waiting
        program.jobs.push(job)
        spread.push(job)
      } else leaderLocal.push(job)
    }
    const behind = [...programs.values()].filter(
      ({ running, waiting }) => waiting > 0 && running < runningMax,
    )
    const round = { programs, batches: new TaskBatches(this.#ports), nowMs }
    if (leaderLocal.length > 0 && self !== undefined) {
      const depth = SCHEDULER.unknownDepthMax
      this.#drain(leaderLocal, { ...round, depth, cachedDepth: depth, recalledDepth: depth, only: self })
    }
    if (waitingTotal > 0) this.#drain(spread, { ...round, ...queueDepths(this.#ports, spread, waitingTotal) })
    for (const program of behind) this.#overbook(program, round)
    return round.batches.effects
  }

  /**
   * A program that has fewer attempts than another does not wait for that one's queues to shorten. Its tasks go to
   * executors at once, which share their workers between programs.
   */
  #overbook({ running, waiting, jobs }: Program, round: Omit<Round, keyof QueueDepths>): void {
    const { executors, sessions } = this.#ports
    const depthMax = depthMaxFor(sessions.taskMs(jobs[0]!.spec.session))
    const tasksMax = Math.min(waiting, executors.workers * depthMax - running)
    // With an idle worker, these tasks wait for something else, such as their cached input.
    if (tasksMax <= 0 || executors.hasCapacity(1)) return
    const depth = Math.ceil((executors.running + tasksMax) / executors.workers)
    this.#drain(jobs, { ...round, depth, cachedDepth: depth + depthMax, recalledDepth: depth, tasksMax })
  }

  /** Assigns tasks until the jobs have none or all executors are full. */
  #drain(jobs: readonly JobState[], round: Round): void {
    // Jobs that wait for a single GPU all run zero tasks, so the tie is broken round-robin.
    let open = jobs
      .toSorted((a, b) => a.resourceTurn - b.resourceTurn)
      .map((job): Queue => ({
        job,
        program: round.programs.get(programOf(job))!,
        nonLocal: [],
        refills: this.#refillsOf(job),
      }))
    let left = round.tasksMax ?? Infinity
    while (open.length > 0 && left > 0 && this.#hasCapacity(round)) {
      const queue = open.reduce((least, other) => (goesBefore(other, least) ? other : least))
      const next = this.#nextOf(queue, round)
      if (next === undefined) {
        open = open.filter(candidate => candidate !== queue)
        continue
      }
      const { job, program } = queue
      round.batches.begin(job, next, next.peer, round.nowMs)
      if (next.task.resources !== undefined) job.resourceTurn = ++this.#resourceTurns
      program.running += 1
      if (round.only === undefined) program.waiting -= 1
      left -= 1
    }
  }

  /** A reader gets tasks only when it runs low, since each batch costs a request to every holder. */
  #refillsOf(job: JobState): Map<Stage, Refill> {
    const { executors, readers } = this.#ports
    const refills = new Map<Stage, Refill>()
    for (const [stage, limit] of readers.get(job) ?? []) {
      const depth = limit.depth(executors)
      const lowDepth = Math.min(SCHEDULER.readerRefillDepth, Math.floor(depth / 4))
      const peers: string[] = []
      // Other tasks must not keep the stage from starting. Executors share their workers between programs.
      let otherLoad = Infinity
      for (const peer of limit.peers) {
        const { running, workers } = executors.get(peer)!
        let own = 0
        for (const { jobId, id } of running.values())
          if (jobId === job.spec.jobId && id.stage === stage.id) own += 1
        if (own > workers * lowDepth) continue
        peers.push(peer)
        otherLoad = Math.min(otherLoad, (running.size - own) / workers)
      }
      refills.set(stage, { peers, depth: depth + otherLoad })
    }
    return refills
  }

  #hasCapacity({ only, cachedDepth }: Round): boolean {
    const { executors } = this.#ports
    // An avoided executor counts, since it may be the only one with a task's resources.
    if (only === undefined) return executors.find(cachedDepth, () => true) !== undefined
    const executor = executors.get(only)
    return executor !== undefined && loadOf(executor) < cachedDepth
  }

  /** Picks a task and its executor, preferring data-local placements. */
  #nextOf(
    queue: Queue,
    { only, depth, cachedDepth, recalledDepth, nowMs }: Round,
  ): (PendingTask & { peer: string }) | undefined {
    const { executors, outputs, waitsForCache } = this.#ports
    const { job, nonLocal, refills } = queue
    const suited = (stage: Stage): ((peer: string) => boolean) =>
      slowPeerFilter(this.#ports, { job, stage, nowMs })
    const anyPeer = ({ stage, task }: PendingTask): string | undefined => {
      const refill = refills.get(stage)
      if (refill !== undefined) return executors.leastLoadedOf(refill.peers, task, refill.depth)
      return only === undefined
        ? executors.leastLoaded(task, depth, suited(stage))
        : executors.leastLoadedOf([only].filter(suited(stage)), task, depth)
    }
    // Avoids scanning a whole stage when only peers that it may not use have capacity.
    const isOpen = (stage: Stage): boolean => {
      const refill = refills.get(stage)
      if (refill !== undefined) return refill.peers.some(peer => loadOf(executors.get(peer)!) < refill.depth)
      if (!executors.hasFree(stage.resources, depth)) return false
      const avoided = executors.avoidedFor(stage.resources)
      if (!job.runsAnywhere(stage))
        return executors.find(cachedDepth, ({ peer }) => !avoided.has(peer)) !== undefined
      const isFast = suited(stage)
      const isSuited = (peer: string): boolean => !avoided.has(peer) && isFast(peer)
      return only === undefined
        ? executors.find(depth, ({ peer }) => isSuited(peer)) !== undefined
        : isSuited(only)
    }
    const waiting = (queue.waiting ??= job.pending(outputs, isOpen))
    while (nonLocal.length < SCHEDULER.lookAheadMax) {
      const { done, value: each } = waiting.next()
      if (done === true) break
      if (job.runsAnywhere(each.stage)) {
        if (each.task.isRunning) continue
        const anywhere = anyPeer(each)
        if (anywhere !== undefined) return { ...each, peer: anywhere }
        continue
      }
      const firstChoice = this.#firstChoice(job, each, nowMs)
      const holders = job.spec.preferred[each.stage.id]?.[each.task.partition] ?? []
      const fastHolders = holders.filter(suited(each.stage))
      // An input that only a slow peer has would cross its link, too.
      const preferred = firstChoice.length > 0 ? firstChoice : fastHolders.length > 0 ? fastHolders : holders
      // A recalled task must not queue at the same executor again.
      const localDepth = each.task.returned > 0 ? recalledDepth : firstChoice.length > 0 ? cachedDepth : depth
      const peer = executors.leastLoadedOf(preferred, each.task, localDepth)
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
      const waits = this.#firstChoice(job, each, nowMs).length > 0 && waitsForCache(job, each, nowMs)
      const peer = waits ? this.#idleTemporary(job, each, nowMs) : anyPeer(each)
      if (peer !== undefined) return { ...each, peer }
    }
    return undefined
  }

  /** A temporary peer that joined after a query was planned has no tasks of its own, and would never get one. */
  #idleTemporary(job: JobState, { stage, task }: PendingTask, nowMs: number): string | undefined {
    const { executors } = this.#ports
    if (!job.mayLeavePlan(task, nowMs)) return undefined
    const isFast = slowPeerFilter(this.#ports, { job, stage, nowMs })
    return executors.leastLoaded(task, 1, peer => executors.get(peer)!.isTemporary && isFast(peer))
  }

  /** Peers that have the task's cached input, or else that the SQL planner has chosen without knowing of slow links. */
  #firstChoice(job: JobState, { stage, task }: PendingTask, nowMs: number): readonly string[] {
    const cachedAt = job.spec.cachedAt[stage.id]?.[task.partition]
    if (cachedAt !== undefined) return cachedAt
    const { executors } = this.#ports
    const isFast = slowPeerFilter(this.#ports, { job, stage, nowMs })
    const avoided = executors.avoidedFor(stage.resources)
    // If the chosen peer is lost or leaving, the holders of the input are the next best.
    return job.cachedAt(task).filter(peer => executors.has(peer) && !avoided.has(peer) && isFast(peer))
  }
}

function programOf({ spec }: JobState): string {
  return spec.pool ?? spec.session
}

function goesBefore(a: Queue, b: Queue): boolean {
  return (a.program.running - b.program.running || a.job.running - b.job.running) < 0
}
