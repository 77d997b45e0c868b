import { hash } from 'node:crypto'
import { serialize } from 'node:v8'
import { LRUCache } from 'lru-cache'
import { ShoalError } from '../../base/index.ts'
import type { QueryScope } from '../../queries/query-scope.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { isSign, isWord, tokensOf, type Token } from '../../sql/parser/text/tokens.ts'
import { resolveTables, startBoundRows, withoutLine, type ResolvedTables } from '../../sql/serving.ts'
import { POSTGRES } from '../config.ts'
import type { Translation, TranslationRequest } from '../dialect/analyzer.ts'
import { errorFields, failure, PostgresError, SQLSTATE, type ErrorFields } from '../errors.ts'
import { ANSWER, type Field, type QueryRequest } from '../request.ts'
import { characters, possibleTables } from '../statements/query-text.ts'
import { mayHaveRelativeTime } from '../statements/relative-times.ts'
import { SCALARS } from '../values/types.ts'
import { HEADER_BYTES, utf8 } from '../wire/encoding.ts'
import type { StartedQuery } from './result-rows.ts'

const PLAN: Field = { name: 'QUERY PLAN', oid: SCALARS.text.oid, modifier: -1 }

/** The analyzer's answers, as JSON. Users share none, so that none can learn from the timing what another has asked. */
const translations = new LRUCache<string, string>({
  maxSize: POSTGRES.translationCacheChars,
  sizeCalculation: (json, key) => json.length + key.length,
})

/** Like `MeshQuery`, for PostgreSQL's dialect: it looks up the tables, has the peer's analyzer translate the text, and runs that. */
export class TranslatedQuery {
  readonly #request: QueryRequest
  readonly #scope: QueryScope
  readonly #tokens: Token[]

  constructor(request: QueryRequest, scope: QueryScope) {
    this.#request = request
    this.#scope = scope
    this.#tokens = tokensOf(request.query.sql)
  }

  async start(): Promise<StartedQuery> {
    if (isWord(this.#tokens[0], 'explain')) return await this.#explain()
    const tables = await this.#resolveTables()
    const { description, query } = await this.#translate(tables, 0)
    if (query === undefined) return { description, csv: undefined }
    const texts = new Map(query.texts.map((text, at) => [`c${at + 1}`, text]))
    const textOf = ({ name }: TypedColumn): string => texts.get(name)!
    const table = tables.query(query.sql, this.#request.query.sql)
    const { csv } = await startBoundRows(table, async () => {}, textOf, this.#scope.signal)
    return { description, csv }
  }

  /** The line that an error of the mesh quotes is one of the translation, which the client has never seen. */
  fieldsOf(thrown: unknown): ErrorFields {
    if (thrown instanceof PostgresError) {
      this.#scope.note(`${thrown.fields.sqlstate}: ${thrown.message}`)
      return thrown.fields
    }
    const error = this.#scope.shown(thrown)
    const fields = errorFields(
      error instanceof ShoalError ? new ShoalError(error.code, error.details, withoutLine(error)) : error,
    )
    // PostgreSQL has found the query valid, so this is a limit of DuckDB.
    return fields.sqlstate === SQLSTATE.invalidQuery ? { ...fields, sqlstate: SQLSTATE.notSupported } : fields
  }

  async #explain(): Promise<StartedQuery> {
    const { isReader, signal } = this.#scope
    if (isReader) throw failure('insufficientPrivilege', 'a reader cannot use EXPLAIN')
    const analyze = isWord(this.#tokens[1], 'analyze', 'analyse')
    const [first, second] = this.#tokens.slice(analyze ? 2 : 1)
    if (first === undefined) throw failure('syntaxError', 'syntax error at end of input')
    const hasList =
      isSign(first, '(') && !isSign(second, '(') && !isWord(second, 'select', 'with', 'table', 'values')
    if (hasList || isWord(first, 'verbose'))
      throw failure(
        'notSupported',
        'the options of EXPLAIN are not supported: write EXPLAIN or EXPLAIN ANALYZE',
      )
    this.#scope.forbidCaching()
    const tables = await this.#resolveTables()
    const { description, query } = await this.#translate(tables, first.start)
    const plan =
      query && (await tables.query(query.sql, this.#request.query.sql).explain({ analyze, signal }))
    const csv = plan?.split('\n').map(line => Buffer.from(`"${line.replaceAll('"', '""')}"\n`))
    return { description: { ...description, fields: [PLAN] }, csv }
  }

  async #resolveTables(): Promise<ResolvedTables> {
    const names = possibleTables(this.#tokens)
    if (names.length > POSTGRES.queryTablesMax)
      throw failure('tooComplex', `a query may name ${POSTGRES.queryTablesMax} tables`)
    const options = { timeZone: this.#request.timeZone, meshOnly: true }
    return await resolveTables(await this.#scope.attach(), names, options, this.#scope.signal)
  }

  /** @param start Where the query begins in the statement. */
  async #translate(resolved: ResolvedTables, start: number): Promise<Translation> {
    const { query, parameters, binding, inputZones } = this.#request
    const values = binding?.values
    const isTimeless = values === undefined || !mayHaveRelativeTime(this.#tokens, values)
    if (!isTimeless) this.#scope.forbidCaching()
    const tables = Array.from(resolved.columns, ([name, columns]) => ({ name, columns }))
    // The analyzer reuses the declarations of an equal list.
    tables.sort((a, b) => (a.name < b.name ? -1 : 1))
    const question: TranslationRequest = {
      sql: query.sql.slice(start),
      parameters,
      values,
      inputZones,
      tables,
      startMs: isTimeless ? undefined : this.#scope.startMs,
    }
    const bytes = serialize(question)
    const key = JSON.stringify([this.#scope.readerName, hash('sha256', bytes)])
    const known = translations.get(key)
    if (known !== undefined) return JSON.parse(known)
    const answer = await this.#scope.askPeer(bytes)
    const json = utf8(answer.subarray(HEADER_BYTES))
    if (answer[0] === ANSWER.head.charCodeAt(0)) {
      if (isTimeless) translations.set(key, json)
      return JSON.parse(json)
    }
    const fields: ErrorFields = JSON.parse(json)
    // Only now is it clear that a table that cannot be read is needed: a WITH query may have had its name.
    if (fields.sqlstate === SQLSTATE.unknownTable && resolved.errors.size > 0)
      throw resolved.errors.values().next().value
    if (fields.position !== undefined) fields.position += query.offset + characters(query.sql.slice(0, start))
    throw new PostgresError(fields)
  }
}
