import { isBuiltin } from '../engine/branch.ts'
import type { CsvOptions } from '../io/formats/csv/csv-options.ts'
import { folderColumns } from '../io/formats/folder-columns.ts'
import { mayMatch } from '../plan/inputs/may-match.ts'
import { piecesOf } from '../plan/inputs/text-splits.ts'
import type { FileSourceNode } from '../plan/inputs/tolerant-sources.ts'
import type { Plan, PlanNode, Step, TextSplit } from '../plan/plan.ts'
import { isRemoteBlock } from '../plan/remote-access.ts'
import type { RecordSource, RowUse } from './record-source.ts'

/** The rule for CSV files whose rows are objects. */
export function csvRule(node: PlanNode): RecordSource | undefined {
  if (node.op !== 'files' || node.read.kind !== 'builtin' || node.read.name !== 'readCsv') return undefined
  const { header, columns, folderColumns: hasFolders }: CsvOptions = Object(node.read.args?.[0])
  // A column of that name sets the prototype of its row.
  if (header !== true && (columns === undefined || columns.includes('__proto__'))) return undefined
  return {
    isRepeatable: !node.files.some(({ blocks }) => blocks.some(({ blockId }) => isRemoteBlock(blockId))),
    prune(use) {
      const skipped = skippedPaths(node, hasFolders ? node.files : [], use)
      const isRead = node.files.map(({ path }) => !skipped.has(path))
      const parts = node.parts.map(ranges => ranges.filter(({ file }) => isRead[file]))
      return pruned(skipped.size > 0 ? { ...node, parts } : node, use, skipped.size)
    },
  }
}

/** The rule for `jsonLines`, which is a text source that parses its lines, or a step after one. */
export function jsonRule(node: PlanNode, { nodes }: Plan): RecordSource | undefined {
  const isParser = (step: Step): boolean => step.op === 'flatMap' && isBuiltin(step.fn, 'jsonOfLine')
  const source = node.op === 'steps' && node.steps.some(isParser) ? nodes[node.parent] : node
  if (source?.op !== 'textFile' || (source === node && source.json === undefined)) return undefined
  const pieces = source.splits.flatMap(piecesOf)
  return {
    isRepeatable: !pieces.some(({ blockId }) => isRemoteBlock(blockId)),
    prune(use) {
      const skipped = skippedPaths(source, source.json?.folderColumns ? pieces : [], use)
      if (skipped.size === 0) return pruned(node, use, 0)
      const emptied = (split: TextSplit): TextSplit => ({
        ...split,
        ...(skipped.has(split.path ?? '') && { places: [] }),
        ...(split.more && { more: split.more.map(emptied) }),
      })
      return pruned({ ...source, splits: source.splits.map(emptied) }, use, skipped.size)
    },
  }
}

/** The files whose folder columns rule out all their rows. None if bad records are reported, because any file may have some. */
function skippedPaths(
  node: FileSourceNode,
  files: readonly { path?: string }[],
  { condition }: RowUse,
): Set<string> {
  if (condition === undefined || node.tolerance !== undefined) return new Set()
  const isSkipped = (path: string): boolean => {
    const columns = new Map(Object.entries(folderColumns(path)))
    return !mayMatch(condition, field => (columns.has(field) ? { values: [columns.get(field)] } : undefined))
  }
  return new Set(files.flatMap(({ path }) => path ?? []).filter(isSkipped))
}

function pruned(node: PlanNode, { fields }: RowUse, skippedFiles: number): PlanNode {
  if (fields === undefined && skippedFiles === 0) return node
  const pruning = { ...(fields && { fields: [...fields] }), ...(skippedFiles > 0 && { skippedFiles }) }
  return { ...node, pruning }
}
