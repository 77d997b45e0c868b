import { getOrInsert } from '../../../base/maps.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { folded } from '../../duckdb/sql-text.ts'
import {
  argumentsOf,
  callQualifiers,
  constantValue,
  isCastToText,
  itemName,
  nameParts,
  operationName,
} from '../../parser/nodes.ts'
import {
  isExpression,
  queriesIn,
  walk,
  type Expression,
  type ExpressionOf,
  type From,
  type Join,
  type Query,
  type Select,
  type SetOperation,
} from '../../parser/tree.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import {
  contains,
  fieldStep,
  NO_ORIGINS,
  valuesFrom,
  type ColumnOrigins,
  type FileColumn,
  type FileValue,
} from '../../duckdb/file-values.ts'
import type { TableSource } from '../../sources/table-source.ts'

/** Functions whose result is a value of their first argument, or its text. */
const FROM_FIRST = new Set([
  ...'min max first last any_value arg_min arg_max min_by max_by first_value last_value lag lead'.split(' '),
  ...'nullif trim lower upper replace regexp_replace'.split(' '),
])
/** Those whose result may be, or contain, any of their arguments. */
const FROM_ANY = new Set(['operator_coalesce', 'greatest', 'least', 'concat', 'concat_ws', '||'])
const NULL_TESTS = new Set(['OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL'])

interface TracedTable {
  columns: readonly TypedColumn[]
  origins: ColumnOrigins
}

/** A column of a query or of an item of FROM. Its names are folded. */
interface Traced {
  name: string
  values: readonly FileValue[]
  table?: string
  /** The second copy of a key of USING, which `*` leaves out. */
  isRepeated?: boolean
}

/**
 * Follows the values of CSV and JSON files through a query to its columns.
 * @param sources By their names in the tree, whose CTEs have unique names.
 */
export async function columnOrigins(
  columns: readonly TypedColumn[],
  tree: Query,
  sources: ReadonlyMap<string, TableSource>,
  action: ActionContext,
): Promise<ColumnOrigins> {
  const tables = new Map<string, TracedTable>()
  for (const [name, source] of sources)
    tables.set(name, {
      columns: await source.columns(action),
      origins: (await source.origins?.(action)) ?? NO_ORIGINS,
    })
  const readsFiles = tables.values().some(({ origins }) => origins.values.flat().length > 0)
  return readsFiles ? new QueryOrigins(columns, tree, tables) : NO_ORIGINS
}

/**
 * A value is fixed unless the query only selects it, or tests it for NULL. Any other mention of one of its names fixes it,
 * whichever table is meant, and syntax that is not followed here fixes all values.
 */
class QueryOrigins implements ColumnOrigins {
  readonly values: ColumnOrigins['values']
  readonly #tables: ReadonlyMap<string, TracedTable>
  readonly #ctes = new Map<string, Query['cte_map']['map'][number]['value']>()
  readonly #traced = new Map<Query, Traced[]>()
  /** The items of SELECT lists that only pass values on. */
  readonly #passing = new Set<Expression>()
  /** The values that these items name. */
  readonly #selected: FileValue[] = []
  /** The columns of files that go by each name somewhere in the query, as a column or as its table. */
  readonly #named = new Map<string, Set<FileColumn>>()
  readonly #fixed = new Set<FileColumn>()
  #isFollowed = true

