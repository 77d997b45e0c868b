import { setImmediate } from 'node:timers/promises'
import { isMainThread, type Transferable } from 'node:worker_threads'
import { inspectTemporalValues } from '../../../base/values/temporal.ts'
import { fromWire, invariant, ShoalError, toWire, unpack } from '../../../base/index.ts'
import { readBlockFile, type DraftPlace } from '../../../dht/worker.ts'
import {
  corruptPartition,
  decodeValue,
  destroyed,
  failedOutcome,
  isProgramBlock,
  partitionInputs,
  TaskRunner,
  usePackagesOf,
  type CacheKey,
  type Plan,
  type TaskInput,
  type TaskOutcome,
  type TaskPorts,
} from '../../../rdd/worker.ts'
import { BlockReadAhead } from './storage/block-read-ahead.ts'
import { checkTimeZone, enterEnvironment, restoreWorkingDirectory } from './environment.ts'
import { readCacheFile } from './storage/cache-files.ts'
import { CallFile } from './call-file.ts'
import { readBuckets } from './storage/bucket-reader.ts'
import { WorkerCache } from './storage/worker-cache.ts'
import { processPort } from './process-port.ts'
import { OutputCredit } from './storage/output-credit.ts'
import { PartWriter } from './storage/part-writer.ts'
import { peerFilesOf } from './storage/peer-files.ts'
import { residentBytes } from './resident-bytes.ts'
import { SpillFiles } from './storage/spill-files.ts'
import { UncaughtErrors } from './uncaught-errors.ts'
import { onNativeAddon } from './profiling/native-addons.ts'
import { StageSampler } from './profiling/stage-sampler.ts'
import { StreamInbox } from './stream-inbox.ts'
import { TaskConsole } from './task-console.ts'
import { TaskProfiler } from './profiling/task-profiler.ts'
import { isStopped, mayBegin, outputCounts } from './worker-cells.ts'
import { threadPort } from './worker-port.ts'
import {
  bytesOfChunk,
  callFileOf,
  jobDirectoryOf,
  outputFileOf,
  OUTPUT_CREDIT_BYTES,
  type FromWorker,
  type ToWorker,
} from './worker-protocol.ts'
import { fragmentSource, tableChecker } from '../../../sql/worker.ts'

/** How long a task may take to end after an uncaught error. */
const UNCAUGHT_GRACE_MS = 200
/** Larger results wait for their requester in a file, so that the peer's memory does not grow with them. */
const RESULT_FILE_BYTES_MIN = 2 ** 20

/**
 * The entry point of a worker process or thread, which runs the tasks of its peer's `WorkerHandle` one at a time. It
 * reads local blocks directly from disk, and everything else through the port to its peer. It has no mesh connection
 * and no durable state, so it may be killed at any time.
 */
