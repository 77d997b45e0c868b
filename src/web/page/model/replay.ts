import type { JobEvent, JobView, Span, StageView } from '../../api/api-types.ts'

/** A job's timeline. Times are relative to its start, and peers are identified by name. */
export interface Replay {
  view: JobView
  status: NonNullable<JobView['status']>
  /** Up to its end, or to now. */
  durationMs: number
  stages: Stage[]
  /** The attempts that a worker started, in order of assignment. */
  attempts: Attempt[]
  lanes: Lane[]
  /** Peers that ran its tasks, led it, or failed during it. */
  peers: string[]
  firstLeader: string
  absences: Absence[]
  failovers: Failover[]
  /** Notes about missing events. */
  missing: string[]
  /** What tasks printed, as far as it was stored. */
  output: OutputLine[]
  /** A lower bound: attempts that failed do not report how much they printed. */
  unstoredLines: number
}

export interface OutputLine {
  atMs: number
  stage: number
  partition: number
  attempt: number
  peer: string
  level: string
  text: string
}

export type JobEventOf<Type extends JobEvent['type']> = Extract<JobEvent, { type: Type }>

export interface Stage extends StageView {
  fromMs: number | undefined
  toMs: number | undefined
  attempts: Attempt[]
}

export interface Attempt {
  stage: number
  partition: number
  peer: string
  /** When the leader assigned it, and when it received the final report. */
  assignedMs: number
  reportedMs: number
  /** When it ran on a worker. Estimated unless the attempt reported metrics. */
  fromMs: number
  toMs: number
  outcome: NonNullable<Span['outcome']> | 'running'
  /** An earlier attempt of the task had started on a worker. */
  isRetry: boolean
  isSpeculative: boolean
  /** When its output was lost with its peer, if it had to be recomputed. */
  wastedMs: number | undefined
  /** The peer that sent its input. */
  source: string | undefined
  ended: JobEventOf<'task-ended'> | undefined
}

/** What one worker did, in order. No two of its attempts overlap. */
export interface Lane {
  peer: string
  attempts: Attempt[]
}

export interface Absence {
  peer: string
  fromMs: number
  /** Infinity when it did not come back. */
  toMs: number
  led: boolean
}

/** The interval from one leader's last message until the next has recovered the job. */
export interface Failover {
  former: string
  next: string
  fromMs: number
  toMs: number
  found: JobEventOf<'job-started'>['found']
}

export type TaskState = 'waiting' | 'running' | 'done' | 'lost'

/** What each task of a stage is doing at one moment. */
export function tasksAt({ failovers }: Replay, stage: Stage, atMs: number): TaskState[] {
  const isWhole = atMs >= (stage.toMs ?? Infinity) && (stage.state === 'done' || stage.state === 'skipped')
  const tasks = new Array<TaskState>(stage.tasks).fill(isWhole ? 'done' : 'waiting')
  if (isWhole) return tasks
  // The attempts that finished these tasks may be known only to a failed leader.
  const found = failovers.findLast(({ toMs }) => toMs <= atMs)?.found
  for (const [first, last] of found?.done[stage.id] ?? []) tasks.fill('done', first, last + 1)
  for (const attempt of stage.attempts) {
    const { partition, fromMs, outcome, wastedMs = Infinity, isSpeculative } = attempt
    if (atMs < fromMs || (isSpeculative && tasks[partition] === 'done')) continue
    if (isRunning(attempt, atMs)) tasks[partition] = 'running'
    else if (outcome === 'done' && atMs < wastedMs) tasks[partition] = 'done'
    else if (outcome !== 'cancelled') tasks[partition] = 'lost'
  }
  return tasks
}

export function doneAt(replay: Replay, stage: Stage, atMs: number): number {
  return tasksAt(replay, stage, atMs).filter(state => state === 'done').length
}

export function runningAt({ attempts }: Replay, atMs: number): Attempt[] {
  return attempts.filter(attempt => isRunning(attempt, atMs))
}

/** Undefined between two leaders. */
export function leaderAt({ firstLeader, failovers }: Replay, atMs: number): string | undefined {
  const last = failovers.findLast(({ fromMs }) => fromMs <= atMs)
  if (last === undefined) return firstLeader
  return atMs < last.toMs ? undefined : last.next
}

export function isAway({ absences }: Replay, name: string, atMs: number): boolean {
  return absences.some(({ peer, fromMs, toMs }) => peer === name && fromMs <= atMs && atMs < toMs)
}

/** It failed, or was lost before its end. */
export function isFailure({ outcome }: Attempt): boolean {
  return outcome !== 'done' && outcome !== 'running' && outcome !== 'cancelled'
}

function isRunning({ fromMs, toMs, outcome }: Attempt, atMs: number): boolean {
  return fromMs <= atMs && (atMs < toMs || outcome === 'running')
}