  constructor(columns: readonly TypedColumn[], tree: Query, tables: ReadonlyMap<string, TracedTable>) {
    this.#tables = tables
    for (const { key, value } of queriesIn(tree).flatMap(({ cte_map }) => cte_map.map))
      this.#ctes.set(key, value)
    const result = this.#query(tree)
    this.#isFollowed &&= result.length === columns.length
    this.values = columns.map(
      ({ name }, at) => (this.#isFollowed ? result[at] : find(result, folded(name)))?.values ?? [],
    )
    this.#fixMentioned(tree)
  }

  async isFixed(value: FileValue, action: ActionContext): Promise<boolean> {
    const isTakenApart = this.#selected.some(part => contains(value, part) && !contains(part, value))
    if (!this.#isFollowed || this.#fixed.has(value.column) || isTakenApart) return true
    for (const { origins } of this.#tables.values())
      if (valuesFrom(origins, [value]).length > 0 && (await origins.isFixed(value, action))) return true
    return false
  }

  #query(query: Query): Traced[] {
    if (query.type === 'RECURSIVE_CTE_NODE') return this.#notFollowed([])
    return getOrInsert(this.#traced, query, () => {
      const result = query.type === 'SELECT_NODE' ? this.#select(query) : this.#setOperation(query)
      if (query.type !== 'SELECT_NODE' || comparesRows(query)) this.#fix(result)
      return this.#withNamesRecorded(result)
    })
  }

  #setOperation(query: SetOperation): Traced[] {
    const left = this.#query(query.left)
    const right = this.#query(query.right)
    const isByName = query.setop_type === 'UNION_BY_NAME'
    const shared = left.map(({ name, values }, at) => {
      const other = isByName ? find(right, name) : right[at]
      return { name, values: [...new Set([...values, ...(other?.values ?? [])])] }
    })
    return isByName ? [...shared, ...right.filter(({ name }) => !find(left, name))] : shared
  }

  #select({ select_list: items, from_table: from }: Select): Traced[] {
    const inputs = this.#from(from)
    return items.flatMap(item => {
      if (item.class === 'STAR') return this.#star(item, inputs)
      const name = folded(itemName(item))
      return { name, values: this.#item(item, inputs) }
    })
  }

  #item(item: Expression, inputs: readonly Traced[]): readonly FileValue[] {
    const values = namedBy(item, inputs)
    if (values === undefined) return [...new Set(carriedBy(item, inputs))]
    this.#passing.add(item)
    this.#selected.push(...values)
    return values
  }

  #star(star: ExpressionOf<'STAR'>, inputs: readonly Traced[]): Traced[] {
    const { relation_name: table, exclude_list: excluded, replace_list: replaced } = star
    const result = inputs
      .filter(input => (table ? input.table === folded(table) : !input.isRepeated))
      .filter(({ name }) => !excluded.some(each => folded(each) === name))
      .map(({ name, values }) => {
        const replacement = replaced.find(({ key }) => folded(key) === name)
        return { name, values: replacement ? this.#item(replacement.value, inputs) : values }
      })
    this.#passing.add(star)
    const isUnusual =
      star.columns || star.expr || star.rename_list.length || star.qualified_exclude_list.length
    return isUnusual || result.length === 0 ? this.#notFollowed(result) : result
  }

  #from(from: From): Traced[] {
    if (from.type === 'EMPTY') return []
    if (from.type === 'JOIN') return this.#join(from)
    if (from.type !== 'SUBQUERY' && from.type !== 'BASE_TABLE') return this.#notFollowed([])
    const own = from.type === 'SUBQUERY' ? this.#query(from.subquery.node) : this.#table(from.table_name)
    const table = folded(from.alias)
    return this.#withNamesRecorded(renamed(own, from.column_name_alias).map(each => ({ ...each, table })))
  }

  #table(name: string): Traced[] {
    const cte = this.#ctes.get(name)
    if (cte !== undefined) return renamed(this.#query(cte.query.node), cte.aliases)
    const { columns, origins } = this.#tables.get(name)!
    return columns.map((column, at) => ({ name: folded(column.name), values: origins.values[at] ?? [] }))
  }

  #join(join: Join): Traced[] {
    const keys = join.using_columns.map(folded)
    const left = this.#from(join.left)
    const right = this.#from(join.right).map(each =>
      keys.includes(each.name) ? { ...each, isRepeated: true } : each,
    )
    const both = [...left, ...right]
    this.#fix(both.filter(({ name }) => keys.includes(name)))
    if (join.ref_type === 'NATURAL') return this.#notFollowed(both)
    return join.join_type === 'SEMI' || join.join_type === 'ANTI' ? left : both
  }

  #fixMentioned(tree: Query): void {
    walk(tree, node => {
      if (!isExpression(node)) return true
      // The REPLACE of a star has expressions of its own.
      if (this.#passing.has(node)) return node.class === 'STAR'
      if (NULL_TESTS.has(node.type) && this.#isWholeColumn(argumentsOf(node)[0])) return false
      if (node.class === 'STAR' || node.class === 'POSITIONAL_REFERENCE') this.#isFollowed = false
      // `x.lower()` is parsed as a function in the schema `x`.
      const names = [...nameParts(node), ...callQualifiers(node)].map(folded)
      // The name of a table alone stands for its whole row.
      for (const name of names.length === 1 ? [...names, rowName(names[0]!)] : names)
        for (const column of this.#named.get(name) ?? []) this.#fixed.add(column)
      return true
    })
  }

  /** Whether an expression names a column, rather than a field of one. */
  #isWholeColumn(expression: Expression | undefined): boolean {
    return (
      expression?.class === 'COLUMN_REF' &&
      expression.column_names.slice(0, -1).every(name => !this.#named.has(folded(name)))
    )
  }

  #withNamesRecorded(columns: Traced[]): Traced[] {
    for (const { name, table = '', values } of columns)
      for (const { column } of values)
        for (const key of [name, rowName(table)]) getOrInsert(this.#named, key, () => new Set()).add(column)
    return columns
  }

  #fix(columns: readonly Traced[]): void {
    for (const { column } of columns.flatMap(({ values }) => values)) this.#fixed.add(column)
  }

  #notFollowed(columns: Traced[]): Traced[] {
    this.#isFollowed = false
    return columns
  }
}

