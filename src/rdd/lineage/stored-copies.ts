import { greatestResources, hasLabels, type Resources } from '../../base/resources.ts'
import { storeRows, type RowUse } from '../plan/graph/calls.ts'
import type { JobLabels } from '../plan/ports/job-runner.ts'
import { callsWhenRead, frozenNode, isReadOnce, type FrozenNode, type RddMarks } from './frozen-node.ts'
import { ancestry, parentsOf, type Lineage, type LineageAction } from './lineage.ts'
import { RowUses, type CapturesObjects } from './row-use.ts'

/**
 * If an action reads the results of `mapAsync`, `flatMapAsync` or `mapBatches` more than once, or those of a function that
 * draws random numbers or reads the clock, it reads a *stored copy*: a shuffle that leaves each row in its partition. Unlike
 * a cache, a shuffle is complete before its first reader starts, so two tasks never compute the same partition. A copy
 * belongs to one action, and to the persisted RDDs that are made of it.
 */

/** Each map output lists all partitions, so the cost of a copy grows with the square of their number. */
const PARTITIONS_MAX = 4_096
/** A `take` of up to this many rows is a preview. */
const PREVIEW_ROWS_MAX = 100

/** Lineages with several readers, and the resources that the stages of these readers have. */
type SharedLineages = Map<Lineage, Resources>

/** What the plans of one action have in common. */
interface Action {
  /** By the fingerprint of the original. */
  copies: Map<string, FrozenNode>
  /** Those that several of its plans read. */
  shared: WeakMap<Lineage, Resources>
  rowUses: RowUses
}

const actions = new WeakMap<object, Action>()

function actionOf(labels: object): Action {
  return actions.getOrInsertComputed(labels, () => ({
    copies: new Map(),
    shared: new WeakMap(),
    rowUses: new RowUses(),
  }))
}

/** Announces that an action may compute these lineages in separate jobs. @param earlier Actions whose copies it may read. */
export function expectReads(
  labels: JobLabels,
  targets: readonly Lineage[],
  earlier: readonly JobLabels[] = [],
): void {
  const { shared, copies, rowUses } = actionOf(labels)
  // Their functions have not been captured yet.
  for (const target of targets) rowUses.add(target, undefined, () => true)
  for (const [lineage, resources] of sharedLineages(targets)) shared.set(lineage, resources)
  for (const each of earlier) for (const [original, copy] of actionOf(each).copies) copies.set(original, copy)
}

/** Makes the copies while one plan is frozen. */
export class StoredCopies {
  readonly #options: { labels?: JobLabels; sample?: boolean }
  #hasRandomRows = false

  constructor(options: { labels?: JobLabels; sample?: boolean }) {
    this.#options = options
  }

  /** Whether a copy has rows that the next action draws anew, so that counts of them must not be kept. */
  get hasRandomRows(): boolean {
    return this.#hasRandomRows
  }

  /** Returns a function that gives the node for the readers of each ancestor of `target`: a copy if they are several. */
  forReadersOf(
    target: Lineage,
    action: LineageAction | undefined,
    capturesObjects: CapturesObjects,
  ): (lineage: Lineage, node: FrozenNode) => FrozenNode {
    let shared: SharedLineages | undefined
    return (lineage, node) => {
      if (shared === undefined) this.#action.rowUses.add(target, action, capturesObjects)
      shared ??= sharedLineages([target], action?.kind === 'take' && action.count <= PREVIEW_ROWS_MAX)
      const resources = shared.get(lineage) ?? this.#action.shared.get(lineage)
      if (resources !== undefined) return this.of(node, { resources, use: this.useOf(lineage) })
      return this.#action.copies.get(node.fingerprint) ?? node
    }
  }

  /** What the action can notice of the rows of a lineage that is read once, after `forReadersOf` has seen it. */
  useOf(lineage: Lineage): RowUse {
    return this.#action.rowUses.of(lineage)
  }

