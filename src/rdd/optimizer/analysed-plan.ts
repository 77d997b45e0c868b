import { higher, LEVELS, type Level } from '../../closure/analysis/values.ts'
import { operatorName } from '../engine/branch.ts'
import { isCalling } from '../plan/graph/calls.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { OperatorRules, type Operator, type Premises } from './operator-rules.ts'
import type { RecordSource } from './record-source.ts'

/** The optimizer's first pass: it analyses the functions of a plan, from the sources to the action. */

export interface AnalysedPlan {
  nodes: AnalysedNode[]
  action: Operator
}

export interface AnalysedNode {
  node: PlanNode
  source: RecordSource | undefined
  operators: Operator[]
  /** What its elements may contain. */
  level: Level
  /** The first ancestor that must not be computed again only to get more fields. */
  unrepeatable: string | undefined
  /** It adds to an accumulator, or an ancestor in its stage does. */
  accumulates: boolean
  /** Only filters, maps and unions lie between it and a record source, so a condition on its elements may skip files. */
  hasSourceRows: boolean
}

const DECODED: ReadonlySet<PlanNode['op']> = new Set(['parallelize', 'kept', 'omitted'])

/** What the descendants of a node inherit from it. */
export type Inherited = Pick<AnalysedNode, 'level' | 'unrepeatable'>

/**
 * @param sources By node id.
 * @param omitted By the fingerprint of an omitted node: what an earlier analysis found for the node that it stands for.
 */
export function analysePlan(
  plan: Plan,
  sources: readonly (RecordSource | undefined)[],
  premises: Premises,
  omitted: ReadonlyMap<string, Inherited> = new Map(),
): AnalysedPlan {
  const rules = new OperatorRules(plan, premises)
  const nodes: AnalysedNode[] = []
  for (const [id, node] of plan.nodes.entries()) {
    const source = sources[id]
    const parents = parentIds(node).map(parent => nodes[parent]!)
    const isDecoded = DECODED.has(node.op) || (node.op === 'files' && !source)
    const before = parents
      .map(({ level }) => level)
      .reduce(higher, isDecoded ? rules.decodedLevel : LEVELS.own)
    const operators = parents.length === 0 || source ? [] : rules.ofNode(node, parents.length, before)
    const level = source ? LEVELS.own : (operators.at(-1)?.level ?? before)
    const inStage = node.op === 'shuffle' ? operators : [...parents, ...operators]
    const accumulates = inStage.some(each => each.accumulates)
    const hasSourceRows =
      source !== undefined ||
      (parents.some(parent => parent.hasSourceRows) && operators.every(each => each.conditionBefore))
    const analysed = { node, source, operators, level, accumulates, hasSourceRows }
    const inherited = parents.find(parent => parent.unrepeatable !== undefined)?.unrepeatable
    nodes.push({
      ...analysed,
      unrepeatable: inherited ?? (isRepeatable(analysed, plan) ? undefined : operatorName(node)),
      ...omitted.get(node.fingerprint),
    })
  }
  const action = rules.ofAction(nodes.at(-1)!.level)
  if (!premises.areCapturesConstant || !rules.hasUserEffects) return { nodes, action }
  return analysePlan(plan, sources, { ...premises, areCapturesConstant: false }, omitted)
}

/** Whether the node gives the same elements and counts, at no great cost, when it is computed again from the same parents. */
function isRepeatable(analysed: Omit<AnalysedNode, 'unrepeatable'>, plan: Plan): boolean {
  const { node, source, operators, level, accumulates } = analysed
  if (isCalling(node)) return false
  const readsSame = (source?.isRepeatable ?? node.op !== 'fragment') && !mayReadDifferently(node, plan)
  // Which stage calls the function depends on what is cached, or on how the map side combines.
  const countsSame = !accumulates || (!node.cached && node.op !== 'shuffle')
  return (
    readsSame && countsSame && level !== LEVELS.unknown && operators.every(({ hasEffects }) => !hasEffects)
  )
}

/** A local checkpoint can be released, remote files can change, and dropped records are counted. */
function mayReadDifferently(node: PlanNode, { remote }: Plan): boolean {
  if (node.op === 'files' || node.op === 'textFile')
    return node.tolerance !== undefined || remote !== undefined
  return node.op === 'kept' || node.op === 'omitted' || (node.op === 'fragment' && remote !== undefined)
}
