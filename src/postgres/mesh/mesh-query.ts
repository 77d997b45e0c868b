import { ignoring, ShoalError } from '../../base/index.ts'
import { VARCHAR, type TypedColumn } from '../../rows/types/data-type.ts'
import type { Table } from '../../sql/client.ts'
import { identifier } from '../../sql/duckdb/sql-text.ts'
import { isWord, type Token } from '../../sql/parser/text/tokens.ts'
import {
  edited,
  errorPosition,
  parameterTypes,
  resultShape,
  startRows,
  untypedParameter,
  withoutLine,
  type EditedText,
  WrittenText,
} from '../../sql/serving.ts'
import type { QueryScope } from '../../queries/query-scope.ts'
import { errorFields, failure, PostgresError, type ErrorFields } from '../errors.ts'
import type { QueryRequest } from '../request.ts'
import { characters } from '../statements/query-text.ts'
import { parameterOf, type Parameter } from '../values/parameters.ts'
import { postgresText } from '../values/text-sql.ts'
import { fieldOf, oidOf, postgresType } from '../values/types.ts'
import { withPostgresNames } from './column-names.ts'
import type { StartedQuery } from './result-rows.ts'

/** Some drivers declare this type instead of none. */
const UNKNOWN_OID = 705
/** The protocol counts parameters and columns in 16 bits. */
const COUNT_MAX = 65_535

/** Describes a query in Shoal's dialect, and runs it on the mesh if it is bound. */
export class MeshQuery {
  readonly #request: QueryRequest
  readonly #scope: QueryScope
  readonly #written: WrittenText
  /** The `$1`, `$2` and so on in the text. */
  readonly #uses: (Token & { number: number })[]
  /** What the mesh was last given. */
  #text: EditedText | undefined

  constructor(request: QueryRequest, scope: QueryScope) {
    this.#request = request
    this.#scope = scope
    this.#written = new WrittenText(request.query.sql)
    const parameters = this.#written.tokens.filter(({ kind }) => kind === 'parameter')
    this.#uses = parameters.map(token => ({
      ...token,
      number: Number(/^\$(\d+)$/.exec(token.value)?.[1] ?? 0),
    }))
  }

  async start(): Promise<StartedQuery> {
    const { query, binding } = this.#request
    const { signal } = this.#scope
    const parameters = await this.#parameterOids()
    // DuckDB forgets the type of `name || NULL`, so with NULL a column could have another type than with other values.
    const hasNull = parameters.some((_, at) => binding?.values[at]?.bytes == null)
    const usual = hasNull
      ? await resultShape(await this.#table(parameters, true), query.sql, signal).catch(
          ignoring('SQL_INVALID', 'NOT_FOUND', 'INVALID_PATH'),
        )
      : undefined
    const table = await this.#table(parameters)
    const started = binding && (await startRows(table, query.sql, textOf, signal))
    const shape = usual ?? started?.shape ?? (await resultShape(table, query.sql, signal))
    const columns = withPostgresNames(shape.columns, shape.written, this.#written)
    if (columns.length > COUNT_MAX) throw failure('limitExceeded', `a result may have ${COUNT_MAX} columns`)
    return { description: { parameters, fields: columns.map(fieldOf) }, csv: started?.csv }
  }

  /** Clients point at the position themselves, so the message loses its quoted line. */
  fieldsOf(thrown: unknown): ErrorFields {
    const error = thrown instanceof PostgresError ? thrown : this.#scope.shown(thrown)
    const at = error instanceof ShoalError ? errorPosition(error) : undefined
    if (!(error instanceof ShoalError) || at === undefined) return errorFields(error)
    const { sql, offset } = this.#request.query
    const position = offset + characters(sql.slice(0, this.#text?.origin(at))) + 1
    return { ...errorFields(new ShoalError(error.code, error.details, withoutLine(error))), position }
  }

  async #parameterOids(): Promise<number[]> {
    const { parameters: declared, binding } = this.#request
    const unknown = this.#uses.find(
      ({ number }) => number < 1 || number > (binding?.values.length ?? COUNT_MAX),
    )
    if (unknown !== undefined) throw failure('unknownParameter', `there is no parameter ${unknown.value}`)
    const length = this.#uses.reduce((most, { number }) => Math.max(most, number), declared.length)
    if (binding !== undefined && binding.values.length !== length)
      throw failure(
        'protocolViolation',
        `Bind has ${binding.values.length} parameters, but the statement needs ${length}`,
      )
    const oids = Array.from({ length }, (_, at) => (declared[at] === UNKNOWN_OID ? 0 : (declared[at] ?? 0)))
    if (!oids.includes(0)) return oids
    const inferred = await parameterTypes(await this.#table(oids), this.#scope.signal)
    return oids.map((oid, at) => oid || oidOf(postgresType(inferred.get(at + 1) ?? VARCHAR)))
  }

  /** @param oids 0 for a parameter whose type is not known yet. */
  async #table(oids: readonly number[], replacesNulls = false): Promise<Table> {
    const { query, binding, timeZone } = this.#request
    const parameters = oids.map((oid, at) => (oid === 0 ? undefined : parameterOf(oid, binding?.values[at])))
    const values: Record<number, Parameter['value']> = {}
    const edits = this.#uses.map(({ start, end, number }) => {
      const parameter = parameters[number - 1]
      if (parameter === undefined) return { start, end, text: ` ${untypedParameter(number)}` }
      values[number] = parameter.value ?? (replacesNulls ? parameter.example : null)
      return { start, end, text: ` CAST($${number} AS ${parameter.sqlType})` }
    })
    this.#text = edited(query.sql, edits)
    const options = { values, timeZone }
    if (isWord(this.#written.tokens[0], 'explain', 'describe', 'desc', 'show'))
      return (await this.#scope.execute(this.#text.sql, options)).table!
    return (await this.#scope.attach()).sql(this.#text.sql, { ...options, meshOnly: true })
  }
}

function textOf({ name, type }: TypedColumn): string {
  return postgresText(identifier(name), type)
}
