import { types } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { sqlTypeOf } from '../../duckdb/sql-types.ts'
import type { Term } from '../compiler/expression-tree.ts'
import { asNumber, commonShape, itemShape, shapeOf, type Shape } from '../compiler/shape.ts'
import { checkArgument, pattern, type Render, type WindowRender } from './nodes.ts'

/** The SQL of the column functions that depends on the shapes of their operands, or on a constant. */

export function shapeOfAll(terms: readonly Term[]): Shape {
  return terms.map(({ shape }) => shape).reduce(commonShape, 'null')
}

export function sqlList(terms: readonly Term[], separator = ', '): string {
  return terms.map(({ sql }) => sql).join(separator)
}

/** A function that returns one of its operands. */
export function oneOf(name: string): Render {
  return (...terms) => ({ sql: `${name}(${sqlList(terms)})`, shape: shapeOfAll(terms) })
}

/** Computes with 64 bits if all operands are small integers, whose own type overflows where a number would not. */
export function arithmetic(sql: string): Render {
  return (first, ...others) => {
    const shape = shapeOfAll([first, ...others])
    if (shape !== 'integer') return pattern(sql, shape)(first, ...others)
    return pattern(sql, 'wide')({ sql: `CAST(${first.sql} AS BIGINT)`, shape }, ...others)
  }
}

/** For a BIGINT that always fits 32 bits, as in Spark. */
export function integer(sql: string): Render {
  return pattern(`CAST(${sql} AS INTEGER)`, 'integer')
}

/** DuckDB's `floor` and `ceil` would turn an integer into a DOUBLE. */
export function toWhole(name: string): Render {
  return x => (x.shape === 'bigint' || x.shape === 'integer' ? x : { ...x, sql: `${name}(${x.sql})` })
}

/** DuckDB's date arithmetic turns a DATE into a TIMESTAMP. */
export function keepingDate(sql: string): Render {
  return (x, ...others) => pattern(x.shape === 'date' ? `CAST(${sql} AS DATE)` : sql, x.shape)(x, ...others)
}

/** A value as it enters a list, a struct or a function, where nothing converts it later. */
export function nested(term: Term): Term {
  return term.shape === 'wide' ? { sql: asNumber(term.sql), shape: 'other' } : term
}

export function casting(method: string, type: string, keyword = 'CAST'): Render {
  checkArgument(typeof type === 'string', method, "the name of an SQL type, such as 'DOUBLE'", type)
  const name = sqlTypeOf(`${method}()`, type)
  return x => ({ sql: `${keyword}(${x.sql} AS ${name})`, shape: shapeOf(name) })
}

export function element(x: Term, key: Term): Term {
  const isMap = typeof x.shape === 'object' && 'isMap' in x.shape
  const sql = isMap
    ? 'map_extract_value($0, $1)'
    : 'list_extract($0, CAST($1 AS BIGINT) + CAST($1 >= 0 AS BIGINT))'
  return pattern(sql, itemShape)(x, key)
}

export function structField(name: string): Render {
  checkArgument(typeof name === 'string', 'field', 'the name of a field', name)
  return ({ sql, shape }) => {
    const fields = typeof shape === 'object' && 'fields' in shape ? shape.fields : undefined
    if (fields?.has(name) === false)
      throw sqlInvalid(
        `the struct has no field ${literal(name)}, only ${[...fields.keys()].map(literal).join(', ')}`,
      )
    return { sql: `struct_extract(${sql}, ${literal(name)})`, shape: fields?.get(name) ?? 'other' }
  }
}

/** DuckDB counts position 0 as a character, and reads backwards for a negative length. Spark does neither. */
export function substring(...terms: Term[]): Term {
  const length = terms.length > 2 ? ', CAST(CASE WHEN $2 < 0 THEN 0 ELSE $2 END AS BIGINT)' : ''
  return pattern(`substring($0, CAST(CASE WHEN $1 = 0 THEN 1 ELSE $1 END AS BIGINT)${length})`)(...terms)
}

/** A RegExp as text for RE2. Other operands stay as they are. */
export function regexText(given: unknown): unknown {
  if (!types.isRegExp(given)) return given
  const flags = given.flags.replaceAll(/[^ims]/g, '')
  return flags === '' ? given.source : `(?${flags})${given.source}`
}

/** Translates `$1`, `$&` and `$$` for RE2, which marks groups with backslashes. */
export function regexReplacement(text: string): string {
  checkArgument(typeof text === 'string', 'replace', 'a text as the replacement', text)
  return text.replaceAll(/\\|\$[\d&$]/g, token =>
    token === '$$' ? '$' : `\\${token.at(-1)!.replace('&', '0')}`,
  )
}

/** An aggregate or window function that is a single call. */
export function summary(...call: Parameters<typeof pattern>): WindowRender {
  return (terms, over) => {
    const { sql, shape } = pattern(...call)(...terms)
    return { sql: sql + over, shape }
  }
}

export function shifted(name: string, offset: number): WindowRender {
  checkArgument(Number.isSafeInteger(offset), name, 'an integer', offset)
  return summary(`${name}($0, ${offset})`, shape => shape)
}

export function positional(name: string): WindowRender {
  return ([x], over, orderBy) => ({ ...x!, sql: `${name}${over && '_value'}(${x!.sql} ${orderBy})${over}` })
}

export function collecting(isSet: boolean): WindowRender {
  return ([x], over, orderBy) => {
    const { sql, shape } = nested(x!)
    const items = isSet ? `DISTINCT ${sql}` : `${sql} ${orderBy}`
    const list = `coalesce(list(${items}) FILTER (WHERE ${x!.sql} IS NOT NULL)${over}, [])`
    return { sql: isSet ? `list_sort(${list})` : list, shape: { item: shape } }
  }
}
