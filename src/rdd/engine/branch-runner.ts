import { copyRow, RowEncoder } from '../../rows/index.ts'
import { narrowInputs, type PartitionOf } from '../plan/graph/plan-graph.ts'
import type { FunctionRef, NodeId, PlanNode } from '../plan/plan.ts'
import type { MapRange } from '../plan/task.ts'
import {
  pairDecoder,
  type BlockSource,
  type PulledRows,
  coalescingDecoder,
} from '../task/blocks/block-source.ts'
import { rangeBlock, type SourceShape } from '../task/blocks/block.ts'
import { branchOf, invalid, isBuiltin, needsLeftKeys, nodeOf, operatorName, type Branch } from './branch.ts'
import { reduceSideSink } from './sinks/combine-sinks.ts'
import { ENGINE } from '../task/config.ts'
import type { FileReader } from '../io/formats/file-input.ts'
import { cogrouping, aggregatorOf, type Aggregator } from './tables/aggregator.ts'
import { fileRows } from './sources/file-source.ts'
import type { SinkCode, UserFunction } from './loop-spec.ts'
import { cachedPartition } from './cache/cached-partition.ts'
import type { PartitionWriter } from './cache/partition-writer.ts'
import { Pipeline, returnedSource, type PullPipeline, type ResolvedStep, type SinkHooks } from './pipeline.ts'
import type { ResultRows } from './result-rows.ts'
import { canDefer, hasState } from './deferred-calls.ts'
import { resolveSteps } from './resolve-steps.ts'
import { copyingStep, mayReuseRows, type Held } from './reused-rows.ts'
import { RowIterator } from '../task/blocks/row-iterator.ts'
import { countSink, encoderSink, yieldSink, type EncoderState } from './sinks/sinks.ts'
import type { StageFunctions } from './stage-functions.ts'
import { cogroupSink, type GroupState } from './sinks/table-sinks.ts'
import { SpillingTable } from './tables/spilling-table.ts'
import { streamedBlocks, type StreamFunction } from '../task/stream-step.ts'
import type { TaskContext } from './task-context.ts'
import { sortedPairs, sortsPairs, sortTexts, takesValues } from './text/text-branch.ts'
import { sliceSource } from './sources/slice-source.ts'
import { textSource } from './sources/text-source.ts'
import { cartesianSource } from './sources/cartesian-source.ts'

type Node<Op extends PlanNode['op']> = Extract<PlanNode, { op: Op }>

/** The consumer of a branch: a sink and its state. */
export interface Destination<State> {
  /** The sink's name. Together with the branch's path it identifies the pipeline in its stage. */
  name: string
  /** Makes the code of the sink when the pipeline is compiled. */
  sink: () => SinkCode
  /** All that the sink's code and `lastStep` depend on, as plain data. @default `name` */
  signature?: unknown
  state: State
  hooks?: SinkHooks
  /** The sink fills a table, whose content does not depend on where blocks end. */
  isTable?: boolean
  /** What the sink still refers to when the next element is computed. */
  holds?: Held
  /** A step that runs after those of the branch. */
  lastStep?: (() => ResolvedStep) | undefined
  /** Fast path that receives text elements as the bytes of whole lines. The bytes are valid only during the call. */
  lines?: (bytes: Uint8Array) => Promise<void>
}

/** Computes one partition of a SQL fragment, and reads its parents through the runner. SQL registers it with the task runner. */
export type FragmentSource = (
  task: TaskContext,
  runner: BranchRunner,
  node: Node<'fragment'>,
  partition: number,
) => StreamFunction

/**
 * Computes a *branch* for `TaskRun`: a chain of narrow steps and the *leaf* that feeds it, such as a file, a shuffle or
 * a cached partition. It opens the leaf, and runs the elements through a compiled `Pipeline` into a sink. A leaf with
 * parents, such as a cogroup or a cache miss, computes their branches recursively.
 */
export class BranchRunner {
  readonly #task: TaskContext
  readonly #functions: StageFunctions
  readonly #fragmentSource: FragmentSource | undefined

