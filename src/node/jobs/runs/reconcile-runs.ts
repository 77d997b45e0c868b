import { detachedDirectory } from '../../../rdd/index.ts'
import { attemptOf } from '../../run-identity.ts'
import { attemptNumber, loadOf, openAttempt, openRunOf, startsAtMs } from '../../log/runs/run-state.ts'
import type { RunsCommand } from '../../log/runs/runs-command.ts'
import { type RunRecord, type ScheduleRecord } from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'
import { dueTimes } from './due-times.ts'

/** Runs and schedules, as their leader sees them. */
export interface RunsView {
  /** The wall clock. */
  nowMs: number
  runs: readonly RunRecord[]
  schedules: readonly ScheduleRecord[]
  /** The ids of all jobs that the log lists as running. */
  jobs: readonly string[]
  /** The peers that may get an attempt, the preferred ones first. */
  candidates(): string[]
  /** False once the log says that the peer is down or has left. */
  isUp(peer: string): boolean
  /** Whether the peer was stopped or removed on purpose. */
  hasStopped(peer: string): boolean
  /** Whether the peer may vanish at any time, so that it hosts a program only if no other can. */
  isTemporary(peer: string): boolean
  /** Whether a rolling upgrade has yet to reach the peer. */
  isOutdated(peer: string): boolean
  newRunId(): string
}

export type RunEffect =
  /** `subject` is the run or schedule, which has one such proposal in flight at most. */
  | { type: 'propose'; subject: string; command: RunsCommand }
  /** Cancels a job of an ended attempt, which must not run beside the next attempt. */
  | { type: 'cancel-job'; jobId: string; reason: string }

/**
 * Decides which schedules start a run, which attempts are lost, and which peer gets the next attempt. `DetachedDriver`
 * performs these effects on the leader. They depend only on the current state, so any leader can continue.
 */
export function reconcileRuns(view: RunsView): RunEffect[] {
  const open = view.runs.filter(({ status }) => status === 'running')
  const commands = [...dueRuns(view, open), ...lostAttempts(view, open), ...nextAttempt(view, open)]
  return [
    ...commands.map((command): RunEffect => {
      return { type: 'propose', subject: 'name' in command ? command.name : command.jobId, command }
    }),
    ...view.jobs.flatMap(jobId => cancellationOf(jobId, view.runs)),
  ]
}

/** A run keeps its output while it is remembered. A program stays while a schedule or an open run needs it. */
export function directoriesOf({ runs, schedules }: RunsView): { claimed: string[]; known: string[] } {
  const users = [...schedules, ...runs.filter(({ status }) => status === 'running')]
  return {
    claimed: [...runs.map(({ jobId }) => jobId), ...users.map(({ program }) => program.id)].map(
      detachedDirectory,
    ),
    known: runs.map(({ program }) => detachedDirectory(program.id)),
  }
}

/** Whether an effect can fall due without a change of the replicated state. */
export function awaitsTime({ runs, schedules }: RunsView): boolean {
  return (
    schedules.some(({ nextMs }) => nextMs !== undefined) || runs.some(run => startsAtMs(run) !== undefined)
  )
}

/** A schedule stays due while its previous run continues, and then starts one run for its latest due time. */
function dueRuns(view: RunsView, open: readonly RunRecord[]): RunsCommand[] {
  if (open.length >= RUN_LIMITS.openMax) return []
  return view.schedules.flatMap(schedule => {
    const { name, nextMs: firstMs = Infinity } = schedule
    if (firstMs > view.nowMs || openRunOf(name, open) !== undefined) return []
    try {
      return {
        type: 'due',
        name,
        jobId: view.newRunId(),
        firstMs,
        ...dueTimes(schedule, firstMs, view.nowMs),
      }
    } catch {
      // The time zone is newer than this leader's Node. The schedule shows as overdue, and the others go on.
      return []
    }
  })
}

function lostAttempts(view: RunsView, open: readonly RunRecord[]): RunsCommand[] {
  return open.flatMap((run): RunsCommand | [] => {
    const [peer, jobId, attempt] = [openAttempt(run)?.peer, run.jobId, attemptNumber(run)]
    if (peer !== undefined && view.hasStopped(peer) && run.excusedAttempt !== attempt)
      return { type: 'excuse', jobId, attempt }
    if (peer === undefined || view.isUp(peer)) return []
    const end = { outcome: 'lost', reason: 'its peer went down' } as const
    return { type: 'end', jobId, attempt, end }
  })
}

/** Only the oldest waiting run is placed, so that each placement sees the load that the previous one has added. */
function nextAttempt(view: RunsView, open: readonly RunRecord[]): RunsCommand[] {
  // The leader commits the output of a detached job, which no fence stops. So the old jobs are cancelled first.
  const withJobs = new Set(view.jobs.map(jobId => attemptOf(jobId)?.runId))
  const stopping = namesBeingCancelled(view)
  const run = open.find(
    each =>
      (startsAtMs(each) ?? Infinity) <= view.nowMs && !withJobs.has(each.jobId) && !stopping.has(each.name),
  )
  if (run === undefined) return []
  const load = loadOf(open)
  const runsOn = (peer: string): number => load.get(peer) ?? 0
  const triesOn = (peer: string): number => run.attempts.filter(attempt => attempt.peer === peer).length
  const outdated = (peer: string): number => Number(view.isOutdated(peer))
  const temporary = (peer: string): number => Number(view.isTemporary(peer))
  const [peer] = view
    .candidates()
    .filter(each => runsOn(each) < RUN_LIMITS.perPeerMax)
    .sort(
      (a, b) =>
        temporary(a) - temporary(b) ||
        outdated(a) - outdated(b) ||
        triesOn(a) - triesOn(b) ||
        runsOn(a) - runsOn(b),
    )
  return peer === undefined
    ? []
    : [{ type: 'assign', jobId: run.jobId, attempt: attemptNumber(run) + 1, peer }]
}

/** The names of cancelled runs whose jobs have yet to be cancelled. A run that replaces one waits for that too. */
function namesBeingCancelled({ jobs, runs }: RunsView): Set<string> {
  const cancelled = runs.filter(({ status }) => status === 'cancelled')
  const pending = jobs.filter(jobId => cancellationOf(jobId, cancelled).length > 0)
  const runIds = new Set(pending.map(jobId => attemptOf(jobId)?.runId))
  return new Set(cancelled.filter(({ jobId }) => runIds.has(jobId)).map(({ name }) => name))
}

/** The detached jobs of a run's last attempt outlive it, as they outlive any program, unless it was cut off. */
function cancellationOf(jobId: string, runs: readonly RunRecord[]): RunEffect[] {
  const owner = attemptOf(jobId)
  const run = owner && runs.find(each => each.jobId === owner.runId)
  const outcome = owner && run?.attempts[owner.attempt - 1 - (run.earlierAttempts ?? 0)]?.end?.outcome
  if (owner === undefined || run === undefined || outcome === undefined) return []
  const isLast = run.status !== 'running' && attemptNumber(run) === owner.attempt
  if (isLast && (outcome === 'done' || outcome === 'failed')) return []
  return [{ type: 'cancel-job', jobId, reason: `attempt ${owner.attempt} of run ${run.jobId} is over` }]
}
