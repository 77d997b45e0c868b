import { types } from 'node:util'
import { isInstant } from '../../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { isDay } from '../../duckdb/instants.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { asText, asTimestamp, type CastKeyword } from '../compiler/conversions.ts'
import type { CallNode, ExpressionNode, RenderContext, Term } from '../compiler/expression-tree.ts'
import { NULL } from '../compiler/select.ts'
import { castShape, itemShape, type Shape } from '../compiler/shape.ts'
import {
  alternative,
  callNode,
  checkArgument,
  nested,
  runningCallbacks,
  shapeOfAll,
  sqlList,
} from './nodes.ts'
import type { WindowCall } from './windows.ts'

type Call = (name: string, ...operands: unknown[]) => CallNode

const UNITS = ['year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', 'second'] as const
/** What a date can be truncated to. */
export type TimeUnit = (typeof UNITS)[number]

/** A longer list of `isIn` is bound as one value. DuckDB optimizes single values better. */
const LISTED_MAX = 64
/** DuckDB counts position 0 as a character, and reads backwards for a negative length. Spark does neither. */
const SUBSTRING = 'substring($0, CAST(if($1 = 0, 1, $1) AS BIGINT), CAST(if($2 < 0, 0, $2) AS BIGINT))'
const INTEGERS: Shape[] = ['integer', 'bigint']