const port = isMainThread ? await processPort() : threadPort()
const { settings, cells, memory, filePrefix } = port
usePackagesOf(settings.packages)
inspectTemporalValues()
const disk = { prefix: filePrefix, reserveBytes: settings.diskReserveBytes, peer: settings.self }
const peerFiles = peerFilesOf(settings, filePrefix)
const spills = new SpillFiles({ ...disk, directory: settings.spillDirectory })
const runner = new TaskRunner({ fragmentSource, tableChecker })
/** Decoded lazily, because the tasks that came with a plan may be recalled. */
const plans = new Map<string, { bytes: Uint8Array } | { plan: Plan }>()
/** Decoded when a task first reads them. */
const broadcasts = new Map<string, { bytes: Uint8Array } | { value: unknown }>()
const taskConsole = new TaskConsole({
  post: lines => post({ type: 'printed', lines }),
  counts: outputCounts(cells),
  nowMs: () => performance.now(),
})
taskConsole.install()
const cache = new WorkerCache({
  self: settings.self,
  copiedBytesMax: port.copiedBytesMax,
  post,
  fetch: fetchCached,
})
const cacheFiles = new SpillFiles({ ...disk, directory: settings.cacheDirectory })
const callFile = new CallFile(callFileOf(settings.cacheDirectory, filePrefix))
let filesMade = 0
/** Pending cache reservations, by request number. */
const reservations = new Map<number, (granted: boolean) => void>()
let asked = 0
const inbox = new StreamInbox({
  onConsumed: (stream, bytes) => post({ type: 'credit', stream, bytes }),
  onClosed: stream => post({ type: 'close-stream', stream }),
})
/** The running or last task. `number` is its position in its batch. */
let running = { batch: 0, number: 0, jobId: '', input: undefined as TaskInput | undefined }
/** Created when the running task first reads through the peer. */
let readAhead: BlockReadAhead | undefined
const output = new OutputCredit(OUTPUT_CREDIT_BYTES)
/** Created when the running task first saves output. */
let part: PartWriter | undefined
let onDraftsOpened: ((place: DraftPlace | undefined) => void) | undefined
/** The running task's first uncaught error. */
let uncaught: { error: unknown } | undefined
let isRetiring = false
const uncaughtErrors = new UncaughtErrors({
  onLate: (attempt, text) => post({ type: 'uncaught', attempt, text }),
  onUntrusted: retire,
  nowMs: () => performance.now(),
})
uncaughtErrors.install()
const profiler = new TaskProfiler(post)
/** The session of the running task, if it is profiled. */
let profiledSession: string | undefined
const sampler = new StageSampler(port.recorder)
// The profiler's signal makes a blocking system call fail with EINTR, which an addon may not retry.
onNativeAddon(() => sampler.stop())
/** A worker inherits its peer's environment. A program's own variables are set later, and so do not count. */
const maySample = !/^(?:1|true|yes|on)$/i.test(process.env['SHOAL_NO_SAMPLING'] ?? '')

function post(message: FromWorker, transfer: Transferable[] = []): void {
  port.post(message, transfer)
}

const ports: TaskPorts = {
  readBlock,
  async *fetchBuckets({ shuffle, node }, reduce, maps) {
    const stream = inbox.open()
    post({ type: 'fetch-buckets', stream, node, reduce, ...(maps && { maps }) })
    yield* readBuckets(inbox.read(stream), { shuffle, peer: settings.self })
  },
  cache: {
    read: (key, holders) => cache.read(key, holders),
    async reserve(place, key, bytes) {
      const request = asked++
      const answer = new Promise<boolean>(resolve => {
        reservations.set(request, resolve)
      })
      post({ type: 'reserve-cache', request, place, key, bytes })
      return await answer
    },
    put: content => cache.put(content),
    openFile: () => cacheFiles.open(`${filePrefix}${filesMade++}.rows`),
    readFile({ file, fileBytes }) {
      const rows = readCacheFile(file, fileBytes)
      if (rows === undefined) throw corruptPartition('its file is gone')
      return rows
    },
  },
  writeOutput: (chunk, isNamed = false) => (part ??= openPart(isNamed)).write(chunk),
  async sendFilePiece(piece) {
    const stream = inbox.open()
    post({ type: 'file-piece', stream, ...piece })
    await Array.fromAsync(inbox.read(stream))
  },
  async sendUpdates(source, bytes) {
    const stream = inbox.open()
    post({ type: 'updates', stream, source, bytes })
    await Array.fromAsync(inbox.read(stream))
  },
  broadcast(id) {
    const known = broadcasts.get(id)
    // Sent before the task began: it can only have been destroyed since.
    if (known === undefined) throw destroyed(id)
    if ('value' in known) return known.value
    const value = decodeValue(known.bytes)
    broadcasts.set(id, { value })
    return value
  },
  reportCalls: counts => post({ type: 'calls', counts }),
  cancelled() {
    taskConsole.tick()
    memory.trim?.()
    profiler.follow(profiledSession)
    port.recorder.tick?.()
    return uncaught !== undefined || isStopped(cells, running.batch, running.number)
  },
  recordCalls: record => callFile.write(record),
  memoryLimitBytes: settings.memoryLimitBytes,
  reserveMemory: (totalBytes, isNeeded) => memory.resize(totalBytes, isNeeded),
  free({ buffer }) {
    if (buffer instanceof ArrayBuffer) buffer.transfer(0)
  },
  openSpill: kind => spills.open(kind === 'kept' ? outputFileName() : undefined),
  fileBytesMin: port.fileBytesMin,
  resultFileBytesMin: RESULT_FILE_BYTES_MIN,
  native: {
    peer: settings.self,
    ...peerFiles,
    jobDirectory: () => jobDirectoryOf(settings.cacheDirectory, running.jobId),
    workers: settings.workers,
    tasksBytes: settings.tasksBytes,
  },
}

