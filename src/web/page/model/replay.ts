import type { JobEvent, JobView, Span, StageView } from '../../api/api-types.ts'

/** A job, laid out in time. Times count from its start, and peers go by their names. */
export interface Replay {
  view: JobView
  status: NonNullable<JobView['status']>
  /** Up to its end, or to now. */
  durationMs: number
  stages: Stage[]
  /** Those that a worker began, in the order in which they were handed out. */
  attempts: Attempt[]
  lanes: Lane[]
  /** Who ran tasks of it, led it, or was lost. */
  peers: string[]
  firstLeader: string
  absences: Absence[]
  failovers: Failover[]
  /** Sentences about events that are not there. */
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
  /** When the leader handed it out, and heard of its end. */
  assignedMs: number
  reportedMs: number
  /** When a worker had it. It is an estimate unless the attempt has figures. */
  fromMs: number
  toMs: number
  outcome: NonNullable<Span['outcome']> | 'running'
  /** A worker had begun its task before. */
  isRetry: boolean
  isSpeculative: boolean
  /** When its output was lost with its peer, if that had to be made again. */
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

/** From the last word of one leader until the next has the job. */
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
  // The attempts that did these may be known only to a leader that is gone.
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
