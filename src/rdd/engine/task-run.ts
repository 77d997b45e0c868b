import { crc32 } from 'node:zlib'
import { decodeRows, narrower, rowSelection, type FieldSelection } from '../../rows/index.ts'
import { partName } from '../plan/detached-job.ts'
import { encodeSinkChunks } from '../plan/inputs/sink-chunks.ts'
import type { FunctionRef, NodeId, PlanNode } from '../plan/plan.ts'
import type { SpillFile, TaskOutcome } from '../plan/task.ts'
import { AggregationTable } from './tables/aggregation-table.ts'
import { BranchRunner, type Destination, type FragmentSource } from './branch-runner.ts'
import { branchOf, invalid, isBuiltin, nodeOf, operatorName, type Branch } from './branch.ts'
import { mapSideSink } from './sinks/combine-sinks.ts'
import type { SinkCode } from './loop-spec.ts'
import { FlushPolicy } from './tables/flush-policy.ts'
import { ShuffleWriter } from './tables/shuffle-writer.ts'
import type { ResolvedStep } from './pipeline.ts'
import { ResultRows } from './result-rows.ts'
import {
  bucketSink,
  countSink,
  cutText,
  foldSink,
  takeSink,
  bytesSink,
  textSink,
  type BucketState,
  type CountState,
  type FoldState,
  type TakeState,
  type TextState,
} from './sinks/sinks.ts'
import { occurrenceSink, type TableState } from './sinks/table-sinks.ts'
import type { StageFunctions } from './stage-functions.ts'
import type { StreamFunction } from '../task/stream-step.ts'
import { isPromise } from '../../rows/values/awaited.ts'
import { TextBuffer } from '../io/formats/text-buffer.ts'
import type { TaskContext } from './task-context.ts'
import { FOR_EACH } from './calls/tracked-functions.ts'
import { ConcurrentCalls } from './calls/concurrent-calls.ts'

/**
 * Runs one attempt for `TaskRunner`. It chooses the sink that the stage needs (a shuffle writer or the plan's action),
 * has `BranchRunner` feed it the partition's elements, and returns the map output or result with its checksum.
 */
export class TaskRun {
  readonly #task: TaskContext
  readonly #functions: StageFunctions
  readonly #runner: BranchRunner

  constructor(task: TaskContext, functions: StageFunctions, fragmentSource: FragmentSource | undefined) {
    this.#task = task
    this.#functions = functions
    this.#runner = new BranchRunner(task, functions, fragmentSource)
  }