/** The methods of `Expr`. Each gets its name, the expression and its arguments. In SQL, `$0` is the first operand. */
export const METHODS: Record<string, (name: string, x: unknown, ...given: never[]) => CallNode> = {
  eq: condition('($0 = $1)'),
  ne: condition('($0 <> $1)'),
  gt: condition('($0 > $1)'),
  ge: condition('($0 >= $1)'),
  lt: condition('($0 < $1)'),
  le: condition('($0 <= $1)'),
  eqNullSafe: condition('($0 IS NOT DISTINCT FROM $1)', true),
  between: condition('($0 BETWEEN $1 AND $2)'),
  isIn(name, x, values: never[]) {
    const isValid = Array.isArray(values) && values.every(value => value !== null)
    checkArgument(isValid, name, 'an array of values other than null, which isNull() finds', values)
    if (values.length > 0 && values.length <= LISTED_MAX)
      return condition(`($0 IN (${values.map((_, at) => `$${at + 1}`).join(', ')}))`)(name, x, ...values)
    return condition('($0 IN $1)')(name, x, values.every(Number.isSafeInteger) ? values.map(BigInt) : values)
  },
  isNull: condition('($0 IS NULL)'),
  isNotNull: condition('($0 IS NOT NULL)'),
  and: condition('($0 AND $1)', true),
  or: condition('($0 OR $1)', true),
  not: condition('(NOT $0)'),

  add: arithmetic('($0 + $1)'),
  sub: arithmetic('($0 - $1)'),
  mul: arithmetic('($0 * $1)'),
  div: giving('double', '(CAST($0 AS DOUBLE) / nullif(CAST($1 AS DOUBLE), 0))'),
  mod: arithmetic('($0 % nullif($1, 0))'),
  // DuckDB's unary minus wraps an unsigned integer around.
  neg: arithmetic('($0 * -1)'),
  abs: arithmetic('abs($0)'),
  round: (name, x, digits: number = 0) => arithmetic(`round($0, ${whole(name, digits)})`)(name, x),
  floor: rounding('floor($0)'),
  ceil: rounding('ceil($0)'),
  sqrt: giving('double', "(CASE WHEN $0 < 0 THEN CAST('NaN' AS DOUBLE) ELSE sqrt($0) END)"),
  pow: giving('double', 'pow($0, $1)'),

  upper: giving('text', 'upper($0)'),
  lower: giving('text', 'lower($0)'),
  trim: giving('text', 'trim($0)'),
  length: integer('length($0)'),
  substring: (name, x, start, length: unknown = 2 ** 31 - 1) =>
    giving('text', SUBSTRING)(name, x, start, length),
  startsWith: condition('prefix($0, $1)'),
  endsWith: condition('suffix($0, $1)'),
  contains: condition('contains($0, $1)'),
  like(name, x, wildcards: unknown) {
    // DuckDB optimizes only patterns without an ESCAPE clause.
    const escape = typeof wildcards === 'string' && !wildcards.includes('\\') ? '' : " ESCAPE '\\'"
    return condition(`($0 LIKE $1${escape})`)(name, x, wildcards)
  },
  matches: (name, x, regex: unknown) => condition('regexp_matches($0, $1)')(name, x, regexText(regex)),
  extract: (name, x, regex: unknown, group: number = 1) =>
    giving('text', `regexp_extract($0, $1, ${whole(name, group)})`)(name, x, regexText(regex)),
  replace(name, x, search: unknown, replacement: string) {
    if (!types.isRegExp(search)) return giving('text', 'replace($0, $1, $2)')(name, x, search, replacement)
    checkArgument(typeof replacement === 'string', name, 'a text as the replacement', replacement)
    // RE2 marks groups with backslashes.
    const text = replacement.replaceAll(/\\|\$[\d$]/g, token => (token === '$$' ? '$' : `\\${token.at(-1)}`))
    return giving('text', "regexp_replace($0, $1, $2, 'g')")(name, x, regexText(search), text)
  },
  split: (name, x, by) =>
    giving({ item: 'text' }, `string_split${types.isRegExp(by) ? '_regex' : ''}($0, $1)`)(
      name,
      x,
      regexText(by),
    ),

  year: onTime(integer('year($0)')),
  month: onTime(integer('month($0)')),
  day: onTime(integer('day($0)')),
  hour: onTime(integer('hour($0)')),
  dayOfWeek: onTime(integer('dayofweek($0) + 1')),
  truncate(name, x, unit: TimeUnit) {
    checkArgument(UNITS.includes(unit), name, `one of ${UNITS.join(', ')}`, unit)
    return onTime(keeping(`date_trunc('${unit}', $0)`))(name, x)
  },
  addDays: onTime(keeping('($0 + to_days(CAST($1 AS INTEGER)))')),
  addMonths: onTime(keeping('($0 + to_months(CAST($1 AS INTEGER)))')),
  diffDays: integer('CAST($0 AS DATE) - CAST($1 AS DATE)'),
  format(name, x, text: unknown) {
    checkArgument(typeof text === 'string' && text.includes('%'), name, "a format like '%Y-%m-%d'", text)
    return onTime(giving('text', 'strftime($0, $1)'))(name, x, text)
  },

  coalesce: (name, ...operands) =>
    callNode(name, operands, terms => {
      const shape = shapeOfAll(terms)
      return { sql: `coalesce(${sqlList(terms.map(term => alternative(name, term, shape)))})`, shape }
    }),
  nullIf: keeping('nullif($0, $1)'),
  cast: (name, x, type) => callNode(name, [x], converting(name, type, 'CAST')),
  tryCast: (name, x, type) => callNode(name, [x], converting(name, type, 'TRY_CAST')),
  at: scalar('$0[$1]', element),
  field: (name, x, field: string) => callNode(name, [x], ([struct]) => fieldOf(struct!, field)),

  sum: aggregate(([x], over) => {
    const sql = `sum(${x!.sql})${over}`
    if (x!.shape === 'double') return { sql, shape: 'double' }
    // DuckDB's HUGEINT would be saved as a DECIMAL.
    return x!.shape === 'bigint' ? { sql: `CAST(${sql} AS BIGINT)`, shape: 'bigint' } : { sql, shape: 'wide' }
  }),
  avg: summary('avg($0)', 'double'),
  min: summary('min($0)', 'same'),
  max: summary('max($0)', 'same'),
  count: summary('count($0)', 'wide'),
  countDistinct: summary('count(DISTINCT $0)', 'wide'),
  // Between two decimals, DuckDB would drop the further digits.
  median: summary('median(CAST($0 AS DOUBLE))', 'double'),
  quantile(name, x, share: unknown) {
    checkArgument(typeof share === 'number' && share >= 0 && share <= 1, name, 'a number from 0 to 1', share)
    return summary(`quantile_cont(CAST($0 AS DOUBLE), ${Number(share)})`, 'double')(name, x)
  },
  stddev: summary('stddev_samp($0)', 'double'),
  first: aggregate(([x], over, order) => ({ ...x!, sql: `first(${x!.sql} ${order})${over}` })),
  last: aggregate(([x], over, order) => ({ ...x!, sql: `last(${x!.sql} ${order})${over}` })),
  collectList: aggregate(([x], over, order) => listOf(x!, `${nested(x!).sql} ${order}`, over)),
  collectSet: aggregate(([x], over) => listOf(x!, `DISTINCT ${nested(x!).sql}`, over)),
  lag: (name, x, by: number = 1) => summary(`lag($0, ${whole(name, by)})`, 'same', 'window')(name, x),
  lead: (name, x, by: number = 1) => summary(`lead($0, ${whole(name, by)})`, 'same', 'window')(name, x),
}

