import { inspect } from 'node:util'
import { invariant, ShoalError, type WireError } from '../../base/errors.ts'
import { truncate } from '../../base/printable.ts'
import type { Block } from '../task/blocks/block.ts'
import { failedLine, type LineLocation } from '../task/blocks/line-location.ts'
import type { Plan } from '../plan/plan.ts'
import type { TableCheck } from '../plan/result-rules.ts'
import { noMetrics, type TaskInput, type TaskMetrics, type TaskPorts } from '../plan/task.ts'
import type { AccumulatorShares } from './accumulator-shares.ts'
import type { PipelineContext } from './pipeline.ts'
import { userError } from './task-error.ts'
import type { FileSourceNode } from '../plan/inputs/tolerant-sources.ts'
import { emptyReport, RangeDrops, type DropReport } from '../shared/drop-report.ts'
import type { EncodingWarnings, TaskWarnings } from '../shared/task-warnings.ts'
import { awaitMemory } from '../task/borrowed-memory.ts'
import { TaskCalls, type CallTallies } from '../task/task-calls.ts'
import { TaskMemory } from '../task/task-memory.ts'
import { TaskSpill } from '../task/task-spill.ts'

/** SQL implements it, so the engine depends on no table format. */
export type TableChecker = (table: string, task: TaskContext, signal: AbortSignal) => TableCheck

/** What the `TaskRunner` provides to each task. */
export interface TaskEnvironment {
  ports: TaskPorts
  notices: EncodingWarnings
  warnings: TaskWarnings
  drops: DropReport[]
  tallies: CallTallies
  shares: AccumulatorShares
  reports: Map<string, unknown>
  tableChecker?: TableChecker | undefined
}

/**
 * The state of one attempt, through which sources and pipelines reach its plan, ports, memory and metrics. `TaskRunner`
 * creates it and always closes it, which releases the attempt's memory and spill files.
 */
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
  #calls: TaskCalls | undefined
  /** The text in which a loop threw. */
  #failed: Block | undefined

  constructor(plan: Plan, input: TaskInput, environment: TaskEnvironment) {
    this.plan = plan
    this.input = input
    this.ports = environment.ports
    this.#environment = environment
    const { ports } = environment
    this.#spill = new TaskSpill(() => ports.openSpill('scratch'))
    this.#memory = new TaskMemory(
      ports.memoryLimitBytes,
      totalBytes => ports.reserveMemory(totalBytes),
      this.#spill,
      bytes => ports.free?.(bytes),
      totalBytes => awaitMemory(ports, totalBytes, () => this.checkCancelled()),
    )
  }

  get partition(): number {
    return this.input.id.partition
  }

  get shares(): AccumulatorShares {
    return this.#environment.shares
  }

  /** Values that reach the requester with the attempt's accumulator updates, by id. */
  get reports(): Map<string, unknown> {
    return this.#environment.reports
  }

  get calls(): TaskCalls {
    return (this.#calls ??= new TaskCalls(this.plan, this.input, this.ports, this.#environment.tallies))
  }

  /** The field of an outcome with the counts of the attempt's calls, if it has an operator that makes any. */
  get callTotals(): Pick<TaskMetrics, 'calls'> {
    return this.#calls === undefined ? {} : { calls: this.#calls.totals }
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
  async failedLine(): Promise<LineLocation | undefined> {
    // A failure to locate the line must not hide the task's error.
    return this.#failed === undefined ? undefined : await failedLine(this.#failed).catch(() => undefined)
  }

  /** Records lines that are invalid in their file's encoding. The program gets one warning for the job. */
  noticeMalformed(path: string, lines: number): void {
    this.#environment.notices.add(path, lines)
  }

  /** Records a warning. The program receives one for each topic when the job ends. */
  warn(topic: string, text: string): void {
    this.#environment.warnings.add(topic, text)
  }

  reportOf(thrown: unknown): WireError {
    return userError(thrown, this.input, this.plan)
  }

  tableCheck(table: string, signal: AbortSignal): TableCheck {
    const { tableChecker } = this.#environment
    invariant(tableChecker !== undefined, 'a task runner that writes tables can check their rows')
    return tableChecker(table, this, signal)
  }

  /**
   * Starts the report of dropped rows for a partition, and returns a factory of counters. Undefined unless the source
   * tolerates faults.
   */
  dropsOf(
    { fingerprint, tolerance }: FileSourceNode,
    partition: number,
  ): ((rangeIndex: number, path: string) => RangeDrops) | undefined {
    if (tolerance === undefined) return undefined
    const report = emptyReport(fingerprint, partition)
    this.#environment.drops.push(report)
    return (rangeIndex, path) => new RangeDrops(report, tolerance, rangeIndex, path)
  }

  countGroup(values: number, key: unknown): void {
    if (values <= this.metrics.largestGroup) return
    this.metrics.largestGroup = values
    this.#largestKey = key
  }

  reservation(operator: string): ReturnType<TaskMemory['reservation']> {
    return this.#memory.reservation(operator)
  }

  get spill(): TaskSpill {
    return this.#spill
  }

  finishedMetrics(bytesWritten: number, recordsWritten: number): TaskMetrics {
    this.metrics.bytesWritten += bytesWritten
    this.metrics.recordsWritten ??= recordsWritten
    const { user, system } = process.threadCpuUsage(this.#startedCpu)
    this.metrics.cpuMs = (user + system) / 1_000
    if (this.metrics.largestGroup > 0) this.metrics.largestKey = shownKey(this.#largestKey)
    this.metrics.durationMs = performance.now() - this.#startedMs
    this.metrics.spilledBytes = this.#spill.bytes + (this.metrics.profile?.spilledBytes ?? 0)
    this.metrics.spilledRecords = this.#spill.records
    this.metrics.peakBytes = this.#memory.peakBytes
    return Object.assign(this.metrics, this.callTotals)
  }

  /** Releases the attempt's memory and spill files. */
  close(): void {
    this.#calls?.close()
    this.#spill.closeAll()
    this.ports.reserveMemory(0)
  }
}

/** Keys in metrics are truncated to this length. */
const KEY_CHARS_MAX = 80

function shownKey(key: unknown): string {
  const text = typeof key === 'string' ? key : inspect(key, { depth: 1, breakLength: Infinity })
  return truncate(text, KEY_CHARS_MAX)
}
