import { narrowInputs, parentIds } from './graph/plan-graph.ts'
import type { NodeId, Plan, PlanNode, Step } from './plan.ts'
import { planStages } from './planner.ts'

/**
 * Counts how often a task *reads* a partition of a source, shuffle or cache. It computes an uncached partition anew for
 * each path to it, so the reads double with each iteration of a loop such as `x = x.join(x.mapValues(f))`.
 */

/** The least number of reads that computing one partition takes. */
interface Reads {
  /** For all its elements. */
  all: number
  /** For a reader that may stop early, and so never opens the later partitions of a `coalesce`. */
  first: number
}

const ONE_READ: Reads = { all: 1, first: 1 }

/** The most paths from a node to the sources, shuffles and caches of its stage. It is cheap, because it ignores partitions. */
export function mostPaths({ nodes }: Plan): number {
  const paths: number[] = []
  let most = 1
  for (const node of nodes) {
    const own = parentIds(node).reduce((sum, parent) => sum + paths[parent]!, 0) || 1
    most = Math.max(most, own)
    paths.push(node.cached || node.op === 'shuffle' ? 1 : own)
  }
  return most
}

/**
 * The most reads that a task of the job is certain to make, for its own partition or for one that it caches.
 * @param isStored Whether an earlier job has left the node's partitions in a cache or a shuffle.
 * @returns also the last node of that task's stage
 */
export function mostReads(
  plan: Plan,
  isStored: (node: PlanNode) => boolean,
): { count: number; root: NodeId } {
  const counter = new ReadCounter(plan, isStored)
  let most = { count: 0, root: plan.nodes.length - 1 }
  for (const { root, sink, partitions } of planStages(plan)) {
    if (sink.kind === 'shuffle' && isStored(plan.nodes[sink.node]!)) continue
    const mayStop = sink.kind === 'result' && plan.action.kind === 'take'
    for (const partition of partitions) {
      const count = counter.mostFor(root, partition, mayStop)
      if (count > most.count) most = { count, root }
    }
  }
  return most
}

class ReadCounter {
  /** By node and partition. */
  readonly #reads: Reads[][] = []
  /** The same for the costliest cached partition that is computed on the way. */
  readonly #readsToCache: Reads[][] = []

  constructor(plan: Plan, isStored: (node: PlanNode) => boolean) {
    for (const [id, node] of plan.nodes.entries()) {
      const reads: Reads[] = []
      const readsToCache: Reads[] = []
      for (let partition = 0; partition < node.partitions; partition++) {
        const inputs = isStored(node) ? [] : narrowInputs(plan, id, partition)
        const inputsIn = (table: Reads[][]): Reads[] => inputs.map(each => table[each.node]![each.partition]!)
        const own = combined(node, inputsIn(this.#reads), sum)
        const earlier = combined(node, inputsIn(this.#readsToCache), greatest)
        const toCache = Math.max(own.all, earlier.all)
        reads.push(node.cached ? ONE_READ : own)
        readsToCache.push(node.cached ? { all: toCache, first: toCache } : earlier)
      }
      this.#reads.push(reads)
      this.#readsToCache.push(readsToCache)
    }
  }

  mostFor(node: NodeId, partition: number, mayStop: boolean): number {
    const extent = mayStop ? 'first' : 'all'
    return Math.max(this.#reads[node]![partition]![extent], this.#readsToCache[node]![partition]![extent])
  }
}

/** Follows the order in which `BranchRunner` opens the inputs of a node. */
function combined(node: PlanNode, inputs: readonly Reads[], total: (counts: number[]) => number): Reads {
  const [head] = inputs
  if (head === undefined) return ONE_READ
  if (node.op === 'steps') return node.steps.reduce(afterStep, head)
  if (node.op === 'fragment') {
    // A query with a limit may stop before it has read its inputs.
    return { all: head.first, first: head.first }
  }
  const all = total(inputs.map(each => each.all))
  return { all, first: readsInTurn(node) ? head.first : all }
}

function afterStep(before: Reads, step: Step): Reads {
  if (step.op === 'sort' || step.op === 'mapPartitions') return { all: before.all, first: before.all }
  // A command such as `head` ends before its input does.
  const isPipe = step.fn.kind === 'builtin' && step.fn.name === 'pipe'
  return isPipe ? { all: before.first, first: before.first } : before
}

/** Whether the node opens an input only when the one before it has ended. */
function readsInTurn(node: PlanNode): boolean {
  if (node.op === 'zip') return node.fn.kind === 'builtin' && node.fn.name === 'oneAfterOther'
  return node.op !== 'cogroup' && node.op !== 'cartesian'
}

function sum(counts: number[]): number {
  return counts.reduce((a, b) => a + b)
}

function greatest(counts: number[]): number {
  return counts.reduce((a, b) => Math.max(a, b))
}
