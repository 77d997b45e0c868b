import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { Task } from './state/task-state.ts'

/**
 * Whether the peer that the SQL planner chose for a task is busy with another step of the same query. Each step was
 * planned as if it had the peers to itself, so the task waits for its turn there, however long that takes.
 */
export function waitsForSiblingStep(
  { executors, jobs }: Pick<SchedulerState, 'executors' | 'jobs'>,
  job: JobState,
  task: Task,
): boolean {
  const { queryId, plannedAt } = job.spec
  const [peer] = plannedAt?.[task.stage]?.[task.partition] ?? []
  const executor = peer === undefined ? undefined : executors.get(peer)
  if (queryId === undefined || executor === undefined) return false
  return executor.running
    .values()
    .some(({ jobId }) => jobId !== job.spec.jobId && jobs.get(jobId)?.spec.queryId === queryId)
}