function openPart(isNamed: boolean): PartWriter {
  const { task } = output
  return new PartWriter({
    isNamed,
    reserveBytes: settings.diskReserveBytes,
    openDrafts: () =>
      new Promise(resolve => {
        onDraftsOpened = resolve
        post({ type: 'open-drafts', task })
      }),
    async send(chunk) {
      await output.take(bytesOfChunk(chunk))
      if (chunk instanceof Uint8Array) {
        const message = { type: 'output', task, bytes: chunk } as const
        post(message, transferable(message))
      } else post({ type: 'drafted', task, piece: chunk })
    },
  })
}

function outputFileName(): string {
  const { jobId, input } = running
  invariant(input !== undefined, 'only a running task writes outputs')
  return outputFileOf({ jobId, input })
}

async function* fetchCached(key: CacheKey, holders: readonly string[]): AsyncGenerator<Uint8Array> {
  const stream = inbox.open()
  post({ type: 'fetch-cached', stream, key, holders })
  for await (const { bytes } of inbox.read(stream)) yield bytes
}

/** Reads from the local disk, and on an error resumes at the same offset from another holder. */
async function* readBlock(
  blockId: string,
  start: number,
  end: number,
  holders: string[],
): AsyncGenerator<Uint8Array> {
  let at = start
  let elsewhere = holders
  // A task with many blocks receives no holder lists.
  const mayBeHere = holders.length === 0 || holders.includes(settings.self)
  if (mayBeHere && !isProgramBlock(blockId) && readAhead?.has(blockId) !== true) {
    try {
      const path = peerFiles.blocks.pathOf(blockId)
      for (const chunk of readBlockFile(path, { start, end, block: blockId, peer: settings.self })) {
        // The reader may free it.
        const { byteLength } = chunk
        yield chunk
        at += byteLength
      }
      return
    } catch (error) {
      if (!(error instanceof ShoalError)) throw error
      // A block in a pack file has no file of its own, so this worker's peer reads it.
      if (error.code !== 'NOT_FOUND') elsewhere = holders.filter(holder => holder !== settings.self)
    }
  }
  if (at === start && !isProgramBlock(blockId)) {
    readAhead ??= new BlockReadAhead(plannedBlocks(), fetchSmall)
    const bytes = await readAhead.read(blockId, start, end)
    if (bytes !== undefined) return yield bytes
  }
  const stream = inbox.open()
  post({ type: 'read-block', stream, blockId, start: at, end, holders: elsewhere })
  for await (const { bytes } of inbox.read(stream)) yield bytes
}

/** The blocks that the running task reads, in order. */
function plannedBlocks(): string[] {
  const { jobId, input } = running
  const known = plans.get(jobId)
  if (input === undefined || known === undefined || !('plan' in known)) return []
  return partitionInputs(known.plan, input.root, input.id.partition).blocks
}

async function fetchSmall(blockIds: string[]): Promise<(Uint8Array | null)[]> {
  const stream = inbox.open()
  post({ type: 'read-small', stream, blockIds })
  let blocks: (Uint8Array | null)[] = []
  for await (const { bytes } of inbox.read(stream)) blocks = unpack(bytes) as (Uint8Array | null)[]
  return blocks
}

async function runAll({ jobId, plan, inputs, batch }: Extract<ToWorker, { type: 'run' }>): Promise<void> {
  if (plan !== undefined) plans.set(jobId, { bytes: plan })
  for (const [index, input] of inputs.entries()) {
    if (isRetiring || !mayBegin(cells, batch, index + 1)) return
    running = { batch, number: index + 1, jobId, input }
    await run(jobId, input)
  }
}

async function planOf(jobId: string): Promise<Plan> {
  const known = plans.get(jobId)
  if (known === undefined) throw new ShoalError('PLAN_INVALID', { reason: 'the worker was given no plan' })
  if ('plan' in known) return known.plan
  // The peer has validated the plan. The schemas would be a third of all that a worker loads.
  const plan = unpack(known.bytes) as Plan
  plans.set(jobId, { plan })
  return plan
}

