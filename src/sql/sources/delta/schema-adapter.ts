import type { DuckDBType } from '@duckdb/node-api'
import { badContent } from '../../../base/content/bad-content.ts'
import { storedNames, type StoredName } from '../../../rdd/io/formats/parquet/stored-names.ts'
import type { Column, ColumnMapping } from '../../../rdd/plan/fragment.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literal, reader } from '../../duckdb/sql-text.ts'
import { fileError } from '../files/file-errors.ts'
import type { Staged } from '../files/joined-files.ts'

/** Adapts Delta data files to the table's schema. Each task reads their schemas, because the planner has not. */

/** Footers give wrong bounds for wider unsigned integers, which Delta Lake does not have. */
const INTEGER = /^(?:U?TINYINT|U?SMALLINT|INTEGER|BIGINT)$/
const LOCAL_TIMESTAMP = /^TIMESTAMP(?:_S|_MS|_NS)?$/
const ZONED_TIMESTAMP = 'TIMESTAMP WITH TIME ZONE'

export interface AdaptedFile {
  /** Equal for files that one call of the reader can read. */
  kind: string
  /** All columns of the file. */
  names: readonly string[]
  /** SQL for each table column, by name. Absent if the file lacks the column. */
  values: ReadonlyMap<string, string>
}

export class SchemaAdapter {
  readonly #database: Database
  readonly #columns: readonly Column[]
  readonly #mapping: ColumnMapping | undefined
  readonly #bySchema = new Map<string | undefined, AdaptedFile>()
  #types: Map<string, DuckDBType> | undefined

  /** @param columns The columns that the query reads from the files. */
  constructor(database: Database, columns: readonly Column[], mapping: ColumnMapping | undefined) {
    this.#mapping = mapping
    this.#database = database
    this.#columns = columns
  }

  /** @throws BAD_CONTENT for a column whose type in the file cannot become that of the table */
  async adapt(staged: Staged): Promise<AdaptedFile> {
    const schema = staged.footer?.schema
    const adapted = this.#bySchema.get(schema) ?? (await this.#adapt(staged))
    this.#bySchema.set(schema, adapted)
    return adapted
  }

  async #adapt(staged: Staged): Promise<AdaptedFile> {
    const values = new Map<string, string>()
    const names = staged.footer?.names() ?? []
    if (this.#columns.length === 0) return { kind: staged.footer?.schema ?? '', names, values }
    const items = this.#columns.map(({ name, type }) => `${literal(name)}: NULL::${type}`)
    this.#types ??= entriesOf(await this.#database.typeOf(`SELECT {${items.join(', ')}}`))
    const stored = await this.#database
      .typeOf(`SELECT struct_pack(*COLUMNS(*)) FROM ${reader('parquet', [staged.path], [])} LIMIT 0`)
      .catch(async (error: unknown) => {
        throw (error instanceof DuckError ? await fileError(error, [staged]) : undefined) ?? error
      })
    const { path } = staged.file
    const storedName = storedNames(path, staged.footer?.elements() ?? [], this.#mapping)
    for (const [name, to] of this.#types) {
      const place = { path, names: [name], storedName, isMapped: this.#mapping !== undefined }
      const [own, from] = entryAt(stored, place) ?? []
      if (own === undefined || from === undefined) continue
      values.set(name, adaptedValue(identifier(own), from, to, place))
    }
    return { kind: [stored, ...values].join(), names, values }
  }
}

interface Place {
  path: string
  /** From the column down to the value. */
  names: readonly string[]
  storedName: StoredName
  isMapped: boolean
}

/** An expression whose cast to `to` changes no value. */
function adaptedValue(value: string, from: DuckDBType, to: DuckDBType, place: Place): string {
  const [stored, wanted] = [from.toString(), to.toString()]
  // With column mapping, equal names may belong to different fields.
  if (stored === 'SQLNULL' || (stored === wanted && !(place.isMapped && stored.includes('STRUCT('))))
    return value
  const below = (name: string): Place => ({ ...place, names: [...place.names, name] })
  const item = `__v${place.names.length}`
  if (stored.startsWith('STRUCT(') && 'entryNames' in from && 'entryNames' in to) {
    const fields = Array.from(entriesOf(to), ([name, type]) => {
      const found = entryAt(from, below(name))
      const field =
        found && adaptedValue(`struct_extract(${value}, ${literal(found[0])})`, found[1], type, below(name))
      return `${literal(name)}: ${field ?? 'NULL'}`
    })
    return `CASE WHEN ${value} IS NOT NULL THEN {${fields.join(', ')}} END`
  }
  if ('keyType' in from && 'keyType' in to) {
    const key = adaptedValue(`${item}.key`, from.keyType, to.keyType, below('key'))
    const mapped = adaptedValue(`${item}.value`, from.valueType, to.valueType, below('value'))
    return `map_from_entries(list_transform(map_entries(${value}), lambda ${item}: {'key': ${key}, 'value': ${mapped}}))`
  }
  if ('valueType' in from && 'valueType' in to && stored.endsWith(']') && wanted.endsWith(']'))
    return `list_transform(${value}, lambda ${item}: ${adaptedValue(item, from.valueType, to.valueType, below('element'))})`
  const isWider = 'scale' in from && 'scale' in to && from.scale <= to.scale
  const scalar = isWider ? value : adaptedScalar(value, stored, wanted)
  if (scalar !== undefined) return scalar
  throw badContent(
    place.path,
    `its column "${place.names.join('.')}" is ${stored}, but the table's is ${wanted}`,
  )
}

function adaptedScalar(value: string, from: string, to: string): string | undefined {
  if ((INTEGER.test(from) && INTEGER.test(to)) || (from === 'FLOAT' && to === 'DOUBLE')) return value
  if (INTEGER.test(from) && (to.startsWith('DECIMAL(') || (to === 'DOUBLE' && from !== 'BIGINT')))
    return value
  if (from === 'BLOB' && to === 'VARCHAR') return `decode(${value})`
  if (from === 'VARCHAR' && to === 'BLOB') return `encode(${value})`
  if ((LOCAL_TIMESTAMP.test(from) || from === 'DATE') && to === 'TIMESTAMP') return value
  // Spark's INT96 has no zone in the file, and a cast would take that of the session.
  if (LOCAL_TIMESTAMP.test(from) && to === ZONED_TIMESTAMP) return `timezone('UTC', ${value}::TIMESTAMP)`
  if (from === ZONED_TIMESTAMP && to === 'TIMESTAMP') return `timezone('UTC', ${value})`
  return undefined
}

function entriesOf(struct: DuckDBType): Map<string, DuckDBType> {
  return new Map(
    'entryNames' in struct ? struct.entryNames.map((name, at) => [name, struct.entryTypes[at]!]) : [],
  )
}

function entryAt(struct: DuckDBType, { names, storedName }: Place): [string, DuckDBType] | undefined {
  if (!('entryNames' in struct)) return undefined
  const name = storedName(names, struct.entryNames)
  return name === undefined ? undefined : [name, struct.entryTypes[struct.entryNames.indexOf(name)]!]
}
