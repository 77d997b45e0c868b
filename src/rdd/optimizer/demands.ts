import { anyOf } from '../../closure/analysis/conditions.ts'
import {
  attributed,
  NOTHING,
  printNeed,
  union,
  WHOLE,
  wholeFor,
  type Need,
} from '../../closure/analysis/need.ts'
import { LEVELS } from '../../closure/analysis/values.ts'
import type { RowCondition } from '../../closure/index.ts'
import { operatorName } from '../engine/branch.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { AnalysedNode } from './analysed-plan.ts'
import type { ShuffleDraft } from './written-shuffles.ts'

/** The optimizer's second pass: it derives what each node must provide, from the action to the sources. */

/** Filters in a loop would make conditions too deep to evaluate, or exponentially large. */
const CONDITION_SIZE_MAX = 1000

export interface DemandedNode extends AnalysedNode {
  parents: DemandedNode[]
  /** What its readers need of an element. */
  need: Need
  /** For each reader, a condition for the elements that matter to it; undefined if all do. */
  conditions: (RowCondition | undefined)[]
  /**
   * A cache downstream must not be computed again, which it would be if a shuffle in its stage changed. Nor must a shuffle
   * whose lineage is omitted.
   */
  isPinned: boolean
  /** It leads only to shuffles that earlier jobs have written, so an unoptimized job would not compute it. */
  isOnlyRepeated: boolean
  /** What it needs of each parent. */
  demands: Need[]
}

/** @param need What the action reads of an element. */
export function deriveDemands(
  analysed: readonly AnalysedNode[],
  need: Need,
  shuffles: ShuffleDraft,
): DemandedNode[] {
  const nodes: DemandedNode[] = []
  for (const each of analysed) {
    const parents = parentIds(each.node).map(parent => nodes[parent]!)
    nodes.push({
      ...each,
      parents,
      need: NOTHING,
      conditions: [],
      isPinned: parents.some(({ node }) => node.op === 'omitted'),
      isOnlyRepeated: true,
      demands: [],
    })
  }
  const last = nodes.at(-1)!
  last.need = need
  last.conditions.push(undefined)
  last.isOnlyRepeated = false
  for (const each of nodes.toReversed()) demand(each, shuffles)
  return nodes
}

/** Whether a shuffle must be the same for all actions. */
export function isFixed({ unrepeatable, isPinned }: DemandedNode): boolean {
  return unrepeatable !== undefined || isPinned
}

/** A line for each node, for debugging. */
export function printDemands(nodes: readonly DemandedNode[]): string {
  const lines = nodes.map(({ node, level, unrepeatable, accumulates, isPinned, need }, id) => {
    const facts = [`${Object.keys(LEVELS)[level]} data`]
    if (unrepeatable) facts.push(`unrepeatable since ${unrepeatable}`)
    if (accumulates) facts.push('accumulates')
    if (isPinned) facts.push('pinned by a cache')
    return `#${id} ${operatorName(node)}: ${facts.join(', ')}; needed: ${printNeed(need)}`
  })
  return lines.join('\n')
}

/** Passes what the readers of a node need on to its parents. */
function demand(each: DemandedNode, shuffles: ShuffleDraft): void {
  const { node, parents, operators, unrepeatable } = each
  const name = operatorName(node)
  if (node.cached) {
    each.need = wholeFor(`the cache of ${name}`)
    each.conditions = [undefined]
    each.isPinned ||= unrepeatable !== undefined
  }
  if (node.op === 'shuffle' && isFixed(each)) {
    const reused = unrepeatable ?? 'a cached function'
    each.need = wholeFor(`${name}, whose output is reused so that ${reused} runs only once`)
  } else if (node.op === 'shuffle')
    each.need = attributed(shuffles.widened(node.fingerprint, each.need), name)
  const needs = operators.reduceRight((after, operator) => operator.demand(after[0]!).args, [each.need])
  each.demands = parents.map((_, i) => attributed(each.source ? WHOLE : needs[i]!, name))
  const condition = conditionBefore(each)
  for (const [i, parent] of parents.entries()) {
    parent.need = union(parent.need, each.demands[i]!)
    parent.isPinned ||= each.isPinned && node.op !== 'shuffle'
    parent.isOnlyRepeated &&= each.isOnlyRepeated || shuffles.isWritten(node.fingerprint)
    parent.conditions.push(condition)
  }
}

/** Elements for which this is false can be left out before the node. */
function conditionBefore({ source, parents, operators, conditions }: DemandedNode): RowCondition | undefined {
  if (source || !parents.some(({ hasSourceRows }) => hasSourceRows)) return undefined
  let condition = anyOf(conditions)
  if (sizeOf(condition) > CONDITION_SIZE_MAX) condition = undefined
  for (const operator of operators.toReversed()) condition = operator.conditionBefore?.(condition)
  return condition
}

function sizeOf(condition: RowCondition | undefined): number {
  return condition && 'parts' in condition ? condition.parts.reduce((sum, part) => sum + sizeOf(part), 1) : 1
}