async function run(jobId: string, input: TaskInput): Promise<void> {
  output.begin()
  try {
    const plan = await planOf(jobId)
    profiledSession = plan.profiledSession
    profiler.follow(profiledSession)
    const isSampled = maySample && plan.closures.length > 0
    sampler.beginTask(isSampled ? `${jobId} ${input.id.stage}` : undefined)
    taskConsole.begin()
    if (plan.closures.length > 0) checkTimeZone()
    const outcome = await compute(jobId, plan, input)
    const inFlight = callFile.take()
    const samples = await sampler.take()
    if (samples !== undefined && 'metrics' in outcome) outcome.metrics.samples = samples
    if (outcome.type !== 'failed') {
      await part?.end()
      await output.drained()
    }
    taskConsole.end()
    post({ type: 'ended', outcome, ...(inFlight && { inFlight }) }, transferable(outcome))
  } catch (error) {
    taskConsole.end()
    post({ type: 'ended', outcome: { type: 'failed', error: toWire(error) } })
  } finally {
    sampler.endTask()
    part?.close()
    part = undefined
    inbox.closeAll()
    readAhead = undefined
    restoreWorkingDirectory()
  }
}

/** Runs a task. An uncaught error of its functions fails it like a thrown one. */
async function compute(jobId: string, plan: Plan, input: TaskInput): Promise<TaskOutcome> {
  const hung = Promise.withResolvers<undefined>()
  let timer: NodeJS.Timeout | undefined
  uncaught = undefined
  const onUncaught = (error: unknown): void => {
    uncaught ??= { error }
    inbox.closeAll()
    timer ??= setTimeout(() => hung.resolve(undefined), UNCAUGHT_GRACE_MS)
  }
  const computed = uncaughtErrors.run({ jobId, id: input.id }, onUncaught, async () => {
    const outcome = await runner.runTask(jobId, plan, input, ports)
    // Unhandled rejections are reported after the microtasks. This also lets the peer's messages in between tasks.
    await setImmediate()
    return outcome
  })
  const outcome = await Promise.race([computed, hung.promise])
  clearTimeout(timer)
  // The task may hang forever.
  if (outcome === undefined) retire()
  const failure = uncaught as { error: unknown } | undefined
  return outcome === undefined || failure !== undefined ? failedOutcome(failure?.error, input) : outcome
}

/** Stops starting tasks. The peer kills this worker, and replaces it on demand. */
function retire(): void {
  if (isRetiring) return
  isRetiring = true
  post({ type: 'retiring' })
}

function transferable(outcome: { type: string; bytes?: Uint8Array }): Transferable[] {
  const buffer = outcome.bytes?.buffer
  return buffer instanceof ArrayBuffer && buffer.byteLength === outcome.bytes?.byteLength ? [buffer] : []
}

port.listen(message => {
  switch (message.type) {
    case 'run':
      void runAll(message)
      break
    case 'environment':
      enterEnvironment(message.environment)
      usePackagesOf(settings.packages, message.environment.root)
      break
    case 'forget-job':
      plans.delete(message.jobId)
      runner.endJob(message.jobId)
      break
    case 'cached':
      cache.share(message.key, message.at)
      break
    case 'uncached':
      cache.unshare(message.key)
      break
    case 'cache-reserved':
      reservations.get(message.request)?.(message.granted)
      reservations.delete(message.request)
      break
    case 'broadcast':
      broadcasts.set(message.id, { bytes: message.bytes })
      break
    case 'stop-profile':
      profiler.stop()
      break
    case 'forget-copies':
      cache.forgetCopies()
      break
    case 'forget-broadcasts':
      for (const id of message.ids) broadcasts.delete(id)
      break
    case 'chunk':
      inbox.push(message.stream, message)
      break
    case 'end':
      inbox.end(message.stream)
      break
    case 'error':
      inbox.fail(message.stream, fromWire(message.error))
      break
    case 'drafts-opened':
      if (message.task === output.task) onDraftsOpened?.(message.place ?? undefined)
      break
    case 'output-taken':
      output.taken(
        message.task,
        message.bytes,
        message.error === undefined ? undefined : fromWire(message.error),
      )
      break
  }
})

post({ type: 'ready', residentBytes: residentBytes() })