function filled(sql: string, terms: readonly Term[], shape: Shape = 'other'): Term {
  return { sql: sql.replaceAll(/\$(\d+)/g, (_, at: string) => terms[Number(at)]!.sql), shape }
}

/** @param render Needed if the result depends on more than the SQL of the operands. */
function scalar(sql: string, render: CallNode['render'] = terms => filled(sql, terms)): Call {
  const count = new Set(sql.match(/\$\d+/g)).size - 1
  return (name, x, ...given) => {
    checkArgument(given.length === count, name, `${count} argument${count === 1 ? '' : 's'}`, given)
    return callNode(name, [x, ...given], render)
  }
}

/** A function whose result always has this shape. */
function giving(shape: Shape, sql: string): Call {
  return scalar(sql, terms => filled(sql, terms, shape))
}

/** A method of dates and times. DuckDB cannot choose among the overloads of its function for a NULL without a type. */
function onTime(call: Call): Call {
  const noTime: Term = { sql: 'CAST(NULL AS TIMESTAMP)', shape: 'other' }
  return (name, ...operands) => {
    const node = call(name, ...operands)
    const render: CallNode['render'] = (terms, context) =>
      node.render(terms[0]!.shape === 'null' ? terms.with(0, noTime) : terms, context)
    return { ...node, render }
  }
}

/** Casts a result to INTEGER, as in Spark, where DuckDB gives a BIGINT that always fits 32 bits. */
function integer(sql: string): Call {
  return scalar(sql, terms => filled(`CAST(${sql} AS INTEGER)`, terms, 'integer'))
}

/** Computes with 64 bits if all operands are small integers, whose own type overflows where a number would not. */
function arithmetic(sql: string): Call {
  return scalar(sql, terms => {
    const shape = shapeOfAll(terms)
    if (shape !== 'integer') return filled(sql, terms, shape)
    return filled(sql.replace('$0', 'CAST($& AS BIGINT)'), terms, 'wide')
  })
}

/** Keeps the type of the first operand, which DuckDB's date arithmetic does not do for a DATE. */
function keeping(sql: string): Call {
  return scalar(sql, x => filled(x[0]!.shape === 'date' ? `CAST(${sql} AS DATE)` : sql, x, x[0]!.shape))
}

/** A function that returns one of its operands. */
export function oneOf(name: string, ...operands: unknown[]): CallNode {
  return callNode(name, operands, terms => ({ sql: `${name}(${sqlList(terms)})`, shape: shapeOfAll(terms) }))
}

function converting(name: string, type: string, keyword: CastKeyword): CallNode['render'] {
  const declared = parseDeclaredType(`${name}()`, type)
  const target = sqlName(declared)
  const shape = castShape(declared)
  return ([x], { isZoned }) => {
    if (shape === 'text') return { sql: asText(x!), shape }
    if (isInstant(declared) && x!.shape === 'text')
      return { sql: asTimestamp(x!.sql, keyword, isZoned), shape }
    return { sql: `${keyword}(${x!.sql} AS ${target})`, shape }
  }
}

/** The conversion of the option `schema`. It is a cast, except that instants that are declared as TIMESTAMP stay instants. */
export function declaring(column: string, type: string): CallNode['render'] {
  const declared = parseDeclaredType(column, type)
  const cast = converting('cast', type, 'CAST')
  return (terms, context) => {
    const value = terms[0]!
    if (!isInstant(declared) || value.shape !== 'instant') return cast(terms, context)
    return context.isZoned ? value : { ...cast(terms, context), shape: 'instant' }
  }
}

