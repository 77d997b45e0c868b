import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message, ShoalError } from '../../base/index.ts'
import { RUN_ID } from '../run-identity.ts'
import { RUN_LIMITS } from '../run-config.ts'

/** Submitted programs, their runs and their schedules: the records in the log, and the requests of clients. */

export const runId = z.string().regex(RUN_ID)
export const runName = z.string().min(1).max(RUN_LIMITS.nameMax)
export const runReason = z.string().max(RUN_LIMITS.reasonMax)

const listedProgram = documented({
  /** The id of the submission. It names the program's directory in the mesh. */
  id: runId,
  /** The base name of its entry file. */
  file: runName,
  /** How often a failed attempt is retried. */
  retries: z.int().min(0).max(RUN_LIMITS.retriesMax),
  /** The memory limit of its process. */
  memoryBytes: z.int().positive(),
})

/** A submitted program. Its arguments, variables and bundle are in its directory of the mesh. */
export const program = listedProgram.extend({
  /** Decrypts its environment variables. Never listed. */
  variablesKey: z.string().max(64).exactOptional(),
})
export type Program = z.infer<typeof program>

export const attemptEnd = documented({
  /** `lost`: it ended through no fault of the program, usually with its peer. */
  outcome: z.enum(['done', 'failed', 'lost', 'cancelled']),
  /** Why it did not succeed. */
  reason: runReason.exactOptional(),
  /** The exit code of its process. */
  exitCode: z.int().exactOptional(),
})
export type AttemptEnd = z.infer<typeof attemptEnd>

const attempt = documented({
  /** The id of the peer that runs it. */
  peer: z.string(),
  /** When it started, in epoch milliseconds. */
  startedMs: z.number(),
  /** Identifies the process of the peer that has started it. */
  token: z.string().exactOptional(),
  /** How it ended. Absent while it runs. */
  end: documented({
    ...attemptEnd.shape,
    /** When it ended, in epoch milliseconds. */
    atMs: z.number(),
  }).exactOptional(),
})

export const runDetails = documented({
  /** The submitted program. */
  program: listedProgram,
  /** Set if the schedule with the run's name has started it. */
  isScheduled: z.boolean(),
  /** When the run was due, or else when it was submitted or triggered, in epoch milliseconds. */
  scheduledMs: z.number(),
  /** The attempts, oldest first. A run is waiting while its status is `running` and all of these have ended. */
  attempts: z.array(attempt),
  /** How many attempts came before those in `attempts`, which holds the latest 21. Absent if none. */
  earlierAttempts: z.int().positive().exactOptional(),
})
/** What distinguishes a run from a job in the job list. */
export interface RunDetails extends z.infer<typeof runDetails> {}

export const runAsJob = z.object({
  jobId: runId,
  name: runName,
  status: z.enum(['running', 'done', 'failed', 'cancelled']),
  startedMs: z.number(),
  endedMs: z.number().exactOptional(),
  reason: z.string().exactOptional(),
})

export const runRecord = runDetails.extend(runAsJob.shape).extend({
  program,
  /** Set if it was triggered for a past due time. */
  isBackfill: z.boolean().exactOptional(),
  /** The ends that count against the limits of restarts and retries. While it is absent, all do. */
  counted: z.object({ lost: z.int(), failed: z.int() }).exactOptional(),
  /** The latest attempt whose peer was stopped on purpose. */
  excusedAttempt: z.int().exactOptional(),
  /** Where the run staged its latest record of a checkpoint. Each loop has its own path. */
  stagedPath: z.string().exactOptional(),
  /** The checkpoints that it, or a run that it replaced, was the last to use. */
  checkpoints: z.array(z.string()).exactOptional(),
})
export type RunRecord = z.infer<typeof runRecord>

export const failedStream = documented({
  /** The name of the checkpoint. */
  name: z.string(),
  /** The id of the run. */
  jobId: runId,
  /** When it failed, in epoch milliseconds. */
  endedMs: z.number(),
})
/** A checkpoint whose submitted run has failed, and that no loop has taken since. */
export interface FailedStream extends z.infer<typeof failedStream> {}

export const timetable = documented({
  /** The cron expression. */
  cron: runName,
  /** The time zone of the cron expression. */
  timeZone: runName,
})
export type Timetable = z.infer<typeof timetable>

export const scheduleRecord = documented({
  ...timetable.shape,
  /** The name of the schedule and of its runs. */
  name: runName,
  program,
  /** The next due time, in epoch milliseconds. It is in the past while the previous run continues, and absent if paused. */
  nextMs: z.number().exactOptional(),
  /** Its latest run that has ended. A backfill replaces it only by succeeding for the same due time. */
  last: documented({
    /** The id of the run. */
    jobId: runId,
    /** How it ended. */
    status: runRecord.shape.status,
    /** When it ended, in epoch milliseconds. */
    endedMs: z.number(),
  }).exactOptional(),
  /** When a run last succeeded. */
  succeededMs: z.number().exactOptional(),
  /** Due times that were skipped, because the next one came before they could start a run. */
  missed: z.int().nonnegative(),
  /** When `missed` last grew. */
  missedMs: z.number().exactOptional(),
})
export type ScheduleRecord = z.infer<typeof scheduleRecord>

export const listedSchedule = documented({
  ...scheduleRecord.shape,
  /** The submitted program. */
  program: listedProgram,
  /** The id of its current run, which is waiting or running. */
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

/** The names of a schedule's variables. Their values and their key never leave the peers. */
export const listVariables = message({
  name: 'node.schedules.variables',
  from: 'everyone',
  request: z.object({ name: runName, encryptedVariables: z.instanceof(Uint8Array) }),
  reply: z.object({ names: z.array(z.string()) }),
})

export const submitRun = z.object({ type: z.literal('submit'), jobId: runId, name: runName, program })
/** Also cancels the unfinished run of that name. It is one log entry, so either both happen or neither does. */
export const replaceRun = submitRun.extend({ type: z.literal('replace') })
export const cancelRun = z.object({ type: z.literal('cancel'), jobId: runId, reason: runReason })
export const triggerSchedule = z.object({ type: z.literal('trigger'), name: runName, jobId: runId })
export const backfillSchedule = triggerSchedule.extend({ type: z.literal('backfill'), dueMs: z.int() })
export const setSchedule = timetable.extend({ type: z.literal('schedule'), name: runName, program })

/** Any peer proposes the change to the log, and replies once it is committed. All changes may be repeated. */
export const changeRuns = message({
  name: 'node.runs.change',
  from: 'everyone',
  request: z.discriminatedUnion('type', [
    submitRun,
    replaceRun,
    cancelRun,
    triggerSchedule,
    backfillSchedule,
    setSchedule,
    z.object({ type: z.enum(['pause', 'resume', 'remove']), name: runName }),
  ]),
  reply: z.object({}),
})
export type RunChange = z.infer<typeof changeRuns.request>

/** The `reason` of a run that was replaced. */
export function replacedBy(successor: string): string {
  return `run ${successor} replaced it`
}

export function unknownSchedule(name: string): ShoalError {
  const text = `there is no schedule ${JSON.stringify(name)}; \`shoal schedule\` lists them`
  return new ShoalError('NOT_FOUND', { path: name }, text)
}
