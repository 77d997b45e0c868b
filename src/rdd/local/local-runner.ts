import { crc32 } from 'node:zlib'
import { fromWire, ShoalError, type WireError } from '../../base/errors.ts'
import { destroyed } from '../shared/broadcast.ts'
import { TaskRunner } from '../engine/task-runner.ts'
import {
  partialOf,
  type JobRunner,
  type CacheReport,
  type PartialResult,
  type RunOptions,
} from '../plan/ports/job-runner.ts'
import { partName } from '../plan/detached-job.ts'
import { encodeSinkChunks } from '../plan/inputs/sink-chunks.ts'
import { LocalFiles } from './local-files.ts'
import { MemoryCache } from './memory-cache.ts'
import { MemorySpill } from './memory-spill.ts'
import { setVariables } from './task-variables.ts'
import { checkedRuntimeEnv, type RuntimeEnvOptions } from '../plan/runtime-env.ts'
import type { NodeId, Plan } from '../plan/plan.ts'
import { decodePlan, encodePlan } from '../messages/plan-codec.ts'
import { planStages } from '../plan/planner.ts'
import { decodeValue } from '../shared/shared-codec.ts'
import type { SharedAtRequester } from '../shared/shared-variables.ts'
import type { ShuffleInput, Stage, TaskOutcome, TaskPorts } from '../plan/task.ts'
import type { TableChecker } from '../engine/task-context.ts'
import type { FragmentSource } from '../engine/branch-runner.ts'
import { addProfiles, type StepProfile } from '../plan/schema/step-profile.ts'

export interface LocalRunnerOptions {
  files?: LocalFiles
  /** Environment variables, additional packages and files for tasks. */
  runtimeEnv?: RuntimeEnvOptions
  /** How much a task may hold in hash tables and buffers before it fails with TASK_MEMORY. @default 256 MiB */
  memoryLimitBytes?: number
}

export const MEMORY_LIMIT_BYTES = 256 * 1024 * 1024

/** Beyond this the oldest shuffles are dropped, and computed again when they are needed, as after the loss of a peer. */
const SHUFFLE_BYTES_MAX = 512 * 1024 * 1024

type MapOutput = Extract<TaskOutcome, { type: 'map-output' }>
type Result = Extract<TaskOutcome, { type: 'result' }>

/**
 * The job runner of `createLocal()`: it runs a job in this process, one task at a time, with the same engine as the
 * peers. Closures and plans are serialized and deserialized, so a value that a mesh would refuse fails here too. A
 * result task runs only when its result is asked for.
 */
export class LocalRunner implements JobRunner {
  /** For tests: the number of tasks run, by the label of their root node. */
  readonly tasksRun = new Map<string, number>()
  readonly #engine: TaskRunner
  readonly #files: LocalFiles
  readonly #memoryLimitBytes: number
  readonly #envVars: Readonly<Record<string, string | undefined>>
  readonly #spill = new MemorySpill()
  readonly #cache = new MemoryCache()
  /** Decoded once, as a worker does. */
  readonly #broadcasts = new Map<string, { is: unknown }>()
  /** Finished shuffles by fingerprint. Later jobs reuse them, as they do on a mesh. */
  readonly #shuffles = new Map<string, MapOutput[]>()
  #shuffleBytes = 0
  #variables: SharedAtRequester | undefined
  #jobs = 0

  /** The cache's capacity. Tests may lower it. */
  get cacheBytesMax(): { memory: number; disk: number } {
    return this.#cache.bytesMax
  }

  constructor(
    options: LocalRunnerOptions = {},
    fragmentSource?: FragmentSource,
    tableChecker?: TableChecker,
  ) {
    this.#engine = new TaskRunner({ fragmentSource, tableChecker, isLocal: true })
    this.#files = options.files ?? new LocalFiles()
    this.#envVars = checkedRuntimeEnv(options.runtimeEnv).envVars
    this.#memoryLimitBytes = options.memoryLimitBytes ?? MEMORY_LIMIT_BYTES
  }

