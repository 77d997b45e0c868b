import { inspect } from 'node:util'
import { ShoalError } from '../../base/errors.ts'
import { compileAnew, type Compile } from '../codec/compile.ts'
import type { Block } from './block.ts'
import { failedLine, type LinePlace } from './text-place.ts'
import type { FunctionRef, Plan, PlanNode } from '../plan/plan.ts'
import { noMetrics, type TaskInput, type TaskMetrics, type TaskPorts } from '../plan/task.ts'
import { invalid } from './branch.ts'
import { resolveFunction } from './builtins.ts'
import type { DecodedPartitions } from './decoded-partitions.ts'
import type { UserFunction } from './loop-spec.ts'
import type { KeptCode } from './kept-code.ts'
import { partitionFunction, type PartitionOf } from './builtins/partition-function.ts'
import type { PipelineContext } from './pipeline.ts'
import type { NoticeBook } from '../shared/notices.ts'
import { recipeName } from './recipe.ts'
import type { StageCode } from './stage-code.ts'
import { TaskMemory } from './memory/task-memory.ts'
import { TaskSpill } from './memory/task-spill.ts'

/** What the runner of a worker gives each of its tasks. */
export interface TaskEnvironment {
  ports: TaskPorts
  /** Keeps what was compiled for the job. */
  code: StageCode
  /** Keeps pipelines without state from job to job. */
  lastingCode: StageCode
  /** The names of compiled functions begin with this. It is unique in the thread for this (job, stage). */
  scope: string
  /** Makes the function of a captured closure, anew with each call. */
  revive: (closure: Uint8Array, compile: Compile) => Function
  /** Gives the thread's code for one way through cached partitions. */
  keptCode: (name: string) => KeptCode
  /** The thread's decoded rows of cached partitions. */
  decoded: DecodedPartitions
  notices: NoticeBook
}

/** What one attempt works with: plan, ports, memory, figures, and the functions of its stage. */
export class TaskContext implements PipelineContext {
  readonly plan: Plan
  readonly input: TaskInput
  readonly ports: TaskPorts
  readonly metrics = noMetrics()
  readonly #environment: TaskEnvironment
  readonly #memory: TaskMemory
  readonly #spill: TaskSpill
  readonly #startedMs = performance.now()
  readonly #startedCpu = process.threadCpuUsage()
  #largestKey: unknown
  /** The text in which a loop threw. */
  #failed: Block | undefined
  #compile: Compile

  constructor(plan: Plan, input: TaskInput, environment: TaskEnvironment) {
    this.plan = plan
    this.input = input
    this.ports = environment.ports
    this.#environment = environment
    this.#compile = compileAnew(environment.scope)
    const { ports, decoded } = environment
    this.#spill = new TaskSpill(() => ports.openSpill('scratch'))
    this.#memory = new TaskMemory(
      ports.memoryLimitBytes,
      totalBytes => decoded.reserve(totalBytes, ports),
      this.#spill,
      bytes => ports.free?.(bytes),
    )
  }

  get partition(): number {
    return this.input.id.partition
  }

  checkCancelled(): void {
    if (!this.ports.cancelled()) return
    const what = `partition ${this.input.id.partition} of stage ${this.input.id.stage}`
    throw new ShoalError('CANCELLED', { what }, `${what} was cancelled`)
  }

  countRead(elements: number): void {
    this.metrics.recordsRead += elements
  }

  failedIn(block: Block): void {
    this.#failed ??= block
  }

  /** Where the attempt failed, if it did so over the lines of a file. */
  async failedLine(): Promise<LinePlace | undefined> {
    // What it fails with is told, wherever it was.
    return this.#failed === undefined ? undefined : await failedLine(this.#failed).catch(() => undefined)
  }

  /** Text that was read was not in the encoding of its file: the job tells its program once. */
  noticeMalformed(path: string, lines: number): void {
    this.#environment.notices.add(path, lines)
  }

  countGroup(values: number, key: unknown): void {
    if (values <= this.metrics.largestGroup) return
    this.metrics.largestGroup = values
    this.#largestKey = key
  }

  holding(operator: string): ReturnType<TaskMemory['holding']> {
    return this.#memory.holding(operator)
  }

  /** The thread's decoded rows of cached partitions. */
  get decoded(): DecodedPartitions {
    return this.#environment.decoded
  }

  /** The files of the attempt, for what it has no memory for. */
  get spill(): TaskSpill {
    return this.#spill
  }

  /**
   * Gives what `make` returned for this key the first time in this (job, stage).
   * @param kept Code of earlier jobs, in which the texts may be compiled already. @default they are compiled anew
   */
  once<T>(key: string, make: (compile: Compile) => T, kept?: KeptCode): T {
    const name = `${this.#environment.scope}:${key}`
    return this.#environment.code.once(name, () => {
      const outer = this.#compile
      this.#compile = kept?.begin(name) ?? compileAnew(name)
      try {
        return make(this.#compile)
      } finally {
        this.#compile = outer
      }
    })
  }

  /** Gives what an earlier stage or job has made of the same recipe, where they may share it. */
  alike<T>(recipe: unknown, make: () => T): T {
    const named = recipeName(this.plan, recipe)
    if (named === undefined) return make()
    const { code, lastingCode } = this.#environment
    return (named.isLasting ? lastingCode : code).once(named.name, make)
  }

  /** Gives the code of earlier jobs that read the same cached partitions in the same way. */
  keptCode(fingerprint: string, way: string): KeptCode {
    return this.#environment.keptCode(`${fingerprint} ${way}`)
  }

  /** Makes a fresh copy of a function: each pipeline has its own. */
  function(ref: FunctionRef): UserFunction {
    const revive = (id: number): UserFunction => {
      const closure = this.plan.closures[id]
      if (closure === undefined) throw invalid(`there is no closure ${id}`)
      return this.#environment.revive(closure, this.#compile) as UserFunction
    }
    return resolveFunction(ref, revive, this.#compile)
  }

  /** Gives the function that finds the partition of a key. Null for hash partitioning, which loops have inlined. */
  partitionOf({ by, fingerprint }: Extract<PlanNode, { op: 'shuffle' }>): PartitionOf | null {
    if (by.kind === 'hash') return null
    return this.once(`partitioner ${fingerprint}`, () => partitionFunction(by, ref => this.function(ref)))
  }

  finishedMetrics(bytesWritten: number, recordsWritten: number): TaskMetrics {
    this.metrics.bytesWritten += bytesWritten
    this.metrics.recordsWritten ??= recordsWritten
    const { user, system } = process.threadCpuUsage(this.#startedCpu)
    this.metrics.cpuMs = (user + system) / 1_000
    if (this.metrics.largestGroup > 0) this.metrics.largestKey = shownKey(this.#largestKey)
    this.metrics.durationMs = performance.now() - this.#startedMs
    this.metrics.spilledBytes = this.#spill.bytes
    this.metrics.spilledRecords = this.#spill.records
    this.metrics.peakBytes = this.#memory.peakBytes
    return this.metrics
  }

  /** Gives back the memory and disk of an attempt that is over. */
  close(): void {
    this.#spill.closeAll()
    this.#environment.decoded.reserve(0, this.ports)
  }
}

/** So much of a key is shown: enough to know it by. */
const KEY_CHARS_MAX = 80

function shownKey(key: unknown): string {
  const text = typeof key === 'string' ? key : inspect(key, { depth: 1, breakLength: Infinity })
  return text.length <= KEY_CHARS_MAX ? text : `${text.slice(0, KEY_CHARS_MAX)}…`
}
