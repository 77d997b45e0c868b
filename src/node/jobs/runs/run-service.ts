import { fromWire, type Transport } from '../../../base/index.ts'
import { byName } from '../../../base/units.ts'
import { attemptOf } from '../../run-identity.ts'
import type { MeshLog } from '../../log/mesh-log.ts'
import { openRunOf } from '../../log/runs/run-state.ts'
import type { RunsCommand } from '../../log/runs/runs-command.ts'
import type { JobListing } from '../../messages/log-messages.ts'
import {
  changeRuns,
  listedSchedule,
  listSchedules,
  listVariables,
  runAsJob,
  runDetails,
  unknownSchedule,
  type RunChange,
  type RunRecord,
  type ScheduleRecord,
} from '../../messages/run-messages.ts'
import { decryptVariables } from '../encrypted-variables.ts'
import { nextStoredDueMs, pastDueTimes } from './due-times.ts'

/** Serves the requests of clients about runs and schedules. @param catchUp Waits briefly for the latest log entries. */
export function serveRuns(transport: Transport, meshLog: MeshLog, catchUp: () => Promise<void>): void {
  const { runs } = meshLog.state
  transport.handle(listSchedules, async () => {
    await catchUp()
    const all = runs.list()
    const schedules = runs.schedules().map(schedule => {
      const running = openRunOf(schedule.name, all)?.jobId
      return listedSchedule.parse({ ...schedule, ...(running !== undefined && { running }) })
    })
    return { schedules: schedules.sort((a, b) => byName(a.name, b.name)) }
  })
  transport.handle(listVariables, ({ head: { name, encryptedVariables } }) => {
    const { timeZone, program } = scheduleNamed(name)
    const { variables = {} } = decryptVariables({ timeZone, encryptedVariables }, program.variablesKey)
    return { names: Object.keys(variables) }
  })
  transport.handle(changeRuns, async ({ head, signal }) => {
    await meshLog.readBarrier({ signal })
    const result = await meshLog.proposeRuns(commandFor(head), { signal })
    if (!result.ok) throw fromWire(result.error)
    return {}
  })

  /** Due times follow the clock of a peer, not that of the client. */
  function commandFor(change: RunChange): RunsCommand {
    if (change.type === 'schedule') return { ...change, nextMs: nextStoredDueMs(change, Date.now()) }
    if (change.type === 'backfill') {
      const time = new Date(change.dueMs).toISOString()
      pastDueTimes(scheduleNamed(change.name), time, time, Date.now())
    }
    if ('jobId' in change) return change
    const { type, name } = change
    if (type !== 'resume') return { type, name }
    return { type, name, nextMs: nextStoredDueMs(scheduleNamed(name), Date.now()) }
  }

  function scheduleNamed(name: string): ScheduleRecord {
    const schedule = runs.schedules().find(each => each.name === name)
    if (schedule === undefined) throw unknownSchedule(name)
    return schedule
  }
}

/** Inserts the runs into the job list, by the time of their start, and marks their jobs. */
export function withRuns(jobs: readonly JobListing[], runs: readonly RunRecord[]): JobListing[] {
  const all = jobs.map(job => {
    const startedBy = attemptOf(job.jobId)
    return startedBy === undefined ? job : { ...job, startedBy }
  })
  for (const run of runs) {
    const peer = run.attempts.at(-1)?.peer ?? ''
    const job = { ...runAsJob.parse(run), requester: peer, relay: peer, submitted: runDetails.parse(run) }
    all.splice(all.findLastIndex(({ startedMs }) => startedMs <= run.startedMs) + 1, 0, job)
  }
  return all
}
