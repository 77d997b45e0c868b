import { fileStatistics } from '../lineage/assemble-plan.ts'
import { mayMatch } from '../plan/inputs/may-match.ts'
import { encodeCondition } from '../plan/inputs/planned-condition.ts'
import type { PlanNode } from '../plan/plan.ts'
import { isRemoteBlock } from '../plan/remote-access.ts'
import type { RecordSource, RowUse } from './record-source.ts'

/** The rule for Parquet files and Delta tables. */
export function parquetRule(node: PlanNode): RecordSource | undefined {
  if (node.op !== 'files' || node.read.kind !== 'builtin' || node.read.name !== 'readParquet')
    return undefined
  return {
    isRepeatable: !node.files.some(({ blocks }) => blocks.some(({ blockId }) => isRemoteBlock(blockId))),
    // Damage in any column drops its row group, and is reported.
    prune: use => (node.tolerance?.ignoresCorruptFiles ? node : pruned(node, use)),
  }
}

function pruned(node: PlanNode & { op: 'files' }, { fields, condition }: RowUse): PlanNode {
  const narrowed = fields === undefined ? node : { ...node, pruning: { fields: [...fields] } }
  if (condition === undefined) return narrowed
  const statistics = fileStatistics.get(node.files)
  const isRead = node.files.map((_, file) => mayMatch(condition, field => statistics?.(file, field)))
  const skippedFiles = isRead.filter(read => !read).length
  const skipping = { condition: encodeCondition(condition), ...(skippedFiles > 0 && { skippedFiles }) }
  const parts = node.parts.map(ranges => ranges.filter(({ file }) => isRead[file]))
  return { ...node, parts, pruning: { ...narrowed.pruning, ...skipping } }
}
