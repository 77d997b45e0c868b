import { generateFunction } from '../../rows/codec/generated-function.ts'
import {
  syncBlocksOf,
  blocksOf,
  resumedBlocks,
  returnedBlocks,
  type BlockSource,
  type PulledRows,
} from '../task/blocks/block-source.ts'
import type { Block, Pulled, SourceShape } from '../task/blocks/block.ts'
import { starterOf } from './builtins/position-builtins.ts'
import { ExternalSort } from './sort/external-sort.ts'
import { compileLoop, type Loop } from './codegen/fused-loop.ts'
import type { FusedStep, SinkCode, UserFunction } from './loop-spec.ts'
import { RowIterator } from '../task/blocks/row-iterator.ts'
import { isAsyncIterable, isIterable } from '../task/blocks/iterables.ts'
import {
  awaitedBlocks,
  streamedBlocks,
  unlessCancelled,
  type StreamContext,
  type StreamFunction,
} from '../task/stream-step.ts'
import { failedWith } from '../task/failed-element.ts'
import { isPromise } from '../../rows/values/awaited.ts'
import { sortSink, yieldSink, type YieldState } from './sinks/sinks.ts'
import type { MemoryReservation } from '../task/task-memory.ts'

/** A step with callable functions. A step over a whole partition separates two fused loops. */
export type ResolvedStep =
  | FusedStep
  | { op: 'mapPartitions'; fn: UserFunction; operator: string; isDeferred?: boolean }
  | { op: 'stream'; fn: UserFunction; operator: string }
  | { op: 'sort'; by: UserFunction; ascending: boolean; operator: string }

type YieldLoop = Loop<YieldState, IterableIterator<unknown>>

/** A pipeline breaker: a step over a whole partition, with the fused loop that feeds it. */
type PipelineBreaker =
  | (Extract<ResolvedStep, { op: 'sort' }> & { loop: Loop<ExternalSort>; keysOf: KeysOf })
  | (Extract<ResolvedStep, { op: 'mapPartitions' }> & { loop: YieldLoop })
  | (Extract<ResolvedStep, { op: 'stream' }> & { loop: YieldLoop })

/** What a pipeline needs of the task that runs it. */
export interface PipelineContext extends StreamContext {
  /** Counts elements that the pipeline has taken from its source. */
  countRead(elements: number): void
  /** A loop over text threw at `block.failedAt`. */
  failedIn(block: Block): void
  reservation(operator: string): MemoryReservation
}

/** The pipeline calls these while its last loop runs. */
export interface SinkHooks {
  /** Runs after each slice of 1024 elements, and within one of long rows (see `Block`). The pipeline awaits the result. */
  slice?: (isMidSlice: boolean) => Promise<void> | undefined
  /** Runs after each block, and after each part of a block that was too large for memory. */
  block?: (isPart: boolean) => void
}

/**
 * The compiled form of a chain of narrow steps, which `BranchRunner` builds once and reuses for a stage's tasks.
 * Adjacent map, filter and flatMap steps are fused into one generated loop; a step over a whole partition starts a new
 * loop. Loops take a *slice* of up to 1024 elements per call, and cancellation is checked between slices.
 */
export class Pipeline<State, Result = number> {
  readonly #breakers: PipelineBreaker[] = []
  readonly #last: Loop<State, Result>

