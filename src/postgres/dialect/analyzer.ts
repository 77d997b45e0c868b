import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { DATABASES } from '../config.ts'
import { failure } from '../errors.ts'
import { beginAt, extendedQuery, openPglite, readReply, runScript } from '../pglite/backend.ts'
import type { BoundValue, Description, InputZones } from '../request.ts'
import { binaryItems } from '../values/arrays.ts'
import { textOfBinary } from '../values/binary.ts'
import { wireTypeOfOid } from '../values/types.ts'
import { BodyReader, utf8 } from '../wire/encoding.ts'
import { withAdvice } from './error-advice.ts'
import { HiddenSchemas } from './hidden-schemas.ts'
import { printStatement, type PrintedQuery } from './printer/queries.ts'
import type { BuiltIns, DeclaredTable } from './printer/scope.ts'
import { refuse } from './refusal.ts'
import type { Node } from './tree/nodes.ts'
import { readTree } from './tree/read-tree.ts'
import type { OwnTypes } from './values/own-types.ts'

export interface TranslationRequest {
  sql: string
  /** The declared OIDs. */
  parameters: readonly number[]
  /** Without them, the query is only described. */
  values: readonly BoundValue[] | undefined
  inputZones: InputZones
  tables: readonly DeclaredTable[]
  /** The time that a literal such as `'now'` means. @default the present */
  startMs?: number | undefined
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
  readonly #schemas: HiddenSchemas

  private constructor(database: PGlite, builtIns: BuiltIns) {
    this.#database = database
    this.#builtIns = builtIns
    this.#schemas = new HiddenSchemas(database)
  }

  static async open(): Promise<Analyzer> {
    const database = await openPglite("queries in PostgreSQL's dialect")
    await database.exec(`
      UPDATE pg_database SET datname = '${DATABASES.postgres}' WHERE datname = current_database();
      DROP SCHEMA public;
      SET log_min_messages = fatal; SET client_min_messages = log; SET debug_pretty_print = off`)
    return new Analyzer(database, {
      types: await namesByOid(database, 'typname FROM pg_type'),
      operators: await namesByOid(database, 'oprname FROM pg_operator'),
      functions: await namesByOid(database, 'proname FROM pg_proc'),
      strict: new Set((await namesByOid(database, 'proname FROM pg_proc WHERE proisstrict')).keys()),
    })
  }

  /** One at a time. @throws PostgresError */
  async translate(request: TranslationRequest): Promise<Translation> {
    const { sql, parameters, values, inputZones, tables, startMs } = request
    const { ownTypes, collations, ...schema } = await this.#schemas.of(tables)
    // Any other could be a type or table of another user, which an error would then name.
    const given = parameters.map(oid =>
      oid === 0 || this.#builtIns.types.has(oid)
        ? oid
        : (ownTypes.fromClient(oid) ?? refuse(`a parameter of the type with OID ${oid}`, 'send it as text')),
    )
    const declared = new Map(schema.oids.map((oid, at) => [oid, tables[at]!]))
    try {
      beginAt(this.#database, startMs)
      await runScript(
        this.#database,
        `ALTER SCHEMA ${schema.name} RENAME TO public;
        SET LOCAL TimeZone = ${literal(inputZones.literals)}; SET LOCAL debug_print_parse = on`,
      )
      const { tree, description: analyzed } = await this.#analyze(sql, given, 0).catch((error: unknown) => {
        throw withAdvice(error, tables, ownTypes)
      })
      const description = {
        parameters: analyzed.parameters.map(oid => ownTypes.toClient(oid)),
        fields: analyzed.fields.map(field => ({ ...field, oid: ownTypes.toClient(field.oid) })),
      }
      if (values === undefined) return { description }
      if (inputZones.values !== inputZones.literals)
        await runScript(this.#database, `SET LOCAL TimeZone = ${literal(inputZones.values)}`)
      const constants = await this.#constants(analyzed.parameters, values, ownTypes)
      const types = new Map([...this.#builtIns.types, ...ownTypes.names])
      return {
        description,
        query: printStatement(readTree(tree), {
          ...this.#builtIns,
          types,
          ownTypes,
          collations,
          tables: declared,
          parameters: constants,
        }),
      }
    } finally {
      // PGlite retains the messages of raw calls until the next ordinary one.
      await this.#database.exec('ROLLBACK')
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#database.close()
  }

  /** Bind would plan the query, which evaluates constant calls. So the values are analyzed as literals. */
  async #constants(
    oids: readonly number[],
    values: readonly BoundValue[],
    ownTypes: OwnTypes,
  ): Promise<Node[]> {
    if (values.length !== oids.length)
      throw failure(
        'protocolViolation',
        `Bind has ${values.length} parameters, but the statement needs ${oids.length}`,
      )
    const items = oids.map((oid, at) => {
      const own = ownTypes.find(oid)
      const type = own
        ? `public.${identifier(own.type.name)}${own.isArray ? '[]' : ''}`
        : identifier(this.#builtIns.types.get(oid) ?? 'record')
      return `${literal(textOf(ownTypes.toClient(oid), values[at]!))}::${type}`
    })
    if (items.some(item => item.includes('\0')))
      throw failure('invalidCharacter', 'invalid byte sequence for encoding "UTF8": 0x00')
    const constants: Node[] = []
    for (let at = 0; at < items.length; at += CONSTANTS_AT_ONCE) {
      const { tree } = await this.#analyze(`SELECT ${items.slice(at, at + CONSTANTS_AT_ONCE).join()}`, [])
      constants.push(...readTree(tree).targetList.map(({ expr }) => expr))
    }
    return constants
  }

  /** @param offset Without it, an error has no position. */
  async #analyze(
    sql: string,
    parameters: readonly number[],
    offset?: number,
  ): Promise<{ tree: string; description: Description }> {
    const reply = await this.#database.execProtocolRaw(extendedQuery(sql, parameters))
    const { description, notices } = readReply(reply, { endsWith: 'Tn', offset })
    const tree = notices.find(fields => fields.get('M') === 'parse tree:')?.get('D')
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
  const { name, isArray } = wireTypeOfOid(oid) ?? refuse(`a binary parameter of the type with OID ${oid}`)
  if (!isArray) return textOfBinary(name, bytes)
  const items = binaryItems(new BodyReader(bytes)).map(item =>
    item ? `"${textOfBinary(name, item).replaceAll(/["\\]/g, '\\$&')}"` : 'NULL',
  )
  return `{${items.join()}}`
}
