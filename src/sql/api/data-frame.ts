import { callSite } from '../../rdd/call-site.ts'
import { checkOptions } from '../../rdd/known-options.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { evaluate, type Columns } from '../frame/columns/callback.ts'
import { Expr, nodeOf, sortKeyOf, type SortOrder } from '../frame/columns/expr.ts'
import { checkArgument } from '../frame/columns/nodes.ts'
import { columnNode, type ExpressionNode } from '../frame/compiler/expression-tree.ts'
import type { JoinType, NamedNodes, Operation } from '../frame/compiler/step.ts'
import { FrameActions, partsOf } from './frame-actions.ts'
import type * as Rows from '../frame/row-types.ts'
import type { ColumnName, NamedColumns, RowOf, UntypedRow } from '../frame/row-types.ts'

/** An expression that is true, false or NULL. */
type Condition = Expr<boolean | null>
/** A sort key. An expression alone sorts ascending. */
type Key = Expr<unknown> | SortOrder

const JOIN_TYPES: readonly JoinType[] = ['inner', 'left', 'right', 'full', 'semi', 'anti']

/** The groups of a DataFrame, as `groupBy` returns them. */
export interface GroupedFrame<Row extends object, Keys extends keyof Row> {
  /** Returns one row for each group, with its keys and these aggregates. */
  agg<Named extends NamedColumns>(
    aggregates: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.With<Rows.Only<Row, Keys>, RowOf<Named>>>
}

/**
 * A typed query that is built step by step. `mesh.read` and `toDF()` create one. Each step is lazy and returns a new
 * DataFrame, and an action compiles all steps to one SQL query, whose plan decides what it shuffles.
 *
 * A step's callback runs once, immediately. It gets an {@link Expr} for each column, not the values of a row.
 * @example
 * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 100 }]).toDF()
 * const totals = sales.groupBy('shop').agg(e => ({ euros: e.cents.sum().div(100) }))
 * await totals.collect() // → [ { shop: 'Oslo', euros: 3.5 } ]
 */
export class DataFrame<Row extends object = UntypedRow> extends FrameActions<Row> {
  /** Keeps only these columns. */
  select<Names extends ColumnName<Row>>(...names: Names[]): DataFrame<Rows.Only<Row, Names>>
  /** Replaces all columns: `select(e => ({ id: e.id, euros: e.cents.div(100) }))`. */
  select<Named extends NamedColumns>(
    columns: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.Flat<RowOf<Named>>>
  select(...given: (string | ((columns: never) => NamedColumns))[]): FrameActions<object> {
    const [first] = given
    const columns: NamedNodes =
      typeof first === 'function' && given.length === 1
        ? namedNodes('select', first)
        : namesOf('select', given).map(name => [name, columnNode(name)])
    return this.#then('select', { op: 'select', columns })
  }

  /** Adds columns, or replaces those with the same names. All expressions see the columns as they were before. */
  withColumns<Named extends NamedColumns>(
    columns: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.With<Row, RowOf<Named>>> {
    return this.#then('withColumns', { op: 'withColumns', columns: namedNodes('withColumns', columns) })
  }

  /** Removes columns. Unlike in Spark, an unknown name is an error. */
  drop<Names extends ColumnName<Row>>(...names: [Names, ...Names[]]): DataFrame<Rows.Without<Row, Names>> {
    return this.#then('drop', { op: 'drop', names: namesOf('drop', names) })
  }

  /** Renames columns: `rename({ old: 'new' })`. */
  rename<const Names extends { readonly [Name in keyof Row]?: string }>(
    names: Names & Rows.Refused<Exclude<keyof Names, keyof Row>, 'there are no such columns'>,
  ): DataFrame<Rows.Renamed<Row, Names>> {
    const isValid = isRecord(names) && Object.values(names).every(name => typeof name === 'string')
    checkArgument(isValid, 'rename', `an object such as { old: 'new' }`, names)
    const entries = Object.entries(names).map(([name, next]) => [name, String(next)] as const)
    return this.#then('rename', { op: 'rename', names: new Map(entries) })
  }

  /** Keeps the rows for which the condition is true, not false or NULL. */
  where(condition: (columns: Columns<Row>) => Condition): DataFrame<Row> {
    return this.#then('where', { op: 'where', condition: conditionOf('where', condition) })
  }

  /** The same as {@link DataFrame.where}. */
  filter(condition: (columns: Columns<Row>) => Condition): DataFrame<Row> {
    return this.#then('filter', { op: 'where', condition: conditionOf('filter', condition) })
  }

  /** Removes the rows that have NULL in any of these columns, and `null` from their types. */
  dropNulls<Names extends ColumnName<Row>>(
    ...names: [Names, ...Names[]]
  ): DataFrame<Rows.NotNull<Row, Names>> {
    const tests = namesOf('dropNulls', names).map(name => new Expr(columnNode(name)).isNotNull())
    return this.#then('dropNulls', { op: 'where', condition: nodeOf(tests.reduce((a, b) => a.and(b))) })
  }

  /**
   * Joins on equal keys, which come first in the result, once. NULL keys match nothing. Any other name must be on only
   * one side, except in `'semi'` and `'anti'` joins, which return only the left columns.
   * @param type `'inner'` by default
   */
  join<Other extends object, Keys extends ColumnName<Row> & keyof Other, Type extends JoinType = 'inner'>(
    other: DataFrame<Other> & NoInfer<Rows.Joinable<Row, Other, Keys, Type>>,
    keys: Keys | readonly Keys[],
    type?: Type,
  ): DataFrame<Rows.Joined<Row, Other, Keys, Type>>
  /** Joins on a condition: `join(users, (e, u) => e.userId.eq(u.id), 'left')`. */
  join<Other extends object, Type extends JoinType = 'inner'>(
    other: DataFrame<Other> & NoInfer<Rows.Joinable<Row, Other, never, Type>>,
    condition: (left: Columns<Row>, right: Columns<Other>) => Condition,
    type?: Type,
  ): DataFrame<Rows.Joined<Row, Other, never, Type>>
  join(
    other: FrameActions<object>,
    on: string | readonly string[] | ((left: never, right: never) => Condition),
    type: JoinType = 'inner',
  ): FrameActions<object> {
    checkArgument(JOIN_TYPES.includes(type), 'join', `one of the types ${JOIN_TYPES.join(', ')}`, type)
    const matching =
      typeof on === 'function'
        ? { keys: [], condition: conditionOf('join', on) }
        : { keys: namesOf('join', [on].flat()) }
    return this.#then('join', { op: 'join', type, ...matching }, other)
  }

  /** Pairs each row with each row of the other DataFrame. */
  crossJoin<Other extends object>(
    other: DataFrame<Other> & NoInfer<Rows.Joinable<Row, Other, never, 'inner'>>,
  ): DataFrame<Rows.Joined<Row, Other, never, 'inner'>> {
    return this.#then('crossJoin', { op: 'join', type: 'inner', keys: [] }, other)
  }

  /** Groups the rows by these columns, for `agg`. NULL is a key like any other. */
  groupBy<Keys extends ColumnName<Row> = never>(...keys: Keys[]): GroupedFrame<Row, Keys> {
    const names = keys.length === 0 ? [] : namesOf('groupBy', keys)
    return {
      agg: aggregates =>
        this.#then('groupBy().agg', { op: 'agg', keys: names, columns: namedNodes('agg', aggregates) }),
    }
  }

  /** Aggregates all rows to one, even if there are none. */
  agg<Named extends NamedColumns>(
    aggregates: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.Flat<RowOf<Named>>> {
    return this.#then('agg', { op: 'agg', keys: [], columns: namedNodes('agg', aggregates) })
  }

  /** Sorts by these columns in ascending order, NULLs first. The order lasts until a join, `agg`, `distinct` or union. */
  orderBy(...names: [ColumnName<Row>, ...ColumnName<Row>[]]): DataFrame<Row>
  /** Sorts by expressions: `orderBy(e => [e.cents.desc(), e.id])`. */
  orderBy(keys: (columns: Columns<Row>) => Key | readonly Key[]): DataFrame<Row>
  orderBy(...given: (string | ((columns: never) => Key | readonly Key[]))[]): DataFrame<Row> {
    const [first] = given
    const keys =
      typeof first === 'function' && given.length === 1
        ? [evaluate('orderBy', first)].flat()
        : namesOf('orderBy', given).map(name => new Expr(columnNode(name)))
    checkArgument(keys.length > 0, 'orderBy', 'at least one key', keys)
    return this.#then('orderBy', { op: 'orderBy', keys: keys.map(sortKeyOf) })
  }

  /** Keeps the first `count` rows, or any of them if the DataFrame is not sorted. */
  limit(count: number): DataFrame<Row> {
    checkArgument(Number.isSafeInteger(count) && count >= 0, 'limit', 'a whole number from 0 on', count)
    return this.#then('limit', { op: 'limit', count })
  }

  /** Removes rows that equal another in all columns. */
  distinct(): DataFrame<Row> {
    return this.#then('distinct', { op: 'dropDuplicates', names: [] })
  }

  /** Keeps one row for each value of these columns: the first if the DataFrame is sorted. Without names, it is `distinct`. */
  dropDuplicates(...names: ColumnName<Row>[]): DataFrame<Row> {
    const checked = names.length === 0 ? [] : namesOf('dropDuplicates', names)
    return this.#then('dropDuplicates', { op: 'dropDuplicates', names: checked })
  }

  /** Appends the rows of a DataFrame that has the same columns, in any order. Duplicates remain. */
  unionByName<Other extends object, AllowsMissing extends boolean = false>(
    other: DataFrame<Other> & NoInfer<Rows.Unitable<Row, Other, AllowsMissing>>,
    options: {
      /** Fills the columns that one side lacks with NULL. @default false */
      allowMissingColumns?: AllowsMissing
    } = {},
  ): DataFrame<Rows.United<Row, Other>> {
    checkOptions('unionByName', callSite(), options, { allowMissingColumns: true }, this.#warn)
    const allowsMissing = options.allowMissingColumns === true
    return this.#then('unionByName', { op: 'unionByName', allowsMissing }, other)
  }

  /** Replaces a list column by its elements, with one row for each. */
  explode<Name extends Rows.ListName<Row>, IsOuter extends boolean = false>(
    name: Name,
    options: {
      /** Keeps a row whose list is empty or NULL, with NULL as its element. @default false */
      outer?: IsOuter
    } = {},
  ): DataFrame<Rows.Exploded<Row, Name, IsOuter>> {
    namesOf('explode', [name])
    checkOptions('explode', callSite(), options, { outer: true }, this.#warn)
    return this.#then('explode', { op: 'explode', name, isOuter: options.outer === true })
  }

  get #warn(): (text: string) => void {
    return partsOf(this).context.environment.onWarning
  }

  #then<Next extends object>(method: string, operation: Operation, ...others: unknown[]): DataFrame<Next> {
    const { context, step } = partsOf(this)
    const inputs = others.map(other => {
      if (!(other instanceof DataFrame))
        throw sqlInvalid(`${method}() takes a DataFrame; toDF() makes one of an RDD or a query`)
      if (partsOf(other).context !== context)
        throw sqlInvalid(`${method}() got a DataFrame of another connection`)
      return partsOf(other).step
    })
    return new DataFrame(context, { ...operation, method, site: callSite(), inputs: [step, ...inputs] })
  }
}

function namesOf(method: string, given: readonly unknown[]): string[] {
  const names = given.filter(name => typeof name === 'string')
  checkArgument(
    names.length > 0 && names.length === given.length,
    method,
    `names of columns, such as 'id'`,
    given,
  )
  return names
}

function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]' && !(value instanceof Expr)
}

function namedNodes(method: string, callback: (columns: never) => NamedColumns): NamedNodes {
  const named = evaluate(method, callback)
  checkArgument(
    isRecord(named),
    method,
    'a callback that returns named columns, such as e => ({ id: e.id })',
    named,
  )
  return Object.entries(named).map(([name, column]) => [name, expressionOf(method, column)])
}

function conditionOf(method: string, callback: (...sides: never[]) => Condition): ExpressionNode {
  return expressionOf(method, evaluate(method, callback))
}

/** A plain value is refused, because `e.a === 5` and `!e.a` give one. */
function expressionOf(method: string, column: unknown): ExpressionNode {
  const node = nodeOf(column)
  const expected = 'column expressions, such as e.a.eq(5), e.a.not() or lit(5)'
  checkArgument(column instanceof Expr, method, expected, column)
  return node
}