  /** The node to read more than once in place of this one: itself, unless that would repeat calls or give other rows. */
  of(node: FrozenNode, options: CopyOptions): FrozenNode {
    const { sample } = this.#options
    if (sample === false || !isReadOnce(node)) return node
    const { partitions } = node.draft
    if (partitions === 0 || partitions > PARTITIONS_MAX) return node
    this.#hasRandomRows ||= !callsWhenRead(node)
    return this.#action.copies.getOrInsertComputed(node.fingerprint, () => storedCopy(node, options))
  }

  get #action(): Action {
    return actionOf(this.#options.labels ?? this)
  }
}

/**
 * Finds the lineages that are computed more than once for these targets.
 * @param isPreview Few rows of the targets are needed. A copy would compute all, so only what a shuffle reads anyway counts.
 */
function sharedLineages(targets: readonly Lineage[], isPreview = false): SharedLineages {
  const uses = new Map<Lineage, { reads: number; isWhole: boolean; resources: Resources }>()
  const useOf = (lineage: Lineage) =>
    uses.getOrInsertComputed(lineage, () => ({ reads: 0, isWhole: !isPreview, resources: {} }))
  const inputsOf = (lineage: Lineage) =>
    lineage.marks.snapshot?.state === 'computed' ? [] : parentsOf(lineage)
  const all: Lineage = { op: 'union', label: 'union', marks: { cachedAs: new Set() }, parents: targets }
  const shared: SharedLineages = new Map()
  for (const reader of ancestry(all, inputsOf).reverse()) {
    const { reads, isWhole, resources } = useOf(reader)
    if (reads > 1 && isWhole) shared.set(reader, resources)
    const shuffles = reader.op === 'combine' || reader.op === 'cogroup'
    const inStage = reader.op === 'resources' ? greatestResources(resources, reader.resources) : resources
    for (const use of inputsOf(reader).map(useOf)) {
      use.reads += reader.op === 'cartesian' ? 2 : 1
      use.isWhole ||= isWhole || shuffles
      if (!shuffles) use.resources = greatestResources(use.resources, inStage)
    }
  }
  return shared
}

interface CopyOptions {
  /** Those of the stage that would have computed the rows. */
  resources?: Resources | undefined
  /** Undefined if the rows are about to be shuffled anyway. */
  use: RowUse | undefined
}

/** A node with the elements, partitions and partitioner of `original`. */
function storedCopy(original: FrozenNode, { resources = {}, use }: CopyOptions): FrozenNode {
  const { fingerprint, label, at } = original
  const { partitions, partitioner } = original.draft
  const marks: RddMarks = { cachedAs: new Set() }
  const origin = { label, ...(at !== undefined && { at }), marks }
  const store = { op: 'stream', fn: storeRows(fingerprint, use) } as const
  const pairs = frozenNode(
    { op: 'steps', steps: [store], partitions, ...(hasLabels(resources) && { resources }) },
    [original],
    origin,
  )
  const by = { kind: 'custom', partitions, fn: { kind: 'builtin', name: 'identity' } } as const
  const shuffle = frozenNode(
    { op: 'shuffle', by, combine: { kind: 'none' }, partitions, partitioner: by },
    [pairs],
    origin,
  )
  // Peers drop the shuffle once these marks are garbage.
  shuffle.owners.add(marks)
  const read = { op: 'flatMap', fn: { kind: 'builtin', name: 'storedRows' } } as const
  const inherited = stageResources(original)
  const rows = frozenNode(
    {
      op: 'steps',
      steps: [read],
      partitions,
      ...(hasLabels(inherited) && { resources: inherited }),
      ...(partitioner && { partitioner }),
    },
    [shuffle],
    origin,
  )
  return { ...rows, copyOf: fingerprint }
}

/** What the node's stage needs up to there. The operators after a copy would have run in that stage, and may rely on it. */
function stageResources(last: FrozenNode): Resources {
  const inStage = new Set([last])
  let resources: Resources = {}
  for (const { draft, parents } of inStage) {
    if (draft.op === 'steps') resources = greatestResources(resources, draft.resources ?? {})
    if (draft.op !== 'shuffle') for (const parent of parents) inStage.add(parent)
  }
  return resources
}