function rowName(table: string): string {
  return `${table}.*`
}

function find(columns: readonly Traced[], name: string | undefined): Traced | undefined {
  return columns.find(column => column.name === name)
}

function renamed(columns: readonly Traced[], names: readonly string[]): Traced[] {
  return columns.map(({ name, values }, at) => ({ name: folded(names[at] ?? name), values }))
}

/** Whether a query may compare its own columns without naming them, as DISTINCT and ORDER BY 1 do. */
function comparesRows({
  modifiers,
  group_expressions: groups,
  aggregate_handling: handling,
}: Select): boolean {
  const keys = [...groups]
  for (const modifier of modifiers) {
    if (modifier.type === 'ORDER_MODIFIER') keys.push(...modifier.orders.map(({ expression }) => expression))
    if (modifier.type !== 'DISTINCT_MODIFIER') continue
    if (modifier.distinct_on_targets.length === 0) return true
    keys.push(...modifier.distinct_on_targets)
  }
  return handling === 'FORCE_AGGREGATES' || keys.some(key => key.class === 'CONSTANT')
}

/** The values of the column or struct field that an expression names. Undefined for any other expression. */
function namedBy(expression: Expression, inputs: readonly Traced[]): readonly FileValue[] | undefined {
  const names = namesOf(expression)?.map(folded)
  if (names === undefined) return undefined
  const qualified = inputs.find(({ table, name }) => table === names[0] && name === names[1])
  const values = (qualified ?? find(inputs, names[0]))?.values
  const steps = names.slice(qualified ? 2 : 1).map(fieldStep)
  return steps.length === 0
    ? values
    : values?.map(({ column, path }) => ({ column, path: [...path, ...steps] }))
}

/** `['t', 'item', 'price']` for `t.item.price` and for `t.item['price']`. */
function namesOf(expression: Expression): string[] | undefined {
  if (!['struct_extract', 'array_extract'].includes(operationOf(expression)))
    return expression.class === 'COLUMN_REF' ? expression.column_names : undefined
  const [whole, selector] = argumentsOf(expression)
  const above = whole && namesOf(whole)
  const field = constantValue(selector)
  return above && typeof field === 'string' ? [...above, field] : undefined
}

/** The values that an expression may return as they are, or as text. */
function carriedBy(expression: Expression, inputs: readonly Traced[]): readonly FileValue[] {
  return namedBy(expression, inputs) ?? resultsOf(expression).flatMap(part => carriedBy(part, inputs))
}

function resultsOf(expression: Expression): Expression[] {
  if (expression.class === 'CAST' && isCastToText(expression)) return [expression.child]
  if (expression.class === 'CASE')
    return [...expression.case_checks.map(({ then_expr }) => then_expr), expression.else_expr]
  if (FROM_FIRST.has(operationOf(expression))) return argumentsOf(expression).slice(0, 1)
  return FROM_ANY.has(operationOf(expression)) ? argumentsOf(expression) : []
}

function operationOf(expression: Expression): string {
  return folded(operationName(expression))
}