  share(variables: SharedAtRequester): void {
    this.#variables = variables
  }

  async *run(given: Plan, options: RunOptions): AsyncGenerator<PartialResult, void, undefined> {
    const plan = decodePlan(encodePlan(given))
    const job = `local/${++this.#jobs}`
    const outputs = new Map<NodeId, MapOutput[]>()
    let lastProfile: StepProfile | undefined
    try {
      for (const stage of this.#missing(plan, outputs)) {
        let profile: StepProfile | undefined
        for (const partition of stage.partitions) {
          options.signal?.throwIfAborted()
          const outcome = await this.#task(job, plan, stage, partition, outputs, options)
          if (outcome.metrics.profile) profile = addProfiles(profile, outcome.metrics.profile)
          if (outcome.type === 'result') yield partialOf(partition, outcome)
        }
        lastProfile = profile ?? lastProfile
        const { sink } = stage
        if (sink.kind === 'shuffle')
          this.#store(plan.nodes[sink.node]!.fingerprint, outputs.get(sink.node) ?? [])
      }
      if (lastProfile !== undefined) options.onProfile?.(lastProfile)
    } finally {
      this.#engine.endJob(job)
    }
  }

  /** Gives the stages that must run, and puts the outputs of earlier jobs that they read into `outputs`. */
  #missing(plan: Plan, outputs: Map<NodeId, MapOutput[]>): Stage[] {
    const read = new Set<NodeId>()
    const missing: Stage[] = []
    for (const stage of planStages(plan).reverse()) {
      if (stage.sink.kind === 'shuffle') {
        const { node } = stage.sink
        const finished = this.#shuffles.get(plan.nodes[node]!.fingerprint)
        if (finished !== undefined) outputs.set(node, finished)
        if (finished !== undefined || !read.has(node)) continue
      }
      missing.unshift(stage)
      for (const node of stage.reads) read.add(node)
    }
    return missing
  }

  #store(fingerprint: string, outputs: MapOutput[]): void {
    if (this.#shuffles.has(fingerprint)) return
    this.#shuffleBytes += sizeOf(outputs)
    for (const [oldest, dropped] of this.#shuffles) {
      if (this.#shuffleBytes <= SHUFFLE_BYTES_MAX) break
      this.#shuffles.delete(oldest)
      this.#shuffleBytes -= sizeOf(dropped)
    }
    this.#shuffles.set(fingerprint, outputs)
  }

  forget(fingerprints: readonly string[]): void {
    this.#cache.forget(fingerprints)
  }

  /** Drops all shuffles, cached partitions, decoded broadcasts and results of setups. */
  release(): void {
    this.forget(this.#cache.fingerprints())
    this.#shuffles.clear()
    this.#shuffleBytes = 0
    this.#broadcasts.clear()
    this.#engine.close()
  }

  async cacheReports(fingerprints: readonly string[]): Promise<CacheReport[]> {
    return fingerprints.flatMap(fingerprint => this.#cache.report(fingerprint) ?? [])
  }

  async #task(
    job: string,
    plan: Plan,
    stage: Stage,
    partition: number,
    outputs: Map<NodeId, MapOutput[]>,
    options: RunOptions,
  ): Promise<MapOutput | Result> {
    const { root, sink } = stage
    const { label } = plan.nodes[root]!
    this.tasksRun.set(label, (this.tasksRun.get(label) ?? 0) + 1)
    const shuffles = stage.reads.map((node): ShuffleInput => ({
      shuffle: plan.nodes[node]!.fingerprint,
      node,
      version: 0,
    }))
    const id = { stage: stage.id, partition, attempt: 0, term: 0 }
    const written: Uint8Array[] = []
    const ports = this.#ports(outputs, written, options)
    using _variables = await setVariables(this.#envVars, options)
    const ended = await this.#engine.runTask(job, plan, { id, root, sink, shuffles, holders: {} }, ports)
    const outcome =
      ended.type === 'map-file'
        ? { ...ended, type: 'map-output' as const, bytes: this.#spill.takeSealed(ended.file) }
        : ended.type === 'result-file'
          ? this.#inMemory(ended)
          : ended
    options.signal?.throwIfAborted()
    switch (outcome.type) {
      case 'failed':
        throw failure(outcome.error, stage.id, partition)
      case 'map-output': {
        if (sink.kind !== 'shuffle')
          throw new ShoalError('INTERNAL', { reason: 'a result task wrote map output' })
        const known = outputs.get(sink.node)
        if (known === undefined) outputs.set(sink.node, [outcome])
        else known.push(outcome)
        const shuffle = `${LOCAL}/${plan.nodes[sink.node]!.fingerprint}`
        if (outcome.updates !== undefined) this.#variables?.mapUpdates(shuffle, partition, outcome.updates)
        return outcome
      }
      case 'result':
        if (plan.action.kind === 'saveText' || plan.action.kind === 'saveBytes')
          this.#stage(plan.action, partition, written)
        return outcome
    }
  }

  /** Appends the updates to the rows, as an executor does. */
  #inMemory({ file, updates, ...rest }: Extract<TaskOutcome, { type: 'result-file' }>): Result {
    const bytes = this.#spill.takeSealed(file)
    if (updates === undefined) return { ...rest, type: 'result', bytes }
    const whole = Buffer.concat([bytes, updates])
    const checksum = crc32(updates, rest.checksum)
    return { ...rest, type: 'result', bytes: whole, checksum, updateBytes: updates.byteLength }
  }

  #ports(outputs: ReadonlyMap<NodeId, MapOutput[]>, written: Uint8Array[], options: RunOptions): TaskPorts {
    return {
      readBlock: (blockId, start, end) => [new Uint8Array(this.#files.block(blockId).subarray(start, end))],
      fetchBuckets: async function* ({ node }, reduce, maps) {
        for (const { bytes, offsets } of outputs.get(node)?.slice(maps?.start, maps?.end) ?? []) {
          const [start = 0, end = 0] = [offsets[reduce], offsets[reduce + 1]]
          if (start < end) yield new Uint8Array(bytes.subarray(start, end))
        }
      },
      cache: this.#cache,
      broadcast: id => this.#broadcast(id),
      sendUpdates: async (source, updates) => this.#variables?.cachedUpdates(source, updates),
      writeOutput: async chunk => void written.push(chunk.slice()),
      cancelled: () => options.signal?.aborted === true,
      memoryLimitBytes: this.#memoryLimitBytes,
      reserveMemory: () => true,
      // Detaches the buffer as workers do, so that a use after free fails here too.
      free({ buffer }) {
        if (buffer instanceof ArrayBuffer) buffer.transfer(0)
      },
      openSpill: () => this.#spill.open(),
    }
  }

  #broadcast(id: string): unknown {
    const source = this.#variables?.broadcast(id)
    if (source === undefined || source === 'destroyed') throw destroyed(id)
    let known = this.#broadcasts.get(id)
    if (known === undefined) this.#broadcasts.set(id, (known = { is: decodeValue(source.bytes) }))
    return known.is
  }

  #stage(
    { path, suffix }: { path: string; suffix?: string },
    partition: number,
    written: Uint8Array[],
  ): void {
    const encoded =
      suffix === undefined
        ? Buffer.concat(written)
        : encodeSinkChunks([{ file: partName(partition, suffix) }, ...written])
    this.#files.stage(path, partition, encoded)
  }
}

const LOCAL = 'local'

function sizeOf(outputs: readonly MapOutput[]): number {
  return outputs.reduce((sum, { bytes }) => sum + bytes.length, 0)
}

/** The executor's part of a failure: where the attempt ran. */
function failure(error: WireError, stage: number, partition: number): ShoalError {
  return fromWire({ ...error, details: { ...error.details, peer: LOCAL, stage, partition, attempt: 0 } })
}
