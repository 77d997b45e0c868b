import type { Compile } from '../codec/compile.ts'
import { generateFunction } from '../codec/generated-function.ts'
import { blocksNow, blocksOf, returnedBlocks, type BlockSource } from './block-source.ts'
import type { Block, SourceShape } from './block.ts'
import { ExternalSort } from './external-sort.ts'
import { compileLoop, type Loop } from './fused-loop.ts'
import type { FusedStep, SinkCode, UserFunction } from './loop-spec.ts'
import { RowIterator } from './row-iterator.ts'
import { streamedBlocks, unlessCancelled, type StreamFunction } from './stream-step.ts'
import { failedWith } from './failed-element.ts'
import { isPromise } from '../values/awaited.ts'
import { rowsSink, type RowsState } from './sinks.ts'
import type { MemoryHolding } from './memory/task-memory.ts'

/** A step with its functions ready to be called. Steps over a whole partition stand between two fused loops. */
export type ResolvedStep =
  | FusedStep
  | { op: 'mapPartitions'; fn: UserFunction; operator: string }
  | { op: 'stream'; fn: UserFunction; operator: string }
  | { op: 'sort'; by: UserFunction; ascending: boolean; operator: string }

type PartitionStep = Exclude<ResolvedStep, FusedStep>

/** What a pipeline needs of the task that runs it. */
export interface PipelineContext {
  partition: number
  /** Throws when the attempt should stop; called once per slice. */
  checkCancelled(): void
  /** Counts elements that the pipeline has taken from its source. */
  countRead(elements: number): void
  /** A loop over text threw at `block.failedAt`. */
  failedIn(block: Block): void
  holding(operator: string): MemoryHolding
}

/** The pipeline calls these while its last loop runs. */
export interface SinkHooks {
  /** Runs after each slice of 1024 elements. The pipeline awaits the result. */
  slice?: () => Promise<void> | undefined
  /** Runs after each block, and after each part of a block that memory could not hold as a whole. */
  block?: (isPart: boolean) => void
}

/**
 * The steps of a branch: each step over a whole partition with the fused loop before it, and the fused loop into the
 * sink.
 */
export class Pipeline<State> {
  readonly #heads: { loop: Loop<RowsState>; step: PartitionStep; keysOf: KeysOf | null }[] = []
  readonly #last: Loop<State>

  constructor(source: SourceShape, steps: readonly ResolvedStep[], sink: SinkCode, compile: Compile) {
    let shape = source
    let fused: FusedStep[] = []
    for (const step of steps) {
      if (step.op !== 'mapPartitions' && step.op !== 'stream' && step.op !== 'sort') {
        fused.push(step)
        continue
      }
      const part = `#${this.#heads.length}`
      const compilePart: Compile = (text, make) => compile(text, name => make(name + part))
      const loop = compileLoop<RowsState>({ source: shape, steps: fused, sink: rowsSink }, compilePart)
      this.#heads.push({ loop, step, keysOf: step.op === 'sort' ? compileKeys(step.by, compilePart) : null })
      shape = { kind: 'rows' }
      fused = []
    }
    this.#last = compileLoop<State>({ source: shape, steps: fused, sink }, compile)
  }