function condition(sql: string, allowsNull = false): Call {
  return (name, ...operands) => {
    if (!allowsNull && operands.includes(null))
      throw sqlInvalid(`${name}() never matches null: use isNull(), isNotNull() or eqNullSafe()`)
    const node: CallNode = scalar(sql, (terms, context) => {
      const typed = terms.map((term, at) => constantLike(terms[0]!, node.operands[at]!, context) ?? term)
      return filled(sql, typed)
    })(name, ...operands)
    runningCallbacks.at(-1)?.push(node)
    return node
  }
}

/** Gives a constant the type of its column. Otherwise DuckDB would cast each row, and skip no row groups. */
function constantLike({ shape }: Term, node: ExpressionNode, context: RenderContext): Term | null {
  const cast = (text: string, as: string): Term => ({ sql: `CAST(${context.bind(text)} AS ${as})`, shape })
  const value = node.kind === 'value' && node.value
  const day = shape === 'date' && isDay(value) && /^"(\d{4}-\d\d-\d\d)/.exec(JSON.stringify(value))
  if (day) return cast(day[1]!, 'DATE')
  if (shape !== 'decimal' || typeof value !== 'number') return null
  const digits = /^-?\d{1,9}\.(\d{1,6})$/.exec(`${value}`)
  return digits && cast(digits[0], `DECIMAL(${digits[0].length}, ${digits[1]!.length})`)
}

/** @param renderOver Gets the OVER clause and the ORDER BY of a group. Either may be empty. */
function aggregate(renderOver: WindowCall['renderOver'], role: CallNode['role'] = 'aggregate'): Call {
  return (name, ...operands): WindowCall => {
    checkArgument(operands.length <= 1, name, 'no arguments', operands.slice(1))
    return { ...callNode(name, operands, (x, { orderBy }) => renderOver(x, '', orderBy)), role, renderOver }
  }
}

/** An aggregate or window function that is a single call. */
export function summary(sql: string, shape: Shape | 'same', role?: 'window'): Call {
  const shapeFor = ([x]: readonly Term[]): Shape => (shape === 'same' ? x!.shape : shape)
  return aggregate((terms, over) => ({ sql: filled(sql, terms).sql + over, shape: shapeFor(terms) }), role)
}

function whole(name: string, given: number): number {
  checkArgument(Number.isSafeInteger(given), name, 'an integer', given)
  return given
}

/** Leaves an integer as it is, which DuckDB would turn into a DOUBLE. */
function rounding(sql: string): Call {
  return scalar(sql, ([x]) => {
    if (INTEGERS.includes(x!.shape)) return x!
    return filled(sql, [x!], x!.shape === 'wide' ? 'double' : x!.shape)
  })
}

/** A RegExp as text for RE2. Other operands stay as they are. */
function regexText(given: unknown): unknown {
  if (!types.isRegExp(given)) return given
  const flags = given.flags.replaceAll(/[^ims]/g, '')
  return flags === '' ? given.source : `(?${flags})${given.source}`
}

function element(terms: readonly Term[]): Term {
  const { shape } = terms[0]!
  if (shape === 'null') return NULL
  const isMap = typeof shape === 'object' && 'isMap' in shape
  const sql = isMap ? 'map_extract_value($0, $1)' : 'list_extract($0, CAST(if($1 < 0, $1, $1 + 1) AS BIGINT))'
  return filled(sql, terms, itemShape(shape))
}

function fieldOf({ sql, shape }: Term, name: string): Term {
  if (shape === 'null') return NULL
  const fields = typeof shape === 'object' && 'fields' in shape ? shape.fields : undefined
  if (fields?.has(name) === false)
    throw sqlInvalid(`the struct has no field "${name}", only ${[...fields.keys()].join(', ')}`)
  return { sql: `struct_extract(${sql}, ${literal(name)})`, shape: fields?.get(name) ?? 'other' }
}

function listOf(x: Term, items: string, over: string): Term {
  const sql = `coalesce(list(${items}) FILTER (WHERE ${x.sql} IS NOT NULL)${over}, [])`
  return { sql, shape: { item: nested(x).shape } }
}
