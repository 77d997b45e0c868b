import type { JS } from '@duckdb/node-api'
import { LRUCache } from 'lru-cache'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { castName } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError, sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import type { FragmentFunction } from '../../../rdd/plan/fragment.ts'
import { columnNames, unnamedItems } from '../names/column-names.ts'
import { WrittenText } from '../names/written-text.ts'
import { calledName, select, signature } from '../nodes.ts'
import { normalized } from '../normalized.ts'
import { printing, serialized } from '../printing.ts'
import { described, keepShape, parsedByShape, printedByShape } from '../shapes/kept-shapes.ts'
import { shapeOf, type Shape } from '../shapes/slots.ts'
import type { ParsedText } from '../shapes/text-shape.ts'
import { located } from '../text/source-text.ts'
import { copied, expressionsIn, fromsIn, queriesIn, type Expression, type Query } from '../tree.ts'
import { ifDistributable, NotDistributable } from '../not-distributable.ts'
import { withReusedCtesMaterialized } from '../reused-ctes.ts'

type Parsed =
  | { error: false; statements: { node: Query }[] }
  | { error: true; error_type: string; error_message: string; position?: string }

/** The size is counted in characters of the key. */
const BY_TEXT = { maxSize: 200_000, sizeCalculation: (_: unknown, sql: string) => sql.length + 1 }
/** Parsed queries by their text. */
const parsed = new LRUCache<string, ParsedText>(BY_TEXT)
/** The types that `declare` has given a column. */
const validTypes = new LRUCache<string, true>(BY_TEXT)
/** The results of `constantRows`, by their settings and queries. The size is counted in rows too. */
const constants = new LRUCache<string, JS[][]>({
  ...BY_TEXT,
  sizeCalculation: (rows, key) => key.length + 10 * rows.length,
})

/** Uses DuckDB as the planner's parser and type checker, over empty tables with the real schemas. */
export class Binder {
  readonly database: Database
  /** The JavaScript functions of the query. The database knows their types, but cannot call them. */
  readonly udfs: readonly FragmentFunction[]
  readonly #printed = new Map<string, string>()
  readonly #described = new Map<string, TypedColumn[]>()
  /** The statement that has created each table. */
  readonly #declared = new Map<string, string>()

  constructor(database: Database, udfs: readonly FragmentFunction[] = []) {
    this.database = database
    this.udfs = udfs
  }

  /** Whether only a task can evaluate the tree. */
  callsUdf(tree: unknown): boolean {
    const isUdf = (call: Expression): boolean => this.udfs.some(({ name }) => name === calledName(call))
    return this.udfs.length > 0 && expressionsIn(tree).some(isUdf)
  }

  isVolatileUdf(call: Expression): boolean {
    return this.udfs.some(({ name, isVolatile }) => isVolatile && name === calledName(call))
  }

  /** The first call of a volatile udf in a tree. */
  volatileUdfIn(tree: unknown): Expression | undefined {
    return this.udfs.length === 0 ? undefined : expressionsIn(tree).find(each => this.isVolatileUdf(each))
  }

