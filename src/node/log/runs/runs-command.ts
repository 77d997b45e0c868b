import { z } from 'zod'
import {
  attemptEnd,
  backfillSchedule,
  cancelRun,
  replaceRun,
  runId,
  runName,
  setSchedule,
  submitRun,
  triggerSchedule,
} from '../../messages/run-messages.ts'

const attempt = z.object({ jobId: runId, attempt: z.int().positive() })

/**
 * The log entries that change runs and schedules. All may be repeated. Their proposers compute due times, because the
 * time zone data of the peers that apply them may differ.
 */
export const runsCommand = z.discriminatedUnion('type', [
  submitRun,
  replaceRun,
  cancelRun,
  triggerSchedule,
  backfillSchedule,
  setSchedule.extend({ nextMs: z.number() }),
  z.object({ type: z.enum(['pause', 'remove']), name: runName }),
  z.object({ type: z.literal('resume'), name: runName, nextMs: z.number() }),
  /** From the leader: starts the run for `dueMs`, provided that the schedule's next due time is still `firstMs`. */
  z.object({
    type: z.literal('due'),
    name: runName,
    jobId: runId,
    firstMs: z.number(),
    dueMs: z.number(),
    nextMs: z.number(),
    missed: z.int().nonnegative(),
  }),
  /** From the leader: gives the next attempt to a peer. */
  attempt.extend({ type: z.literal('assign'), peer: z.string().max(128) }),
  /** From that peer, before it starts the program. A second token shows that the peer has restarted. */
  attempt.extend({ type: z.literal('begin'), token: z.string().max(64) }),
  /** From the leader: that peer was stopped on purpose, so the loss of the attempt does not count. */
  attempt.extend({ type: z.literal('excuse') }),
  attempt.extend({ type: z.literal('end'), end: attemptEnd }),
])
export type RunsCommand = z.infer<typeof runsCommand>
export type CommandOf<Type> = RunsCommand & { type: Type }
