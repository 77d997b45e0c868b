/** The parts of the SQL engine that the API loads lazily, on the first query. */
export { writablePath } from '../sources/catalog/catalog.ts'
export { visibleNames } from '../sources/catalog/listing.ts'
export { frameQuery, isRepeatable, type Origin } from './frame-query.ts'
export { preview, type Preview } from './preview.ts'
export type { SavedFormat } from '../query/saving/saved-formats.ts'
export type { TableSource } from '../sources/table-source.ts'
export type { DeclaredColumns, DeclaredRow, QueryOptions } from '../query/sql-options.ts'
export type { ComputedSource } from '../query/computed-source.ts'
export { loadSnapshot } from '../delta/log/table-log.ts'
export { typedColumns } from '../delta/write/wider-types.ts'
export { datasetSource, type DatasetSource } from '../query/dataset-source.ts'
export { SqlQuery, type QueryContext } from '../query/sql-query.ts'
export { isWorthStoring, storeRows } from '../query/stored-rows.ts'
export {
  maintainAfterSave,
  rowReplacer,
  runScript,
  type QueryHost,
  type QueryOrigin,
} from '../statements/run-script.ts'
export { widenTable } from '../statements/alter/change-types.ts'
export type {
  DatasetShape,
  ParsedStatement,
  ScriptQuery,
  Session,
  StatementCommand,
  StatementReport,
} from '../statements/session.ts'
export type { Workers } from '../planner/steps/locality.ts'
export type { ActionContext } from '../planner/steps/step-runner.ts'
export type { SqlStep } from '../planner/steps/step.ts'
export { NewFiles } from '../streams/files/new-files.ts'
export { batchLoop } from '../streams/batch-loop.ts'
export { warnOfRunningLoops } from '../streams/table-checks.ts'
export { tableChanges } from '../streams/changes/table-changes.ts'
export { newRanges } from '../streams/ranges/new-ranges.ts'
export { newRows, soundRows } from '../streams/rows/new-rows.ts'
