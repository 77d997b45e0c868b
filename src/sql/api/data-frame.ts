import { checkArgumentCounts } from '../../rdd/argument-counts.ts'
import { callSite, useCallerStacks } from '../../rdd/call-site.ts'
import { ACTION } from '../../rdd/dataset/option-names.ts'
import type { ActionOptions } from '../../rdd/dataset/run.ts'
import { checkArguments, checkOptions, mistakeOfCall } from '../../rdd/known-options.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { evaluate } from '../frame/columns/callback.ts'
import { Expr, nodeOf, sortKeyOf, type SortOrder } from '../frame/columns/expr.ts'
import * as derived from '../frame/columns/derived-steps.ts'
import * as sampling from '../frame/columns/sampling.ts'
import {
  conditionOf,
  isRecord,
  namedNodes,
  namesOf,
  pivotValues,
  type Warn,
} from '../frame/columns/step-arguments.ts'
import * as summaries from '../frame/columns/summaries.ts'
import { count } from '../frame/columns/functions.ts'
import { isFraction } from '../frame/methods/statistics.ts'
import { checkArgument, checkCount } from '../frame/methods/arguments.ts'
import type { JoinType } from '../frame/tree/query.ts'
import { columnNode } from '../frame/compiler/expression-tree.ts'
import type { NamedNodes, Operation } from '../frame/compiler/step.ts'
import { FrameActions, partsOf } from './frame-actions.ts'
import { makeRepeatable } from './frame-table.ts'
import type { Constant } from '../frame/columns/value-types.ts'
import { withHints } from '../frame/pyspark-hints.ts'
import type * as Checks from '../frame/row-checks.ts'
import type * as Rows from '../frame/row-types.ts'
import type { Certain, ColumnName, Columns, NamedColumns, RowOf, UntypedRow } from '../frame/row-types.ts'

/** An expression that is true, false or NULL. */
type Condition = Expr<boolean | null>
/** A sort key. An expression alone sorts ascending. */
type Key = Expr<unknown> | SortOrder
/** Whether a row of the left side matches one of the right side. */
type JoinCondition<Left, Right> = (left: Columns<Left>, right: Columns<Right>) => Condition
/** What a join matches rows by. */
type JoinOn<Left, Right> =
  | Checks.KeyName<Left, Right>
  | readonly Checks.KeyName<Left, Right>[]
  | JoinCondition<Left, Right>

const JOIN_TYPES: readonly JoinType[] = ['inner', 'left', 'right', 'full', 'semi', 'anti']

