import { hasCode, ShoalError } from '../../base/errors.ts'
import { nameMatcher } from '../../base/paths/glob.ts'
import { folded } from '../duckdb/sql-text.ts'
import { calledName, isPlainStar, select, signature } from '../parser/nodes.ts'
import type { Statement } from '../parser/statement.ts'
import { isPathName, nameOf } from '../parser/table-names.ts'
import { expressionsIn } from '../parser/tree.ts'

/** What the queries of a *reader* may do: read the latest version of some stored tables and views, and nothing else. */

/** Whether a stored name is granted. */
export type TableGrant = (name: string) => boolean

interface Reader {
  readonly isReader: true
  readonly grant: TableGrant
  /** Whether one of its queries has named a stored view. */
  hasUsedView: boolean
}

/** Whose queries a connection runs. No grant restricts a user who is not a reader. */
export type SqlUser = Reader | { readonly isReader: false }

/** These show the text or the inputs of a task, which may come from a view. */
const INTROSPECTION = /^(?:current_query|json_serialize_plan|stats|write_log|pg_get_\w+)$/

/** @param patterns The names that it may read, with `*` and `?`. */
export function readerOf(patterns: readonly string[]): SqlUser {
  const matchers = patterns.map(pattern => nameMatcher(folded(pattern)))
  const grant: TableGrant = name => matchers.some(matches => matches(folded(name)))
  return { isReader: true, grant, hasUsedView: false }
}

/** @param names Its tables. @throws ACCESS_DENIED */
export function checkReaderQuery({ tree, readers, versions }: Statement, names: readonly string[]): void {
  // Without a tree, the names are only a guess.
  if (tree === undefined) throw denied('run this PIVOT: list its values with IN')
  if (readers.size > 0 || names.some(isPathName))
    throw denied('read files or changes, only its tables and views')
  if (versions.size > 0) throw denied('read earlier versions of a table')
  const call = expressionsIn(tree).find(each => INTROSPECTION.test(folded(calledName(each))))
  if (call !== undefined) throw denied(`call ${calledName(call)}()`)
}

/**
 * Whether a view only picks columns of one stored name. Any other view runs apart from a reader's query, whose conditions
 * could otherwise fail on a row that the view hides, and quote it.
 */
export function onlyPicksColumns({ tree, readers }: Statement): boolean {
  if (tree?.type !== 'SELECT_NODE' || readers.size > 0) return false
  const { select_list: items, from_table: from } = tree
  const isStored = from.type === 'BASE_TABLE' && from.sample === null && !isPathName(nameOf(from))
  const areColumns = items.every(
    item =>
      item.class === 'COLUMN_REF' || (item.class === 'STAR' && isPlainStar({ ...item, exclude_list: [] })),
  )
  return isStored && areColumns && signature(tree) === signature(select(items, from))
}

/** The error of a view may quote its text, its tables or their values. Only the cause keeps it, for the log. */
export function withoutViewDetails(error: unknown): unknown {
  const isOfSql = (['SQL_INVALID', 'SQL_FAILED', 'SQL_REFUSED'] as const).some(code => hasCode(error, code))
  const reason = "a view of this query has failed; the peer's log has the cause"
  return isOfSql ? new ShoalError('SQL_FAILED', { reason }, reason, { cause: error }) : error
}

function denied(what: string): ShoalError {
  const reason = `a reader cannot ${what}`
  return new ShoalError('ACCESS_DENIED', { reason }, reason)
}
