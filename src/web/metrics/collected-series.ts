import { statusOf } from '../../node/control.ts'
import type { MeterReading, PeerStatus } from '../../node/index.ts'

/** A metric that is collected at scrape time. It is a counter if its name ends in `_total`, and otherwise a gauge. */
export type CollectedSeries = { help: string } & (
  | { read: (reading: MeterReading) => number | boolean }
  | { label: string; read: (reading: MeterReading) => Readonly<Record<string, number>> }
)

function one(help: string, read: (reading: MeterReading) => number | boolean): CollectedSeries {
  return { help, read }
}

function by(
  label: string,
  help: string,
  read: (reading: MeterReading) => Readonly<Record<string, number>>,
): CollectedSeries {
  return { help, label, read }
}

function bySchedule(
  help: string,
  read: (schedule: MeterReading['schedules'][number]) => number,
): CollectedSeries {
  return by('schedule', help, ({ schedules }) =>
    Object.fromEntries(schedules.map(each => [each.name, read(each)])),
  )
}

const PEER = {
  shoal_start_time_seconds: one('When the process of this peer started, since 1970.', () =>
    Math.round(performance.timeOrigin / 1000),
  ),
  shoal_cpu_seconds_total: by('process', 'Processor time of the peer, and of its workers.', ({ workers }) => {
    const { user, system } = process.cpuUsage()
    return { peer: (user + system) / 1e6, workers: workers.processorMs / 1000 }
  }),
  shoal_memory_bytes: by('process', 'Resident memory of the peer, and of its workers.', ({ workers }) => ({
    peer: process.memoryUsage.rss(),
    workers: workers.residentBytes,
  })),
  shoal_main_thread_busy_seconds_total: one(
    'Time in which the thread that carries gossip and files was busy.',
    () => performance.eventLoopUtilization().active / 1000,
  ),
  shoal_main_thread_utilization_ratio: one(
    'Share of a core that this thread used in the last seconds, from 0 to 1.',
    ({ vitals }) => vitals.mainThreadUtilization ?? 0,
  ),
  shoal_slowdown_ratio: one(
    'Factor by which this peer stretches its timeouts; above 1 while it lacks processor time.',
    ({ vitals }) => vitals.slowdown ?? 1,
  ),
  shoal_connections: by(
    'role',
    'Open connections to other peers and to clients.',
    ({ connections }) => connections,
  ),
  shoal_disk_used_bytes: by('use', 'Bytes in the data directory.', ({ vitals, folderBytes }) => ({
    blocks: vitals.store.usedBytes,
    ...folderBytes,
  })),
  shoal_disk_free_bytes: one(
    'Free bytes on the disk of the data directory.',
    ({ vitals }) => vitals.store.freeBytes,
  ),
  shoal_disk_size_bytes: one(
    'Size of the disk of the data directory.',
    ({ vitals }) => vitals.store.diskBytes ?? Number.NaN,
  ),
  shoal_disk_failed: one(
    '1 when this peer has given up its disk.',
    ({ vitals }) => vitals.store.failure !== undefined,
  ),
  shoal_copies: one('Replicas of partitions that this peer holds.', ({ vitals }) => vitals.store.blocks),
  shoal_bad_copies: by(
    'fault',
    'Bad replicas on this peer that are not repaired yet.',
    ({ vitals: { store } }) => ({ corrupt: store.corrupt, missing: store.missing }),
  ),
  shoal_mended_copies_total: one(
    'Bad replicas that this peer has repaired.',
    ({ vitals }) => vitals.store.repaired,
  ),
}

const MESH = {
  shoal_has_leader: one('1 when this peer knows a leader.', ({ status }) => status.leader !== undefined),
  shoal_is_leader: one('1 when this peer leads.', ({ status }) => status.leader === status.peerId),
  shoal_term: one('The term, which rises with each election.', ({ status }) => status.term),
  shoal_members: by('state', 'Members of the mesh, as this peer sees them.', ({ status }) =>
    membersByState(status),
  ),
  shoal_log_applied_index: one(
    'The last entry of the log that this peer has applied.',
    ({ status }) => status.appliedIndex,
  ),
  shoal_log_lag_entries: one(
    'Entries that this peer knows to be committed and has not applied.',
    ({ commitIndex, status }) => Math.max(commitIndex - status.appliedIndex, 0),
  ),
  shoal_files: one('Files in the mesh.', ({ status }) => status.files.files),
  shoal_files_size_bytes: one(
    'Bytes of all files, each counted once.',
    ({ status }) => status.files.sizeBytes,
  ),
  shoal_partitions: one('Partitions of all files.', ({ status }) => status.files.blocks),
  shoal_partitions_under_replicated: one(
    'Under-replicated partitions whose missing replicas live peers could hold.',
    ({ status }) => status.files.underReplicated,
  ),
  shoal_partitions_last_copy: one(
    'Partitions with a replication factor above 1 and only one live replica.',
    ({ status }) => status.files.lastCopies ?? 0,
  ),
  shoal_partitions_missing: one('Partitions without a live replica.', ({ status }) => status.files.missing),
  shoal_slots_moving: one(
    'Slots of the ring that are changing owners.',
    ({ status }) => status.files.slotsMoving,
  ),
  shoal_jobs_running: one('Jobs that run in the mesh.', ({ runningJobs }) => runningJobs),
}

