import { z } from 'zod'
import { message, ShoalError } from '../../base/index.ts'
import { RUN_ID } from '../run-identity.ts'
import { RUN_LIMITS } from '../run-config.ts'

/** Submitted programs, their runs and their schedules: the records in the log, and the requests of clients. */

export const runId = z.string().regex(RUN_ID)
export const runName = z.string().min(1).max(RUN_LIMITS.nameMax)
export const runReason = z.string().max(RUN_LIMITS.reasonMax)

/** A submitted program. Its arguments, variables and bundle are in its directory of the mesh. */
export const program = z.object({
  /** Names that directory, as the id of a detached job does. */
  id: runId,
  /** The base name of its entry file. */
  file: runName,
  retries: z.int().min(0).max(RUN_LIMITS.retriesMax),
  memoryBytes: z.int().positive(),
  /** Decrypts its environment variables. Never listed. */
  variablesKey: z.string().max(64).exactOptional(),
})
export type Program = z.infer<typeof program>

const listedProgram = program.omit({ variablesKey: true })

export const attemptEnd = z.object({
  /** `lost`: it ended through no fault of the program, usually with its peer. */
  outcome: z.enum(['done', 'failed', 'lost', 'cancelled']),
  reason: runReason.exactOptional(),
  exitCode: z.int().exactOptional(),
})
export type AttemptEnd = z.infer<typeof attemptEnd>

const attempt = z.object({
  peer: z.string(),
  startedMs: z.number(),
  /** Identifies the process of the peer that has started it. */
  token: z.string().exactOptional(),
  end: attemptEnd.extend({ atMs: z.number() }).exactOptional(),
})

/** What distinguishes a run from a job in the job list. */
export const runDetails = z.object({
  program: listedProgram,
  /** Set if the schedule with the run's name has started it. */
  isScheduled: z.boolean(),
  scheduledMs: z.number(),
  /** Oldest first. A run waits while its status is `running` and all of these have ended. */
  attempts: z.array(attempt),
})

export const runRecord = runDetails.extend({
  jobId: runId,
  name: runName,
  program,
  status: z.enum(['running', 'done', 'failed', 'cancelled']),
  startedMs: z.number(),
  endedMs: z.number().exactOptional(),
  reason: z.string().exactOptional(),
})
export type RunRecord = z.infer<typeof runRecord>

export const timetable = z.object({ cron: runName, timeZone: runName })
export type Timetable = z.infer<typeof timetable>

export const scheduleRecord = timetable.extend({
  name: runName,
  program,
  /** The next due time. It is in the past while the previous run goes on, and absent while the schedule is paused. */
  nextMs: z.number().exactOptional(),
  /** Its latest run that has ended. */
  last: z.object({ jobId: runId, status: runRecord.shape.status, endedMs: z.number() }).exactOptional(),
  /** When a run last succeeded. */
  succeededMs: z.number().exactOptional(),
  /** Due times that started no run, because a later one had come by the time that they could. */
  missed: z.int().nonnegative(),
  /** When `missed` last grew. */
  missedMs: z.number().exactOptional(),
})
export type ScheduleRecord = z.infer<typeof scheduleRecord>

const listedSchedule = scheduleRecord.extend({
  program: listedProgram,
  /** The id of its run that waits or runs. */
  running: runId.exactOptional(),
})
/** A program that the mesh runs at the times of a cron expression. */
export type Schedule = z.infer<typeof listedSchedule>

/** The schedules by name, from the state of the attached peer. */
export const listSchedules = message({
  name: 'node.schedules',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ schedules: z.array(listedSchedule) }),
})

export const submitRun = z.object({ type: z.literal('submit'), jobId: runId, name: runName, program })
export const cancelRun = z.object({ type: z.literal('cancel'), jobId: runId, reason: runReason })
export const triggerSchedule = z.object({ type: z.literal('trigger'), name: runName, jobId: runId })
export const setSchedule = timetable.extend({ type: z.literal('schedule'), name: runName, program })

/** Any peer proposes the change to the log, and replies once it is committed. All changes may be repeated. */
export const changeRuns = message({
  name: 'node.runs.change',
  from: 'everyone',
  request: z.discriminatedUnion('type', [
    submitRun,
    cancelRun,
    triggerSchedule,
    setSchedule,
    z.object({ type: z.enum(['pause', 'resume', 'remove']), name: runName }),
  ]),
  reply: z.object({}),
})
export type RunChange = z.infer<typeof changeRuns.request>

export function unknownSchedule(name: string): ShoalError {
  const text = `there is no schedule ${JSON.stringify(name)}; \`shoal schedule\` lists them`
  return new ShoalError('NOT_FOUND', { path: name }, text)
}
