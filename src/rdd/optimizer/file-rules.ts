import { isBuiltin } from '../engine/branch.ts'
import type { CsvOptions } from '../io/formats/csv/csv-options.ts'
import { folderColumns, type PathOptions } from '../io/formats/folder-columns.ts'
import { fileStatistics } from '../lineage/assemble-plan.ts'
import { mayMatch } from '../plan/inputs/may-match.ts'
import { encodeCondition } from '../plan/inputs/planned-condition.ts'
import { piecesOf } from '../plan/inputs/text-splits.ts'
import type { Plan, PlanNode, Step, TextSplit } from '../plan/plan.ts'
import { isRemoteBlock, isRemoteFile } from '../plan/remote-access.ts'
import type { RecordSource, RowUse } from './record-source.ts'

/** The rules for files of records. A source that reports bad records skips no file, because any file may have some. */

/** The rule for Parquet files, Delta tables, and CSV files whose rows are objects. */
export function filesRule(node: PlanNode): RecordSource | undefined {
  if (node.op !== 'files' || node.read.kind !== 'builtin') return undefined
  const { files, read, tolerance } = node
  const options: CsvOptions & PathOptions = Object(read.args?.[0])
  const isParquet = read.name === 'readParquet'
  if (!isParquet && !(read.name === 'readCsv' && hasPlainRows(options))) return undefined
  const logStatistics = fileStatistics.get(files)
  return {
    isRepeatable: !files.some(isRemoteFile),
    prune({ selection: wanted, condition }) {
      const selection = isParquet ? wanted : wanted && { fields: wanted.fields }
      // Damage in any column drops its row group, and is reported.
      if (isParquet && tolerance?.ignoresCorruptFiles) return node
      if (condition === undefined || tolerance !== undefined) return withPruning(node, selection)
      const isRead = files.map(({ path }, file) =>
        logStatistics
          ? mayMatch(condition, field => logStatistics(file, field))
          : !isDecidedByFolders(options) || foldersMayMatch(path, condition),
      )
      const parts = node.parts.map(ranges => ranges.filter(({ file }) => isRead[file]))
      const rowGroups = isParquet && { pruning: { condition: encodeCondition(condition) } }
      const skippedFiles = isRead.filter(is => !is).length
      const skipping = isParquet || skippedFiles > 0 ? { ...node, parts, ...rowGroups } : node
      return withPruning(skipping, selection, skippedFiles)
    },
  }
}

/** The rule for `jsonLines`, which is a text source that parses its lines, or a step after one. */
export function jsonRule(node: PlanNode, { nodes }: Plan): RecordSource | undefined {
  const isParser = (step: Step): boolean => step.op === 'flatMap' && isBuiltin(step.fn, 'jsonOfLine')
  const source = node.op === 'steps' && node.steps.some(isParser) ? nodes[node.parent] : node
  if (source?.op !== 'textFile' || (source === node && source.json === undefined)) return undefined
  const splits = source.splits.flatMap(piecesOf)
  return {
    isRepeatable: !splits.some(({ blockId }) => isRemoteBlock(blockId)),
    prune({ selection, condition }) {
      if (!condition || !isDecidedByFolders(source.json) || source.tolerance)
        return withPruning(node, selection)
      const paths = splits.flatMap(({ path }) => path ?? [])
      const skipped = new Set(paths.filter(path => !foldersMayMatch(path, condition)))
      const emptied = (split: TextSplit): TextSplit => ({
        ...split,
        ...(skipped.has(split.path ?? '') && { places: [] }),
        ...(split.more && { more: split.more.map(emptied) }),
      })
      const skipping = skipped.size > 0 ? { ...source, splits: source.splits.map(emptied) } : node
      return withPruning(skipping, selection, skipped.size)
    },
  }
}

/** Without names, rows are arrays. A declared column `__proto__` sets the prototype of its row. */
function hasPlainRows({ header, columns }: CsvOptions): boolean {
  return header === true || (columns !== undefined && !columns.includes('__proto__'))
}

/** Otherwise a file may have a column of the same name, with other values. */
function isDecidedByFolders(options: PathOptions = {}): boolean {
  return options.folderColumns === true && options.isImplicit !== true
}

function foldersMayMatch(path: string, condition: NonNullable<RowUse['condition']>): boolean {
  const columns = new Map(Object.entries(folderColumns(path)))
  return mayMatch(condition, field => (columns.has(field) ? { values: [columns.get(field)] } : undefined))
}

function withPruning(node: PlanNode, selection: RowUse['selection'], skippedFiles = 0): PlanNode {
  if (selection === undefined && skippedFiles === 0) return node
  const pruning = { ...selection, ...(skippedFiles > 0 && { skippedFiles }) }
  return { ...node, pruning: { ...node.pruning, ...pruning } }
}
