import type { Plan, PlanNode } from '../plan/plan.ts'
import { filesRule, jsonRule } from './file-rules.ts'
import { queryRule } from './query-rule.ts'
import type { RecordSource } from './record-source.ts'

/** Undefined for a node whose elements cannot be pruned where they are created. */
export function recordSource(node: PlanNode, plan: Plan): RecordSource | undefined {
  return filesRule(node) ?? jsonRule(node, plan) ?? queryRule(node)
}