  /** Undefined for statements that DuckDB has no tree for. @throws SQL_INVALID */
  async parse(sql: string): Promise<Query | undefined> {
    return copied((await this.#parse(sql))?.tree)
  }

  /** Parses a user's query, and gives aliases to the columns that have none. @throws SQL_INVALID */
  async parseNamed(sql: string): Promise<Query | undefined> {
    const known = await this.#parse(sql)
    if (known === undefined || unnamedItems(known.tree).length === 0) return copied(known?.tree)
    const written = known.written()
    for (const [item, name] of columnNames(written, new WrittenText(sql), each => this.callsUdf(each)))
      item.alias = name
    return treeOf(sql, serialized(written))
  }

  /** The parser's own tree, with the locations of its nodes. The planner cannot use it. @throws SQL_INVALID */
  async parseAsWritten(sql: string): Promise<Query | undefined> {
    return (await this.#parse(sql))?.written()
  }

  async #parse(sql: string): Promise<ParsedText | undefined> {
    let known = parsed.get(sql) ?? parsedByShape(sql)
    if (known === undefined) {
      known = parsedText(sql, await this.#text(`json_serialize_sql(${literal(sql)})`))
      if (known !== undefined) keepShape(sql, known)
    }
    parsed.set(sql, known)
    return known
  }

  async expression(sql: string): Promise<Expression> {
    const query = await this.parse(`SELECT ${sql}`)
    if (query?.type !== 'SELECT_NODE') throw new NotDistributable(`${sql} is not an expression`)
    return query.select_list[0]!
  }

  /** Prints a tree and verifies the round trip, because DuckDB misprints some trees. @throws NotDistributable */
  async print(query: Query): Promise<string> {
    return await this.#print(query, shapeOf(query))
  }

  async #print(query: Query, shape: Shape): Promise<string> {
    const key = shape.key + JSON.stringify(shape.values)
    const known = this.#printed.get(key) ?? printedByShape(shape)
    if (known !== undefined) return known
    try {
      const marked = withReusedCtesMaterialized(query)
      // One statement does both, because each has a fixed cost of about half of either.
      const { expression, text } = printing(marked)
      const [row] = await this.database.rowsFor<[string, string]>(
        `SELECT printed, json_serialize_sql(printed) FROM (SELECT ${expression} AS printed)`,
        text,
      )
      const [sql, json] = row!
      const reread = parsed.get(sql) ?? parsedText(sql, json)
      parsed.set(sql, reread)
      if (reread !== undefined && signature(reread.tree) === signature(marked)) {
        keepShape(sql, reread, shape)
        this.#printed.set(key, sql)
        return sql
      }
    } catch (error) {
      if (!(error instanceof DuckError) && !hasCode(error, 'SQL_INVALID')) throw error
    }
    throw new NotDistributable('DuckDB does not print its tree as the same query')
  }

  async printExpression(expression: Expression): Promise<string> {
    return (await this.print(select([{ ...expression, alias: '' }]))).slice('SELECT '.length)
  }

  /** @throws NotDistributable when it does not bind on its own */
  async describe(query: Query): Promise<TypedColumn[]> {
    const shape = shapeOf(query)
    const key = this.#bindingKey(query, shape)
    const known = key === undefined ? undefined : described.get(key)
    if (known !== undefined) return structuredClone(known)
    const sql = await this.#print(query, shape)
    try {
      const columns = await this.describeText(sql.startsWith('SUMMARIZE') ? `(${sql})` : sql)
      if (key !== undefined) described.set(key, structuredClone(columns))
      return columns
    } catch (error) {
      if (error instanceof DuckError)
        throw new NotDistributable('its parts do not stand on their own', { cause: error })
      throw error
    }
  }

  /** All that decides the columns of a query. Undefined if that includes something that this binder does not know. */
  #bindingKey(query: Query, { key, needsParameters }: Shape): string | undefined {
    if (this.udfs.length > 0) return undefined
    const parts = [key, this.database.settingsKey(needsParameters)]
    const ctes = new Set(queriesIn(query).flatMap(({ cte_map }) => cte_map.map.map(cte => cte.key)))
    for (const from of fromsIn(query)) {
      if (from.type === 'TABLE_FUNCTION') return undefined
      if (from.type !== 'BASE_TABLE') continue
      const table = this.#declared.get(from.table_name)
      if (table === undefined && !ctes.has(from.table_name)) return undefined
      parts.push(table ?? '')
    }
    return parts.join('\0')
  }

  /** The rows of a query that reads no table and calls no volatile function. They must not be changed. @internal */
  async constantRows<Row extends JS[]>(sql: string): Promise<Row[]> {
    const key = `${this.database.settingsKey(true)}\0${sql}`
    const rows = constants.get(key) ?? (await this.database.rows(sql))
    constants.set(key, rows)
    return rows as Row[]
  }

  /** Whether a query binds on its own, which a correlated one does not. */
  async binds(query: Query): Promise<boolean> {
    return (await ifDistributable(() => this.describe(query))) !== undefined
  }

  /** Why a tree does not bind, or undefined if it does. It is faster than `describe`, as it does not verify the printed tree. */
  async failureOf(query: Query): Promise<string | undefined> {
    try {
      const { expression, text } = printing(query)
      const [row] = await this.database.rowsFor<[string]>(`SELECT ${expression}`, text)
      await this.describeText(row![0])
      return undefined
    } catch (error) {
      if (error instanceof DuckError) return error.reason
      throw error
    }
  }

  /** @throws DuckError */
  async describeText(sql: string): Promise<TypedColumn[]> {
    const columns = this.#described.get(sql) ?? (await this.database.describe(sql))
    this.#described.set(sql, columns)
    return columns
  }

  async declare(name: string, columns: readonly TypedColumn[]): Promise<void> {
    const types = columns.map(({ type }) => castName(type))
    const fields = columns.map((each, at) => `${identifier(each.name)} ${types[at]}`)
    const sql = `CREATE TEMP TABLE ${identifier(name)} (${fields.join(', ')})`
    const names = new Set(columns.map(each => folded(each.name)))
    const hasValidNames = names.size > 0 && names.size === columns.length && !names.has('')
    if (hasValidNames && types.every(type => validTypes.get(type))) this.database.runLater(sql)
    else await this.database.run(sql)
    for (const type of types) validTypes.set(type, true)
    this.#declared.set(name, sql)
  }

  /** Gives a declared table other columns. */
  async redeclare(name: string, columns: readonly TypedColumn[]): Promise<void> {
    await this.database.run(`DROP TABLE ${identifier(name)}`)
    this.#described.clear()
    await this.declare(name, columns)
  }

  async #text(expression: string): Promise<string> {
    return (await this.database.rows<[string]>(`SELECT ${expression}`))[0]![0]
  }
}

