import type { DataType } from '../../../rows/types/data-type.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { isSign, tokensOf } from '../../parser/tokens.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import type { RowChange } from './change-queries.ts'

type Columns = readonly TableColumn[]

/**
 * The queries of a change search one side of its join in a subquery. There, `a.b` means a field of that side's column
 * `a`, even if `a` is the alias of the other side. @throws SQL_REFUSED
 */
export function refuseHiddenAliases(
  { alias, join, clauses }: RowChange,
  target: Columns,
  source: Columns,
): void {
  if (join === undefined) return
  if (clauses.some(({ side }) => side !== 'source')) {
    const guards = clauses.filter(({ side }) => side === 'matched').map(({ guard }) => guard)
    refuseHidden([join.on, ...guards].join(' AND '), { role: 'table', sql: alias, columns: target }, source)
  }
  if (clauses.some(({ side }) => side === 'source'))
    refuseHidden(join.on, { role: 'source', sql: join.from, columns: source }, target)
}

/** @param outer Its `sql` ends with its alias. */
function refuseHidden(
  condition: string,
  outer: { role: string; sql: string; columns: Columns },
  inner: Columns,
): void {
  const alias = tokensOf(outer.sql).at(-1)!.value
  const column = named(inner, alias)
  if (column === undefined || !hasFields(column.type)) return
  const tokens = tokensOf(condition)
  for (const [index, { value }] of tokens.entries()) {
    if (folded(value) !== folded(alias) || isSign(tokens[index - 1], '.') || !isSign(tokens[index + 1], '.'))
      continue
    const meant = named(outer.columns, tokens[index + 2]?.value ?? '')
    if (meant !== undefined)
      throw sqlRefused(
        `${identifier(alias)}.${identifier(meant.name)} may mean a column of the ${outer.role}, or a field of the column ` +
          `${identifier(column.name)}: give the ${outer.role} another alias with AS`,
      )
  }
}

function hasFields(type: DataType): boolean {
  return type.kind === 'struct' || type.kind === 'map' || type.kind === 'json' || type.kind === 'union'
}

function named(items: Columns, name: string): TableColumn | undefined {
  return items.find(item => folded(item.name) === folded(name))
}
