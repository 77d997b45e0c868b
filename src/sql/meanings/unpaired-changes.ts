import { containsKind, type TypedColumn } from '../../rows/types/data-type.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import type { Flow, ValueLineage } from '../lineage/flows.ts'
import { constantValue } from '../parser/nodes.ts'
import type { Query } from '../parser/tree.ts'
import { needsUpdates } from '../parser/traits/update-types.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { ChangeFeed, TableColumn, TableSource } from '../sources/table-source.ts'
import type { TableSchemas } from './typed-lineage.ts'

/** Refuses queries that were written for Delta's change feed, and read changes that have no updates. */

const UNPAIRED_TYPES: readonly unknown[] = ['insert', 'delete']

/** The changes without keys that a query reads, directly or through other queries. */
export async function feedWithoutKeysIn(
  sources: Iterable<TableSource>,
  action: ActionContext,
): Promise<ChangeFeed | undefined> {
  for (const source of sources)
    for (const { feedWithoutKeys } of await source.columns(action))
      if (feedWithoutKeys) return feedWithoutKeys
  return undefined
}

/**
 * The changes whose `_change_type` a value may hold. A query that computes changes from others states their types as
 * constants, as `table_changes` does for a commit that both adds and removes files.
 */
export function feedOf(value: ValueLineage, tables: TableSchemas): ChangeFeed | undefined {
  const ofFlow = ({ source }: Flow): ChangeFeed | undefined => {
    if (source.kind === 'column') return tables.get(source.table)![source.index]!.feedWithoutKeys
    return UNPAIRED_TYPES.includes(constantValue(source.expression)) ? feedIn(tables) : undefined
  }
  return value.map(ofFlow).find(feed => feed !== undefined)
}

/** Without a lineage, any column of a query's result may hold the `_change_type` of its tables. */
export function withFeedAsWritten(columns: readonly TypedColumn[], tables: TableSchemas): TableColumn[] {
  const feedWithoutKeys = feedIn(tables)
  return columns.map(column =>
    feedWithoutKeys && containsKind(column.type, 'text') ? { ...column, feedWithoutKeys } : column,
  )
}

function feedIn(tables: TableSchemas): ChangeFeed | undefined {
  return [...tables.values()].flat().find(column => column.feedWithoutKeys)?.feedWithoutKeys
}

/** @throws SQL_INVALID */
export function refuseUpdateTypes(
  feed: ChangeFeed,
  tree: Query | undefined,
  parameters: ReadonlyMap<string, unknown>,
): void {
  if (needsUpdates(tree, parameters))
    throw sqlInvalid(
      `the query mentions update_preimage or update_postimage, but the changes of ${feed.path} have neither: without keys, an update is a delete and an insert. ` +
        `Name the columns that identify a row, as in tableChanges(…, { keys: ['id'] }) or table_changes(…, keys = ['id'])`,
    )
}
