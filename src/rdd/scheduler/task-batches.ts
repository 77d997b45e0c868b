import { SCHEDULER } from '../config.ts'
import type { JobState, PendingTask } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import type { TaskId } from '../plan/task.ts'
import { scatteredInput } from './scattered-input.ts'

type Batch = Extract<SchedulerEffect, { type: 'run-tasks' }>

/** Launches attempts for `TaskAssigner` and `speculate`, as one `run-tasks` effect per executor and stage. */
export class TaskBatches {
  readonly #state: SchedulerState
  readonly #batches = new Map<string, Batch>()

  constructor(state: SchedulerState) {
    this.#state = state
  }

  begin(job: JobState, { stage, task }: PendingTask, peer: string, nowMs: number): void {
    const { term, executors } = this.#state
    const { jobId, holders } = job.spec
    const id: TaskId = { stage: stage.id, partition: task.partition, attempt: task.started, term }
    job.countStart(task, peer)
    job.begin(task, { id, peer, startedMs: nowMs })
    executors.assign(peer, { jobId, id, resources: task.resources })
    const key = `${peer} ${jobId} ${stage.id}`
    let batch = this.#batches.get(key)
    if (batch === undefined) this.#batches.set(key, (batch = this.#newBatch(job, stage, peer)))
    const { returned } = task
    batch.tasks.push({
      id,
      holders: holders[stage.id]?.[task.partition] ?? {},
      ...(returned === 0 ? {} : { returned }),
      ...(task.errors.length > 0 && { followsError: true }),
    })
  }

  #newBatch(job: JobState, stage: PendingTask['stage'], peer: string): Batch {
    const { spec } = job
    const shuffles = stage.reads.map(node => {
      const { key, maps } = spec.shuffles[node]!
      return { node, shuffle: key, ...this.#state.outputs.locationsOf(key, maps) }
    })
    const batch: Batch = { type: 'run-tasks', peer, jobId: spec.jobId, stage, shuffles, tasks: [] }
    const { executors, sessions, outputs } = this.#state
    const hasHighLatency = executors.hasHighLatencyFor(sessions.taskMs(spec.session))
    const tasks = stage.partitions.length
    // Requests that are made together share their writes, and so do the replies.
    const hasSmallInputs = shuffles.every(
      ({ shuffle, peers }) =>
        (outputs.meanBytes(shuffle) ?? 0) * peers.length <= tasks * SCHEDULER.smallInputBytes,
    )
    const isScattered = scatteredInput(this.#state, job, stage) !== undefined
    if (shuffles.length > 0 && (hasHighLatency || hasSmallInputs || isScattered)) batch.prefetches = true
    const limit = this.#state.readers.get(job)?.get(stage)
    if (limit !== undefined) batch.fewReaders = { awaitsInput: !limit.hasInput }
    return batch
  }

  get effects(): Batch[] {
    return [...this.#batches.values()]
  }
}
