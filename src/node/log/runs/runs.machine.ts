import { z } from 'zod'
import {
  invariant,
  ShoalError,
  toWire,
  type ApplyContext,
  type SubMachine,
  type WireError,
} from '../../../base/index.ts'
import { nextEvicted } from '../../../base/history-eviction.ts'
import { attemptOf } from '../../run-identity.ts'
import {
  replacedBy,
  runRecord,
  scheduleRecord,
  unknownSchedule,
  type AttemptEnd,
  type FailedStream,
  type RunRecord,
  type ScheduleRecord,
} from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'
import { advancedCheckpoint, assignCheckpoint, CHECKPOINTS, failedStreamsOf } from './run-checkpoints.ts'
import { attemptNumber, countOutcomes, loadOf, openAttempt, openRunOf, startsAtMs } from './run-state.ts'
import type { CommandOf, RunsCommand } from './runs-command.ts'

export type RunsResult = { ok: true } | { ok: false; error: WireError }

const stored = z.object({ runs: z.array(runRecord), schedules: z.array(scheduleRecord) })

/** The mesh version from which progress resets a run's failure counts. Earlier entries of stored logs keep their effect. */
const PROGRESS_SINCE = 4
/** The mesh version from which runs remember their checkpoints, and failed runs are evicted last. */
const FAILURES_SINCE = 5

type NewRun = Pick<
  RunRecord,
  'jobId' | 'name' | 'program' | 'isScheduled' | 'scheduledMs' | 'isBackfill' | 'checkpoints'
>

/**
 * The runs and schedules of submitted programs, as part of `ReplicatedState`. A run is one execution of a program, and
 * an attempt is one try at it on one peer. A run has at most one open attempt, and `fence` refuses the writes and jobs
 * of all others, even if their processes are still alive.
 */
export class Runs implements SubMachine<RunsCommand, RunsResult> {
  #runs = new Map<string, RunRecord>()
  #schedules = new Map<string, ScheduleRecord>()
  readonly #version: { readonly logged: number }
  readonly #exists: (path: string) => boolean

  constructor(version: { readonly logged: number }, exists: (path: string) => boolean) {
    this.#version = version
    this.#exists = exists
  }

  apply(command: RunsCommand, { timeMs }: ApplyContext): RunsResult {
    const refusal = this.#apply(command, timeMs)
    return refusal === undefined ? { ok: true } : { ok: false, error: toWire(refusal) }
  }

