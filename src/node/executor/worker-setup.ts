import { ShoalError } from '../../base/index.ts'
import { isProgramBlock, type Packages } from '../../rdd/index.ts'
import type { Broadcasts } from '../broadcast/index.ts'
import { PEER } from '../config.ts'
import type { CacheManager } from './cache/cache-manager.ts'
import type { ExecutorJobs } from './executor-jobs.ts'
import type { ExecutorOptions, ExecutorPorts } from './executor-options.ts'
import type { TaskHosts } from './pool/task-host.ts'
import { WorkerProcesses } from './pool/worker-processes.ts'
import type { WorkerServices } from './pool/worker-services.ts'
import { WorkerThreads } from './pool/worker-threads.ts'
import type { ProfileStore } from './profile-store.ts'
import type { AccumulatorSender } from './results/accumulator-sender.ts'
import type { CallReports } from './results/call-reports.ts'
import { sendFilePiece } from './results/send-file-piece.ts'
import type { TaskOutputSink } from './results/task-output-sender.ts'
import type { TaskParts } from './results/task-parts.ts'
import type { ShuffleExchange } from './shuffle/shuffle-exchange.ts'

/** Printed in the program's output above an error that came after its attempt had ended. */
const UNCAUGHT_NOTE = 'unhandled error after its task had finished:'
/** Lines printed of such an error; the rest are stack frames. */
const UNCAUGHT_LINES_MAX = 10

export interface WorkerParts {
  broadcasts: Broadcasts
  cached: CacheManager
  calls: CallReports
  jobs: ExecutorJobs
  output: TaskOutputSink
  packages: Packages
  parts: TaskParts
  profiles: ProfileStore
  shuffles: ShuffleExchange
  updates: AccumulatorSender
}

/** Creates the worker processes or threads, with their settings and the services that their tasks call. */
export function setUpWorkers(ports: ExecutorPorts, options: ExecutorOptions, parts: WorkerParts): TaskHosts {
  const { workers, oldSpaceMb, aloneOldSpaceMb, broadcastBytes, tasksBytes } = options
  const settings = {
    dataDirectory: options.dataDirectory,
    self: ports.transport.self,
    memoryLimitBytes: options.taskBytes,
    workers,
    tasksBytes,
    spillDirectory: options.outputDirectory,
    cacheDirectory: parts.cached.files.directory,
    diskReserveBytes: options.diskReserveBytes,
    packages: parts.packages.directory,
  }
  const services = workerServices(ports, parts)
  const common = { workers, oldSpaceMb, aloneOldSpaceMb, broadcastBytes, settings, services }
  if (options.tasks !== 'processes') return new WorkerThreads({ ...common, memoryBytes: tasksBytes })
  return new WorkerProcesses({
    ...common,
    memoryBytes: tasksBytes,
    copiedBytes: options.cacheBytes,
    totalBytes: options.totalBytes,
    memoryReserveBytes: PEER.memoryReserveBytes,
  })
}

function workerServices(
  ports: ExecutorPorts,
  { broadcasts, cached, calls, jobs, output, parts, profiles, shuffles, updates }: WorkerParts,
): WorkerServices {
  const { cache } = cached
  return {
    readBlock: (blockId, start, end, holders, signal, onRemote) =>
      isProgramBlock(blockId)
        ? broadcasts.rows.read(blockId, holders, signal)
        : ports.readBlock(blockId, { start, end, onRemote }, holders, signal),
    readSmallBlocks: (blockIds, signal, onRemote) => ports.readSmallBlocks(blockIds, signal, onRemote),
    fetchBuckets: (locations, reduce, signal, maps) => shuffles.fetch(locations, reduce, signal, maps),
    reserveCache: (task, place, key, bytes) => cache.reserve(task, place, key, bytes),
    cachePartition: (task, content) => {
      const job = jobs.get(task.jobId)
      // The partition of a job that has been released would never be dropped.
      if (job === undefined) cached.refuse(content)
      else cached.put(task, { jobId: task.jobId, id: task.input.id, session: job.session }, content)
    },
    sendUpdates: async ({ jobId, input: { id } }, [shuffle, map], bytes) => {
      const job = jobs.get(jobId)
      if (job === undefined) throw new ShoalError('CANCELLED', { what: `a task of ${jobId}` })
      await updates.send(job, { jobId, id, shuffle, map, isCached: true }, bytes)
    },
    usedPartition: (key, damaged) => (damaged ? cache.dropDamaged(key) : cache.touch(key)),
    fetchCached: (key, holders, signal) => cached.fetch(key, holders, signal),
    taskOver: task => {
      cache.release(task)
      // A cancelled task may outlive its job.
      if (jobs.get(task.jobId) === undefined) cached.files.removeOfJob(task.jobId)
    },
    openDrafts: task => parts.openDrafts(task),
    writeOutput: (task, piece) => parts.write(task, piece),
    sendFilePiece: ({ jobId }, piece, signal) =>
      sendFilePiece(ports.deliver, jobs.get(jobId), { jobId, ...piece }, signal),
    onPrinted: (task, lines) => {
      const job = jobs.get(task.jobId)
      if (job !== undefined) output.add(job, task.jobId, task.shownAs ?? task.input.id, lines)
    },
    onCalls: ({ jobId, input }, counts) => calls.add({ jobId, id: input.id, calls: counts }),
    onUncaught: (attempt, text) => {
      const job = attempt && jobs.get(attempt.jobId)
      if (attempt === undefined || job === undefined) {
        ports.log.warn({ from: 'task', jobId: attempt?.jobId }, text)
        return
      }
      const lines = [UNCAUGHT_NOTE, ...text.split('\n')].slice(0, UNCAUGHT_LINES_MAX)
      const errors = lines.map(text => ({ level: 'error' as const, text }))
      output.add(job, attempt.jobId, attempt.id, errors)
    },
    onConsole: text => ports.log.info({ from: 'task' }, text.trimEnd()),
    profiles,
    onWorkerEnd: prefix => cached.onWorkerExit(prefix),
  }
}
