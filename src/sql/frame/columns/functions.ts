import type { ExpressionNode } from '../compiler/expression-tree.ts'
import { countingNode } from '../methods/aggregates.ts'
import { checkArgument } from '../methods/arguments.ts'
import { typeArgument } from '../methods/casts.ts'
import { caseNode, choiceNode } from '../methods/choices.ts'
import { concatNode, concatWsNode } from '../methods/concatenation.ts'
import { sequenceNode } from '../methods/lists.ts'
import { arrayNode, structNode } from '../methods/nested.ts'
import { nodeOf } from '../methods/nodes.ts'
import { templateNode } from '../methods/template.ts'
import type { SqlTypeValue } from '../sql-type.ts'
import { keyword } from '../tree/sql.ts'
import { Expr, type WindowFunction } from './expr.ts'
import type { Alternative, Argument, Base, Coalesced, Common, Constant } from './value-types.ts'
import type { Arithmetic, ItemOf, Numeric, Operand, Strict, Typed, ValueOf } from './value-types.ts'

type Condition = Operand<boolean | null>
type List = Operand<readonly unknown[] | null>
type End = Operand<Numeric> | Typed<Date | null>
type Others<A> = Alternative<ValueOf<A>>[]
type OneOf<O> = Common<ValueOf<O>>
type Struct<Fields> = { [Name in keyof Fields]: OneOf<Fields[Name]> }
type Template<T> = (text: TemplateStringsArray, ...operands: Argument[]) => Expr<T | null>

/**
 * The number of rows, as an aggregate.
 * @example
 * const df = mesh.sql(`select unnest([1, null]) as n`).toDF()
 * await df.agg(() => ({ rows: count() })).first() // → { rows: 2 }
 */
export function count(...none: []): Expr<number> {
  checkArgument(none.length === 0, 'count', 'no arguments (e.name.count() counts values)', none)
  return new Expr(countingNode('count', keyword('count(*)'), 'aggregate'))
}

/**
 * A constant as a column expression.
 * @example
 * const df = mesh.sql(`select 4 as n`).toDF()
 * await df.select(e => ({ share: lit(1).div(e.n) })).first() // → { share: 0.25 }
 */
export function lit<T extends Constant>(value: T): Expr<Base<T>> {
  return new Expr(nodeOf(value))
}

/** The value of the first condition that holds, from `when()`. It is NULL if none does. */
export interface Case<out T> extends Expr<T | null> {
  /** Adds a condition and its value. */
  when<A, B extends Alternative<A>>(this: Case<A>, condition: Condition, value: B): Case<OneOf<A | B>>
  /** The value if no condition holds. */
  otherwise<A, B extends Alternative<A>>(this: Case<A>, value: B): Expr<OneOf<A | B>>
}

/**
 * Chooses a value by conditions: `when(e.cents.gt(100), 'high').otherwise('low')`.
 * @example
 * const df = mesh.sql(`select 250 as cents`).toDF()
 * await df.select(e => ({ size: when(e.cents.gt(100), 'high').otherwise('low') })).first() // → { size: 'high' }
 */
export function when<B extends Argument>(condition: Condition, value: B): Case<OneOf<B>> {
  return caseOf([nodeOf(condition)], [nodeOf(value)])
}

function caseOf(conditions: readonly ExpressionNode[], values: readonly ExpressionNode[]): Case<never> {
  return Object.assign(new Expr<never>(caseNode(conditions, values)), {
    when: (condition: unknown, value: unknown) =>
      caseOf([...conditions, nodeOf(condition)], [...values, nodeOf(value)]),
    otherwise: (value: unknown) => new Expr<never>(caseNode(conditions, [...values, nodeOf(value)])),
  })
}

/** What `concat` gives. The operands of an untyped DataFrame count as text. */
type Concatenated<O> =
  unknown extends ValueOf<O>
    ? string
    : [ValueOf<O>] extends [null]
      ? string
      : [O] extends [List]
        ? Common<ItemOf<NonNullable<ValueOf<O>>>>[]
        : string

/**
 * Joins lists to one list, and other values as text. It is NULL if any of them is, as in Spark.
 * @example
 * const df = mesh.sql(`select 7 as id`).toDF()
 * await df.select(e => ({ key: concat('u-', e.id) })).first() // → { key: 'u-7' }
 */
export function concat<B extends Argument[]>(
  ...parts: B
): Expr<Strict<Concatenated<B[number]>, never, B[number]>> {
  return new Expr(concatNode(parts))
}

/**
 * Joins values, and the elements of lists, as text with a separator. It skips NULLs, like Spark's `concat_ws`.
 * @example
 * const df = mesh.sql(`select 'Oslo' as city, null as state`).toDF()
 * await df.select(e => ({ place: concatWs(', ', e.city, e.state, 'NO') })).first() // → { place: 'Oslo, NO' }
 */
export function concatWs(separator: string, ...parts: Argument[]): Expr<string> {
  return new Expr(concatWsNode(separator, parts))
}

/**
 * The greatest of the operands that are not NULL.
 * @example
 * const df = mesh.sql(`select 1 as a, 2 as b`).toDF()
 * await df.select(e => ({ n: greatest(e.a, e.b) })).first() // → { n: 2 }
 */
export function greatest<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<Coalesced<[A, ...B]>> {
  return new Expr(choiceNode('greatest', [a, ...b]))
}

/**
 * The least of the operands that are not NULL.
 * @example
 * const df = mesh.sql(`select 1 as a, 2 as b`).toDF()
 * await df.select(e => ({ n: least(e.a, e.b) })).first() // → { n: 1 }
 */
