import { z } from 'zod'
import {
  invariant,
  ShoalError,
  toWire,
  type ApplyContext,
  type SubMachine,
  type WireError,
} from '../../../base/index.ts'
import { attemptOf } from '../../run-identity.ts'
import {
  runRecord,
  scheduleRecord,
  unknownSchedule,
  type AttemptEnd,
  type RunRecord,
  type ScheduleRecord,
} from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'
import { countOutcomes, loadOf, openAttempt, openRunOf, startsAtMs } from './run-state.ts'
import type { CommandOf, RunsCommand } from './runs-command.ts'

export type RunsResult = { ok: true } | { ok: false; error: WireError }

const stored = z.object({ runs: z.array(runRecord), schedules: z.array(scheduleRecord) })

type NewRun = Pick<RunRecord, 'jobId' | 'name' | 'program' | 'isScheduled' | 'scheduledMs'>

/** The runs and schedules of submitted programs. The leader and the peers act on this state alone. */
export class Runs implements SubMachine<RunsCommand, RunsResult> {
  #runs = new Map<string, RunRecord>()
  #schedules = new Map<string, ScheduleRecord>()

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

  /** @param id Of a writer, a session or a job. @returns the error for it, if it belongs to an attempt that is over */
  fence(id: string | undefined): ShoalError | undefined {
    const owner = id === undefined ? undefined : attemptOf(id)
    if (owner === undefined) return undefined
    const { runId, attempt } = owner
    const run = this.#runs.get(runId)
    return run?.attempts.length === attempt && openAttempt(run) !== undefined
      ? undefined
      : fenced(runId, attempt)
  }

