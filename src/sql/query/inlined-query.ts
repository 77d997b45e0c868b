import type { Database } from '../duckdb/database.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { Binder } from '../parser/binding/binder.ts'
import { isPlainStar } from '../parser/nodes.ts'
import { readStatement } from '../parser/statement.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import { withoutUrlSecrets } from '../sources/catalog/named-tables.ts'
import { View } from '../sources/catalog/views.ts'
import type { TableSource } from '../sources/table-source.ts'
import { isScanQuery } from './plain-scan.ts'
import type { QuerySpec } from './query-spec.ts'

/**
 * Avoids computing a query in full for another that reads it. A whole table stands for itself, and a filter or
 * projection becomes a view. Both read the versions that the query reads.
 */
export async function inlinedQuery(
  query: TableSource,
  { text, parameters, tables, environment, isZoned, settings }: QuerySpec,
  database: Database,
  action: ActionContext,
): Promise<TableSource> {
  try {
    await database.set('TimeZone', settings.timeZone)
    const statement = await readStatement(text, parameters, new Binder(database))
    const { tree } = statement
    if (tree?.type !== 'SELECT_NODE' || !isScanQuery(tree, undefined)) return query
    if (tree.where_clause !== null || tree.select_list.length > 1 || !isPlainStar(tree.select_list[0]!)) {
      await query.columns(action)
      return parameters.size > 0 ? query : new View('query', text, tables, query)
    }
    const { files: resolver, connection, onWarning: warn } = environment
    const { signal, mergesSchema } = action.options
    const lookup = { resolver, connection, database, signal, warn, isZoned, mergesSchema }
    const [table] = (await tables.findAll(statement, lookup, action)).values()
    return table!
  } catch (error) {
    throw withoutUrlSecrets(error instanceof DuckError ? sqlInvalid(error.reason) : error, text)
  }
}
