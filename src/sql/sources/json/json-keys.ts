import { isScalar, JSON_TEXT, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import { folded, literalList } from '../../duckdb/sql-text.ts'

/**
 * Finds a key, at any depth, that the schema lacks. DuckDB checks for these only if it inferred the schema itself.
 * @param used Only keys within or on the way to these values count, each given as its folded keys. @default all count
 */
export async function unknownKey(
  database: Database,
  paths: readonly string[],
  columns: readonly TypedColumn[],
  used: readonly (readonly string[])[] = [[]],
): Promise<string | undefined> {
  const row: DataType = { kind: 'struct', fields: columns }
  const open = used.filter(path => mayLackKey(row, path))
  if (open.length === 0) return undefined
  const records = `read_json_objects(${literalList(paths)}, format = 'auto', hive_partitioning = false)`
  for await (const structure of structuresIn(database, records)) {
    for (const { keys } of unknownIn(structure, row)) {
      const overlaps = (path: readonly string[]): boolean =>
        keys.slice(0, path.length).every((key, at) => folded(key) === path[at])
      if (open.some(overlaps)) return keys.join('.')
    }
  }
  return undefined
}

/**
 * A struct cannot have two fields that differ only in case, and DuckDB's lenient detection keeps only the first. This
 * gives such objects the type JSON instead.
 * @param records A FROM item that reads the text of each sampled record as `json`.
 * @returns also a key of the records themselves that no column has
 */
export async function withAllKeys(
  database: Database,
  records: string,
  detected: readonly TypedColumn[],
): Promise<{ columns: TypedColumn[]; lost: string | undefined }> {
  const row: DataType = { kind: 'struct', fields: detected }
  const incomplete = new Set<DataType>()
  let lost: string | undefined
  for await (const structure of structuresIn(database, records))
    for (const { keys, struct } of unknownIn(structure, row)) {
      incomplete.add(struct)
      if (struct === row) lost ??= keys[0]
    }
  const completed = (type: DataType): DataType => {
    if (incomplete.has(type)) return JSON_TEXT
    if (type.kind === 'list') return { ...type, item: completed(type.item) }
    if (type.kind === 'map') return { ...type, value: completed(type.value) }
    return type.kind === 'struct' ? { ...type, fields: type.fields.map(withCompleted) } : type
  }
  const withCompleted = ({ name, type }: TypedColumn): TypedColumn => ({ name, type: completed(type) })
  return { columns: detected.map(withCompleted), lost }
}

async function* structuresIn(database: Database, records: string): AsyncGenerator<unknown, void> {
  // The parser reserves many times the size of long texts, but leaves most of that untouched.
  await database.set('memory_limit', '-1')
  const sql = `SELECT DISTINCT json_structure(json) FROM ${records}`
  for await (const structure of database.chunks(sql, chunk => chunk.getColumnValues(0)))
    yield JSON.parse(String(structure))
}

/** Whether the path leads out of the type, or to a value that has structs. */
function mayLackKey(type: DataType, path: readonly string[]): boolean {
  if (isScalar(type)) return false
  if (type.kind === 'list') return mayLackKey(type.item, path)
  const inner =
    type.kind === 'map' ? type.value : type.fields.find(({ name }) => folded(name) === path[0])?.type
  return inner === undefined || mayLackKey(inner, path.slice(1))
}

/** Yields the path of each unknown key, and the type that lacks it. */
function* unknownIn(
  structure: unknown,
  type: DataType,
): Generator<{ keys: string[]; struct: DataType }, void> {
  if (typeof structure !== 'object' || structure === null) return
  if (Array.isArray(structure)) {
    if (type.kind === 'list') yield* unknownIn(structure[0], type.item)
    return
  }
  if (type.kind !== 'struct' && type.kind !== 'map') return
  for (const [key, value] of Object.entries(structure)) {
    const inner = type.kind === 'map' ? type.value : type.fields.find(({ name }) => name === key)?.type
    if (inner === undefined) yield { keys: [key], struct: type }
    else for (const { keys, struct } of unknownIn(value, inner)) yield { keys: [key, ...keys], struct }
  }
}