  /** @param name Pipelines with the same name share their compiled code. */
  constructor(source: SourceShape, steps: readonly ResolvedStep[], sink: SinkCode, name: string) {
    let shape = source
    let fused: FusedStep[] = []
    for (const step of steps) {
      if (step.op !== 'mapPartitions' && step.op !== 'stream' && step.op !== 'sort') {
        fused.push(step)
        continue
      }
      const part = `${name}#${this.#breakers.length}`
      const spec = { source: shape, steps: fused, sink: step.op === 'sort' ? sortSink : yieldSink }
      this.#breakers.push(
        step.op === 'sort'
          ? { ...step, loop: compileLoop<ExternalSort>(spec, part), keysOf: compileKeys(step.by, part) }
          : { ...step, loop: compileLoop<YieldState, IterableIterator<unknown>>(spec, part) },
      )
      shape = { kind: step.op === 'mapPartitions' ? 'returned' : 'rows' }
      fused = []
    }
    this.#last = compileLoop({ source: shape, steps: fused, sink }, name)
  }

  /** Pushes the source's elements through all steps into the sink, until they end or the sink is done. */
  async run(
    this: Pipeline<State>,
    source: BlockSource,
    state: State,
    context: PipelineContext,
    hooks: SinkHooks = {},
    indexes: readonly number[] = [],
  ): Promise<void> {
    const last = await this.#runBreakers(source, context, indexes)
    await drive(this.#last, last, state, context, last === source && isInput(source), hooks)
  }

  /** Pulls the source's elements lazily through all steps. */
  async pull(
    this: PullPipeline,
    source: BlockSource,
    context: PipelineContext,
    indexes: readonly number[],
  ): Promise<PulledRows> {
    const last = await this.#runBreakers(source, context, indexes)
    const isSource = last === source && isInput(source)
    return {
      stream: () => streamedSlices(this.#last, last, context, isSource),
      sync: async () => slices(this.#last, await syncBlocksOf(last), context, isSource),
    }
  }

  /** @param indexes The partition index that each function over a partition gets. Further ones get the task's. */
  async #runBreakers(
    source: BlockSource,
    context: PipelineContext,
    indexes: readonly number[],
  ): Promise<BlockSource> {
    const partitions = indexes.values()
    let current = source
    for (const breaker of this.#breakers) {
      const isSource = current === source && isInput(source)
      if (breaker.op === 'sort') {
        const sort = new ExternalSort(
          context.reservation(breaker.operator),
          breaker.keysOf,
          breaker.ascending,
        )
        const slice = (): undefined => sort.measure()
        await drive(breaker.loop, current, sort, context, isSource, { slice })
        current = { kind: 'blocks', blocks: sort.sorted(() => context.checkCancelled()) }
      } else if (breaker.op === 'stream') {
        const input = streamedSlices(breaker.loop, current, context, isSource)
        const blocks = streamedBlocks(breaker.fn as StreamFunction, input, context, partitions.next().value)
        current = { kind: 'stream', blocks, memory: context.reservation(breaker.operator) }
      } else {
        const partition = partitions.next().value ?? context.partition
        current = await mappedPartition(breaker, { source: current, isSource, partition }, context)
      }
    }
    return current
  }
}

/** A function over a partition reads a synchronous iterator, so a stream must be buffered, unless the function can take it in slices. */
async function mappedPartition(
  breaker: Extract<PipelineBreaker, { op: 'mapPartitions' }>,
  { source, isSource, partition }: { source: BlockSource; isSource: boolean; partition: number },
  context: PipelineContext,
): Promise<BlockSource> {
  const sync = async (): Promise<BlockSource> => {
    const input = new RowIterator(slices(breaker.loop, await syncBlocksOf(source), context, isSource))
    const call = (): unknown => Reflect.apply(breaker.fn, undefined, [input, partition])
    return await returnedSource({ ...breaker, call, input }, context)
  }
  const start = source.kind === 'stream' || source.kind === 'sliced' ? starterOf(breaker.fn) : undefined
  if (start === undefined) return await sync()
  const outputs = async function* (): AsyncGenerator<Pulled, void, undefined> {
    const mapSlice = start(partition)
    for await (const slice of streamedSlices(breaker.loop, source, context, isSource)) {
      const input = new RowIterator([slice])
      yield { iterator: mapSlice(input), isDone: false, isContinued: true, input }
    }
  }
  return { kind: 'sliced', stream: () => resumedBlocks(outputs()), sync, made: true }
}

/** The call of a function over a whole partition. */
interface PartitionCall {
  call: () => unknown
  operator: string
  /** The function is called only when its first row is read (deferred-calls.ts). */
  isDeferred?: boolean
  /** The function's input, for errors. */
  input?: RowIterator
}

/** Makes a source of what the function returns: an iterable, an async iterable, or a promise of either. */
export async function returnedSource(
  partitionCall: PartitionCall,
  context: PipelineContext,
): Promise<BlockSource> {
  const { call, operator, isDeferred = false, input } = partitionCall
  if (isDeferred) return { kind: 'blocks', blocks: deferredBlocks(partitionCall), made: true }
  try {
    const returned = call()
    const output = isPromise(returned) ? await unlessCancelled(returned, context) : returned
    if (isIterable(output) || !isAsyncIterable(output))
      return { kind: 'blocks', blocks: returnedBlocks(output, operator, input), made: true }
    const blocks = awaitedBlocks(output, context, error => failedAt(input, error))
    return { kind: 'stream', blocks, memory: context.reservation(operator), made: true }
  } catch (error) {
    failedAt(input, error)
    throw error
  }
}

function* deferredBlocks({ call, operator, input }: PartitionCall): Generator<Block, void, undefined> {
  try {
    yield* returnedBlocks(call(), operator, input)
  } catch (error) {
    failedAt(input, error)
    throw error
  }
}

function failedAt(input: RowIterator | undefined, error: unknown): void {
  if (input?.current !== undefined) failedWith(error, input.current.element)
}

/** A pipeline into `yieldSink`. */
export type PullPipeline = Pipeline<YieldState, IterableIterator<unknown>>

/** Whether the elements come from outside the task, and so count as records read. */
function isInput(source: BlockSource): boolean {
  return !('made' in source)
}

type KeysOf = (rows: readonly unknown[]) => unknown[]

/** Generates the loop that extracts sort keys. Each pipeline has its own copy, to keep type feedback separate. */
function compileKeys(by: UserFunction, name: string): KeysOf {
  const text = `'use strict';const by=$by;return rows=>{const keys=[];for(let i=0;i<rows.length;i++)keys.push(by(rows[i]));return keys}`
  const make = generateFunction(['$by'], text, name)
  return (make as (by: UserFunction) => KeysOf)(by)
}

async function drive<State>(
  loop: Loop<State>,
  source: BlockSource,
  state: State,
  context: PipelineContext,
  isSource: boolean,
  hooks: SinkHooks,
): Promise<void> {
  for await (const block of blocksOf(source)) {
    for (let position = block.start; position >= 0 && position < block.end;) {
      context.checkCancelled()
      const next = runSlice(loop, block, position, state, context)
      if (isSource) countRead(block, position, next, context)
      if (block.pulled?.isContinued) block.isMidSlice = block.pulled.isDone
      const written = hooks.slice?.(block.isMidSlice)
      if (written !== undefined) await written
      if (next < 0) return
      position = next
    }
    if (block.isMidSlice) continue
    // An iterator that ends exactly at a block boundary leaves an empty block.
    if (block.pulled === undefined || block.end > 0) hooks.block?.(block.isPart)
  }
}

function runSlice<State>(
  loop: Loop<State>,
  block: Block,
  position: number,
  state: State,
  context: PipelineContext,
): number {
  try {
    return loop(block, position, state)
  } catch (error) {
    noteFailure(error, block, context)
    throw error
  }
}

function noteFailure(error: unknown, block: Block, context: PipelineContext): void {
  const failed = block.failedOn ?? block.pulled?.input?.current
  if (block.origin !== undefined) context.failedIn(block)
  else if (failed !== undefined) failedWith(error, failed.element)
}

/** Runs a loop lazily, yielding one iterator for each slice. */
function* slices(
  loop: YieldLoop,
  blocks: Iterable<Block>,
  context: PipelineContext,
  isSource: boolean,
): Generator<IterableIterator<unknown>, void, undefined> {
  for (const block of blocks) {
    // A function may catch the error of an earlier operator and read on. The rest of that slice is gone, so it fails again.
    let failure: { error: unknown } | undefined
    const failed = (error: unknown): void => {
      failure = { error }
      noteFailure(error, block, context)
    }
    const state: YieldState = { position: block.start, failed }
    while (state.position < block.end) {
      context.checkCancelled()
      const from = state.position
      yield loop(block, from, state)
      if (failure !== undefined) throw failure.error
      if (isSource) countRead(block, from, state.position, context)
    }
  }
}

async function* streamedSlices(
  loop: YieldLoop,
  source: BlockSource,
  context: PipelineContext,
  isSource: boolean,
): AsyncGenerator<IterableIterator<unknown>, void, undefined> {
  for await (const block of blocksOf(source)) yield* slices(loop, [block], context, isSource)
}

function countRead(block: Block, from: number, to: number, context: PipelineContext): void {
  if (block.lines > 0) {
    context.countRead(block.lines)
    block.lines = 0
  } else if (to > from) context.countRead(to - from)
}
