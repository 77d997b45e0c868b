import { badContent } from '../../../base/content/bad-content.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { storedNames, type StoredName } from '../../../rdd/io/formats/parquet/stored-names.ts'
import type { ColumnMapping } from '../../../rdd/plan/fragment.ts'
import {
  containsKind,
  DOUBLE,
  isAnyTimestamp,
  TIMESTAMP,
  TIMESTAMPTZ,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { castOperand, hasNanoseconds } from '../../conversions/time-casts.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literal, reader } from '../../duckdb/sql-text.ts'
import { atUtc } from '../../duckdb/values/instants.ts'
import { fileError } from '../files/file-errors.ts'
import type { Staged } from '../files/joined-files.ts'

/** Adapts Delta data files to the table's schema. Each task reads their schemas, because the planner has not. */

export interface AdaptedFile {
  /** Equal for files that one call of the reader can read. */
  kind: string
  /** All columns of the file. */
  names: readonly string[]
  /** SQL for each table column, by name. Absent if the file lacks the column. */
  values: ReadonlyMap<string, string>
}

/** How DuckDB reads the files whose footers the worker has cached. */
const rowTypes = new WeakMap<ParquetFooter, DataType>()

export class SchemaAdapter {
  readonly #database: Database
  readonly #columns: readonly TypedColumn[]
  readonly #mapping: ColumnMapping | undefined
  readonly #bySchema = new Map<string | undefined, AdaptedFile>()

  /** @param columns The columns that the query reads from the files. */
  constructor(database: Database, columns: readonly TypedColumn[], mapping: ColumnMapping | undefined) {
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
    const stored = await this.#rowTypeOf(staged)
    const { path } = staged.file
    const storedName = storedNames(path, staged.footer?.elements() ?? [], this.#mapping)
    const fieldAt = fieldFinder(stored)
    for (const { name, type } of this.#columns) {
      const place = { path, names: [name], storedName, isMapped: this.#mapping !== undefined }
      const own = fieldAt(place)
      if (own !== undefined) values.set(name, adaptedValue(identifier(own.name), own.type, type, place))
    }
    return { kind: [sqlName(stored), ...values].join(), names, values }
  }

  async #rowTypeOf(staged: Staged): Promise<DataType> {
    const footer = staged.keepsFooter === true ? staged.footer : undefined
    const known = footer && rowTypes.get(footer)
    if (known !== undefined) return known
    const stored = await this.#database
      .typeOf(`SELECT struct_pack(*COLUMNS(*)) FROM ${reader('parquet', [staged.path], [])} LIMIT 0`)
      .catch(async (error: unknown) => {
        throw (error instanceof DuckError ? await fileError(error, [staged]) : undefined) ?? error
      })
    if (footer !== undefined) rowTypes.set(footer, stored)
    return stored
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
function adaptedValue(value: string, from: DataType, to: DataType, place: Place): string {
  // With column mapping, equal names may belong to different fields.
  const isMapped = place.isMapped && containsKind(from, 'struct')
  if (from.kind === 'null' || (isSameType(from, to) && !isMapped)) return value
  const below = (name: string): Place => ({ ...place, names: [...place.names, name] })
  const item = `__v${place.names.length}`
  if (from.kind === 'struct' && to.kind === 'struct') {
    const fieldAt = fieldFinder(from)
    const fields = to.fields.map(({ name, type }) => {
      const own = fieldAt(below(name))
      const field =
        own && adaptedValue(`struct_extract(${value}, ${literal(own.name)})`, own.type, type, below(name))
      return `${literal(name)}: ${field ?? 'NULL'}`
    })
    return `CASE WHEN ${value} IS NOT NULL THEN {${fields.join(', ')}} END`
  }
  if (from.kind === 'map' && to.kind === 'map') {
    const key = adaptedValue(`${item}.key`, from.key, to.key, below('key'))
    const mapped = adaptedValue(`${item}.value`, from.value, to.value, below('value'))
    return `map_from_entries(list_transform(map_entries(${value}), lambda ${item}: {'key': ${key}, 'value': ${mapped}}))`
  }
  if (from.kind === 'list' && to.kind === 'list')
    return `list_transform(${value}, lambda ${item}: ${adaptedValue(item, from.item, to.item, below('element'))})`
  if (hasNanoseconds(from) && isAnyTimestamp(to))
    return adaptedValue(
      castOperand(value, from, to),
      from.kind === 'timestamp' ? TIMESTAMP : TIMESTAMPTZ,
      to,
      place,
    )
  const scalar = isWidening(from, to) ? value : convertedScalar(value, from, to)
  if (scalar !== undefined) return scalar
  throw badContent(
    place.path,
    `its column "${place.names.join('.')}" is ${sqlName(from)}, but the table's is ${sqlName(to)}`,
  )
}

/** Whether a plain cast preserves each value, or fails. */
function isWidening(from: DataType, to: DataType): boolean {
  switch (from.kind) {
    case 'integer':
      // Footers give wrong bounds for wider unsigned integers, which Delta Lake does not have.
      if (from.bits > (from.isSigned ? 64 : 16)) return false
      return to.kind === 'integer' || to.kind === 'decimal' || (isSameType(to, DOUBLE) && from.bits < 64)
    case 'float':
      return isSameType(to, DOUBLE)
    case 'decimal':
      return to.kind === 'decimal' && from.scale <= to.scale
    case 'date':
    case 'timestamp':
      return to.kind === 'timestamp'
    default:
      return false
  }
}

function convertedScalar(value: string, from: DataType, to: DataType): string | undefined {
  if (from.kind === 'blob' && to.kind === 'text') return `decode(${value})`
  if (from.kind === 'text' && to.kind === 'blob') return `encode(${value})`
  // Spark's INT96 has no zone in the file, and a cast would take that of the session.
  if (from.kind === 'timestamp' && to.kind === 'timestamptz') return atUtc(`${value}::TIMESTAMP`)
  if (from.kind === 'timestamptz' && to.kind === 'timestamp') return atUtc(value)
  return undefined
}

/** Finds the fields of the table in a struct of a file. */
function fieldFinder(struct: DataType): (place: Place) => TypedColumn | undefined {
  const fields = struct.kind === 'struct' ? struct.fields : []
  const stored = fields.map(field => field.name)
  const byName = new Map<string | undefined, TypedColumn>(fields.map(field => [field.name, field]))
  return ({ names, storedName }) => byName.get(storedName(names, stored))
}
