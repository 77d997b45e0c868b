import { ShoalError } from '../../../base/errors.ts'
import { NO_ORIGINS, type ColumnOrigins, type FileValue } from '../../duckdb/values/file-values.ts'
import type { TableLookup } from '../files-source.ts'
import type { TableSource } from '../table-source.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { markAsFormerView } from '../../parser/rewrites/former-views.ts'
import { derivedTable } from '../../parser/nodes.ts'
import { pinColumnNames } from '../../parser/rewrites/pinned-values.ts'
import { withoutLine } from '../../parser/text/source-text.ts'
import { readStatement, type Statement } from '../../parser/statement.ts'
import { nameOf, outerTables } from '../../parser/table-names.ts'
import { replaceNode, type Query } from '../../parser/tree.ts'
import { onlyPicksColumns, withoutViewDetails } from '../table-grant.ts'

/** Further views are materialized instead of inlined, to bound the size of the tree. */
const INLINED_MAX = 100

type Sources = ReadonlyMap<string, TableSource>

/** Finds the tables of a query. */
interface Scope {
  readonly isFormerView: boolean
  findAll(statement: Statement, lookup: TableLookup, action: ActionContext): Promise<Sources>
  aliasOf(name: string, statement: Statement): string
}

/** A stored query. It is first bound alone, so that a dropped column cannot resolve to one of the outer query. */
export class View implements TableSource {
  readonly name: string
  readonly sql: string
  readonly scope: Scope
  /** Whether `columns` has resolved all that it reads. */
  isBound = false
  readonly #query: TableSource
  /** A reader may see its rows, but nothing of how they come about. */
  readonly #isSecret: boolean

  constructor(name: string, sql: string, scope: Scope, query: TableSource, isSecret = false) {
    this.name = name
    this.sql = sql
    this.scope = scope
    this.#query = query
    this.#isSecret = isSecret
  }

  async columns(action: ActionContext): ReturnType<TableSource['columns']> {
    try {
      const columns = await this.#query.columns(action)
      this.isBound = true
      return columns
    } catch (error) {
      if (!(error instanceof ShoalError) || error === action.options.signal?.reason) throw error
      const named = new ShoalError(
        error.code,
        error.details,
        `in the view ${this.name}: ${withoutLine(error)}`,
        this.#isSecret ? { cause: error.cause } : {},
      )
      throw this.#isSecret ? withoutViewDetails(named) : named
    }
  }

  relation(action: ActionContext): ReturnType<TableSource['relation']> {
    return this.#query.relation(action).catch((error: unknown) => {
      throw this.#isSecret ? withoutViewDetails(error) : error
    })
  }

  /** Only a view that is not inlined is asked. The origins of a secret one would name its files. */
  async origins(action: ActionContext): Promise<ColumnOrigins> {
    return (this.#isSecret ? undefined : await this.#query.origins?.(action)) ?? NO_ORIGINS
  }

  async withText(texts: readonly FileValue[], action: ActionContext): Promise<TableSource> {
    const query = (await this.#query.withText?.(texts, action)) ?? this.#query
    return query === this.#query ? this : new View(this.name, this.sql, this.scope, query, this.#isSecret)
  }
}

/**
 * Replaces each view by its query, so that filters and projections reach its tables.
 * @returns the sources with those of the views, under keys that no query can spell
 */
export async function inlineViews(
  tree: Query,
  given: Sources,
  {
    binder,
    lookup,
    action,
    isOfReader,
  }: { binder: Binder; lookup: TableLookup; action: ActionContext; isOfReader: boolean },
): Promise<Sources> {
  if (!given.values().some(source => source instanceof View)) return given
  const sources = new Map(given)
  const queue = outerTables(tree)
  let inlined = 0
  for (const table of queue) {
    const view = sources.get(nameOf(table))
    if (!(view instanceof View) || inlined === INLINED_MAX) continue
    const statement = await readStatement(view.sql, new Map(), binder)
    const { tree: body } = statement
    if (body === undefined || (isOfReader && !onlyPicksColumns(statement))) continue
    const own = await view.scope.findAll(statement, lookup, action)
    pinColumnNames(body)
    if (view.scope.isFormerView) markAsFormerView(body)
    inlined++
    for (const inner of outerTables(body)) {
      const name = nameOf(inner)
      const key = `\0${inlined} ${name}`
      sources.set(key, own.get(name)!)
      inner.alias ||= view.scope.aliasOf(name, statement)
      Object.assign(inner, { table_name: key, schema_name: '', catalog_name: '' })
      queue.push(inner)
    }
    const { alias, column_name_alias: names, sample } = table
    replaceNode(table, { ...derivedTable(body, alias || table.table_name, names), sample })
  }
  return sources
}
