import type { Plan, PlanNode } from '../plan/plan.ts'
import { parquetRule } from './parquet-rule.ts'
import { queryRule } from './query-rule.ts'
import type { RecordSource } from './record-source.ts'
import { csvRule, jsonRule } from './text-rules.ts'

type SourceRule = (node: PlanNode, plan: Plan) => RecordSource | undefined

/** Each rule has its own file. At most one applies to a node. */
const RULES: SourceRule[] = [parquetRule, csvRule, jsonRule, queryRule]

export function recordSource(node: PlanNode, plan: Plan): RecordSource | undefined {
  for (const rule of RULES) {
    const source = rule(node, plan)
    if (source !== undefined) return source
  }
  return undefined
}
