import { isArray, isOpaque, type Operand, type Value } from '../values/value.ts'

/** The entries of the table of functions, operators and casts. */

const INTEGERS = ['int2', 'int4', 'int8']
const FLOATS = ['float4', 'float8']
const NUMBERS = [...INTEGERS, ...FLOATS, 'numeric']
const TEXTS = ['text', 'varchar', 'name', 'unknown']
const STAMPS = ['timestamp', 'timestamptz']

/** A signature has these names, those of `pg_type`, `array`, `opaque` or `any`. A final `...` stands for further arguments. */
export const FAMILIES: Readonly<Record<string, readonly string[]>> = {
  int: INTEGERS,
  float: FLOATS,
  number: NUMBERS,
  text: TEXTS,
  stamp: STAMPS,
  /** DuckDB compares them as PostgreSQL does. */
  sortable: [...NUMBERS, ...TEXTS, ...STAMPS, 'date', 'time', 'interval', 'bool', 'uuid', 'bytea', 'anyenum'],
}

/** Prints a call of an aggregate or window function, with the query's DISTINCT, ORDER BY, FILTER and OVER. */
export interface Aggregator {
  (callee: string, ...args: Operand[]): string
  /** It prints DISTINCT before the arguments. */
  isDistinct?: boolean
}

export interface Call {
  name: string
  /** PostgreSQL's type of the result. */
  type: string
  /** Applies another rule. */
  call: (name: string, args: readonly Value[], type: string) => Value
  /** Calls a function of DuckDB. For an aggregate, it adds the query's clauses. */
  apply: Aggregator
}

/**
 * The SQL must be usable as an operand, so an operator needs parentheses. A string is cast if the result is an integer. A
 * result with numerics or records must be a `Value`. A function that returns rows gives them as an array.
 */
export type Print = (call: Call, ...args: Value[]) => Operand

export interface Rule {
  /**
   * As in `pg_proc` and `pg_operator`, where a cast has the name of its target. Besides, `::int4` reads a text as that type,
   * `output` gives the text of a result, `[]` is a subscript and `[:]` a slice.
   */
  names: string[]
  signatures: string[][]
  print: Print
  /**
   * - `scalar`: may repeat its arguments, since long or volatile ones become variables
   * - `lambda`: always gets variables, so it can use them in lambdas
   * - `direct`: gets its arguments with all their facts, and must not repeat them
   */
  kind: 'scalar' | 'lambda' | 'direct' | 'aggregate' | 'window'
}

/** @param names Separated by spaces. @param signatures Such as `text | text int`. @param print @default DuckDB's function of that name */
type DefineRule = (names: string, signatures: string, print?: Print) => Rule

function ofKind(kind: Rule['kind']): DefineRule {
  return (names, signatures, print = ({ name, apply }, ...args) => apply(name, ...args)) => ({
    names: names.split(' '),
    signatures: signatures.split('|').map(each => each.match(/\S+/g) ?? []),
    print,
    kind,
  })
}

export const rule = ofKind('scalar')
export const lambdaRule = ofKind('lambda')
export const directRule = ofKind('direct')
export const aggregateRule = ofKind('aggregate')
export const windowRule = ofKind('window')

export const infix: Print = ({ name }, a, b) => `(${a} ${name} ${b})`

export function renamed(callee: string): Print {
  return ({ apply }, ...args) => apply(callee, ...args)
}

export function isOf(family: string, value: { type: string }): boolean {
  if (family === 'array') return isArray(value)
  if (family === 'opaque') return isOpaque(value)
  return family === 'any' || (FAMILIES[family] ?? [family]).includes(value.type)
}
