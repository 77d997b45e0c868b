import { containsKind, type TypedColumn } from '../../rows/types/data-type.ts'
import type { Flow, ValueLineage } from '../lineage/flows.ts'
import { constantValue, parameterOf } from '../parser/nodes.ts'
import { isExpression, walk, type Query } from '../parser/tree.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { ChangeFeed, TableColumn, TableSource } from '../sources/table-source.ts'
import type { TableSchemas } from './typed-lineage.ts'

/** Warns of queries that were written for Delta's change feed, and read changes that have no updates. */

const UPDATE_TYPES: readonly unknown[] = ['update_preimage', 'update_postimage']
const UNPAIRED_TYPES: readonly unknown[] = ['insert', 'delete']

/** A MERGE binds many queries, and a loop repeats them for each batch. */
const warned = new WeakSet<ChangeFeed>()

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

export function warnOfUpdateTypes(
  feed: ChangeFeed,
  tree: Query | undefined,
  parameters: ReadonlyMap<string, unknown>,
  warn: (text: string) => void,
): void {
  if (warned.has(feed) || !valuesIn(tree, parameters).some(value => UPDATE_TYPES.includes(value))) return
  warned.add(feed)
  warn(
    `the query mentions update_preimage or update_postimage, but the changes of ${feed.path} have neither: without keys, an update is a delete and an insert. ` +
      `Name the columns that identify a row, as in tableChanges(…, { keys: ['id'] }) or table_changes(…, keys = ['id'])`,
  )
}

/** The constants of a query, the values of its parameters, and the items of those that are lists. */
function valuesIn(tree: Query | undefined, parameters: ReadonlyMap<string, unknown>): unknown[] {
  const values: unknown[] = []
  walk(tree, node => {
    if (isExpression(node)) values.push(parameters.get(parameterOf(node)))
    else if ('value' in node) values.push(node.value)
  })
  return values.flat()
}