  /** Oldest first. */
  list(): RunRecord[] {
    return [...this.#runs.values()]
  }

  get(jobId: string): RunRecord | undefined {
    return this.#runs.get(jobId)
  }

  schedules(): ScheduleRecord[] {
    return [...this.#schedules.values()]
  }

  failedStreams(): FailedStream[] {
    return this.list().flatMap(run => failedStreamsOf(run, this.#exists))
  }

  /** Returns RUN_FENCED if this id of a writer, session or job belongs to an attempt that has ended. */
  fence(id: string | undefined): ShoalError | undefined {
    const owner = id === undefined ? undefined : attemptOf(id)
    if (owner === undefined) return undefined
    const { runId, attempt } = owner
    const run = this.#runs.get(runId)
    const isOpen = run !== undefined && attemptNumber(run) === attempt && openAttempt(run) !== undefined
    return isOpen ? undefined : fenced(runId, attempt)
  }

  /** A run makes progress when it advances a checkpoint. The first record of a loop only acquires it. */
  noteRename(writer: string | undefined, { from, to }: { from: string; to: string }): void {
    const run = this.#runs.get(attemptOf(writer ?? '')?.runId ?? '')
    const checkpoint = advancedCheckpoint({ from, to })
    if (checkpoint !== undefined && this.#version.logged >= FAILURES_SINCE)
      assignCheckpoint(checkpoint, run, this.#runs.values())
    if (run === undefined || !to.startsWith(CHECKPOINTS) || this.#version.logged < PROGRESS_SINCE) return
    // A scheduled run that finds new work in every attempt, and then fails, must not block later runs for good.
    const failed = run.isScheduled ? countOutcomes(run, 'failed') : 0
    if (run.stagedPath === from) run.counted = { lost: 0, failed }
    run.stagedPath = from
  }

  #apply(command: RunsCommand, timeMs: number): ShoalError | undefined {
    switch (command.type) {
      case 'submit':
      case 'replace':
        return this.#submit(command, timeMs)
      case 'schedule':
        return this.#setSchedule(command)
      case 'cancel':
        return this.#cancel(command, timeMs)
      case 'assign':
        return this.#assign(command, timeMs)
      case 'begin':
      case 'excuse':
      case 'end':
        return this.#report(command, timeMs)
      case 'remove':
        this.#schedules.delete(command.name)
        return undefined
      default:
        return this.#changeSchedule(command, timeMs)
    }
  }

  #submit(
    { type, jobId, name, program }: CommandOf<'submit' | 'replace'>,
    timeMs: number,
  ): ShoalError | undefined {
    if (this.#runs.has(jobId)) return undefined
    if (this.#schedules.has(name)) return nameOfSchedule(name)
    const run = { jobId, name, program, isScheduled: false, scheduledMs: timeMs }
    return type === 'replace' ? this.#replace(run, timeMs) : this.#add(run, timeMs)
  }

  #replace(run: NewRun, timeMs: number): ShoalError | undefined {
    const open = this.list().filter(({ name, status }) => name === run.name && status === 'running')
    if (open.length > 1) return ambiguous(run.name, open.length)
    const [old] = open
    if (old === undefined) return this.#add(run, timeMs)
    // The new code may fail before it reaches its loop, and the stream has then failed too.
    const { checkpoints = [] } = old
    delete old.checkpoints
    this.#endAttempt(old, { outcome: 'cancelled', reason: replacedBy(run.jobId) }, timeMs)
    // The old run has made room, so this is not refused.
    return this.#add({ ...run, checkpoints }, timeMs)
  }

  #add(run: NewRun, timeMs: number): ShoalError | undefined {
    if (this.#runs.has(run.jobId)) return undefined
    if (this.list().filter(({ status }) => status === 'running').length >= RUN_LIMITS.openMax)
      return tooMany('runs that wait or run', RUN_LIMITS.openMax, 'wait for them, or cancel some')
    this.#runs.set(run.jobId, { ...run, status: 'running', startedMs: timeMs, attempts: [] })
    return undefined
  }

  /** A paused schedule stays paused. If the timetable is unchanged, a run that is overdue stays due. */
  #setSchedule({ type: _type, nextMs, ...given }: CommandOf<'schedule'>): ShoalError | undefined {
    const known = this.#schedules.get(given.name)
    if (known === undefined && this.#schedules.size >= RUN_LIMITS.schedulesMax)
      return tooMany('schedules', RUN_LIMITS.schedulesMax, 'remove some with `shoal schedule remove`')
    const hasSameTimes = known?.cron === given.cron && known.timeZone === given.timeZone
    const keepsNext = known !== undefined && (hasSameTimes || known.nextMs === undefined)
    this.#schedules.set(given.name, { missed: 0, ...known, ...given, ...(!keepsNext && { nextMs }) })
    return undefined
  }

  #changeSchedule(
    command: CommandOf<'pause' | 'remove' | 'resume' | 'trigger' | 'backfill' | 'due'>,
    timeMs: number,
  ): ShoalError | undefined {
    const schedule = this.#schedules.get(command.name)
    if (schedule === undefined) return unknownSchedule(command.name)
    if (command.type === 'pause') delete schedule.nextMs
    if (command.type === 'resume') schedule.nextMs ??= command.nextMs
    if (!('jobId' in command) || this.#runs.has(command.jobId)) return undefined
    if (command.type === 'due' && command.firstMs !== schedule.nextMs) return undefined
    const { name, program } = schedule
    const open = openRunOf(name, this.list())
    if (open !== undefined) return overlap(open)
    const isBackfill = command.type === 'backfill'
    if (isBackfill && (schedule.nextMs ?? Infinity) <= timeMs)
      return new ShoalError('ALREADY_EXISTS', { path: name }, `${name} is due, and that run goes first`)
    const scheduledMs = command.type === 'trigger' ? timeMs : command.dueMs
    const run = { jobId: command.jobId, name, program, isScheduled: true, scheduledMs }
    const refusal = this.#add(isBackfill ? { ...run, isBackfill } : run, timeMs)
    if (refusal === undefined && command.type === 'due') {
      schedule.nextMs = command.nextMs
      schedule.missed += command.missed
      if (command.missed > 0) schedule.missedMs = timeMs
    }
    return refusal
  }

  #cancel({ jobId, reason }: CommandOf<'cancel'>, timeMs: number): ShoalError | undefined {
    const run = this.#runs.get(jobId)
    if (run?.status === 'running') this.#endAttempt(run, { outcome: 'cancelled', reason }, timeMs)
    if (run?.status === 'cancelled') return undefined
    return new ShoalError('JOB_UNKNOWN', { job: jobId }, `no run ${jobId} is waiting or running`)
  }

  #assign({ jobId, attempt, peer }: CommandOf<'assign'>, timeMs: number): ShoalError | undefined {
    const run = this.#runs.get(jobId)
    if (run === undefined || startsAtMs(run) === undefined || attempt !== attemptNumber(run) + 1)
      return undefined
    if ((loadOf(this.#runs.values()).get(peer) ?? 0) >= RUN_LIMITS.perPeerMax)
      return tooMany('runs on a peer', RUN_LIMITS.perPeerMax, 'wait for them')
    run.attempts.push({ peer, startedMs: timeMs })
    if (run.attempts.length > RUN_LIMITS.attemptsMax) run.attempts.shift()
    if (attempt > run.attempts.length) run.earlierAttempts = attempt - run.attempts.length
    return undefined
  }

  #report(command: CommandOf<'begin' | 'excuse' | 'end'>, timeMs: number): ShoalError | undefined {
    const run = this.#runs.get(command.jobId)
    const open = run && attemptNumber(run) === command.attempt ? openAttempt(run) : undefined
    if (run === undefined || open === undefined) return fenced(command.jobId, command.attempt)
    if (command.type === 'end') this.#endAttempt(run, command.end, timeMs)
    else if (command.type === 'excuse') run.excusedAttempt = command.attempt
    else if ((open.token ??= command.token) !== command.token) {
      this.#endAttempt(run, { outcome: 'lost', reason: 'its peer restarted' }, timeMs)
      return fenced(command.jobId, command.attempt)
    }
    return undefined
  }

  /** Ends the open attempt, if there is one, and the run unless it gets another. */
  #endAttempt(run: RunRecord, end: AttemptEnd, timeMs: number): void {
    const open = openAttempt(run)
    const { outcome, reason } = end
    if (open !== undefined && this.#version.logged >= PROGRESS_SINCE) {
      // A scheduled run gains nothing by lasting long, because it is meant to end and blocks later ones.
      const isSteady = !run.isScheduled && timeMs - open.startedMs >= RUN_LIMITS.steadyMs
      run.counted = { lost: isSteady ? 0 : countOutcomes(run, 'lost'), failed: countOutcomes(run, 'failed') }
      if (outcome === 'failed') run.counted.failed += 1
      if (outcome === 'lost' && run.excusedAttempt !== attemptNumber(run)) run.counted.lost += 1
    }
    if (open !== undefined) open.end = { ...end, atMs: timeMs }
    const times = countOutcomes(run, outcome === 'lost' ? 'lost' : 'failed')
    if (outcome === 'lost' && times <= RUN_LIMITS.restartsMax) return
    if (outcome === 'failed' && times <= run.program.retries) return
    run.status = outcome === 'lost' ? 'failed' : outcome
    run.endedMs = timeMs
    if (reason !== undefined)
      run.reason = outcome === 'lost' ? `it was interrupted ${times} times; the last time, ${reason}` : reason
    const schedule = run.isScheduled ? this.#schedules.get(run.name) : undefined
    const redoesLast = this.get(schedule?.last?.jobId ?? '')?.scheduledMs === run.scheduledMs
    if (schedule !== undefined && (run.isBackfill !== true || (redoesLast && outcome === 'done'))) {
      schedule.last = { jobId: run.jobId, status: run.status, endedMs: timeMs }
      if (outcome === 'done') schedule.succeededMs = timeMs
    }
    this.#forgetOne()
  }

  /** A frequent schedule does not displace a rare one. */
  #forgetOne(): void {
    const ended = this.list().filter(({ status }) => status !== 'running')
    if (ended.length <= RUN_LIMITS.historyMax) return
    ended.sort((a, b) => (a.endedMs ?? 0) - (b.endedMs ?? 0))
    const byName = [...Map.groupBy(ended, ({ name }) => name).values()]
    const [oldest] = byName.reduce((most, runs) => (runs.length > most.length ? runs : most))
    const preferred = this.#version.logged < FAILURES_SINCE ? undefined : this.#leastNeeded(ended)
    const jobId = preferred ?? oldest?.jobId
    if (jobId !== undefined) this.#runs.delete(jobId)
  }

  /** Spares the runs of failed streams, which would otherwise vanish from the status. Undefined if few others are left. */
  #leastNeeded(ended: readonly RunRecord[]): string | undefined {
    const entries = ended
      .filter(run => failedStreamsOf(run, this.#exists).length === 0)
      .map(({ jobId, name, status, endedMs = 0 }) => ({
        id: jobId,
        origin: name,
        hasFailed: status === 'failed',
        endedMs,
      }))
    return nextEvicted(entries, RUN_LIMITS.historyShares)
  }

  /** Undefined while there is nothing, so that the snapshot is then identical to that of older releases. */
  snapshot(): z.infer<typeof stored> | undefined {
    if (this.#runs.size + this.#schedules.size === 0) return undefined
    return { runs: this.list(), schedules: this.schedules() }
  }

  restore(snapshot: unknown): void {
    const { runs, schedules } = stored.parse(snapshot ?? { runs: [], schedules: [] })
    this.#runs = new Map(runs.map(run => [run.jobId, run]))
    this.#schedules = new Map(schedules.map(schedule => [schedule.name, schedule]))
  }

  assertInvariants(): void {
    const { openMax, historyMax, perPeerMax, attemptsMax, schedulesMax } = RUN_LIMITS
    const open = this.list().filter(({ status }) => status === 'running')
    invariant(open.length <= openMax && this.#runs.size - open.length <= historyMax, 'runs are bounded')
    invariant(this.#schedules.size <= schedulesMax, 'schedules are bounded')
    invariant(Math.max(0, ...loadOf(open).values()) <= perPeerMax, 'the runs of a peer are bounded')
    const scheduled = open.filter(({ isScheduled }) => isScheduled).map(({ name }) => name)
    invariant(new Set(scheduled).size === scheduled.length, 'the runs of a schedule do not overlap')
    for (const run of this.#runs.values()) {
      const { jobId, status, attempts } = run
      const ended = status === 'running' ? attempts.slice(0, -1) : attempts
      invariant(
        ended.every(({ end }) => end !== undefined),
        `${jobId} has an open attempt that is not current`,
      )
      invariant(attempts.length <= attemptsMax, `${jobId} has too many attempts`)
    }
  }
}

function fenced(run: string, attempt: number): ShoalError {
  const text = `attempt ${attempt} of run ${run} is over, so the mesh refuses its writes and jobs`
  return new ShoalError('RUN_FENCED', { run, attempt }, text)
}

function nameOfSchedule(name: string): ShoalError {
  const reason =
    `${name} is a schedule: add --schedule to replace its program, ` +
    `start it with \`shoal schedule trigger ${name}\`, or choose another name`
  return new ShoalError('CONFIG_INVALID', { option: '--name', reason }, reason)
}

function ambiguous(name: string, count: number): ShoalError {
  const reason =
    `${count} unfinished runs have the name ${name}, and --replace takes the place of one: ` +
    'find the old run with `shoal jobs`, end it with `shoal cancel`, and submit with a --name of its own'
  return new ShoalError('CONFIG_INVALID', { option: '--replace', reason }, reason)
}

function overlap({ name, jobId }: RunRecord): ShoalError {
  const text = `run ${jobId} of ${name} has not ended, and runs of a schedule do not overlap: wait for it, or cancel it`
  return new ShoalError('ALREADY_EXISTS', { path: name }, text)
}

function tooMany(what: string, limit: number, remedy: string): ShoalError {
  return new ShoalError('BUSY', { what, limit }, `the mesh has at most ${limit} ${what}: ${remedy}`)
}
