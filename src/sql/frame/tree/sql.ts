import type { DataType } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import type { Shape } from './shape.ts'

/**
 * An SQL expression as an immutable tree. Its columns, parameters and functions are nodes, so that nothing has to search
 * for them in text. Each expression can be an operand as it is: an operator brings its own parentheses.
 */
export type Sql = ColumnReference | Parameter | UdfName | Variable | Composite

export interface ColumnReference {
  kind: 'column'
  /** The alias of its table, which is unique in the whole query. */
  table: string
  name: string
}

interface Parameter {
  kind: 'parameter'
  value: SqlValue
}

interface UdfName {
  kind: 'udf'
  udf: UdfDefinition
}

/** The parameter of a lambda. Each such object gets a name of its own. */
export interface Variable {
  kind: 'variable'
}

/** Syntax with other nodes in between. */
interface Composite {
  kind: 'composite'
  parts: readonly (string | Sql)[]
  /** The approximate length of the printed SQL, in characters. */
  size: number
  callsUdf: boolean
  /** A user's template in it calls `random()` or the like. */
  isRandom: boolean
  /** The columns that a user's template names in its own text. */
  alsoReads?: readonly ColumnReference[]
}

/** An expression, with what is known of its type. */
export interface Term {
  sql: Sql
  shape: Shape
  /** The exact value of a DOUBLE that is computed from decimals, integers and constants. */
  fraction?: Fraction | undefined
}

/** `numerator / (divisor * unit)`. In a row where a part is NULL, the exact value is unknown. */
export interface Fraction {
  numerator: Integer
  /** The part of the denominator that depends on the row, or else 1. */
  divisor: Integer
  /** Its constant part, which is positive: 100 for cents. */
  unit: bigint
}

/** An expression of type BIGINT or HUGEINT. */
export interface Integer {
  sql: Sql
  /** The most digits that it can have. */
  digits: number
  /** Its value, if it is a constant. */
  value?: bigint
}

/** What can be part of an expression. A string cannot, so that no user's text becomes syntax by accident. */
export type SqlPart = Sql | Term | Integer | number

/** The assumed length of a generated name. */
const NAME_CHARS = 8

/** Builds an expression: ``sql`(${price} * ${count})` ``. */
export function sql(syntax: TemplateStringsArray, ...operands: SqlPart[]): Sql {
  const rest = operands.flatMap((operand, at) => [sqlOf(operand), syntax[at + 1]!])
  return composite([syntax[0]!, ...rest])
}

export const NOTHING = sql``
export const NULL: Term = { sql: sql`NULL`, shape: 'null' }

export function composite(parts: readonly (string | Sql)[]): Composite {
  return {
    kind: 'composite',
    parts,
    size: parts.reduce((sum, part) => sum + (typeof part === 'string' ? part.length : sizeOf(part)), 0),
    callsUdf: parts.some(part => typeof part !== 'string' && callsUdf(part)),
    isRandom: parts.some(part => typeof part !== 'string' && isRandom(part)),
  }
}

export function sqlOf(part: SqlPart): Sql {
  if (typeof part === 'number') return keyword(String(part))
  return 'sql' in part ? part.sql : part
}

/** Syntax that Shoal has chosen, such as the name of a function. */
export function keyword(text: string): Sql {
  return composite([text])
}

/** Applies a function that builds SQL as text to a node. NUL, which no query can contain, holds the node's places. */
export function applied(build: (operand: string) => string, operand: Sql): Sql {
  return composite(
    build('\0')
      .split('\0')
      .flatMap(syntax => [operand, syntax])
      .slice(1),
  )
}

export function parameter(value: SqlValue): Sql {
  return { kind: 'parameter', value }
}

export function quotedText(text: string): Sql {
  return keyword(literal(text))
}

export function typeName(type: DataType): Sql {
  return keyword(sqlName(type))
}

export function separated(parts: readonly SqlPart[], separator = ', '): Sql {
  return composite(parts.flatMap(part => [separator, sqlOf(part)]).slice(1))
}

export function structOf(fields: readonly (readonly [name: string, value: SqlPart])[]): Sql {
  const assignments = fields.map(([name, value]) => sql`${keyword(identifier(name))} := ${value}`)
  return sql`struct_pack(${separated(assignments)})`
}

export function fieldOf(struct: SqlPart, name: string): Sql {
  return sql`struct_extract(${struct}, ${quotedText(name)})`
}

export function sizeOf(node: Sql): number {
  if (node.kind === 'composite') return node.size
  return node.kind === 'column' ? NAME_CHARS + node.name.length : NAME_CHARS
}

export function isRandom(node: Sql): boolean {
  return node.kind === 'composite' && node.isRandom
}

export function callsUdf(node: Sql): boolean {
  return node.kind === 'udf' || (node.kind === 'composite' && node.callsUdf)
}
