import { z } from 'zod'
import { message } from '../../base/transport/transport.ts'
import { TASK_OUTPUT } from '../shared/shared-config.ts'
import { count } from '../plan/schema/fields.ts'
import { taskId } from '../plan/schema/task-schema.ts'
import { printable } from '../../base/printable.ts'

/** Console output of tasks, which executors forward to the requester and the leader. */

export const OUTPUT_LEVELS = ['log', 'info', 'warn', 'error', 'debug', 'stdout', 'stderr'] as const
/** The method of `console`, or the stream that was written to. */
export type OutputLevel = (typeof OUTPUT_LEVELS)[number]

/** One line, or the number of lines suppressed at that point. */
export type PrintedLine = z.infer<typeof printedLine>

export const printedLine = z.union([
  z.object({ level: z.enum(OUTPUT_LEVELS), text: z.string().max(TASK_OUTPUT.lineCharsMax * 2) }),
  z.object({ suppressed: count }),
])

const printedBatch = z.object({
  jobId: z.string(),
  peer: z.string(),
  peerName: z.string(),
  printed: z.array(z.object({ id: taskId, lines: z.array(printedLine) })),
})
export type PrintedBatch = z.infer<typeof printedBatch>

/** Executor → requester: printed lines of one job, in order and at least once, before their attempt's result or failure. */
export const taskOutput = message({
  name: 'rdd.task.output',
  from: 'peers',
  request: printedBatch,
  reply: z.object({}),
})

/** Executor → leader: the same lines, for the job's events. A repetition is stored again. */
export const taskPrinted = message({
  name: 'rdd.task.printed',
  from: 'peers',
  request: printedBatch,
  reply: z.object({}),
})

/** The task attempt that printed something. */
interface OutputSource {
  /** The id of the job. */
  jobId: string
  /** The name of the job. */
  name: string
  /** The stage of the task, from 0. */
  stage: number
  /** The partition of the task, from 0. */
  partition: number
  /** The attempt, from 0. The count starts again under a new leader. */
  attempt: number
  /** The id of the peer that ran the task. */
  peer: string
  /** The name of that peer. */
  peerName: string
}

/**
 * What `onTaskOutput` receives when tasks write to the console, stdout or stderr. Its `type` is one of these:
 * - `'line'`: one line of `text`. `level` is the method of `console`, or the stream.
 * - `'suppressed'`: the number of `lines` that were dropped because the attempt exceeded its rate limit.
 * - `'job-suppressed'`: the same for the rate limit of the whole job.
 */
export type TaskOutput =
  | ({ type: 'line'; level: OutputLevel; text: string } & OutputSource)
  /** Lines of one attempt beyond its rate. */
  | ({ type: 'suppressed'; lines: number } & OutputSource)
  /** Lines of all tasks of a job beyond the job's rate. */
  | { type: 'job-suppressed'; lines: number; jobId: string; name: string }

/**
 * Formats task output as Shoal prints it by default, without a line ending.
 * @example
 * const task = { jobId: '1f0c/3', name: 'forEach', stage: 0, partition: 2, attempt: 0, peer: '12D3', peerName: 'p1' }
 * const line = formatTaskOutput({ type: 'line', level: 'log', text: 'hello', ...task })
 * line // → '[3 forEach · stage 0 · partition 2 · p1] hello'
 */
export function formatTaskOutput(output: TaskOutput): string {
  const job = `${output.jobId.slice(output.jobId.lastIndexOf('/') + 1)} ${printable(output.name)}`
  if (output.type === 'job-suppressed') return `[${job}] … ${lines(output.lines)} of its tasks left out`
  const { stage, partition, attempt, peerName } = output
  const again = attempt > 0 ? ` · attempt ${attempt}` : ''
  const label = `[${job} · stage ${stage} · partition ${partition}${again} · ${printable(peerName)}]`
  if (output.type === 'suppressed') return `${label} … ${lines(output.lines)} left out`
  return `${label} ${output.text}`
}

function lines(count: number): string {
  return count === 1 ? '1 line' : `${count} lines`
}