/** These follow from the replicated log, so a failure is still reported after a restart or an election. */
const RUNS = {
  shoal_runs: by('state', 'Runs of submitted programs that have not ended.', ({ runs }) => ({
    waiting: runs.filter(run => statusOf({ ...run, submitted: run }) === 'waiting').length,
    running: runs.filter(run => statusOf({ ...run, submitted: run }) === 'running').length,
  })),
  shoal_run_last_failure_time_seconds: one(
    'When a run without a schedule last failed, since 1970.',
    ({ runs }) => {
      const failed = runs.filter(({ status, isScheduled }) => status === 'failed' && !isScheduled)
      return Math.max(0, ...failed.map(({ endedMs = 0 }) => endedMs / 1000))
    },
  ),
  shoal_schedule_failed: bySchedule('1 when the last run of the schedule failed.', ({ last }) =>
    Number(last?.status === 'failed'),
  ),
  shoal_schedule_overdue_seconds: bySchedule(
    'Time since a due time that has not started its run.',
    ({ nextMs = Infinity }) => Math.max(0, Date.now() - nextMs) / 1000,
  ),
  shoal_schedule_last_miss_time_seconds: bySchedule(
    'When the schedule last skipped a due time, since 1970.',
    ({ missedMs = 0 }) => missedMs / 1000,
  ),
  shoal_schedule_last_success_time_seconds: bySchedule(
    'When a run of the schedule last succeeded, since 1970.',
    ({ succeededMs = 0 }) => succeededMs / 1000,
  ),
}

const EXECUTOR = {
  shoal_workers: one('Tasks that this peer can run at a time.', ({ vitals }) => vitals.workers),
  shoal_worker_restarts_total: one(
    'Workers that died or were ended, and are replaced on demand.',
    ({ tasks }) => tasks.workerExits,
  ),
  shoal_tasks_running: one(
    'Tasks that run on this peer or wait for one of its workers.',
    ({ vitals }) => vitals.runningTasks,
  ),
  shoal_tasks_total: by(
    'outcome',
    'Attempts at tasks that ended on this peer.',
    ({ tasks }) => tasks.outcomes,
  ),
  shoal_task_seconds_total: one('Time that finished tasks ran.', ({ tasks }) => tasks.durationMs / 1000),
  shoal_task_rows_total: by('direction', 'Rows that finished tasks read and wrote.', ({ tasks }) => ({
    in: tasks.rowsRead,
    out: tasks.rowsWritten,
  })),
  shoal_shuffle_written_bytes_total: one(
    'Bytes of the map outputs that tasks made.',
    ({ tasks }) => tasks.shuffleWrittenBytes,
  ),
  shoal_shuffle_fetched_bytes_total: one(
    'Bytes of map outputs that this peer fetched from others.',
    ({ vitals }) => vitals.shuffles.fetchedBytes,
  ),
  shoal_spilled_bytes_total: one(
    'Bytes that went to disk for want of memory.',
    ({ vitals }) => vitals.spilledBytes,
  ),
  shoal_kept_bytes: by('place', 'Bytes of the partitions of cached datasets.', ({ vitals: { kept } }) => ({
    memory: kept.memoryBytes,
    disk: kept.diskBytes,
  })),
}

export const COLLECTED_SERIES: Readonly<Record<string, CollectedSeries>> = {
  ...PEER,
  ...MESH,
  ...RUNS,
  ...EXECUTOR,
}

/** Uses gossip's liveness too, which detects a failure even while no leader can commit it. */
function membersByState({ members }: PeerStatus): Record<string, number> {
  const counts = { up: 0, draining: 0, suspect: 0, down: 0, left: 0 }
  for (const { state, liveness, draining } of members) {
    if (state !== 'up') counts[state] += 1
    else if (liveness === 'alive') counts[draining ? 'draining' : 'up'] += 1
    else counts[liveness === 'suspect' || liveness === 'unknown' ? 'suspect' : 'down'] += 1
  }
  return counts
}
