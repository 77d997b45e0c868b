import type { Fragment } from '../plan/fragment.ts'
import { encodeCondition } from '../plan/inputs/planned-condition.ts'
import type { PlanNode, Pruning } from '../plan/plan.ts'
import type { RecordSource, RowUse } from './record-source.ts'

/** What the SQL planner knows about a fragment that computes each row from one row of stored files, in their order. */
export interface PlainScan {
  isRepeatable: boolean
  /** A fragment that reads less. `skipsRowGroups` concerns the files that it still reads. */
  narrowed(use: RowUse): { fragment: Fragment; skippedFiles: number; skipsRowGroups: boolean }
}

/** Keyed by the fragment's parameters, because byte arrays are the only objects that freezing does not copy. */
const scans = new WeakMap<Uint8Array, PlainScan>()

/** Returns an equal fragment, whose scan the optimizer can find in any plan. */
export function withPlainScan(fragment: Fragment, scan: PlainScan): Fragment {
  const values = fragment.settings.values.subarray()
  scans.set(values, scan)
  return { ...fragment, settings: { ...fragment.settings, values } }
}

/**
 * The rule for the rows of a query. In joins, groups and sorts, DuckDB's row order may depend on the selected columns. Such
 * queries run unchanged, and their tasks only convert fewer columns to JavaScript.
 */
export function queryRule(node: PlanNode): RecordSource | undefined {
  if (node.op !== 'fragment' || node.fragment.output.kind !== 'rows') return undefined
  const { columns, settings } = node.fragment
  const scan = scans.get(settings.values)
  return {
    isRepeatable: scan?.isRepeatable ?? false,
    prune({ fields, condition }) {
      const read = columns.map(({ name }) => name).filter(name => fields?.includes(name) !== false)
      const pruning: Pruning = read.length < columns.length ? { fields: read } : {}
      if (pruning.fields === undefined && condition === undefined) return node
      const { fragment, skippedFiles, skipsRowGroups } =
        scan?.narrowed({ fields: pruning.fields, condition }) ?? {}
      if (condition && skipsRowGroups) pruning.condition = encodeCondition(condition)
      if (skippedFiles) pruning.skippedFiles = skippedFiles
      if (Object.keys(pruning).length === 0) return node
      // Only the node's settings refer to its functions by their ids in this plan.
      return { ...node, pruning, ...(fragment && { fragment: { ...fragment, settings } }) }
    },
  }
}