  async run(): Promise<TaskOutcome> {
    const { root, sink, id } = this.#task.input
    const branch = branchOf(this.#task.plan, root, id.partition)
    return sink.kind === 'shuffle' ? this.#mapOutput(branch, sink.node) : this.#result(branch)
  }

  async #result(branch: Branch): Promise<TaskOutcome> {
    const { ports } = this.#task
    const openOutput = (): SpillFile => ports.openSpill('kept')
    const result = new ResultRows(this.#task.reservation('the result'), openOutput, ports.resultFileBytesMin)
    try {
      await this.#resultRows(branch, result)
      const { rows, sizeBytes, checksum, content } = result.finish()
      const metrics = this.#task.finishedMetrics(sizeBytes, rows)
      return 'bytes' in content
        ? { type: 'result', bytes: content.bytes, rows, checksum, metrics }
        : { type: 'result-file', file: content.file, sizeBytes, rows, checksum, metrics }
    } finally {
      result.discard()
    }
  }

  /** Applies the plan's action to the partition. */
  async #resultRows(branch: Branch, result: ResultRows): Promise<void> {
    const { action } = this.#task.plan
    const { encoder } = result
    const name = action.kind
    switch (action.kind) {
      case 'collect':
        return this.#runner.encode(branch, name, result)
      case 'count': {
        const state: CountState = { count: 0 }
        await this.#runner.drive(branch, { name, sink: () => countSink, state })
        return encoder.append(state.count)
      }
      case 'reduce': {
        const { started, value } = await this.#fold(branch, action.fn, { value: undefined, started: false })
        if (started) encoder.append(value)
        return
      }
      case 'fold': {
        const { value } = await this.#fold(branch, action.fn, {
          value: decodeRows(action.zero)[0],
          started: true,
        })
        return encoder.append(value)
      }
      case 'take':
        return this.#take(branch, action.count, result)
      case 'forEach':
        return this.#forEach(branch, action.fn)
      case 'partition':
        if (isBuiltin(action.fn, 'countValues')) return encoder.append(await this.#occurrences(branch))
        return this.#runner.encode(branch, name, result, {
          signature: action,
          lastStep: () => this.#wholePartition(action.fn),
        })
      case 'saveText':
        return encoder.append(await this.#save(branch, 'saveText', textSink))
      case 'saveBytes':
        return encoder.append(await this.#save(branch, 'saveBytes', bytesSink))
    }
  }

  async #fold(branch: Branch, fn: FunctionRef, state: FoldState): Promise<FoldState> {
    const sink = (): SinkCode => foldSink(this.#functions.resolve(fn), this.#task.plan.action.kind)
    const signature = [this.#task.plan.action.kind, fn]
    await this.#runner.drive(branch, { name: 'fold', sink, signature, state })
    return state
  }

  /** Counts how often each element occurs. A table at the end of the loop does that faster than the builtin. */
  async #occurrences(branch: Branch): Promise<[element: unknown, count: unknown][]> {
    const name = 'countByValue'
    const table = new AggregationTable(this.#task.reservation(name), { freezes: false })
    const state: TableState = { table, spilling: null }
    await this.#runner.drive(branch, { name, sink: () => occurrenceSink, state, holds: 'rows' })
    return table.keys.map((key, i) => [key, table.values[i]])
  }

  /** Calls a function with each element, and awaits any promises that it returns. */
  async #forEach(branch: Branch, ref: FunctionRef): Promise<void> {
    const lastStep = (): ResolvedStep => {
      const each = this.#functions.resolve(ref, FOR_EACH) as (element: unknown) => unknown
      const fn: StreamFunction = async function* (chunks, _partition, signal) {
        const calls = new ConcurrentCalls()
        for await (const elements of chunks) await calls.each(each, elements, signal)
        await calls.end()
        yield []
      }
      return { op: 'stream', fn, operator: 'forEach' }
    }
    const state: CountState = { count: 0 }
    await this.#runner.drive(branch, {
      name: 'forEach',
      signature: ['forEach', ref],
      sink: () => countSink,
      state,
      lastStep,
    })
  }

  async #take(branch: Branch, count: number, result: ResultRows): Promise<void> {
    const { encoder } = result
    const hooks = this.#runner.encoderHooks(branch, result)
    const state: TakeState = { encoder, count }
    if (count > 0)
      await this.#runner.drive(branch, { name: 'take', sink: () => takeSink, state, hooks, holds: 'rows' })
  }

  /** Makes a step whose one row is what the function returns for the whole partition. */
  #wholePartition(ref: FunctionRef): ResolvedStep {
    const fn = this.#functions.resolve(ref, { takes: 'partition' }) as (
      rows: unknown,
      partition: unknown,
    ) => unknown
    const asOneRow = (rows: unknown, partition: unknown): unknown => {
      const row = fn(rows, partition)
      return isPromise(row) ? row.then(one => [one]) : [row]
    }
    return { op: 'mapPartitions', fn: asOneRow, operator: 'the action' }
  }

  /** Saves the partition as a part file, or as named files. Returns the row that names the part. */
  async #save(branch: Branch, name: string, sink: SinkCode): Promise<unknown> {
    const state: TextState = { text: '', chunks: [], encoded: new TextBuffer(), bytes: 0, lines: 0 }
    const slice = (): Promise<void> | undefined =>
      state.chunks.length === 0 ? undefined : this.#write(state)
    const lines = async (bytes: Uint8Array): Promise<void> => {
      state.bytes += bytes.length
      await this.#task.ports.writeOutput(bytes)
    }
    const destination = { name, sink: () => sink, state, hooks: { slice } }
    await this.#runner.drive(branch, sink === textSink ? { ...destination, lines } : destination)
    cutText(state, state.text)
    await this.#write(state)
    this.#task.metrics.bytesWritten += state.bytes
    this.#task.metrics.recordsWritten ??= state.lines
    return { file: partName(this.#task.partition, ''), bytes: state.bytes }
  }

  async #write(state: TextState): Promise<void> {
    const { chunks } = state
    state.chunks = []
    const { plan, ports } = this.#task
    if (plan.action.kind === 'saveBytes' && plan.action.isNamed === true) {
      if (chunks.length > 0) await ports.writeOutput(encodeSinkChunks(chunks), true)
      return
    }
    for (const chunk of chunks) {
      if (!(chunk instanceof Uint8Array)) throw invalid('a part file is made of bytes')
      await ports.writeOutput(chunk)
    }
    state.encoded.clear()
  }

  async #mapOutput(branch: Branch, shuffle: NodeId): Promise<TaskOutcome> {
    const node = nodeOf(this.#task.plan, shuffle)
    if (node.op !== 'shuffle') throw invalid(`node ${shuffle} (${node.label}) is not a shuffle`)
    const operator = operatorName(node)
    const name = `shuffle ${shuffle}`
    const { partitions } = node.by
    const partitionOf = this.#functions.partitionOf(node)
    const openOutput = (): SpillFile => this.#task.ports.openSpill('kept')
    const output = new ShuffleWriter(partitions, partitionOf, this.#task.reservation(operator), openOutput)
    const combine = mapSideSink(node.combine, operator, ref => this.#functions.resolve(ref))
    const selection = rowSelection(node.pruning)
    const signature = ['shuffle', operator, node.by, node.combine, selection]
    const lastStep = selection && ((): ResolvedStep => narrowingStep(selection, operator))
    if (combine === null) {
      const sink = (): SinkCode => bucketSink(partitions, partitionOf, operator)
      const block = this.#runner.blockHook(
        branch,
        () => output.flush(),
        () => output.measure(),
      )
      const state: BucketState = { output }
      await this.#runner.drive(branch, {
        name,
        sink,
        signature,
        lastStep,
        state,
        hooks: { block },
        holds: 'rows',
      })
    } else {
      // The values of an aggregation go only to the user's functions, and need not be serializable.
      const holds = node.combine.kind === 'reduce' ? 'rows' : 'keys'
      await this.#combined(branch, { name, sink: combine, signature, lastStep, holds }, output, node)
    }
    const { content, sizeBytes, offsets, checksum: ofBytes } = output.finish(this.#task.ports.fileBytesMin)
    // Another attempt may put the same bytes in other buckets.
    const checksum = this.#task.plan.former?.checksumsOnlyBytes
      ? ofBytes
      : crc32(new Float64Array(offsets), ofBytes)
    const metrics = this.#task.finishedMetrics(sizeBytes, output.rows)
    return 'bytes' in content
      ? { type: 'map-output', bytes: content.bytes, offsets, checksum, metrics }
      : { type: 'map-file', file: content.file, sizeBytes, offsets, checksum, metrics }
  }

  /**
   * Combines pairs in a table, and writes the table out when it is full. The reduce side merges the values of a key
   * that was written twice.
   */
  async #combined(
    branch: Branch,
    destination: Pick<Destination<TableState>, 'name' | 'sink' | 'signature' | 'lastStep' | 'holds'>,
    output: ShuffleWriter,
    node: PlanNode,
  ): Promise<void> {
    const reservation = this.#task.reservation(operatorName(node))
    const flushes = new FlushPolicy(node.pruning?.flushesEarly === true)
    const table = new AggregationTable(reservation, { freezes: false })
    const slice = (isMidSlice: boolean): undefined =>
      flushes.flushIfDue(table, reservation, output, isMidSlice)
    await this.#runner.drive(branch, { ...destination, state: { table, spilling: null }, hooks: { slice } })
    output.takeLast(table)
  }
}

/** Narrows the value of each pair. Other elements pass, so that the sink reports them. */
function narrowingStep(selection: FieldSelection, operator: string): ResolvedStep {
  const narrow = narrower(selection, operator)
  const fn = (pair: unknown): unknown => (Array.isArray(pair) ? [pair[0], narrow(pair[1])] : pair)
  return { op: 'map', fn, operator }
}