/** They would make equal trees differ, or have the value that DuckDB assumes without them. */
const UNUSED_FIELDS = /,"(?:query_location":\d+|is_implicit":\w+|limit_type":"ROW_COUNT")/g

/** The location of a node that the parser has made up. It is too long for a number. */
const NO_LOCATION = /,"query_location":\d{20}/g

/** @param json What DuckDB has parsed the text to. @throws SQL_INVALID */
function parsedText(sql: string, json: string): ParsedText | undefined {
  const tree = treeOf(sql, json)
  return tree && { tree, written: () => writtenTree(sql, json)! }
}

function treeOf(sql: string, json: string): Query | undefined {
  if (json === '')
    throw sqlInvalid(
      `a constant such as b'01', or an integer beyond 128 bits, is not supported: write it as a text with a cast, as in '01'::BIT or '123'::BIGNUM`,
    )
  const tree = writtenTree(sql, json.replaceAll(UNUSED_FIELDS, ''))
  return tree && normalized(tree)
}

function writtenTree(sql: string, json: string): Query | undefined {
  // Infinity (from 1e400) is not valid JSON.
  const plain = json.replaceAll(NO_LOCATION, '').replaceAll(/(?<=,"value":-?)Infinity/g, '1e999')
  const answer = JSON.parse(plain, INEXACT_NUMBER.test(plain) ? keepingDigits : undefined) as Parsed
  if (!answer.error) return answer.statements.length === 1 ? answer.statements[0]!.node : undefined
  if (answer.error_message.startsWith('Only SELECT')) return undefined
  throw syntaxError(sql, answer.error_message, answer.position)
}

/** Matches all numbers that JSON.parse may change, and few texts. Without a reviver, it is several times faster. */
const INEXACT_NUMBER = /(?:":|[,[])(?:-0|-?(?:\d+[.eE]|\d{16}))/

/** JSON.parse alone would round constants of 64 bits. */
function keepingDigits(_key: string, value: unknown, { source }: { source?: string } = {}): unknown {
  return typeof value === 'number' && source !== undefined && String(value) !== source
    ? JSON.rawJSON(source)
    : value
}

/** @param place In bytes. */
function syntaxError(sql: string, reason: string, place: string | undefined): ShoalError {
  if (place === undefined) return new ShoalError('SQL_INVALID', { reason }, reason)
  const position = Buffer.from(sql).toString('utf8', 0, Number(place)).length
  const advice = /\b(?:from|join)\s+[/‘“]/i.test(sql)
    ? `; a path stands in straight quotes, as in FROM '/a.csv'`
    : ''
  return located(new ShoalError('SQL_INVALID', { reason }, reason + advice), sql, position)
}
