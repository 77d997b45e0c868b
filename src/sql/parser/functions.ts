import type { Binder } from './binding/binder.ts'
import {
  expressionsIn,
  ownExpressions,
  type Expression,
  type FunctionCall,
  type Query,
  type Select,
  type WindowCall,
} from './tree.ts'
import { argumentsOf, calledName, isCall } from './nodes.ts'

/** A function as `duckdb_functions()` lists it. Only a macro has a definition. */
type Listed = [name: string, type: string, isVolatile: boolean | null, definition: string | null]

export const RANDOM_FUNCTIONS: ReadonlySet<string> = new Set(['random', 'uuid', 'uuidv4', 'gen_random_uuid'])

/**
 * Each task runs its own DuckDB query, so a function that is only consistent within one, such as `now()`, is volatile here.
 * Those with arguments, such as `year(t)`, read only settings that all tasks share.
 */
const IS_VOLATILE = `stability = 'VOLATILE' OR (stability = 'CONSISTENT_WITHIN_QUERY' AND len(parameters) = 0)`

let builtIns: Functions | undefined

/** Classifies functions from DuckDB's catalog, and the SELECTs that call them. */
export class Functions {
  /** Those that are nothing else. `range`, for example, is also a scalar function. */
  readonly tableFunctions: ReadonlySet<string>
  readonly #listed: readonly Listed[]
  readonly #aggregates: ReadonlySet<string>
  readonly #volatile: ReadonlySet<string>
  readonly #unnesting: ReadonlySet<string>

  private constructor(listed: readonly Listed[]) {
    this.#listed = listed
    const named = (is: (row: Listed) => boolean): Set<string> =>
      new Set(listed.filter(is).map(([name]) => name))
    const macros = listed.filter(([, type]) => type === 'macro')
    const nonTable = named(([, type]) => !type.startsWith('table'))
    this.tableFunctions = named(([name]) => !nonTable.has(name))
    // `current_timestamp` is a keyword, which the catalog lacks, but which macros such as `ago` use.
    this.#volatile = withCallers(
      named(([, , isVolatile]) => isVolatile === true).add('current_timestamp'),
      macros,
    )
    this.#unnesting = withCallers(new Set(['unnest', 'unlist']), macros)
    this.#aggregates = withCallers(
      named(([, type]) => type === 'aggregate'),
      // An aggregate in a macro's own subquery does not group the caller's rows.
      macros.filter(([, , , definition]) => definition?.includes('SELECT') === false),
    )
  }

  /** DuckDB's functions, and the binder's volatile udfs. The former are cached per process, as listing them takes about 100 ms. */
  static async of({ database, udfs }: Binder): Promise<Functions> {
    // The cached list must have no udfs, which DuckDB lists like its own functions. Generated names begin with `__udf`.
    // A name that a user chose is checked against this list before it is defined, so the list is cached by then.
    const sql =
      `SELECT DISTINCT function_name, function_type, ${IS_VOLATILE}, macro_definition FROM duckdb_functions() ` +
      `WHERE function_type <> 'pragma' AND NOT starts_with(function_name, '__udf')`
    builtIns ??= new Functions(await database.rows<Listed>(sql))
    const added = udfs.flatMap(({ name, isVolatile }): Listed[] =>
      isVolatile ? [[name, 'scalar', true, null]] : [],
    )
    return added.length === 0 ? builtIns : new Functions([...builtIns.#listed, ...added])
  }

  /** Like `of`, but valid for this tree only: it skips the listing if the tree has only operators and parameters (`getvariable`). */
  static async calledIn(tree: Query, binder: Binder): Promise<Functions> {
    const isPlain = (each: Expression): boolean =>
      each.class !== 'FUNCTION' || each.is_operator || each.function_name === 'getvariable'
    return expressionsIn(tree).every(isPlain) ? new Functions([]) : await Functions.of(binder)
  }

  has(name: string): boolean {
    return this.#listed.some(([listed]) => listed === name)
  }

  isAggregate(expression: Expression): boolean {
    return expression.class === 'FUNCTION' && this.#aggregates.has(expression.function_name)
  }

  /** Whether two tasks may get different results. `age(x)` depends on the current date. */
  isVolatile(expression: Expression): boolean {
    const name = calledName(expression)
    return this.#volatile.has(name) || (name === 'age' && argumentsOf(expression).length !== 2)
  }

  /** Whether the call may turn a row into several, or none. */
  isUnnesting(expression: Expression): boolean {
    return this.#unnesting.has(calledName(expression))
  }

  aggregatesIn(tree: unknown): FunctionCall[] {
    return ownExpressions(tree)
      .filter(each => each.class === 'FUNCTION')
      .filter(each => this.isAggregate(each))
  }

  isGrouped(query: Select): boolean {
    const isExplicit =
      query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING' || query.having !== null
    return isExplicit || this.aggregatesIn(resultsOf(query)).length > 0
  }

  /** Whether each output row depends on a single row of FROM, so that the query distributes over UNION ALL. */
  isLinear(query: Query): boolean {
    if (query.type !== 'SELECT_NODE' || query.modifiers.length > 0 || query.cte_map.map.length > 0)
      return false
    // A random value follows from a seed and the row's number, which depends on the other rows.
    if (ownExpressions([query.select_list, query.where_clause]).some(isRandomCall)) return false
    return query.sample === null && !this.isGrouped(query) && windowsOf(query).length === 0
  }
}

/** Whether the call returns an independent random value for each row. */
export function isRandomCall(call: Expression): boolean {
  return (
    isCall(call) &&
    RANDOM_FUNCTIONS.has(call.function_name) &&
    call.children.length === 0 &&
    call.schema === ''
  )
}

/** Whether it calls a table function that takes a query or names of tables as strings. */
export function isDynamicSql(expression: Expression): boolean {
  return /^query(?:_table)?$/i.test(calledName(expression))
}

export function isUnnest(expression: Expression): boolean {
  const name = calledName(expression)
  return name === 'unnest' || name === 'unlist'
}

/** The clauses evaluated after WHERE and GROUP BY. */
export function resultsOf(query: Select): unknown[] {
  return [query.select_list, query.having, query.qualify, query.modifiers]
}

export function windowsOf(query: Select): WindowCall[] {
  return ownExpressions(resultsOf(query)).filter(each => each.class === 'WINDOW')
}

/** Adds the macros that transitively call any of the functions. For example, `geomean` is an aggregate. */
function withCallers(names: Set<string>, macros: readonly Listed[]): Set<string> {
  for (let before = 0; before !== names.size;) {
    before = names.size
    for (const [name, , , definition] of macros) {
      const called = definition?.match(/\w+(?="?\()|current_\w+/g) ?? []
      if (called.some(each => names.has(each))) names.add(name)
    }
  }
  return names
}