  constructor(task: TaskContext, functions: StageFunctions, fragmentSource: FragmentSource | undefined) {
    this.#task = task
    this.#functions = functions
    this.#fragmentSource = fragmentSource
  }

  /** Makes a function that a fragment calls, once per stage and worker. */
  functionOf(ref: FunctionRef, key: string): UserFunction {
    return this.#functions.once(`udf ${key}`, () => this.#functions.resolve(ref, { takes: 'arguments' }))
  }

  /** Runs a branch into its destination. The pipeline is compiled at most once per (job, stage, branch). */
  async drive<State>(branch: Branch, destination: Destination<State>): Promise<void> {
    if (sortsPairs(branch) && (await this.#driveSorted(branch, destination))) return
    await this.#driveFrom(
      branch,
      await this.#open(branch, { fillsTable: destination.isTable === true }),
      destination,
    )
  }

  async #driveFrom<State>(
    branch: Branch,
    source: BlockSource,
    destination: Destination<State>,
  ): Promise<void> {
    const { name, sink, signature = name, state, hooks } = destination
    const pipeline = this.#functions.pipeline(
      `${branch.path} ${name}`,
      () => this.#signatureOf(branch, signature),
      code => new Pipeline<State>(this.#shapeOf(branch), this.#stepsInto(branch, destination), sink(), code),
    )
    await pipeline.run(source, state, this.#task, hooks, branch.indexes)
  }

  /** The leaf's call site stands for the shape of its rows. */
  #signatureOf(branch: Branch, sink: unknown): unknown {
    const leaf = operatorName(nodeOf(this.#task.plan, branch.leaf))
    return [leaf, this.#shapeOf(branch), branch.steps, this.#mayReuse(branch), sink]
  }

  /**
   * Sorts shuffled pairs as bytes, as long as keys and values are text. False when the pairs do not come straight
   * from a shuffle: then nothing has run.
   */
  async #driveSorted<State>(branch: Branch, destination: Destination<State>): Promise<boolean> {
    const node = nodeOf(this.#task.plan, branch.leaf)
    const [first, ...rest] = branch.steps
    if (node.op !== 'shuffle' || node.combine.kind !== 'none' || first?.step.op !== 'sort') return false
    const check = (): void => this.#task.checkCancelled()
    const memory = this.#task.reservation(first.operator)
    const chunks = this.#buckets(branch.leaf, branch.partition, branch.maps)
    const sorted = await sortTexts(chunks, memory, first.step.ascending, check)
    if (sorted.kind === 'values') {
      const source: BlockSource = { kind: 'stream', blocks: sorted.blocks, memory }
      await this.#driveFrom(branch, source, destination)
      return true
    }
    const { name, sink, signature = name, state, hooks, lines } = destination
    if (lines !== undefined && takesValues(branch)) {
      for (const slice of sorted.sort.sorted(check, { newline: true })) {
        this.#task.countRead(slice.count)
        await lines(slice.text())
      }
      return true
    }
    const pipeline = this.#functions.pipeline(
      `${branch.path} sorted ${name}`,
      () => this.#signatureOf(branch, ['sorted', signature]),
      code => {
        const steps = this.#stepsInto({ ...branch, steps: rest }, destination)
        return new Pipeline<State>({ kind: 'pairs' }, steps, sink(), code)
      },
    )
    const blocks = sortedPairs(sorted.sort, check)
    await pipeline.run({ kind: 'blocks', blocks }, state, this.#task, hooks, branch.indexes)
    return true
  }

  /** Encodes all elements of a branch in the row codec. */
  async encode(
    branch: Branch,
    name: string,
    result: ResultRows,
    last?: Pick<Destination<EncoderState>, 'lastStep' | 'signature'>,
  ): Promise<void> {
    const hooks = this.encoderHooks(branch, result)
    const state: EncoderState = { encoder: result.encoder }
    await this.drive(branch, { name, sink: () => encoderSink, state, hooks, ...last, holds: 'rows' })
  }

  encoderHooks(branch: Branch, result: ResultRows): SinkHooks {
    const flush = (): void => result.encoder.flush()
    const measure = (): undefined => {
      result.measure()
    }
    return { slice: measure, block: this.blockHook(branch, flush, measure) }
  }

  /** Creates a hook that calls `measure` after each block of elements, and `release` after every few blocks. */
  blockHook(branch: Branch, release: () => void, measure: () => void): (isPart: boolean) => void {
    const every = this.#shapeOf(branch).kind === 'lines' ? ENGINE.releaseTextBlocks : ENGINE.releaseRowBlocks
    let blocks = 0
    return isPart => {
      // Batch boundaries must not depend on the available memory.
      if (!isPart && ++blocks % every === 0) release()
      measure()
    }
  }

  #mayReuse(branch: Branch): boolean {
    return mayReuseRows(this.#task.plan, branch)
  }

  #stepsInto(branch: Branch, { name, lastStep, holds }: Destination<unknown>): ResolvedStep[] {
    const steps = resolveSteps(branch, { task: this.#task, functions: this.#functions, isAhead: false })
    if (lastStep !== undefined) steps.push(lastStep())
    if (holds !== undefined && this.#mayReuse(branch))
      steps.push(copyingStep(this.#task, branch, holds, name))
    return steps
  }

  #shapeOf(branch: Branch): SourceShape {
    const node = nodeOf(this.#task.plan, branch.leaf)
    if (branch.cached) return { kind: 'rows' }
    if (typeof branch.join === 'object') return { kind: 'joined' }
    if (node.op === 'range') return { kind: 'range', first: node.start, step: node.step }
    if (node.op === 'textFile') return { kind: node.json === undefined ? 'lines' : 'rows' }
    if (node.op === 'zip' || node.op === 'coalesce') return { kind: 'returned' }
    return { kind: node.op === 'shuffle' || node.op === 'cogroup' ? 'pairs' : 'rows' }
  }

  async #open(branch: Branch, { fillsTable = false, isAhead = false }): Promise<BlockSource> {
    const { leaf, partition } = branch
    const node = nodeOf(this.#task.plan, leaf)
    if (branch.cached) return this.#cached(leaf, partition)
    switch (node.op) {
      case 'parallelize': {
        const slice = node.slices[partition]
        if (slice === undefined) throw invalid(`parallelize has no slice ${partition}`)
        return sliceSource(this.#task, slice, operatorName(node))
      }
      case 'range': {
        const cut = (i: number): number => Math.floor((i * node.count) / node.partitions)
        return { kind: 'blocks', blocks: [rangeBlock(cut(partition), cut(partition + 1))] }
      }
      case 'textFile':
        return textSource(this.#task, node, partition)
      case 'files':
        return this.#files(node, partition)
      case 'fragment': {
        if (this.#fragmentSource === undefined) throw invalid('this task runner cannot run SQL')
        const blocks = streamedBlocks(
          this.#fragmentSource(this.#task, this, node, partition),
          nothing(),
          this.#task,
        )
        const memory = this.#task.reservation(operatorName(node))
        // A fragment counts its own rows, because its elements may be pieces of files.
        return { kind: 'stream', blocks, memory, canSpill: true, made: true }
      }
      case 'shuffle':
        return this.#shuffled(node, branch, fillsTable)
      case 'cogroup':
        return this.#cogrouped(node, branch)
      case 'coalesce':
        return this.#concatenated(leaf, partition)
      case 'zip': {
        // Zipping would buffer all parents first.
        const isUnion = isBuiltin(node.fn, 'oneAfterOther') && !this.#task.plan.former?.zipsUnions
        return isUnion ? this.#concatenated(leaf, partition) : this.#zipped(leaf, node, partition, isAhead)
      }
      case 'cartesian':
        return this.#cartesian(leaf, node, partition, isAhead)
      case 'steps':
      case 'union':
      case 'prune':
      case 'kept':
      case 'omitted':
        break
    }
    throw invalid(`node ${leaf} (${node.label}) is not a source`)
  }

  #cached(id: NodeId, partition: number): Promise<BlockSource> {
    const runner = () => new BranchRunner(this.#task, this.#functions.ofCached(id), this.#fragmentSource)
    const branch = () => branchOf(this.#task.plan, id, partition, id)
    const operator = () => operatorName(nodeOf(this.#task.plan, id))
    return cachedPartition(
      this.#task,
      { node: id, partition },
      {
        write: writer => runner().#computeForCache(branch(), writer, operator()),
        discard: () =>
          runner().drive(branch(), { name: 'discard', sink: () => countSink, state: { count: 0 } }),
      },
    )
  }

  async #computeForCache(branch: Branch, writer: PartitionWriter, operator: string): Promise<void> {
    const encoder = new RowEncoder()
    const reservation = this.#task.reservation(operator)
    // Encoded rows are drained after each slice, which bounds their size.
    const measure = (): void => reservation.forceGrow(encoder.heldBytes - reservation.bytes)
    const slice = (): Promise<void> | undefined => writer.take(encoder)
    const hooks = { slice, block: this.blockHook(branch, () => encoder.flush(), measure) }
    const state: EncoderState = { encoder }
    await this.drive(branch, {
      name: 'cache',
      sink: () => encoderSink,
      state,
      hooks,
      holds: 'rows',
    })
    await writer.drain(encoder)
    reservation.forceGrow(-reservation.bytes)
  }

  #files(node: Node<'files'>, partition: number): BlockSource {
    const ranges = node.parts[partition]
    if (ranges === undefined) throw invalid(`${node.label} ${node.path} has no partition ${partition}`)
    const operator = operatorName(node)
    const read = this.#functions.resolve(node.read) as FileReader
    const open: StreamFunction = (_none, _partition, signal) =>
      fileRows(this.#task, node, partition, read, signal)
    const blocks = streamedBlocks(open, nothing(), this.#task)
    return { kind: 'stream', blocks, memory: this.#task.reservation(operator), canSpill: true }
  }

  async #shuffled(
    node: Node<'shuffle'>,
    { leaf: id, partition, maps }: Branch,
    fillsTable: boolean,
  ): Promise<BlockSource> {
    const operator = operatorName(node)
    const chunks = this.#buckets(id, partition, maps)
    const memory = this.#task.reservation(operator)
    const combine = reduceSideSink(node.combine, operator, ref => this.#functions.resolve(ref))
    const decoder = combine !== null || fillsTable ? coalescingDecoder : pairDecoder
    const source: BlockSource = { kind: 'chunks', chunks, decoder, memory }
    // The elements of SQL's exchanges are pieces of files, and their sizes.
    if (combine === null) return node.label === 'exchange' ? { ...source, made: true } : source
    const aggregator = this.#functions.once(`aggregator ${id}`, () => {
      return aggregatorOf(node.combine, ref => this.#functions.resolve(ref))
    })
    return this.#aggregated({ operator, aggregator }, async (state, hooks) => {
      const pipeline = this.#functions.pipeline(
        `merge ${id}`,
        () => ['merge', operator, node.combine],
        code => new Pipeline<GroupState>({ kind: 'pairs' }, [], combine(), code),
      )
      await pipeline.run(source, state, this.#task, hooks)
    })
  }

  /** Reads the parents in turn into one table. Keys are in first-seen order. */
  async #cogrouped(node: Node<'cogroup'>, branch: Branch): Promise<BlockSource> {
    const operator = operatorName(node)
    const sides = node.parents.length
    return this.#aggregated(
      { operator, aggregator: cogrouping(sides), join: branch.join },
      async (state, hooks) => {
        for (const [side, parent] of node.parents.entries()) {
          const sink = (): SinkCode => cogroupSink(side, sides, operator)
          const name = `cogroup ${node.fingerprint} ${side}`
          const signature = ['cogroup', operator, side, sides]
          state.isClosed = side > 0 && needsLeftKeys(branch)
          await this.drive(branchOf(this.#task.plan, parent, branch.partition), {
            name,
            sink,
            signature,
            state,
            hooks,
            isTable: true,
            holds: 'rows',
          })
        }
      },
    )
  }

  /** Returns the elements of a partition, computed lazily. */
  async #pull({ node, partition }: PartitionOf, opensAhead: boolean): Promise<PulledRows> {
    const branch = branchOf(this.#task.plan, node, partition)
    const isAhead =
      opensAhead && this.#functions.once(`${branch.path} has state`, () => hasState(this.#task.plan, branch))
    const pipeline = this.#functions.pipeline(
      `${branch.path} pull${isAhead ? ' ahead' : ''}`,
      () => this.#signatureOf(branch, ['pull', isAhead && branch.path]),
      (code): PullPipeline => {
        const steps = resolveSteps(branch, { task: this.#task, functions: this.#functions, isAhead })
        return new Pipeline(this.#shapeOf(branch), steps, yieldSink, code)
      },
    )
    return await pipeline.pull(await this.#open(branch, { isAhead }), this.#task, branch.indexes)
  }

  async #rows(input: PartitionOf, isAhead: boolean): Promise<RowIterator> {
    return new RowIterator(await (await this.#pull(input, isAhead)).sync())
  }

  #concatenated(id: NodeId, partition: number): BlockSource {
    const parts = narrowInputs(this.#task.plan, id, partition).map(
      input =>
        async (isAhead: boolean): Promise<BlockSource> => ({
          kind: 'pulled',
          ...(await this.#pull(input, isAhead)),
        }),
    )
    return { kind: 'parts', parts, made: true }
  }

  async #zipped(id: NodeId, node: Node<'zip'>, partition: number, isAhead: boolean): Promise<BlockSource> {
    const iterators: RowIterator[] = []
    for (const input of narrowInputs(this.#task.plan, id, partition)) {
      iterators.push(await this.#rows(input, isAhead))
    }
    const fn = this.#functions.resolve(node.fn)
    const call = (): unknown => Reflect.apply(fn, undefined, [iterators, partition])
    const operator = operatorName(node)
    const isDeferred =
      isAhead && this.#functions.once(`${id} can defer`, () => canDefer(this.#task.plan, node.fn))
    return await returnedSource({ call, operator, isDeferred }, this.#task)
  }

  async #cartesian(
    id: NodeId,
    node: Node<'cartesian'>,
    partition: number,
    isAhead: boolean,
  ): Promise<BlockSource> {
    const [left, right] = narrowInputs(this.#task.plan, id, partition) as [PartitionOf, PartitionOf]
    const memory = this.#task.reservation(operatorName(node))
    const rights = await this.#rows(right, false)
    const branch = branchOf(this.#task.plan, right.node, right.partition)
    const needsCopy = this.#functions.once(`${branch.path} may reuse`, () => this.#mayReuse(branch))
    return await cartesianSource(
      () => this.#rows(left, isAhead),
      needsCopy ? rights.map(copyRow) : rights,
      memory,
    )
  }

  async #aggregated(
    { operator, aggregator, join }: { operator: string; aggregator: Aggregator; join?: Branch['join'] },
    fill: (state: GroupState, hooks: SinkHooks) => Promise<void>,
  ): Promise<BlockSource> {
    const task = this.#task
    const reservations = { keys: task.reservation(operator), values: task.reservation(operator) }
    const spilling = new SpillingTable(aggregator, reservations, () => task.checkCancelled())
    const state: GroupState = { table: spilling.table, spilling, valueBytes: 0, seen: 0, isClosed: false }
    const measure = (): undefined => {
      spilling.measure(state)
    }
    // The parent of a cogroup may have blocks of any size. Other tables read the batches of a shuffle.
    await fill(state, aggregator.sides > 1 ? { slice: measure } : { block: measure })
    const onGroup = (values: number, key: unknown): void => task.countGroup(values, key)
    const blocks = join === undefined ? spilling.finish(onGroup) : spilling.join(join, onGroup)
    return { kind: 'blocks', blocks, made: true }
  }

  async *#buckets(
    id: NodeId,
    partition: number,
    maps?: MapRange,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const locations = this.#task.input.shuffles.find(each => each.node === id)
    if (locations === undefined) throw invalid(`the task was not told where the outputs of shuffle ${id} are`)
    for await (const bytes of this.#task.ports.fetchBuckets(locations, partition, maps)) {
      this.#task.metrics.bytesFetched += bytes.length
      yield bytes
    }
  }
}

async function* nothing(): AsyncGenerator<never, void, undefined> {}
