import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { asText } from '../compiler/conversions.ts'
import type { Term } from '../compiler/expression-tree.ts'
import { castShape } from '../compiler/shape.ts'
import type { SqlTypeValue } from '../sql-type.ts'
import { Expr, type WindowFunction } from './expr.ts'
import { oneOf, summary } from './methods.ts'
import { alternative, callNode, checkArgument, nested, nodeOf, shapeOfAll, sqlList } from './nodes.ts'
import type { Alternative, Argument, Base, Coalesced, Common, Constant } from './value-types.ts'
import type { Operand, Strict, ValueOf } from './value-types.ts'

type Condition = Operand<boolean | null>
type Others<A> = Alternative<ValueOf<A>>[]
type OneOf<O> = Common<ValueOf<O>>
type Struct<Fields> = { [Name in keyof Fields]: OneOf<Fields[Name]> }
type Template<T> = (text: TemplateStringsArray, ...operands: Argument[]) => Expr<T | null>

/** The number of rows, as an aggregate. */
export function count(...none: []): Expr<number> {
  checkArgument(none.length === 0, 'count', 'no arguments (e.name.count() counts values)', none)
  return new Expr(summary('count(*)', 'wide')('count'))
}

/** A constant as a column expression. */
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

/** Chooses a value by conditions: `when(e.cents.gt(100), 'high').otherwise('low')`. */
export function when<B extends Argument>(condition: Condition, value: B): Case<OneOf<B>> {
  return caseOf([condition, value])
}

/** Conditions and values alternate. A last value without a condition is the default. */
function caseOf(operands: readonly unknown[]): Case<never> {
  const keywords = operands.map((_, at) => (at % 2 ? 'THEN' : at === operands.length - 1 ? 'ELSE' : 'WHEN'))
  const node = callNode('when', operands, terms => {
    const shape = shapeOfAll(terms.filter((_, at) => keywords[at] !== 'WHEN'))
    const clauses = terms.map((term, at) =>
      keywords[at] === 'WHEN'
        ? `WHEN ${term.sql}`
        : `${keywords[at]} ${alternative('when', term, shape).sql}`,
    )
    return { sql: `(CASE ${clauses.join(' ')} END)`, shape }
  })
  const branches = node.operands.map(each => new Expr(each))
  return Object.assign(new Expr<never>(node), {
    when: (condition: unknown, value: unknown) => caseOf([...branches, condition, value]),
    otherwise: (value: unknown) => new Expr<never>(nodeOf(caseOf([...branches, value]))),
  })
}

/** Joins values as text. It is NULL if any of them is, as in Spark. */
export function concat<B extends Argument[]>(...parts: B): Expr<Strict<string, never, B[number]>> {
  const sqlOf = (terms: readonly Term[]): string => terms.map(asText).join(' || ')
  return new Expr(callNode('concat', parts, terms => ({ sql: `(${sqlOf(terms) || "''"})`, shape: 'text' })))
}

/** The greatest of the operands that are not NULL. */
export function greatest<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<Coalesced<[A, ...B]>> {
  return new Expr(oneOf('greatest', a, ...b))
}

/** The least of the operands that are not NULL. */
export function least<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<Coalesced<[A, ...B]>> {
  return new Expr(oneOf('least', a, ...b))
}

/** A struct with these fields. */
export function struct<Fields extends Record<string, Argument>>(fields: Fields): Expr<Struct<Fields>> {
  const names = Object.keys(fields ?? {})
  checkArgument(typeof fields === 'object' && names.length > 0, 'struct', 'an object with fields', fields)
  const node = callNode('struct', Object.values(fields), terms => ({
    sql: `struct_pack(${terms.map((term, at) => `${identifier(names[at]!)} := ${nested(term).sql}`).join(', ')})`,
    shape: { fields: new Map(terms.map((term, at) => [names[at]!, nested(term).shape])) },
  }))
  return new Expr(node)
}

/** A list with these elements. */
export function array<A extends Argument, B extends Others<A>>(a: A, ...b: B): Expr<OneOf<A | B[number]>[]> {
  const node = callNode('array', [a, ...b], terms => {
    const shape = shapeOfAll(terms)
    const items = terms.map(term => nested(alternative('array', term, shape)))
    return { sql: `list_value(${sqlList(items)})`, shape: { item: items[0]!.shape } }
  })
  return new Expr(node)
}

/** The position of a row in its window, from 1. */
export function rowNumber(): WindowFunction<number> {
  return new Expr(summary('row_number()', 'wide', 'window')('rowNumber'))
}

/** The rank of a row in its window. Ties share a rank and leave a gap: 1, 1, 3. */
export function rank(): WindowFunction<number> {
  return new Expr(summary('rank()', 'wide', 'window')('rank'))
}

/** The rank of a row in its window, without gaps: 1, 1, 2. */
export function denseRank(): WindowFunction<number> {
  return new Expr(summary('dense_rank()', 'wide', 'window')('denseRank'))
}

/** Any expression of DuckDB's, cast to `type`: ``sql('DOUBLE')`ln(${e.x})` ``. Values are bound, and backslashes stay. */
export function sql<Type extends string>(type: Type): Template<SqlTypeValue<Type>> {
  const target = parseDeclaredType('sql()', type)
  return (text, ...operands) => {
    checkArgument(Array.isArray(text?.raw), `sql('${type}')`, 'a template without parentheses', text)
    // The line break ends a comment in the template.
    const sqlOf = (terms: readonly Term[]): string => `(${String.raw(text, ...terms.map(x => x.sql))}\n)`
    const node = callNode('sql', operands, terms => ({
      sql: `CAST(${sqlOf(terms)} AS ${sqlName(target)})`,
      shape: castShape(target),
    }))
    return new Expr({ ...node, role: 'template' })
  }
}