export function least<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<Coalesced<[A, ...B]>> {
  return new Expr(choiceNode('least', [a, ...b]))
}

/**
 * A struct with these fields.
 * @example
 * const df = mesh.sql(`select 1 as a, 2 as b`).toDF()
 * await df.select(e => ({ point: struct({ x: e.a, y: e.b }) })).first() // → { point: { x: 1, y: 2 } }
 */
export function struct<Fields extends Record<string, Argument>>(fields: Fields): Expr<Struct<Fields>> {
  return new Expr(structNode(fields))
}

/**
 * A list with these elements.
 * @example
 * const df = mesh.sql(`select 1 as a, 2 as b`).toDF()
 * await df.select(e => ({ both: array(e.a, e.b) })).first() // → { both: [ 1, 2 ] }
 */
export function array<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<OneOf<A | B[number]>[]> {
  return new Expr(arrayNode([a, ...b]))
}

/** The elements of `sequence`. As in arithmetic, they are bigints only if both ends are. */
type Step<A, B> = [ValueOf<A>] extends [Date | null]
  ? unknown extends ValueOf<A>
    ? ValueOf<A>
    : Date
  : Arithmetic<ValueOf<A>, B>

/**
 * A list of whole numbers, or of dates, which includes `stop` if a step reaches it. `explode` turns it into rows.
 * @param step In days for dates. By default 1, or -1 if `stop` is before `start`.
 * @example
 * const df = mesh.sql(`select 0 as opens, 2000 as closes`).toDF()
 * await df.select(e => ({ slots: sequence(e.opens, e.closes, 900) })).first() // → { slots: [ 0, 900, 1800 ] }
 */
export function sequence<A extends End, B extends End, C extends [step?: Operand<Numeric>]>(
  start: A,
  stop: B,
  ...step: C
): Expr<Strict<Step<A, B>[], never, A | B | C[number]>> {
  checkArgument(step.length <= 1, 'sequence', 'one step', step)
  return new Expr(sequenceNode([start, stop, ...step]))
}

/**
 * The position of a row in its window, from 1.
 * @example
 * const df = mesh.sql(`select unnest([5, 6, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: rowNumber().over({ orderBy: e.n.desc() }) })).collect()
 * rows.map(row => row.place) // → [ 3, 2, 1 ]
 */
export function rowNumber(): WindowFunction<number> {
  return new Expr(countingNode('rowNumber', keyword('row_number()'), 'needs-window'))
}

/**
 * The rank of a row in its window. Ties share a rank and leave a gap: 1, 1, 3.
 * @example
 * const df = mesh.sql(`select unnest([5, 5, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: rank().over({ orderBy: e.n }) })).collect()
 * rows.map(row => row.place) // → [ 1, 1, 3 ]
 */
export function rank(): WindowFunction<number> {
  return new Expr(countingNode('rank', keyword('rank()'), 'needs-window'))
}

/**
 * The rank of a row in its window, without gaps: 1, 1, 2.
 * @example
 * const df = mesh.sql(`select unnest([5, 5, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: denseRank().over({ orderBy: e.n }) })).collect()
 * rows.map(row => row.place) // → [ 1, 1, 2 ]
 */
export function denseRank(): WindowFunction<number> {
  return new Expr(countingNode('denseRank', keyword('dense_rank()'), 'needs-window'))
}

/**
 * The rank of a row as a fraction, from 0 for the first of its window to 1 for the last.
 * @example
 * const df = mesh.sql(`select unnest([5, 6, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: percentRank().over({ orderBy: e.n }) })).collect()
 * rows.map(row => row.place) // → [ 0, 0.5, 1 ]
 */
export function percentRank(): WindowFunction<number> {
  return new Expr(countingNode('percentRank', keyword('percent_rank()'), 'needs-window', 'double'))
}

/**
 * The fraction of its window's rows that come before a row or tie with it.
 * @example
 * const df = mesh.sql(`select unnest([5, 5, 6, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: cumeDist().over({ orderBy: e.n }) })).collect()
 * rows.map(row => row.place) // → [ 0.5, 0.5, 0.75, 1 ]
 */
export function cumeDist(): WindowFunction<number> {
  return new Expr(countingNode('cumeDist', keyword('cume_dist()'), 'needs-window', 'double'))
}

/**
 * The number of a row's bucket, from 1, if its window is cut into this many. The first buckets get any extra rows.
 * @example
 * const df = mesh.sql(`select unnest([5, 6, 7]) as n`).toDF().orderBy('n')
 * const rows = await df.select(e => ({ place: ntile(2).over({ orderBy: e.n }) })).collect()
 * rows.map(row => row.place) // → [ 1, 1, 2 ]
 */
export function ntile(buckets: number): WindowFunction<number> {
  checkArgument(Number.isSafeInteger(buckets) && buckets > 0, 'ntile', 'a whole number from 1 on', buckets)
  return new Expr(countingNode('ntile', keyword(`ntile(${buckets})`), 'needs-window'))
}

/**
 * Any expression of DuckDB's, cast to `type`: ``sql('DOUBLE')`cbrt(${e.x})` ``. Values are bound, and backslashes stay.
 * @example
 * const df = mesh.sql(`select 8 as n`).toDF()
 * await df.select(e => ({ bits: sql('DOUBLE')`log(${2}, ${e.n})` })).first() // → { bits: 3 }
 */
export function sql<Type extends string>(type: Type): Template<SqlTypeValue<Type>> {
  const target = typeArgument('sql', type)
  return (text, ...operands) => {
    checkArgument(Array.isArray(text?.raw), `sql('${type}')`, 'a template without parentheses', text)
    return new Expr(templateNode(target, text.raw, operands))
  }
}
