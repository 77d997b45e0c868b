import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Term } from '../compiler/expression-tree.ts'
import { asNumber } from '../compiler/shape.ts'
import type { SqlTypeValue } from '../sql-type.ts'
import { aggregate, Expr, scalar, WindowFunction } from './expr.ts'
import { callNode, checkArgument, nodeOf } from './nodes.ts'
import { casting, nested, oneOf, shapeOfAll, sqlList, summary } from './renderers.ts'
import type {
  Alternative,
  Coalesced,
  Common,
  Constant,
  Operand,
  Strict,
  Typed,
  ValueOf,
  Widened,
} from './value-types.ts'

type Argument = Constant | Typed<unknown>

/** The number of rows, as an aggregate. */
export function count(): Expr<number> {
  checkArgument(arguments.length === 0, 'count', 'no argument (e.name.count() counts values)', arguments[0])
  return aggregate('count', summary('count(*)', 'wide'))
}

/** A constant as a column expression. */
export function lit<T extends Constant>(value: T): Expr<T extends string ? string : Widened<T>> {
  return new Expr(nodeOf(value))
}

/** The value of the first condition that holds, from `when()`. It is NULL if none does. */
export class Case<out T> extends Expr<T | null> {
  readonly #branches: readonly Expr<unknown>[]

  /** @internal */
  constructor(operands: readonly unknown[]) {
    super(nodeOf(scalar('when', caseTerm, ...operands)))
    this.#branches = operands.map(operand => new Expr(nodeOf(operand)))
  }

  /** Adds a condition and its value. */
  when<A, B extends Alternative<A>>(
    this: Case<A>,
    condition: Operand<boolean | null>,
    value: B,
  ): Case<Common<A | ValueOf<B>>> {
    return new Case([...this.#branches, condition, value])
  }

  /** The value if no condition holds. */
  otherwise<A, B extends Alternative<A>>(this: Case<A>, value: B): Expr<Common<A | ValueOf<B>>> {
    return scalar('when', caseTerm, ...this.#branches, value)
  }
}

/** Conditions and values alternate. A last value without a condition is the default. */
function caseTerm(...terms: Term[]): Term {
  const keywords = terms.map((_, at) => (at % 2 === 1 ? 'THEN' : at === terms.length - 1 ? 'ELSE' : 'WHEN'))
  return {
    sql: `(CASE ${terms.map((term, at) => `${keywords[at]} ${term.sql}`).join(' ')} END)`,
    shape: shapeOfAll(terms.filter((_, at) => keywords[at] !== 'WHEN')),
  }
}

/** Chooses a value by conditions: `when(e.cents.gt(100), 'high').otherwise('low')`. */
export function when<B extends Argument>(
  condition: Operand<boolean | null>,
  value: B,
): Case<Common<ValueOf<B>>> {
  return new Case([condition, value])
}

/** Joins values as text. It is NULL if any of them is, as in Spark. */
export function concat<B extends [Argument, ...Argument[]]>(
  ...parts: B
): Expr<Strict<string, never, B[number]>> {
  const render = (...terms: Term[]): Term => ({
    sql: `(${terms.map(term => `CAST(${term.sql} AS VARCHAR)`).join(' || ') || "''"})`,
    shape: 'other',
  })
  return scalar('concat', render, ...parts)
}

/** The greatest of the operands that are not NULL. */
export function greatest<A extends Argument, B extends Alternative<ValueOf<A>>[]>(
  first: A,
  ...others: B
): Expr<Coalesced<[A, ...B]>> {
  return scalar('greatest', oneOf('greatest'), first, ...others)
}

/** The least of the operands that are not NULL. */
export function least<A extends Argument, B extends Alternative<ValueOf<A>>[]>(
  first: A,
  ...others: B
): Expr<Coalesced<[A, ...B]>> {
  return scalar('least', oneOf('least'), first, ...others)
}

/** A struct with these fields. */
export function struct<B extends Record<string, Argument>>(
  fields: B,
): Expr<{ [K in keyof B]: Widened<ValueOf<B[K]>> }> {
  const names = Object.keys(fields ?? {})
  checkArgument(typeof fields === 'object' && names.length > 0, 'struct', 'an object with fields', fields)
  const render = (...terms: Term[]): Term => ({
    sql: `struct_pack(${terms.map((term, at) => `${identifier(names[at]!)} := ${nested(term).sql}`).join(', ')})`,
    shape: { fields: new Map(terms.map((term, at) => [names[at]!, nested(term).shape])) },
  })
  return scalar('struct', render, ...Object.values(fields))
}

/** A list with these elements. */
export function array<A extends Argument, B extends Alternative<ValueOf<A>>[]>(
  first: A,
  ...others: B
): Expr<Common<ValueOf<A | B[number]>>[]> {
  const render = (...terms: Term[]): Term => {
    const item = shapeOfAll(terms)
    if (item !== 'wide') return { sql: `list_value(${sqlList(terms)})`, shape: { item } }
    return {
      sql: `list_value(${terms.map(term => asNumber(term.sql)).join(', ')})`,
      shape: { item: 'other' },
    }
  }
  return scalar('array', render, first, ...others)
}

/** The position of a row in its window, from 1. */
export function rowNumber(): WindowFunction<number> {
  return new WindowFunction('rowNumber', summary('row_number()', 'wide'))
}

/** The rank of a row in its window. Ties share a rank and leave a gap: 1, 1, 3. */
export function rank(): WindowFunction<number> {
  return new WindowFunction('rank', summary('rank()', 'wide'))
}

/** The rank of a row in its window, without gaps: 1, 1, 2. */
export function denseRank(): WindowFunction<number> {
  return new WindowFunction('denseRank', summary('dense_rank()', 'wide'))
}

/** Any expression of DuckDB's, cast to `type`. The operands are columns or bound values, and backslashes stay as written. */
export function sql<Type extends string>(
  type: Type,
): (text: TemplateStringsArray, ...operands: Argument[]) => Expr<SqlTypeValue<Type> | null> {
  const cast = casting('sql', type)
  return (text, ...operands) => {
    if (!Array.isArray(text?.raw))
      throw sqlInvalid("sql() returns the tag of a template: sql('DOUBLE')`ln(${e.x})`")
    // The line break ends a comment in the template.
    const render = (terms: readonly Term[]): Term =>
      cast({ sql: `(${String.raw(text, ...terms.map(term => `(${term.sql})`))}\n)`, shape: 'other' })
    return new Expr(callNode('sql', operands, render, 'template'))
  }
}