/** The groups of a DataFrame, as `groupBy` returns them. Keys that are not among `Sure` are optional in the result. */
export interface GroupedFrame<Row extends object, Keys extends keyof Row, Sure = Keys> {
  /** Returns one row for each group, with its keys and these aggregates. */
  agg<Named extends NamedColumns>(
    aggregates: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.Grouped<Row, Keys, Sure, RowOf<Named>>>
  /**
   * Returns one row for each group, with its keys and its number of rows as `count`.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo' }, { shop: 'Oslo' }], 1).toDF()
   * await sales.groupBy('shop').count().first() // → { shop: 'Oslo', count: 2 }
   */
  count(): DataFrame<Rows.Grouped<Row, Keys, Sure, { count: number }>>
  /**
   * Gives each of these values of a column its own aggregates. Rows with other values are in none of them.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', item: 'tea', cents: 250 }], 1).toDF()
   * const byItem = sales.groupBy('shop').pivot('item', ['tea', 'cup'])
   * await byItem.agg(e => ({ cents: e.cents.sum() })).first() // → { shop: 'Oslo', tea: 250, cup: null }
   */
  pivot<const Value extends derived.PivotValue>(
    name: ColumnName<Row>,
    values: readonly Value[],
  ): PivotedFrame<Row, Keys, `${Value}`, Sure>
}

/** The groups of a DataFrame and the values of a column, as `pivot` returns them. */
export interface PivotedFrame<Row extends object, Keys extends keyof Row, Title extends string, Sure = Keys> {
  /** Returns one row for each group. With one aggregate, a column is named `value`, and with several `value_name`. */
  agg<Named extends NamedColumns>(
    aggregates: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.Grouped<Row, Keys, Sure, Rows.Pivoted<Title, RowOf<Named>>>>
  /** Returns one row for each group, with the number of its rows that have each value. */
  count(): DataFrame<Rows.Grouped<Row, Keys, Sure, Rows.Pivoted<Title, { count: number }>>>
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
export class DataFrame<
  /** @ts-expect-error A frame with more columns can stand for one with fewer, which conditional types hide from the compiler. */
  out Row extends object = UntypedRow,
> extends FrameActions<Row> {
  /**
   * Keeps only these columns.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }], 1).toDF()
   * await sales.select('shop').first() // → { shop: 'Oslo' }
   */
  select<Name extends ColumnName<Row>, Names extends Name[] = Name[]>(
    ...names: Names
  ): DataFrame<Rows.Only<Row, Names[number]>>
  /** Replaces all columns: `select(e => ({ id: e.id, euros: e.cents.div(100) }))`. */
  select<Named extends NamedColumns>(
    columns: ((columns: Columns<Row>) => Named) | Checks.NameInErrors<Row>,
  ): DataFrame<Rows.Flat<RowOf<Named>>>
  select(...given: (string | ((columns: never) => NamedColumns))[]): FrameActions<object> {
    const [first] = given
    const columns: NamedNodes =
      typeof first === 'function' && given.length === 1
        ? namedNodes('select', first, this.#warn)
        : namesOf('select', given).map(name => [name, columnNode(name)])
    return this.#then('select', { op: 'select', columns })
  }

  /**
   * Adds columns, or replaces those with the same names. All expressions see the columns as they were before.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }], 1).toDF()
   * await sales.withColumns(e => ({ euros: e.cents.div(100) })).first() // → { shop: 'Oslo', cents: 250, euros: 2.5 }
   */
  withColumns<Named extends NamedColumns>(
    columns: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.With<Row, RowOf<Named>>> {
    return this.#then('withColumns', {
      op: 'withColumns',
      columns: namedNodes('withColumns', columns, this.#warn),
    })
  }

  /**
   * Replaces each of these columns by the same expression of it. If the result is nullable for one of them, it is typed
   * as nullable for all.
   * @param expression Runs once for each name. `columns` are all columns as they were before.
   * @example
   * const people = mesh.parallelize([{ first: ' Ada', last: 'King ', age: 36 }]).toDF()
   * await people.mapColumns(['first', 'last'], column => column.trim()).first() // → { first: 'Ada', last: 'King', age: 36 }
   */
  mapColumns<const Names extends readonly ColumnName<Row>[], Value>(
    names: Names,
    expression: (
      column: Rows.ColumnOf<Row, Names[number]>,
      name: Names[number],
      columns: Columns<Row>,
    ) => Expr<Value>,
  ): DataFrame<Rows.Mapped<Row, Names[number], Certain<Names>, Value>>
  mapColumns(
    names: readonly string[],
    expression: (...given: never[]) => Expr<unknown>,
  ): FrameActions<object> {
    const areNames = Array.isArray(names) && names.every(name => typeof name === 'string')
    checkArgument(areNames, 'mapColumns', `a list of names, such as ['first', 'last']`, names)
    const example = 'a function such as column => column.trim()'
    checkArgument(typeof expression === 'function', 'mapColumns', example, expression)
    const applyToEach = (e: NamedColumns): NamedColumns =>
      Object.fromEntries(
        [...new Set(names)].map(name => [name, Reflect.apply(expression, undefined, [e[name], name, e])]),
      )
    const columns = namedNodes('mapColumns', applyToEach, this.#warn, expression)
    return this.#then('mapColumns', { op: 'withColumns', columns })
  }

  /**
   * Calls a function with this DataFrame and any further arguments, so that shared steps can be chained. To keep the
   * types of the other columns, make the function generic: `<R extends { delay: number }>(df: DataFrame<R>) => …`.
   * @example
   * const late = <R extends { delay: number }>(df: DataFrame<R>, minutes: number) => df.where(e => e.delay.gt(minutes))
   * const trips = mesh.parallelize([{ to: 'Oslo', delay: 40 }, { to: 'Rome', delay: 5 }]).toDF()
   * await trips.transform(late, 15).collect() // → [ { to: 'Oslo', delay: 40 } ]
   */
  transform<Args extends unknown[], Result extends DataFrame<object>>(
    steps: (frame: DataFrame<Row>, ...args: Args) => Result,
    ...args: Args
  ): Result {
    checkArgument(typeof steps === 'function', 'transform', 'a function such as df => df.limit(5)', steps)
    const result = steps(this, ...args)
    checkArgument(result instanceof DataFrame, 'transform', 'a function that returns a DataFrame', result)
    return result
  }

  /**
   * Removes columns. Unlike in Spark, an unknown name is an error.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }], 1).toDF()
   * await sales.drop('shop').first() // → { cents: 250 }
   */
  drop<Names extends ColumnName<Row>>(...names: [Names, ...Names[]]): DataFrame<Rows.Without<Row, Names>> {
    return this.#then('drop', { op: 'drop', names: namesOf('drop', names) })
  }

  /**
   * Renames columns: `rename({ old: 'new' })`.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }], 1).toDF()
   * await sales.rename({ shop: 'city' }).first() // → { city: 'Oslo', cents: 250 }
   */
  rename<const Names extends Checks.ByName<Row, string>>(
    names: Names & NoInfer<Checks.Known<Row, keyof Names>>,
  ): DataFrame<Rows.Renamed<Row, Names>> {
    const isValid = isRecord(names) && Object.values(names).every(name => typeof name === 'string')
    checkArgument(isValid, 'rename', `an object such as { old: 'new' }`, names)
    const entries = Object.entries(names).map(([name, next]) => [name, String(next)] as const)
    return this.#then('rename', { op: 'rename', names: new Map(entries) })
  }

  /**
   * Keeps the rows for which the condition is true, not false or NULL.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.where(e => e.cents.gt(100)).collect() // → [ { shop: 'Oslo', cents: 250 } ]
   */
  where(condition: (columns: Columns<Row>) => Condition): DataFrame<Row> {
    return this.#then('where', { op: 'where', condition: conditionOf('where', condition, this.#warn) })
  }

  /**
   * The same as {@link DataFrame.where}.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.filter(e => e.cents.gt(100)).count() // → 1
   */
  filter(condition: (columns: Columns<Row>) => Condition): DataFrame<Row> {
    return this.#then('filter', { op: 'where', condition: conditionOf('filter', condition, this.#warn) })
  }

  /**
   * Removes the rows that have NULL in any column, or in any of those named, and `null` from their types.
   * @example
   * const df = mesh.parallelize([{ n: 1 }, { n: null }], 1).toDF()
   * await df.dropNulls('n').collect() // → [ { n: 1 } ]
   */
  dropNulls(): DataFrame<Rows.NotNull<Row, keyof Row>>
  /** Tests only these columns. */
  dropNulls<Name extends ColumnName<Row>, Names extends [Name, ...Name[]] = [Name, ...Name[]]>(
    ...names: Names
  ): DataFrame<Rows.NotNull<Row, Names[number]>>
  dropNulls(...names: string[]): FrameActions<object> {
    return this.#then('dropNulls', derived.dropNulls(names.length === 0 ? [] : namesOf('dropNulls', names)))
  }

  /**
   * Replaces the NULLs of these columns by values, and removes `null` from their types. NaN is no NULL. A fraction makes a
   * column of integers a DOUBLE. Outside UTC, a column of wall-clock times takes a `Temporal.PlainDateTime`, not a `Date`.
   * @example
   * const df = mesh.parallelize([{ n: 1 }, { n: null }], 1).toDF()
   * await df.fillNulls({ n: 0 }).collect() // → [ { n: 1 }, { n: 0 } ]
   */
  fillNulls<const Values extends Checks.ByName<Row, NonNullable<Constant>>>(
    values: Values & NoInfer<Checks.Known<Row, keyof Values> & Checks.Fillable<Row, Values>>,
  ): DataFrame<Rows.Filled<Row, Values>> {
    const isValid =
      isRecord(values) && Object.values(values).every(value => value !== null && !(value instanceof Expr))
    checkArgument(isValid, 'fillNulls', 'a value for each column, such as { cents: 0 }', values)
    return this.#then('fillNulls', derived.fillNulls(values))
  }

  /**
   * Keeps each row with the probability `fraction`. All actions see the same sample: without a seed, the first one
   * stores it, as after `cache()`.
   * @param seed Gives the same sample of the same rows on any mesh of one version, at the cost of a shuffle.
   * @example
   * const ids = mesh.sql('from range(10000)').toDF()
   * const drawn = await ids.sample(0.1, 42).count()
   * Math.round(drawn / 1000) // → 1
   */
  sample(fraction: number, seed?: number): DataFrame<Row> {
    checkArgument(isFraction(fraction), 'sample', 'a fraction from 0 to 1, and then a seed', fraction)
    if (seed === undefined) return this.#then<Row>('sample', sampling.randomSample(fraction)).cache()
    return this.#then('sample', sampling.seededSample(fraction, seed))
  }

  /**
   * Splits the rows at random, in proportion to the weights. Each row is in exactly one part, in every action. Lazy;
   * each part shuffles the rows, like a `sample` with a seed. If they are not provably deterministic, as after `limit`
   * or a udf, the first action stores them once for all parts.
   * @param seed Gives the same parts of the same rows on any mesh of one version.
   * @example
   * const [training, test] = mesh.sql('from range(10000)').toDF().randomSplit([0.8, 0.2], 42)
   * const sizes = [await training.count(), await test.count()]
   * sizes.map(size => Math.round(size / 1000)) // → [ 8, 2 ]
   */
  randomSplit<const Weights extends readonly number[]>(
    weights: Weights,
    seed?: number,
  ): { -readonly [At in keyof Weights]: DataFrame<Row> }
  randomSplit(weights: readonly number[], seed?: number): DataFrame<Row>[] {
    const parts = sampling.randomSplit(weights, seed)
    const input = this.#repeatable('randomSplit')
    return parts.map(part => input.#then('randomSplit', part))
  }

  /**
   * A stratified sample: keeps each row with the probability that `fractions` has for its value in a column, or else
   * never. Lazy. It shuffles and stores rows as {@link DataFrame.randomSplit} does, so all actions see the same sample.
   * @param fractions An object, also for numbers and booleans, or a Map, which can have the key `null`.
   * @example
   * const trips = mesh.sql('select range < 100 as late from range(10000)').toDF()
   * const balanced = trips.sampleBy('late', { true: 1, false: 0.01 }, 42)
   * await balanced.where(e => e.late).count() // → 100
   */
  sampleBy<Name extends ColumnName<Row>>(
    name: Name,
    fractions: sampling.StratumFractions<Row[Name]>,
    seed?: number,
  ): DataFrame<Row> {
    namesOf('sampleBy', [name])
    return this.#repeatable('sampleBy').#then('sampleBy', sampling.sampleBy(name, fractions, seed))
  }

  /** Joins on a condition: `join(users, (e, u) => e.userId.eq(u.id), 'left')`. */
  join<Other extends object, Type extends JoinType = 'inner'>(
    other: DataFrame<Other> & NoInfer<Checks.Joinable<Row, Other, never, Type>>,
    condition: JoinCondition<Row, Other>,
    type?: Type,
  ): DataFrame<Rows.Joined<Row, Other, never, Type>>
  /** Joins on several keys. */
  join<Other extends object, Keys extends Checks.KeyName<Row, Other>, Type extends JoinType = 'inner'>(
    other: DataFrame<Other> & NoInfer<Checks.Joinable<Row, Other, Keys, Type>>,
    keys: readonly Keys[],
    type?: Type,
  ): DataFrame<Rows.Joined<Row, Other, Keys, Type>>
  // The compiler reports only on the last overload, so that one takes every form.
  /**
   * Joins on equal keys, which come first in the result, once. NULL keys match nothing. Any other name must be on only
   * one side, except in `'semi'` and `'anti'` joins, which return only the left columns.
   * @param on The keys, or a condition such as `(e, u) => e.userId.eq(u.id)`
   * @param type `'inner'` by default
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }], 1).toDF()
   * const shops = mesh.parallelize([{ shop: 'Oslo', country: 'NO' }], 1).toDF()
   * await sales.join(shops, 'shop', 'left').first() // → { shop: 'Oslo', cents: 250, country: 'NO' }
   */
  join<Other extends object, const On extends JoinOn<Row, Other> = never, Type extends JoinType = 'inner'>(
    other: DataFrame<Other> & NoInfer<Checks.Joinable<Row, Other, Rows.JoinKeys<On>, Type>>,
    on: On | JoinCondition<Row, Other>,
    type?: Type,
  ): DataFrame<Rows.Joined<Row, Other, Rows.JoinKeys<On>, Type>>
  join(
    other: FrameActions<object>,
    on: string | readonly string[] | ((left: never, right: never) => Condition),
    type: JoinType = 'inner',
  ): FrameActions<object> {
    checkArgument(JOIN_TYPES.includes(type), 'join', `one of the types ${JOIN_TYPES.join(', ')}`, type)
    const matching =
      typeof on === 'function'
        ? { keys: [], condition: conditionOf('join', on, this.#warn) }
        : { keys: namesOf('join', [on].flat()) }
    return this.#then('join', { op: 'join', type, ...matching }, other)
  }

  /**
   * Pairs each row with each row of the other DataFrame.
   * @example
   * const a = mesh.parallelize([{ id: 1 }, { id: 2 }], 1).toDF()
   * await a.crossJoin(a.rename({ id: 'other' })).count() // → 4
   */
  crossJoin<Other extends object>(
    other: DataFrame<Other> & NoInfer<Checks.Joinable<Row, Other, never, 'inner'>>,
  ): DataFrame<Rows.Joined<Row, Other, never, 'inner'>> {
    return this.#then('crossJoin', { op: 'join', type: 'inner', keys: [] }, other)
  }

  /**
   * Groups the rows by these columns, for `agg`. NULL is a key like any other.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.groupBy('shop').agg(e => ({ cents: e.cents.sum() })).collect() // → [ { shop: 'Oslo', cents: 290 } ]
   */
  groupBy<Name extends ColumnName<Row>, Keys extends Name[] = Name[]>(
    ...keys: Keys
  ): GroupedFrame<Row, Keys[number]> {
    const names = keys.length === 0 ? [] : namesOf('groupBy', keys)
    const aggregatesOf = (given: Parameters<GroupedFrame<Row, never>['agg']>): NamedNodes => {
      checkCount('agg', 1, given)
      return namedNodes('agg', given[0], this.#warn)
    }
    const counted = (given: readonly unknown[]): NamedNodes => {
      checkCount('count', 0, given)
      return [['count', nodeOf(count())]]
    }
    return withHints('groups', {
      count: (...none) => this.#then('groupBy().count', { op: 'agg', keys: names, columns: counted(none) }),
      agg: (...aggregates) =>
        this.#then('groupBy().agg', { op: 'agg', keys: names, columns: aggregatesOf(aggregates) }),
      pivot: (name, given) => {
        namesOf('pivot', [name])
        const values = pivotValues(given)
        const cells = (aggregates: NamedNodes): Operation => ({
          op: 'agg',
          keys: names,
          columns: derived.pivotColumns(name, values, aggregates),
        })
        return withHints('groups', {
          count: (...none) => this.#then('pivot().count', cells(counted(none))),
          agg: (...aggregates) => this.#then('pivot().agg', cells(aggregatesOf(aggregates))),
        })
      },
    })
  }

  /**
   * Aggregates all rows to one, even if there are none.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.agg(e => ({ orders: count(), most: e.cents.max() })).first() // → { orders: 2, most: 250 }
   */
  agg<Named extends NamedColumns>(
    aggregates: (columns: Columns<Row>) => Named,
  ): DataFrame<Rows.Flat<RowOf<Named>>> {
    return this.#then('agg', { op: 'agg', keys: [], columns: namedNodes('agg', aggregates, this.#warn) })
  }

  /**
   * Sorts by these columns in ascending order, NULLs first. The order lasts until a join, `agg`, `distinct` or set operation.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.orderBy('cents').first() // → { shop: 'Oslo', cents: 40 }
   */
  orderBy(...names: [ColumnName<Row>, ...ColumnName<Row>[]]): DataFrame<Row>
  /** Sorts by expressions: `orderBy(e => [e.cents.desc(), e.id])`. */
  orderBy(keys: ((columns: Columns<Row>) => Key | readonly Key[]) | Checks.NameInErrors<Row>): DataFrame<Row>
  orderBy(...given: (string | ((columns: never) => Key | readonly Key[]))[]): DataFrame<Row> {
    const [first] = given
    const keys =
      typeof first === 'function' && given.length === 1
        ? [evaluate('orderBy', first, this.#warn)].flat()
        : namesOf('orderBy', given).map(name => new Expr(columnNode(name)))
    checkArgument(keys.length > 0, 'orderBy', 'at least one key', keys)
    return this.#then('orderBy', { op: 'orderBy', keys: keys.map(sortKeyOf) })
  }

  /**
   * Keeps the first `count` rows, or any of them if the DataFrame is not sorted.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.orderBy('cents').limit(1).collect() // → [ { shop: 'Oslo', cents: 40 } ]
   */
  limit(count: number): DataFrame<Row> {
    checkArgument(Number.isSafeInteger(count) && count >= 0, 'limit', 'a whole number from 0 on', count)
    return this.#then('limit', { op: 'limit', count })
  }

  /**
   * Removes rows that equal another in all columns.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.select('shop').distinct().collect() // → [ { shop: 'Oslo' } ]
   */
  distinct(): DataFrame<Row> {
    return this.#then('distinct', { op: 'dropDuplicates', names: [] })
  }

  /**
   * Keeps one row for each value of these columns: the first if the DataFrame is sorted. Without names, it is `distinct`.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.orderBy('cents').dropDuplicates('shop').collect() // → [ { shop: 'Oslo', cents: 40 } ]
   */
  dropDuplicates(...names: ColumnName<Row>[]): DataFrame<Row> {
    const checked = names.length === 0 ? [] : namesOf('dropDuplicates', names)
    return this.#then('dropDuplicates', { op: 'dropDuplicates', names: checked })
  }

  /**
   * Appends the rows of a DataFrame that has the same columns, in any order. Duplicates remain.
   * @example
   * const a = mesh.parallelize([{ id: 1 }, { id: 2 }], 1).toDF()
   * const b = mesh.parallelize([{ id: 2 }], 1).toDF()
   * await a.unionByName(b).count() // → 3
   */
  unionByName<Other extends object, AllowsMissing extends boolean = false>(
    other: DataFrame<Other> & NoInfer<Checks.Unitable<Row, Other, AllowsMissing>>,
    options: {
      /** Fills the columns that one side lacks with NULL. @default false */
      allowMissingColumns?: AllowsMissing
    } = {},
  ): DataFrame<Rows.United<Row, Other>> {
    checkOptions('unionByName', options, { allowMissingColumns: true })
    const allowsMissing = options.allowMissingColumns === true
    return this.#then('unionByName', { op: 'set', operator: 'UNION ALL', allowsMissing }, other)
  }

  /**
   * The distinct rows that the other DataFrame has too. Columns match by name, and NULL equals NULL.
   * @example
   * const a = mesh.parallelize([{ id: 1 }, { id: 2 }], 1).toDF()
   * const b = mesh.parallelize([{ id: 2 }], 1).toDF()
   * await a.intersect(b).collect() // → [ { id: 2 } ]
   */
  intersect<Other extends object>(
    other: DataFrame<Other> & NoInfer<Checks.Unitable<Row, Other, false>>,
  ): DataFrame<Row> {
    return this.#then('intersect', { op: 'set', operator: 'INTERSECT', allowsMissing: false }, other)
  }

  /**
   * The distinct rows that the other DataFrame lacks. Columns match by name, and NULL equals NULL.
   * @example
   * const a = mesh.parallelize([{ id: 1 }, { id: 2 }], 1).toDF()
   * const b = mesh.parallelize([{ id: 2 }], 1).toDF()
   * await a.except(b).collect() // → [ { id: 1 } ]
   */
  except<Other extends object>(
    other: DataFrame<Other> & NoInfer<Checks.Unitable<Row, Other, false>>,
  ): DataFrame<Row> {
    return this.#then('except', { op: 'set', operator: 'EXCEPT', allowsMissing: false }, other)
  }

  /**
   * The count, mean, standard deviation, minimum and maximum of these columns, or of all. They are text, as in Spark.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', cents: 250 }, { shop: 'Oslo', cents: 40 }], 1).toDF()
   * await sales.describe('cents').where(e => e.summary.eq('mean')).first() // → { summary: 'mean', cents: '145' }
   */
  describe<Names extends ColumnName<Row>[]>(
    ...names: Names
  ): DataFrame<Rows.Described<Row, Names, (typeof summaries.DESCRIBED)[number]>> {
    const chosen = names.length === 0 ? [] : namesOf('describe', names)
    return this.#then('describe', summaries.summary(summaries.DESCRIBED, chosen))
  }

  /**
   * Like `describe` of all columns, with the quartiles. A quantile is exact, and is a value of its column.
   * @param statistics Those to compute instead, such as `'min'`, `'99%'` or `'count_distinct'`.
   * @example
   * const df = mesh.sql('select unnest([1, 2, 3, 10]) as n').toDF()
   * await df.summary().where(e => e.summary.eq('50%')).first() // → { summary: '50%', n: '2' }
   */
  summary(...statistics: summaries.Statistic[]): DataFrame<Rows.Described<Row, [], summaries.Statistic>> {
    return this.#then(
      'summary',
      summaries.summary(statistics.length === 0 ? summaries.SUMMARIZED : statistics),
    )
  }

  /**
   * Returns the values of a numeric column at these fractions of its sorted rows, or `[]` if it has none. It skips NULL
   * and NaN, and does not interpolate. It fails if a number cannot hold such a value. An action.
   * @param relativeError The error that the caller accepts. The values are always exact.
   * @example
   * const df = mesh.sql('select unnest([1, 2, 3, 10]) as n').toDF()
   * await df.approxQuantile('n', [0.5, 1]) // → [ 2, 10 ]
   */
  approxQuantile(
    name: ColumnName<Row>,
    fractions: readonly number[],
    relativeError?: number,
    options?: ActionOptions,
  ): Promise<number[]>
  /** The same for each of several columns. */
  approxQuantile(
    names: readonly ColumnName<Row>[],
    fractions: readonly number[],
    relativeError?: number,
    options?: ActionOptions,
  ): Promise<number[][]>
  async approxQuantile(
    names: string | readonly string[],
    fractions: readonly number[],
    relativeError = 0,
    options?: ActionOptions,
  ): Promise<number[] | number[][]> {
    const isError = typeof relativeError === 'number' && relativeError >= 0
    checkArgument(isError, 'approxQuantile', 'a relative error from 0 on', relativeError)
    const columns = namesOf('approxQuantile', [names].flat())
    const step = summaries.quantiles(columns, fractions)
    const found = await this.#value<summaries.FoundQuantiles>('approxQuantile', step, options)
    const lists = summaries.quantileLists(columns, found)
    return typeof names === 'string' ? lists[0]! : lists
  }

  /**
   * Returns Pearson's correlation of two numeric columns, or NaN if one is constant. It skips the rows with a NULL in
   * either, where PySpark counts 0. An action.
   * @example
   * const df = mesh.sql('select unnest([1, 3]) as x, unnest([10, 6]) as y').toDF()
   * await df.corr('x', 'y') // → -1
   */
  async corr(a: ColumnName<Row>, b: ColumnName<Row>, options?: ActionOptions): Promise<number> {
    namesOf('corr', [a, b])
    return (await this.#value<number | null>('corr', summaries.pairStatistic('corr', a, b), options)) ?? NaN
  }

  /**
   * Returns the sample covariance of two numeric columns, or 0 for fewer than two rows. It skips the rows with a NULL
   * in either, where PySpark counts 0. An action.
   * @example
   * const df = mesh.sql('select unnest([1, 3]) as x, unnest([10, 6]) as y').toDF()
   * await df.cov('x', 'y') // → -4
   */
  async cov(a: ColumnName<Row>, b: ColumnName<Row>, options?: ActionOptions): Promise<number> {
    namesOf('cov', [a, b])
    return (await this.#value<number | null>('cov', summaries.pairStatistic('cov', a, b), options)) ?? 0
  }

  /**
   * Counts the rows for each pair of values. The result has a row for each value of `a`, as text in the column `a_b`,
   * and a column for each of at most 1,000 values of `b`. That of NULL is named `null`. An action, because the values
   * decide the columns. It shuffles and caches only the counts.
   * @example
   * const sales = mesh.parallelize([{ shop: 'Oslo', item: 'tea' }, { shop: 'Rome', item: 'cup' }], 1).toDF()
   * const counts = await sales.crosstab('shop', 'item')
   * await counts.orderBy('shop_item').first() // → { shop_item: 'Oslo', cup: 0, tea: 1 }
   */
  async crosstab(a: ColumnName<Row>, b: ColumnName<Row>, options?: ActionOptions): Promise<DataFrame> {
    namesOf('crosstab', [a, b])
    const max = summaries.CROSSTAB_COLUMNS_MAX
    const counts = this.#then<{ column: string | null }>('crosstab', summaries.pairCounts(a, b)).cache()
    const found = await counts
      .select('column')
      .distinct()
      .take(max + 1, { name: 'crosstab', ...options })
    if (found.length > max) {
      counts.unpersist()
      throw sqlInvalid(
        `crosstab() makes at most ${max} columns, but "${b}" has more values: count with groupBy() on both columns`,
      )
    }
    return counts.#then(
      'crosstab',
      summaries.crosstab(
        `${a}_${b}`,
        found.map(({ column }) => column),
      ),
    )
  }

  /**
   * Turns columns into rows: one for each of `values`, even if it is NULL. Each has the columns `ids`, the name of its
   * column in `nameColumn`, and the value in `valueColumn`.
   * @example
   * const wide = mesh.parallelize([{ shop: 'Oslo', q1: 5, q2: 8 }], 1).toDF()
   * const long = wide.unpivot(['shop'], ['q1', 'q2'], 'quarter', 'sold')
   * await long.orderBy('quarter').first() // → { shop: 'Oslo', quarter: 'q1', sold: 5 }
   */
  unpivot<
    Values extends ColumnName<Row>,
    Name extends string,
    Value extends string,
    Ids extends ColumnName<Row> = never,
  >(
    ids: readonly Ids[],
    values: readonly Values[],
    nameColumn: Name,
    valueColumn: Value,
  ): DataFrame<Rows.Unpivoted<Row, Ids, Values, Name, Value>> {
    const example = "arguments such as (['id'], ['q1', 'q2'], 'quarter', 'cents')"
    checkArgument([ids, values].every(Array.isArray), 'unpivot', example, [ids, values])
    namesOf('unpivot', [...ids, nameColumn, valueColumn])
    return this.#then('unpivot', derived.unpivot(ids, namesOf('unpivot', values), nameColumn, valueColumn))
  }

  /**
   * Replaces a list column by its elements, with one row for each.
   * @example
   * const df = mesh.parallelize([{ tag: ['new', 'red'] }], 1).toDF()
   * await df.explode('tag').collect() // → [ { tag: 'new' }, { tag: 'red' } ]
   */
  explode<Name extends Checks.ListName<Row>, IsOuter extends boolean = false>(
    name: Name,
    options: {
      /** Keeps a row whose list is empty or NULL, with NULL as its element. @default false */
      outer?: IsOuter
    } = {},
  ): DataFrame<Rows.Exploded<Row, Name, IsOuter>> {
    namesOf('explode', [name])
    checkOptions('explode', options, { outer: true })
    return this.#then('explode', { op: 'explode', names: [name], isOuter: options.outer === true })
  }

  get #warn(): Warn {
    return partsOf(this).context.environment.onWarning
  }

  /** The same rows, which every query finds again. */
  #repeatable(method: string): DataFrame<Row> {
    const same = this.#then<Row>(method, { op: 'derived', expand: () => [] })
    makeRepeatable(partsOf(same).context, partsOf(same).step)
    return same
  }

  /** Runs a step that gives one row with the column `value`. */
  async #value<Value>(method: string, operation: Operation, options?: ActionOptions): Promise<Value> {
    return (await this.#then<{ value: Value }>(method, operation).first({ name: method, ...options })).value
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

useCallerStacks(DataFrame.prototype)
for (const [name, at] of Object.entries({ approxQuantile: 3, corr: 2, cov: 2, crosstab: 2 }))
  checkArguments(DataFrame.prototype, name, given => mistakeOfCall(given, [[at, ACTION]]))
checkArgumentCounts<DataFrame>(DataFrame.prototype, {
  0: ['distinct'],
  1: [
    'agg',
    'crossJoin',
    'except',
    'fillNulls',
    'filter',
    'intersect',
    'limit',
    'rename',
    'where',
    'withColumns',
  ],
  2: ['explode', 'mapColumns', 'randomSplit', 'sample', 'unionByName'],
  3: ['join', 'sampleBy'],
  4: ['unpivot'],
})
