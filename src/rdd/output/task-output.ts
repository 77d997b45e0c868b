import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { TASK_OUTPUT } from '../shared/shared-config.ts'
import { count } from '../plan/schema/fields.ts'
import { taskId } from '../plan/schema/task-schema.ts'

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

interface OutputSource {
  jobId: string
  /** The job's name. */
  name: string
  stage: number
  partition: number
  /** Counts from 0 under each leader. */
  attempt: number
  peer: string
  peerName: string
}

export type TaskOutput =
  | ({ type: 'line'; level: OutputLevel; text: string } & OutputSource)
  /** Lines of one attempt beyond its rate. */
  | ({ type: 'suppressed'; lines: number } & OutputSource)
  /** Lines of all tasks of a job beyond the job's rate. */
  | { type: 'job-suppressed'; lines: number; jobId: string; name: string }

/** `[3 map · stage 0 · partition 2 · p1] text`, without a line end. */
export function formatTaskOutput(output: TaskOutput): string {
  const job = `${output.jobId.slice(output.jobId.lastIndexOf('/') + 1)} ${output.name}`
  if (output.type === 'job-suppressed') return `[${job}] … ${lines(output.lines)} of its tasks left out`
  const { stage, partition, attempt, peerName } = output
  const again = attempt > 0 ? ` · attempt ${attempt}` : ''
  const label = `[${job} · stage ${stage} · partition ${partition}${again} · ${peerName}]`
  if (output.type === 'suppressed') return `${label} … ${lines(output.lines)} left out`
  return `${label} ${output.text}`
}

function lines(count: number): string {
  return count === 1 ? '1 line' : `${count} lines`
}
