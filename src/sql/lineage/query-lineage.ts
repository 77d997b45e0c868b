import type { DataType, TypedColumn } from '../../rows/types/data-type.ts'
import { folded, withUniqueNames } from '../duckdb/sql-text.ts'
import { bareName, isOrderByAll, positionOf } from '../parser/nodes.ts'
import { defaultAlias, nameOf as tableNameOf } from '../parser/table-names.ts'
import type { Expression, From, Join, Query, Select, SetOperation } from '../parser/tree.ts'
import { ExpressionResolver } from './expressions.ts'
import { anyOf, ofSource, type Source, type ValueLineage } from './flows.ts'
import { columnsOfPivot } from './pivots.ts'
import {
  certainCount,
  findColumn,
  matched,
  renamed,
  scopeWith,
  unknownColumns,
  valueAt,
  valueNamed,
  valuesOf,
  type Column,
  type Inputs,
  type Scope,
} from './scope.ts'
import { columnsOfItem } from './select-list.ts'
import type { Uses } from './uses.ts'

const NO_INPUTS: Inputs = { columns: [], tables: new Map() }
/** Each round passes a recursive CTE's values on by one column. Its types, and so its meanings, are those of the first. */
const RECURSION_ROUNDS = 2

/**
 * Column lineage: resolves all names of a query, and finds the sources of each expression, output column and nested field.
 * It needs no DuckDB, and never fails. What it cannot follow is `unknown`, which affects only the values concerned.
 */
export class QueryLineage {
  readonly #query: Query
  /** The tables, and the CTEs that have been resolved. */
  readonly #tables = new Map<string, readonly Column[]>()
  readonly #columns = new Map<Query | From, readonly Column[]>()
  readonly #resolver: ExpressionResolver
  #sourceCount = 0

