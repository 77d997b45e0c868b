import { randomBytes } from 'node:crypto'
import { z } from 'zod'

/**
 * The ids of runs, which are executions of a submitted program. Every id that an attempt (one try at a run) generates
 * for its jobs and writes begins with the run and the attempt. That links jobs to their run, and lets the log fence old
 * attempts, that is, refuse their writes.
 */

/** One execution of a submitted program. {@link currentRun} returns it. */
export interface Run {
  /** The id that `shoal jobs` shows. All attempts share it. */
  id: string
  /** Starts at 1, and grows with each restart or retry. */
  attempt: number
  /** When the schedule was due, or else when the run was submitted or triggered. All attempts share it. */
  scheduledAt: Date
}

export interface AttemptId {
  runId: string
  attempt: number
}

/** Job numbers start at 1, so no job has such an id. */
export const RUN_ID = /^[0-9a-f]{12}\/0$/
const ID_BYTES = 6

export function isRunId(id: string): boolean {
  return RUN_ID.test(id)
}

export function newRunId(): string {
  return `${randomBytes(ID_BYTES).toString('hex')}/0`
}

/**
 * Returns the run that this program or task belongs to, or undefined unless `shoal submit` started the program. Take
 * dates from it instead of the clock, so that a retry processes the same period. Subprocesses find the same values in
 * `SHOAL_RUN_ID`, `SHOAL_RUN_ATTEMPT` and `SHOAL_RUN_SCHEDULED_AT`.
 * @example
 * const time = currentRun()?.scheduledAt ?? new Date('2025-06-01')
 * time.toISOString().slice(0, 10) // → '2025-06-01'
 */
export function currentRun(): Run | undefined {
  const {
    SHOAL_RUN_ID: id,
    SHOAL_RUN_ATTEMPT: attempt = '1',
    SHOAL_RUN_SCHEDULED_AT: time = '',
  } = process.env
  return id === undefined ? undefined : { id, attempt: Number(attempt), scheduledAt: new Date(time) }
}

/** The `--files` and `--packages` of a submitted program. Its peer passes them in `SHOAL_RUN_NAMED`. */
export const namedAtSubmission = z.object({ files: z.array(z.string()), packages: z.array(z.string()) })

export function currentNamed(): z.infer<typeof namedAtSubmission> {
  const text = process.env['SHOAL_RUN_NAMED']
  return text === undefined ? { files: [], packages: [] } : namedAtSubmission.parse(JSON.parse(text))
}

/** The environment variables behind `currentRun` and `currentWriter`. */
export function runVariables({ id, attempt, scheduledAt }: Run, meshId: string): Record<string, string> {
  return {
    SHOAL_RUN_ID: id,
    SHOAL_RUN_ATTEMPT: String(attempt),
    SHOAL_RUN_SCHEDULED_AT: scheduledAt.toISOString(),
    SHOAL_RUN_MESH: meshId,
  }
}

/** The prefix of this attempt's ids. Undefined outside a run, and for other meshes, which do not know the run. */
export function currentWriter(meshId: string | undefined): string | undefined {
  const run = currentRun()
  if (run === undefined || process.env['SHOAL_RUN_MESH'] !== meshId) return undefined
  return `${run.id.slice(0, -'/0'.length)}r${run.attempt}s`
}

/** A random id of lower-case letters and digits, with the prefix from `currentWriter`. */
export function newSessionId(writer: string | undefined): string {
  const random = randomBytes(ID_BYTES)
  return writer === undefined ? random.toString('hex') : writer + random.readUIntBE(0, ID_BYTES).toString(36)
}

/** The attempt that generated an id of a job, query, session or writer; undefined for the ids of other clients. */
export function attemptOf(id: string): AttemptId | undefined {
  const [, run, attempt] = /^([0-9a-f]{12})r(\d+)s/.exec(id) ?? []
  return run === undefined ? undefined : { runId: `${run}/0`, attempt: Number(attempt) }
}
