/** The entry point for the processes that answer other people's queries. */
export {
  describeTables,
  resolveTables,
  type MirrorColumn,
  type MirrorFacts,
  type ResolvedTables,
} from './api/served/resolved-tables.ts'
export {
  fixClock,
  fixVersions,
  hasUsedView,
  limitJobs,
  parameterTypes,
  preloadSql,
  requiredColumns,
  restrictToTables,
  resultShape,
  startBoundRows,
  startRows,
  watchInputs,
} from './api/served/served-query.ts'
export { withEarlierEffects } from './api/script-progress.ts'
export { warmUpSql } from './api/served/warm-up.ts'
export type { Collation, SourceColumn } from './delta/log/source-types.ts'
export { collationKey } from './duckdb/collation-key.ts'
export { jsonText } from './duckdb/values/json-value.ts'
export { zonedText } from './duckdb/values/value-text.ts'
export { STATEMENT_CLOCK } from './parser/clocks.ts'
export { isSpecialSyntax, windowName } from './parser/names/item-printer.ts'
export { WrittenText } from './parser/names/written-text.ts'
export { untypedParameter } from './parser/binding/parameter-types.ts'
export { edited, errorPosition, withoutLine, type EditedText } from './parser/text/source-text.ts'
export { isWord, tokensOf } from './parser/text/tokens.ts'
export { ownExpressions, type Expression, type Query } from './parser/tree.ts'
export { ATTEMPT } from './query/short/limits.ts'
export type { FixedVersion } from './sources/fixed-versions.ts'
export type { QueryInput } from './sources/connection-state.ts'
export { failingCondition } from './duckdb/sql-errors.ts'
export * as exact from './frame/exact/printed-fractions.ts'
export type { Fraction } from './frame/tree/sql.ts'
