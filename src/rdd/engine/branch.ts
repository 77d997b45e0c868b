import { ShoalError } from '../../base/errors.ts'
import { rowSelection } from '../../rows/selection.ts'
import { closureRefs, parentIds, narrowInputs } from '../plan/graph/plan-graph.ts'
import type { ClosureRef, FunctionRef, NodeId, Plan, PlanNode, Step } from '../plan/plan.ts'
import type { MapRange } from '../plan/task.ts'
import type { JoinKind, SemiJoin } from './tables/joined-rows.ts'

/** A step of a branch, with the operator that it belongs to, for errors. */
export interface BranchStep {
  step: Step
  operator: string
}

/** The narrow lineage of one partition: the leaf from which its elements are read, and the steps that follow. */
export interface Branch {
  /** The node whose partition is read: a source, a shuffle, a cached node, or one that combines several partitions. */
  leaf: NodeId
  partition: number
  /** The leaf's partition is read from the cache, or computed and stored there. */
  cached: boolean
  /** The leaf is a cogroup whose groups are joined before the steps. */
  join?: JoinKind | SemiJoin
  /** The leaf is a shuffle, of which only these map outputs are read. */
  maps?: MapRange | undefined
  steps: BranchStep[]
  /**
   * For each `mapPartitions` and `stream` step, the index of the partition in its own RDD, which differs from the
   * task's below a union or coalesce. Empty for plans of version 1, whose functions get the task's index on all
   * releases.
   */
  indexes: number[]
  /** Equal for all partitions that pass through the same nodes. It identifies the compiled pipeline. */
  path: string
}

/**
 * Walks from a node down to the leaf of one of its partitions: through steps, through the parent of a union or a
 * pruning that has the partition, to the first cached node.
 * @param ignoreCache Node that is being computed for the cache.
 */
export function branchOf(plan: Plan, root: NodeId, partition: number, ignoreCache?: NodeId): Branch {
  let id = root
  let index = partition
  let steps: BranchStep[] = []
  const indexes: number[] = []
  let path = String(root)
  for (;;) {
    const node = nodeOf(plan, id)
    if (index < 0 || index >= node.partitions) {
      throw invalid(
        `node ${id} (${node.label}) has ${node.partitions} partitions, not one of number ${index}`,
      )
    }
    if (node.cached && id !== ignoreCache)
      return { leaf: id, partition: index, cached: true, steps, indexes, path: `${path}*` }
    if (node.op === 'steps') {
      const operator = operatorName(node)
      steps = [...node.steps.map(step => ({ step: pruned(step, node), operator })), ...steps]
      for (const { op } of node.steps)
        if (!plan.former?.givesTaskIndex && (op === 'mapPartitions' || op === 'stream'))
          indexes.unshift(index)
      id = below(node.parent, id)
    } else if (node.op === 'union' || node.op === 'prune') {
      const [found] = narrowInputs(plan, id, index)
      if (found === undefined) throw invalid(`a ${node.op} has no partition ${index}`)
      id = below(found.node, id)
      index = found.partition
    } else {
      const branch = { leaf: id, partition: index, cached: false, steps, indexes, path }
      return node.op === 'cogroup' ? withJoin(branch) : branch
    }
    path += `>${id}`
  }
}

/** Only the parser of `jsonLines` is a pruned step. Its fields become an argument, and so part of a pipeline's signature. */
function pruned(step: Step, { pruning }: PlanNode): Step {
  if (!pruning?.fields || step.op !== 'flatMap' || step.fn.kind !== 'builtin') return step
  return { ...step, fn: { ...step.fn, args: [step.fn.args?.[0] ?? {}, rowSelection(pruning)] } }
}

/** Fuses a join step into the cogroup below it, whose table then emits joined rows without building groups. */
function withJoin(branch: Branch): Branch {
  const step = branch.steps[0]?.step
  if (step?.op !== 'flatMap' || step.fn.kind !== 'builtin') return branch
  const { name, args = [] } = step.fn
  const steps = branch.steps.slice(1)
  if (name === 'leftOfGrouped') return { ...branch, steps, join: args[0] === true ? 'semi' : 'anti' }
  if (name !== 'joinGrouped') return branch
  return { ...branch, steps, join: { keepsLeft: args[0] === true, keepsRight: args[1] === true } }
}

/** Whether a branch over a cogroup ignores keys that the first parent lacks, as inner and left joins do. */
export function needsLeftKeys({ join, steps }: Branch): boolean {
  if (join !== undefined) return typeof join === 'string' || !join.keepsRight
  const step = steps[0]?.step
  if (step === undefined || step.op === 'sort') return false
  return isBuiltin(step.fn, 'inAllGroups')
}

export function isBuiltin(ref: FunctionRef, name: string): boolean {
  return ref.kind === 'builtin' && ref.name === name
}

export function nodeOf(plan: Plan, id: NodeId): PlanNode {
  const node = plan.nodes[id]
  if (node === undefined) throw invalid(`there is no node ${id}`)
  return node
}

/** The operator's name with its call site: "reduceByKey (job.ts:12)". */
export function operatorName(node: PlanNode): string {
  return node.at === undefined ? node.label : `${node.label} (${node.at})`
}

export function invalid(reason: string): ShoalError<'PLAN_INVALID'> {
  return new ShoalError('PLAN_INVALID', { reason }, `the plan is invalid: ${reason}`)
}

/** Checks that a parent precedes its child in the plan, which guarantees that the walk terminates. */
function below(parent: NodeId, child: NodeId): NodeId {
  if (parent >= child) throw invalid(`node ${child} stands before its parent ${parent}`)
  return parent
}

/** The closures that a row passes without being serialized, up to the end of the branch. */
export function closuresInTask(plan: Plan, { leaf, cached, steps }: Branch): ClosureRef[] {
  const functions: unknown[] = [steps]
  const ancestors = new Set<NodeId>(cached ? [] : [leaf])
  for (const id of ancestors) {
    const node = nodeOf(plan, id)
    // These yield rows that were decoded or copied.
    if (node.op === 'shuffle' || node.op === 'cogroup' || node.op === 'fragment') continue
    if (node.op === 'steps') functions.push(node.steps)
    if (node.op === 'zip') functions.push(node.fn)
    for (const parent of parentIds(node)) if (!nodeOf(plan, parent).cached) ancestors.add(parent)
  }
  return closureRefs(functions)
}
