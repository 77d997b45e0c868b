/** What datasets need of SQL. They load it with their first query. */
export type { TableSource } from './named-tables.ts'
export type { SavedFormat } from './saved-formats.ts'
export type { DeclaredColumns, QueryOptions } from './sql-options.ts'
export { datasetSource, SqlQuery, type ComputedSource } from './sql-query.ts'
export type { Workers } from './steps/locality.ts'
export type { Occasion } from './steps/step-runner.ts'
export type { SqlStep } from './steps/step.ts'