  /** Runs the source's elements through all steps into the sink, until they end or the sink wants no more. */
  async run(
    source: BlockSource,
    state: State,
    context: PipelineContext,
    hooks: SinkHooks = {},
  ): Promise<void> {
    const last = await this.#throughHeads(source, context)
    await drive(this.#last, last, state, context, last === source && isInput(source), hooks)
  }

  /**
   * Runs the source's elements through all steps, and gives them as arrays of rows that are made as they are asked
   * for. Elements that come asynchronously are gathered first.
   */
  async pull(
    this: Pipeline<RowsState>,
    source: BlockSource,
    context: PipelineContext,
  ): Promise<Iterable<readonly unknown[]>> {
    const last = await this.#throughHeads(source, context)
    return rowChunks(this.#last, await blocksNow(last), context, last === source && isInput(source))
  }

  async #throughHeads(source: BlockSource, context: PipelineContext): Promise<BlockSource> {
    let current = source
    for (const { loop, step, keysOf } of this.#heads) {
      const isSource = current === source && isInput(source)
      if (step.op === 'sort') {
        const sort = new ExternalSort(context.holding(step.operator), keysOf!, step.ascending)
        const slice = (): undefined => sort.measure()
        await drive(loop, current, sort.state, context, isSource, { slice })
        current = { kind: 'blocks', blocks: sort.sorted(() => context.checkCancelled()) }
      } else if (step.op === 'stream') {
        const input = streamedRows(loop, current, context, isSource)
        const blocks = streamedBlocks(step.fn as StreamFunction, input, context)
        current = { kind: 'stream', blocks, memory: context.holding(step.operator) }
      } else {
        const input = new RowIterator(rowChunks(loop, await blocksNow(current), context, isSource))
        try {
          const returned = (step.fn as (rows: RowIterator, partition: number) => unknown)(
            input,
            context.partition,
          )
          const output = isPromise(returned) ? await unlessCancelled(returned, context) : returned
          current = { kind: 'blocks', blocks: namingElement(returnedBlocks(output, step.operator), input) }
        } catch (error) {
          if (input.current !== undefined) failedWith(error, input.current.element)
          throw error
        }
      }
    }
    return current
  }
}

/** What a function over a partition makes as it is asked for: its errors are laid to the element that it had come to. */
function* namingElement(blocks: Iterable<Block>, input: RowIterator): Generator<Block, void, undefined> {
  try {
    yield* blocks
  } catch (error) {
    if (input.current !== undefined) failedWith(error, input.current.element)
    throw error
  }
}

/** Whether the elements come from outside of the task: then they count as read. */
function isInput(source: BlockSource): boolean {
  return !('made' in source)
}

type KeysOf = (rows: readonly unknown[]) => unknown[]

/**
 * Generates a loop around the function that gives a row's sort key. It has a copy of its own for the same reason as
 * all loops.
 */
function compileKeys(by: UserFunction, compile: Compile): KeysOf {
  const text = `'use strict';const by=$by;return rows=>{const keys=[];for(let i=0;i<rows.length;i++)keys.push(by(rows[i]));return keys}`
  const make = compile(text, name => generateFunction(['$by'], text, name))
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
      const next = watched(loop, block, position, state, context)
      if (isSource) countRead(block, position, next, context)
      const written = hooks.slice?.()
      if (written !== undefined) await written
      if (next < 0) return
      position = next
    }
    hooks.block?.(block.isPart)
  }
}

function watched<State>(
  loop: Loop<State>,
  block: Block,
  position: number,
  state: State,
  context: PipelineContext,
): number {
  try {
    return loop(block, position, state)
  } catch (error) {
    if (block.origin === undefined) failedWith(error, block.failedOn)
    else context.failedIn(block)
    throw error
  }
}

/** Elements through a loop, in arrays of about a slice each, as they are asked for. */
function* rowChunks(
  loop: Loop<RowsState>,
  blocks: Iterable<Block>,
  context: PipelineContext,
  isSource: boolean,
): Generator<readonly unknown[], void, undefined> {
  for (const block of blocks) {
    for (let position = block.start; position < block.end;) {
      context.checkCancelled()
      const state: RowsState = { rows: [] }
      const next = watched(loop, block, position, state, context)
      if (isSource) countRead(block, position, next, context)
      position = next
      if (state.rows.length > 0) yield state.rows
    }
  }
}

/** Does the same as `rowChunks` for functions that wait. */
async function* streamedRows(
  loop: Loop<RowsState>,
  source: BlockSource,
  context: PipelineContext,
  isSource: boolean,
): AsyncGenerator<readonly unknown[], void, undefined> {
  for await (const block of blocksOf(source)) yield* rowChunks(loop, [block], context, isSource)
}

function countRead(block: Block, from: number, to: number, context: PipelineContext): void {
  if (block.lines > 0) {
    context.countRead(block.lines)
    block.lines = 0
  } else if (to > from) context.countRead(to - from)
}