  #apply(command: RunsCommand, timeMs: number): ShoalError | undefined {
    switch (command.type) {
      case 'submit':
        return this.#submit(command, timeMs)
      case 'schedule':
        return this.#setSchedule(command)
      case 'cancel':
        return this.#cancel(command, timeMs)
      case 'assign':
        return this.#assign(command, timeMs)
      case 'begin':
      case 'end':
        return this.#report(command, timeMs)
      case 'remove':
        this.#schedules.delete(command.name)
        return undefined
      case 'pause':
      case 'resume':
      case 'trigger':
      case 'due':
        return this.#changeSchedule(command, timeMs)
    }
  }

  #submit({ jobId, name, program }: CommandOf<'submit'>, timeMs: number): ShoalError | undefined {
    if (!this.#schedules.has(name) || this.#runs.has(jobId))
      return this.#add({ jobId, name, program, isScheduled: false, scheduledMs: timeMs }, timeMs)
    const reason =
      `${name} is a schedule: add --schedule to replace its program, ` +
      `start it with \`shoal schedule trigger ${name}\`, or choose another name`
    return new ShoalError('CONFIG_INVALID', { option: '--name', reason }, reason)
  }

  #add(run: NewRun, timeMs: number): ShoalError | undefined {
    if (this.#runs.has(run.jobId)) return undefined
    if (this.list().filter(({ status }) => status === 'running').length >= RUN_LIMITS.openMax)
      return tooMany('runs that wait or run', RUN_LIMITS.openMax, 'wait for them, or cancel some')
    this.#runs.set(run.jobId, { ...run, status: 'running', startedMs: timeMs, attempts: [] })
    return undefined
  }

  /** A paused schedule stays paused, and one with the same times keeps a due time that it has yet to make up. */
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
    command: CommandOf<'pause' | 'remove' | 'resume' | 'trigger' | 'due'>,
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
    const scheduledMs = command.type === 'due' ? command.dueMs : timeMs
    const refusal = this.#add({ jobId: command.jobId, name, program, isScheduled: true, scheduledMs }, timeMs)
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
    if (run === undefined || startsAtMs(run) === undefined || attempt !== run.attempts.length + 1)
      return undefined
    if ((loadOf(this.#runs.values()).get(peer) ?? 0) >= RUN_LIMITS.perPeerMax)
      return tooMany('runs on a peer', RUN_LIMITS.perPeerMax, 'wait for them')
    run.attempts.push({ peer, startedMs: timeMs })
    return undefined
  }

  #report(command: CommandOf<'begin' | 'end'>, timeMs: number): ShoalError | undefined {
    const run = this.#runs.get(command.jobId)
    const open = run?.attempts.length === command.attempt ? openAttempt(run) : undefined
    if (run === undefined || open === undefined) return fenced(command.jobId, command.attempt)
    if (command.type === 'end') this.#endAttempt(run, command.end, timeMs)
    else if ((open.token ??= command.token) !== command.token) {
      this.#endAttempt(run, { outcome: 'lost', reason: 'its peer restarted' }, timeMs)
      return fenced(command.jobId, command.attempt)
    }
    return undefined
  }

  /** Ends the open attempt, if there is one, and the run unless it gets another. */
  #endAttempt(run: RunRecord, end: AttemptEnd, timeMs: number): void {
    const open = openAttempt(run)
    if (open !== undefined) open.end = { ...end, atMs: timeMs }
    const { outcome, reason } = end
    const times = countOutcomes(run, outcome)
    if (outcome === 'lost' && times <= RUN_LIMITS.restartsMax) return
    if (outcome === 'failed' && times <= run.program.retries) return
    run.status = outcome === 'lost' ? 'failed' : outcome
    run.endedMs = timeMs
    if (reason !== undefined)
      run.reason = outcome === 'lost' ? `it was interrupted ${times} times; the last time, ${reason}` : reason
    const schedule = run.isScheduled ? this.#schedules.get(run.name) : undefined
    if (schedule !== undefined) schedule.last = { jobId: run.jobId, status: run.status, endedMs: timeMs }
    if (schedule !== undefined && outcome === 'done') schedule.succeededMs = timeMs
    this.#forgetOne()
  }

  /** The name with the most runs loses its oldest, so a frequent schedule does not evict the history of a nightly one. */
  #forgetOne(): void {
    const ended = this.list().filter(({ status }) => status !== 'running')
    if (ended.length <= RUN_LIMITS.historyMax) return
    ended.sort((a, b) => (a.endedMs ?? 0) - (b.endedMs ?? 0))
    const byName = [...Map.groupBy(ended, ({ name }) => name).values()]
    const [oldest] = byName.reduce((most, runs) => (runs.length > most.length ? runs : most))
    if (oldest !== undefined) this.#runs.delete(oldest.jobId)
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
    const { openMax, historyMax, perPeerMax, restartsMax, schedulesMax } = RUN_LIMITS
    const open = this.list().filter(({ status }) => status === 'running')
    invariant(open.length <= openMax && this.#runs.size - open.length <= historyMax, 'runs are bounded')
    invariant(this.#schedules.size <= schedulesMax, 'schedules are bounded')
    invariant(Math.max(0, ...loadOf(open).values()) <= perPeerMax, 'the runs of a peer are bounded')
    const scheduled = open.filter(({ isScheduled }) => isScheduled).map(({ name }) => name)
    invariant(new Set(scheduled).size === scheduled.length, 'the runs of a schedule do not overlap')
    for (const run of this.#runs.values()) {
      const { jobId, status, attempts, program } = run
      const ended = status === 'running' ? attempts.slice(0, -1) : attempts
      invariant(
        ended.every(({ end }) => end !== undefined),
        `${jobId} has an open attempt that is not current`,
      )
      invariant(attempts.length <= 1 + restartsMax + program.retries, `${jobId} has too many attempts`)
    }
  }
}

function fenced(run: string, attempt: number): ShoalError {
  const text = `attempt ${attempt} of run ${run} is over, so the mesh refuses its writes and jobs`
  return new ShoalError('RUN_FENCED', { run, attempt }, text)
}

function overlap({ name, jobId }: RunRecord): ShoalError {
  const text = `run ${jobId} of ${name} has not ended, and runs of a schedule do not overlap: wait for it, or cancel it`
  return new ShoalError('ALREADY_EXISTS', { path: name }, text)
}

function tooMany(what: string, limit: number, remedy: string): ShoalError {
  return new ShoalError('BUSY', { what, limit }, `the mesh has at most ${limit} ${what}: ${remedy}`)
}