  /**
   * @param query Its CTEs must have unique names, as after `outerTables`.
   * @param schemas The columns of its tables, by their names in the tree.
   * @param declaredType The type of a udf's result, or of a parameter.
   */
  constructor(
    query: Query,
    schemas: ReadonlyMap<string, readonly TypedColumn[]>,
    declaredType: (call: Expression) => DataType | undefined = () => undefined,
  ) {
    this.#query = query
    const nextSourceId = (): number => this.#sourceCount++
    for (const [table, schema] of schemas) {
      const columns = schema.map(({ name, type }, index) => ({
        name: folded(name),
        value: ofSource({ id: nextSourceId(), kind: 'column', table, index, name }, type),
        expandedTable: table,
      }))
      this.#tables.set(table, columns)
    }
    this.#resolver = new ExpressionResolver({
      subquery: (inner, outer) => this.#resolveQuery(inner, outer),
      declaredType,
      nextSourceId,
    })
    this.#resolveQuery(query, undefined)
  }

  get uses(): Uses {
    return this.#resolver.uses
  }

  /** The source that stands for a column of a table. */
  sourceOf(table: string, index: number): Source {
    return this.#tables.get(table)![index]!.value[0]!.source
  }

  /** The lineage of each result column. @param described The columns as DuckDB has described them. */
  result(described: readonly { name: string }[]): Column[] {
    const columns = matched(
      this.#columns.get(this.#query)!,
      described.map(({ name }) => name),
    )
    for (const { value } of columns) this.uses.addValue(value)
    return columns
  }

  /** It is empty for an expression that was added to the tree later. */
  ofExpression(expression: Expression): ValueLineage {
    return this.#resolver.values.get(expression) ?? []
  }

  /** @param column The name or position of a column of the table or inner query. @default any column */
  ofColumn(part: Query | From, column?: string | number): ValueLineage {
    const columns = this.#columns.get(part) ?? []
    if (column === undefined) return valuesOf(columns).flat()
    return typeof column === 'number' ? valueAt(columns, column) : valueNamed(columns, column)
  }

  /** The folded names of an inner query's columns, unless only DuckDB knows their number. A name that it makes up is empty. */
  namesOf(query: Query): string[] | undefined {
    const columns = this.#columns.get(query)
    return columns && certainCount(columns) === columns.length ? columns.map(({ name }) => name) : undefined
  }

  #resolveQuery(query: Query, outer: Scope | undefined): readonly Column[] {
    for (const { key, value } of query.cte_map.map)
      this.#tables.set(key, renamed(this.#resolveQuery(value.query.node, outer), value.aliases))
    switch (query.type) {
      case 'SELECT_NODE':
        return this.#record(query, this.#select(query, outer))
      case 'SET_OPERATION_NODE':
        return this.#record(query, this.#setOperation(query, outer))
      case 'RECURSIVE_CTE_NODE': {
        let columns = renamed(this.#resolveQuery(query.left, outer), query.aliases)
        for (let round = 0; round < RECURSION_ROUNDS; round++) {
          this.#tables.set(query.cte_name, columns)
          columns = unitedByPosition(columns, this.#resolveQuery(query.right, outer))
        }
        this.uses.addRead(valuesOf(columns))
        return this.#record(query, columns)
      }
    }
  }

  #record(part: Query | From, columns: readonly Column[]): readonly Column[] {
    for (const { value } of columns) this.uses.addValue(value)
    this.#columns.set(part, columns)
    return columns
  }

  #select(query: Select, outer: Scope | undefined): Column[] {
    const columns: Column[] = []
    const scope: Scope = { ...this.#from(query.from_table, outer), aliases: columns, outer }
    for (const item of query.select_list) columns.push(...columnsOfItem(item, scope, this.#resolver))
    this.#resolver.read([query.where_clause, query.having, query.qualify], scope)
    // In HAVING, an alias also hides a column that is no key, so a name may mean either.
    this.#resolver.read([query.having], scopeWith(columns, scope))
    this.uses.addKeys(query.group_expressions.map(key => this.#resolveKey(key, columns, scope)))
    if (query.aggregate_handling === 'FORCE_AGGREGATES') this.uses.addKeys(valuesOf(columns))
    this.#modifiers(query, columns, scope)
    return columns
  }

  #setOperation(query: SetOperation, outer: Scope | undefined): Column[] {
    const left = this.#resolveQuery(query.left, outer)
    const right = this.#resolveQuery(query.right, outer)
    const isByName = query.setop_type === 'UNION_BY_NAME'
    const columns = isByName ? unitedByName(left, right) : unitedByPosition(left, right)
    const keepsAllRows = query.setop_all && (isByName || query.setop_type === 'UNION')
    // A sort key may also be spelled as an item of any branch.
    const hasOtherKey = sortKeysOf(query).some(
      key => positionOf(key) === undefined && !findColumn(columns, folded(bareName(key) ?? '')),
    )
    this.uses.comparesBranches ||= !keepsAllRows
    if (hasOtherKey) this.uses.addRead(valuesOf(columns))
    else if (!keepsAllRows) this.uses.addKeys(valuesOf(columns))
    this.#modifiers(query, columns, { ...NO_INPUTS, columns, outer })
    return columns
  }

  #modifiers(query: Query, columns: readonly Column[], scope: Scope): void {
    const addSorted = (values: readonly ValueLineage[]): void => {
      // The order in which the result is stored changes none of its rows.
      const isLast = query === this.#query && query.modifiers.every(({ type }) => type === 'ORDER_MODIFIER')
      if (isLast) this.uses.addKeys(values)
      else this.uses.addRead(values)
    }
    for (const modifier of query.modifiers) {
      if ('limit' in modifier) this.#resolver.read([modifier.limit, modifier.offset], scope)
      else if (modifier.type === 'DISTINCT_MODIFIER') {
        const keys = modifier.distinct_on_targets.map(key => this.#resolveSortKey(key, columns, scope))
        this.uses.addKeys(keys.length === 0 ? valuesOf(columns) : keys)
      } else if (isOrderByAll(modifier.orders)) addSorted(valuesOf(columns))
      else
        for (const { expression: key } of modifier.orders) {
          const value = this.#resolveSortKey(key, columns, scope)
          if (query.type === 'SELECT_NODE' && mayBeNested(key, value, scope)) this.uses.addOperand(key, value)
          else addSorted([value])
        }
    }
  }

  #resolveSortKey(written: Expression, result: readonly Column[], scope: Scope): ValueLineage {
    const key = written.class === 'COLLATE' ? written.child : written
    // Here, a name or `#1` alone means a column of the result.
    const isOfResult = bareName(key) !== undefined || key.class === 'POSITIONAL_REFERENCE'
    return this.#resolveKey(key, result, isOfResult ? scopeWith(result, scope) : scope)
  }

  #resolveKey(key: Expression, result: readonly Column[], scope: Scope): ValueLineage {
    const position = positionOf(key)
    return position === undefined ? this.#resolver.resolve(key, scope) : valueAt(result, position)
  }

  #from(from: From, outer: Scope | undefined): Inputs {
    if (from.type === 'JOIN') return this.#join(from, outer)
    const names = 'column_name_alias' in from ? (from.column_name_alias ?? []) : []
    const own = renamed(this.#columnsOfTable(from, outer), names)
    const named = withUniqueNames(own.filter(({ name }) => name !== '')).values()
    const columns = this.#record(
      from,
      own.map(column => (column.name === '' ? column : named.next().value!)),
    )
    return { columns, tables: new Map([[folded(from.alias || implicitAlias(from)), columns]]) }
  }

  #columnsOfTable(from: Exclude<From, Join>, outer: Scope | undefined): readonly Column[] {
    const scope: Scope = { ...NO_INPUTS, outer }
    switch (from.type) {
      case 'EMPTY':
        return []
      case 'BASE_TABLE':
        return (
          this.#tables.get(tableNameOf(from)) ?? this.#tables.get(from.table_name) ?? [unknownColumns([])]
        )
      case 'SUBQUERY':
        return this.#resolveQuery(from.subquery.node, outer)
      case 'EXPRESSION_LIST':
        return from.values[0]!.map((_, at) => {
          const cells = from.values.flatMap(row => row[at] ?? [])
          return {
            name: `col${at}`,
            value: this.uses.addCombined(cells.map(cell => this.#resolver.resolve(cell, scope))),
          }
        })
      case 'TABLE_FUNCTION':
        return this.#tableFunction(from, scope)
      case 'PIVOT':
        return columnsOfPivot(from, { ...this.#from(from.source, outer), outer }, this.#resolver)
      case 'SHOW_REF':
        if (from.query) this.uses.addRead(valuesOf(this.#resolveQuery(from.query, outer)))
        return [unknownColumns([])]
    }
  }

  #tableFunction(from: Extract<From, { type: 'TABLE_FUNCTION' }>, scope: Scope): Column[] {
    const name = folded(from.function.function_name)
    const value = this.#resolver.resolve(from.function, scope)
    const hasOneColumn = ['unnest', 'range', 'generate_series'].includes(name)
    const ordinality = from.with_ordinality === 'WITH_ORDINALITY' ? [{ name: 'ordinality', value: [] }] : []
    return [hasOneColumn ? { name, value } : unknownColumns([{ value }]), ...ordinality]
  }

  #join(join: Join, outer: Scope | undefined): Inputs {
    const left = this.#from(join.left, outer)
    // Any join may be lateral.
    const right = this.#from(join.right, { ...left, outer })
    const keys = new Set(
      join.ref_type === 'NATURAL'
        ? left.columns.map(({ name }) => name).filter(name => findColumn(right.columns, name))
        : join.using_columns.map(folded),
    )
    const withKey = (column: Column): Column => {
      if (!keys.has(column.name)) return column
      const other = valueNamed(right.columns, column.name)
      const either = this.uses.addCompared([column.value, other])
      if (join.join_type === 'RIGHT') return { ...column, value: other }
      return join.join_type === 'FULL' || join.join_type === 'OUTER' ? { ...column, value: either } : column
    }
    const both: Inputs = {
      columns: [...left.columns.map(withKey), ...right.columns.filter(({ name }) => !keys.has(name))],
      tables: tablesOfBoth(left, right),
    }
    this.#resolver.read([join.condition], { ...both, outer })
    return join.join_type === 'SEMI' || join.join_type === 'ANTI' ? left : both
  }
}

/** Tables may share an alias if their columns tell them apart. */
function tablesOfBoth(left: Inputs, right: Inputs): Inputs['tables'] {
  const tables = new Map(left.tables)
  for (const [alias, columns] of right.tables) tables.set(alias, [...(tables.get(alias) ?? []), ...columns])
  return tables
}

function implicitAlias(from: From): string {
  if (from.type === 'BASE_TABLE') return defaultAlias(from.table_name)
  return from.type === 'TABLE_FUNCTION' ? from.function.function_name : 'unnamed_subquery'
}

/** Whether a sort key means the same inside an expression, where a number is no position and the columns of FROM hide aliases. */
function mayBeNested(key: Expression, value: ValueLineage, { columns }: Scope): boolean {
  if (positionOf(key) !== undefined || key.class === 'POSITIONAL_REFERENCE') return false
  const name = bareName(key)
  return name === undefined || columns.every(each => each.name !== folded(name) || each.value === value)
}

/** The keys of ORDER BY and DISTINCT ON. */
function sortKeysOf({ modifiers }: Query): Expression[] {
  return modifiers.flatMap(modifier => {
    if (modifier.type === 'DISTINCT_MODIFIER') return modifier.distinct_on_targets
    const hasKeys = modifier.type === 'ORDER_MODIFIER' && !isOrderByAll(modifier.orders)
    return hasKeys ? modifier.orders.map(order => order.expression) : []
  })
}

function unitedByPosition(left: readonly Column[], right: readonly Column[]): Column[] {
  const known = Math.min(certainCount(left), certainCount(right))
  const others = unknownColumns(right.slice(known))
  return left.map((column, at) => ({
    ...column,
    value: anyOf([column.value, (at < known ? right[at]! : others).value]),
  }))
}

function unitedByName(left: readonly Column[], right: readonly Column[]): Column[] {
  const shared = left.map(column => ({
    ...column,
    value: anyOf([column.value, valueNamed(right, column.name)]),
  }))
  const added = right.filter(({ name }) => !findColumn(left, name))
  // Columns whose names are unknown may be on both sides.
  return [
    ...shared,
    ...added.map(({ name, value, isUncertain = name === '' }) => ({ name, value, isUncertain })),
  ]
}
