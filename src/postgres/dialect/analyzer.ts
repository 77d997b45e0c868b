import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { failure, PostgresError, SQLSTATE } from '../errors.ts'
import type { BoundValue, Description } from '../request.ts'
import { binaryItems } from '../values/arrays.ts'
import { textOfBinary } from '../values/binary.ts'
import { declaredName, typeOfOid } from '../values/types.ts'
import { BodyReader, cstring, int32, list, message, messagesIn, utf8 } from '../wire/encoding.ts'
import { printStatement, type PrintedQuery } from './printer/queries.ts'
import type { BuiltIns, DeclaredTable } from './printer/scope.ts'
import { refuse } from './refusal.ts'
import type { Node } from './tree/nodes.ts'
import { readTree } from './tree/read-tree.ts'

export interface TranslationRequest {
  sql: string
  /** The declared OIDs. */
  parameters: readonly number[]
  /** Without them, the query is only described. */
  values: readonly BoundValue[] | undefined
  timeZone: string
  tables: readonly DeclaredTable[]
}

export interface Translation {
  description: Description
  query?: PrintedQuery
}

/** A SELECT can have 1,664 columns. */
const CONSTANTS_AT_ONCE = 1_000

/** Lets PostgreSQL resolve the names, types and constants of a query. Nothing is planned or executed. */
export class Analyzer implements AsyncDisposable {
  readonly #database: PGlite
  readonly #builtIns: BuiltIns

  private constructor(database: PGlite, builtIns: BuiltIns) {
    this.#database = database
    this.#builtIns = builtIns
  }

  static async open(): Promise<Analyzer> {
    const { PGlite } = await import('@electric-sql/pglite')
    const database = await PGlite.create()
    return new Analyzer(database, {
      types: await namesByOid(database, 'typname FROM pg_type'),
      operators: await namesByOid(database, 'oprname FROM pg_operator'),
      functions: await namesByOid(database, 'proname FROM pg_proc'),
      strict: new Set((await namesByOid(database, 'proname FROM pg_proc WHERE proisstrict')).keys()),
    })
  }

  /** One at a time. @throws PostgresError */
  async translate({ sql, parameters, values, timeZone, tables }: TranslationRequest): Promise<Translation> {
    await this.#database.exec('BEGIN')
    try {
      const declared = await this.#declare(tables)
      await this.#database
        .exec(`SET LOCAL TimeZone = ${literal(timeZone)}; SET LOCAL client_min_messages = log;
        SET LOCAL debug_pretty_print = off; SET LOCAL debug_print_parse = on`)
      const { tree, description } = await this.#analyze(sql, parameters)
      if (values === undefined) return { description }
      const constants = await this.#constants(description.parameters, values)
      return {
        description,
        query: printStatement(readTree(tree), { ...this.#builtIns, tables: declared, parameters: constants }),
      }
    } finally {
      await this.#database.exec('ROLLBACK')
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#database.close()
  }

  async #declare(tables: readonly DeclaredTable[]): Promise<Map<number, DeclaredTable>> {
    const declared = new Map<number, DeclaredTable>()
    for (const table of tables) {
      const name = `public.${identifier(table.name)}`
      const columns = table.columns.map(
        each => `NULL::${declaredName(each.type)} AS ${identifier(each.name)}`,
      )
      const results = await this.#database.exec(
        `CREATE VIEW ${name} AS SELECT ${columns.join()}; SELECT ${literal(name)}::regclass::oid`,
      )
      declared.set(Number(results[1]!.rows[0]!['oid']), table)
    }
    return declared
  }

  /** Bind would plan the query, which evaluates constant calls. So the values are analyzed as literals. */
  async #constants(oids: readonly number[], values: readonly BoundValue[]): Promise<Node[]> {
    if (values.length !== oids.length)
      throw failure(
        'protocolViolation',
        `Bind has ${values.length} parameters, but the statement needs ${oids.length}`,
      )
    const items = oids.map(
      (oid, at) =>
        `${literal(textOf(oid, values[at]!))}::${identifier(this.#builtIns.types.get(oid) ?? 'record')}`,
    )
    const constants: Node[] = []
    for (let at = 0; at < items.length; at += CONSTANTS_AT_ONCE) {
      const { tree } = await this.#analyze(`SELECT ${items.slice(at, at + CONSTANTS_AT_ONCE).join()}`, [])
      constants.push(...readTree(tree).targetList.map(({ expr }) => expr))
    }
    return constants
  }

  async #analyze(
    sql: string,
    parameters: readonly number[],
  ): Promise<{ tree: string; description: Description }> {
    const unnamed = cstring('')
    const request = [
      message('P', unnamed, cstring(sql), list(parameters, int32)),
      message('D', Buffer.from('S'), unnamed),
      message('S'),
    ]
    const description: Description = { parameters: [], fields: [] }
    let tree: string | undefined
    for (const { type, body } of messagesIn(
      Buffer.from(await this.#database.execProtocolRaw(Buffer.concat(request))),
    )) {
      const reader = new BodyReader(body)
      if (type === 't') description.parameters = reader.list(() => reader.int32())
      if (type === 'T')
        description.fields = reader.list(() => {
          const name = reader.cstring()
          const numbers = reader.bytes(18)
          return { name, oid: numbers.readInt32BE(6), modifier: numbers.readInt32BE(12) }
        })
      if (type !== 'E' && type !== 'N') continue
      const fields = new Map<string, string>()
      for (let letter = reader.letter(); letter !== '\0'; letter = reader.letter())
        fields.set(letter, reader.cstring())
      if (type === 'E')
        throw new PostgresError({
          sqlstate: fields.get('C') ?? SQLSTATE.internalError,
          message: fields.get('M') ?? '',
        })
      if (fields.get('M') === 'parse tree:') tree ??= fields.get('D')
    }
    return { tree: tree ?? refuse('this statement'), description }
  }
}

async function namesByOid(database: PGlite, source: string): Promise<Map<number, string>> {
  return new Map(
    (await database.query<[number, string]>(`SELECT oid, ${source}`, [], { rowMode: 'array' })).rows,
  )
}

function textOf(oid: number, { format, bytes }: BoundValue): string | null {
  if (bytes === null || format === 'text') return bytes && utf8(bytes)
  const { name, isArray } = typeOfOid(oid) ?? refuse(`a binary parameter of the type with OID ${oid}`)
  if (!isArray) return textOfBinary(name, bytes)
  const items = binaryItems(new BodyReader(bytes)).map(item =>
    item ? `"${textOfBinary(name, item).replaceAll(/["\\]/g, '\\$&')}"` : 'NULL',
  )
  return `{${items.join()}}`
}
