import { statusOf } from '../../node/control.ts'
import type { MeterReading, PeerStatus, StreamStatus } from '../../node/index.ts'
import type { QueryService } from '../../queries/start-query.ts'

export type Reading = MeterReading & Pick<QueryService, 'results'> & { streams: readonly StreamStatus[] }

/**
 * A metric that is collected at scrape time. It is a counter if its name ends in `_total`, and otherwise a gauge. It has
 * no sample while its value is undefined.
 */
export type CollectedSeries = { help: string } & (
  | { read: (reading: Reading) => number | boolean | undefined }
  | { label: string; read: (reading: Reading) => Readonly<Record<string, number>> }
)

function one(help: string, read: (reading: Reading) => number | boolean | undefined): CollectedSeries {
  return { help, read }
}

function by(
  label: string,
  help: string,
  read: (reading: Reading) => Readonly<Record<string, number>>,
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

function byCheckpoint(help: string, read: (stream: StreamStatus) => number): CollectedSeries {
  return by('checkpoint', help, ({ streams }) => Object.fromEntries(streams.map(s => [s.name, read(s)])))
}

const PEER = {
  shoal_start_time_seconds: one('Start time of the peer process, in Unix seconds.', () =>
    Math.round(performance.timeOrigin / 1000),
  ),
  shoal_cpu_seconds_total: by('process', 'CPU time of the `peer` and of its `workers`.', ({ workers }) => {
    const { user, system } = process.cpuUsage()
    return { peer: (user + system) / 1e6, workers: workers.processorMs / 1000 }
  }),
  shoal_memory_bytes: by('process', 'Resident memory of the `peer` and of its `workers`.', ({ workers }) => ({
    peer: process.memoryUsage.rss(),
    workers: workers.residentBytes,
  })),
  shoal_main_thread_busy_seconds_total: one(
    'Busy time of the main thread, which handles gossip and file transfers.',
    () => performance.eventLoopUtilization().active / 1000,
  ),
  shoal_main_thread_utilization_ratio: one(
    'Share of a core that the main thread used in the last seconds, without time spent waiting for a core. If it stays above 0.75 while cores are free, run more peers on the machine.',
    ({ vitals }) => vitals.mainThreadUtilization ?? 0,
  ),
  shoal_slowdown_ratio: one(
    'Factor by which this peer extends its timeouts: normally 1, and up to 8 while it lacks CPU time.',
    ({ vitals }) => vitals.slowdown ?? 1,
  ),
  shoal_connections: by(
    'role',
    'Open connections, by the role of the other side: `peer` or `client`.',
    ({ connections }) => connections,
  ),
  shoal_disk_used_bytes: by(
    'use',
    'Bytes in the data directory: `blocks`, `log` (with its reserved space), `events` and `outputs` of tasks. All but `blocks` may be up to 30 s old.',
    ({ vitals, folderBytes }) => ({
      blocks: vitals.store.usedBytes,
      ...folderBytes,
    }),
  ),
  shoal_disk_free_bytes: one(
    'Free bytes on the disk of the data directory.',
    ({ vitals }) => vitals.store.freeBytes,
  ),
  shoal_disk_size_bytes: one(
    'Size of the disk of the data directory.',
    ({ vitals }) => vitals.store.diskBytes ?? Number.NaN,
  ),
  shoal_disk_failed: one(
    '1 if this peer has marked its disk as failed.',
    ({ vitals }) => vitals.store.failure !== undefined,
  ),
  shoal_copies: one('Replicas of partitions that this peer holds.', ({ vitals }) => vitals.store.blocks),
  shoal_bad_copies: by(
    'fault',
    'Replicas on this peer that are `corrupt` or `missing`, and not repaired yet.',
    ({ vitals: { store } }) => ({ corrupt: store.corrupt, missing: store.missing }),
  ),
  shoal_mended_copies_total: one(
    'Bad replicas that this peer has repaired.',
    ({ vitals }) => vitals.store.repaired,
  ),
}

const MESH = {
  shoal_has_leader: one('1 if this peer knows a leader.', ({ status }) => status.leader !== undefined),
  shoal_is_leader: one('1 if this peer is the leader.', ({ status }) => status.leader === status.peerId),
  shoal_term: one('The Raft term, which increases with each election.', ({ status }) => status.term),
  shoal_members: by(
    'state',
    'Members as this peer sees them: `up`, `draining`, `suspect`, `down` or `left`.',
    ({ status }) => membersByState(status),
  ),
  shoal_log_applied_index: one(
    'Index of the last log entry that this peer has applied.',
    ({ status }) => status.appliedIndex,
  ),
  shoal_log_lag_entries: one(
    'Log entries that this peer knows to be committed but has not applied. An isolated peer cannot see its lag, so also compare the applied indexes.',
    ({ commitIndex, status }) => Math.max(commitIndex - status.appliedIndex, 0),
  ),
  shoal_files: one('Files in the mesh.', ({ status }) => status.files.files),
  shoal_files_size_bytes: one(
    'Total size of all files, before replication.',
    ({ status }) => status.files.sizeBytes,
  ),
  shoal_partitions: one('Partitions of all files.', ({ status }) => status.files.blocks),
  shoal_partitions_under_replicated: one(
    'Under-replicated partitions for which a live peer could take another replica.',
    ({ status }) => status.files.underReplicated,
  ),
  shoal_partitions_last_copy: one(
    'Partitions with a replication factor above 1 and only one live replica.',
    ({ status }) => status.files.lastCopies ?? 0,
  ),
  shoal_partitions_missing: one('Partitions without a live replica.', ({ status }) => status.files.missing),
  shoal_slots_moving: one(
    'Placement slots that are being rebalanced.',
    ({ status }) => status.files.slotsMoving,
  ),
  shoal_small_queries_total: one(
    'Queries that ran without a job, and were reported while this peer was the leader.',
    ({ smallQueries }) => smallQueries,
  ),
  shoal_jobs_running: one('Running jobs in the mesh.', ({ runningJobs }) => runningJobs),
  shoal_tasks_pending: one(
    'Tasks in the mesh that could start and have not, including those queued behind busy workers. Only the leader counts them, and other peers report 0.',
    ({ pendingTasks }) => pendingTasks,
  ),
  shoal_tasks_active: one(
    'Tasks in the mesh that are running or could start: the number of workers that its jobs could use. Every peer reports the count of the leader. It has no sample while that is unknown, as during an election.',
    ({ activeTasks }) => activeTasks,
  ),
}

/** These follow from the replicated log, so a failure is still reported after a restart or an election. */
const RUNS = {
  shoal_runs: by('state', 'Runs of submitted programs that are `waiting` or `running`.', ({ runs }) => ({
    waiting: runs.filter(run => statusOf({ ...run, submitted: run }) === 'waiting').length,
    running: runs.filter(run => statusOf({ ...run, submitted: run }) === 'running').length,
  })),
  shoal_run_last_failure_time_seconds: one(
    'Unix time of the last failed run without a schedule in the history, or 0.',
    ({ runs }) => {
      const failed = runs.filter(({ status, isScheduled }) => status === 'failed' && !isScheduled)
      return Math.max(0, ...failed.map(({ endedMs = 0 }) => endedMs / 1000))
    },
  ),
  shoal_schedule_failed: bySchedule('1 if the last run failed; a cancelled one has not.', ({ last }) =>
    Number(last?.status === 'failed'),
  ),
  shoal_schedule_overdue_seconds: bySchedule(
    'Time by which the next run is late, because the previous one is still running or there is no leader. 0 while paused.',
    ({ nextMs = Infinity }) => Math.max(0, Date.now() - nextMs) / 1000,
  ),
  shoal_schedule_last_miss_time_seconds: bySchedule(
    'Unix time when a run was last skipped because the next was already due, or 0.',
    ({ missedMs = 0 }) => missedMs / 1000,
  ),
  shoal_schedule_last_success_time_seconds: bySchedule(
    'Unix time of the last successful run, or 0.',
    ({ succeededMs = 0 }) => succeededMs / 1000,
  ),
}

const STREAMS = {
  shoal_stream_backlog: byCheckpoint(
    'Files, table versions, rows or offsets that are not processed; for rows, offsets and files outside the mesh, as of the last batch. -1 if the checkpoint is damaged or its source cannot be read.',
    ({ backlog }) => backlog?.count ?? -1,
  ),
  shoal_stream_bad_files: byCheckpoint(
    'Files that are set aside because they cannot be parsed.',
    ({ badFiles = 0 }) => badFiles,
  ),
  shoal_stream_run_failed: byCheckpoint(
    '1 if its submitted run has failed, until a loop takes the checkpoint again.',
    ({ failedRun }) => Number(failedRun !== undefined),
  ),
  shoal_stream_last_batch_time_seconds: byCheckpoint(
    'Unix time when the last batch was finished, or 0.',
    ({ lastBatch }) => (lastBatch?.doneMs ?? 0) / 1000,
  ),
}

const EXECUTOR = {
  shoal_workers: one('Tasks that this peer can run concurrently.', ({ vitals }) => vitals.workers),
  shoal_worker_restarts_total: one(
    'Workers that crashed or were killed. They are replaced on demand.',
    ({ tasks }) => tasks.workerExits,
  ),
  shoal_tasks_running: one(
    'Tasks that are running or queued on this peer.',
    ({ vitals }) => vitals.runningTasks,
  ),
  shoal_tasks_total: by(
    'outcome',
    'Finished task attempts: `done`, `failed`, `cancelled`, `fetch-failed` or `worker-died`.',
    ({ tasks }) => tasks.outcomes,
  ),
  shoal_task_seconds_total: one('Total run time of finished tasks.', ({ tasks }) => tasks.durationMs / 1000),
  shoal_task_rows_total: by(
    'direction',
    'Rows that finished tasks read (`in`) and wrote (`out`).',
    ({ tasks }) => ({
      in: tasks.rowsRead,
      out: tasks.rowsWritten,
    }),
  ),
  shoal_shuffle_written_bytes_total: one(
    'Bytes of map output that tasks wrote.',
    ({ tasks }) => tasks.shuffleWrittenBytes,
  ),
  shoal_shuffle_fetched_bytes_total: one(
    'Bytes of map output fetched from other peers.',
    ({ vitals }) => vitals.shuffles.fetchedBytes,
  ),
  shoal_spilled_bytes_total: one('Bytes spilled to disk.', ({ vitals }) => vitals.spilledBytes),
  shoal_kept_bytes: by(
    'place',
    'Size of cached partitions in `memory` and on `disk`.',
    ({ vitals: { kept } }) => ({
      memory: kept.memoryBytes,
      disk: kept.diskBytes,
    }),
  ),
}

const RESULTS = {
  shoal_result_cache_requests_total: by(
    'outcome',
    'Requests that got the cached or shared result of another (`hit`), and those that ran (`miss`).',
    ({ results }) => results?.counts ?? { hit: 0, miss: 0 },
  ),
  shoal_result_cache_bytes: one('Size of the cached results.', ({ results }) => results?.sizeBytes ?? 0),
}

export const COLLECTED_SERIES = {
  peer: PEER,
  mesh: MESH,
  runs: RUNS,
  streams: STREAMS,
  executor: EXECUTOR,
  results: RESULTS,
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
