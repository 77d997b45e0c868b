import type { Compressors, DecodedArray, ParquetParsers, RowGroup, SchemaTree } from 'hyparquet'
import { exactIsoText } from '../../../../base/values/date-remainder.ts'
import { objectBuilder } from '../../../../rows/codec/row-builder.ts'
import { listItem } from './list-item.ts'
import { leafBatches, type PagedFile } from './pages/leaf-batches.ts'
import { plainArray, type Leaf } from './pages/leaf.ts'
import type { Chunk } from './pages/page-reader.ts'
import { converterOf, ParquetValueError, storedElement, type ParquetValueOptions } from './parquet-values.ts'
import {
  decodeVariantColumn,
  DEFAULT_PARSERS,
  getMaxDefinitionLevel,
  getMaxRepetitionLevel,
  getTreePath,
  isMapLike,
} from './hyparquet-internals.ts'

/** The parent of a field in one batch of rows, and the levels at which it is present. */
interface Scope {
  leaves: ReadonlyMap<SchemaTree, Leaf>
  unread: GroupReading['unread']
  options: ParquetValueOptions
  parsers: ParquetParsers
  /** The field's name in errors. */
  name: string
  definition: number
  repetition: number
}

/** What to read of a file's row groups, and how. */
export interface GroupReading {
  file: PagedFile
  root: SchemaTree
  /** Undefined for all. */
  columns: readonly string[] | undefined
  /** Fields of structs to leave out. Each struct keeps at least one. */
  unread?: ReadonlySet<SchemaTree> | undefined
  compressors: Compressors
  checksums: boolean
  options: ParquetValueOptions
  parsers: Partial<ParquetParsers>
}

/** Yields the columns of a row group, in batches of `count` rows. */
export async function* groupColumns(
  group: RowGroup,
  reading: GroupReading,
): AsyncGenerator<{ count: number; columns: Map<string, DecodedArray> }, void, undefined> {
  const { file, root, unread, options } = reading
  root.children.filter(({ path }) => reading.columns?.includes(path[0]!) ?? true).forEach(checkFieldNames)
  const chunks = chunksOf(group, reading)
  const trees = new Map(chunks.map(({ leaf }) => [leaf.schemaPath[1]!, leaf.parsers]))
  for await (const batch of leafBatches(file, chunks, Number(group.num_rows))) {
    const leaves = new Map(chunks.map(({ leaf }, at) => [leaf.schemaPath.at(-1)!, batch.leaves[at]!]))
    const columns = new Map<string, DecodedArray>()
    for (const [tree, parsers] of trees) {
      const { name } = tree.element
      columns.set(
        name,
        valuesOf(tree, { leaves, unread, options, parsers, name, definition: 0, repetition: 0 }),
      )
    }
    yield { count: batch.count, columns }
  }
}

function chunksOf(group: RowGroup, reading: GroupReading): Chunk[] {
  const { root, columns, compressors, checksums, options } = reading
  const chunks = new Map<SchemaTree, Chunk>()
  for (const { meta_data: meta, file_path: otherFile } of group.columns) {
    if (otherFile) throw new Error('columns in other files are not supported')
    if (meta === undefined) throw new Error('a column has no metadata')
    const { type, codec, path_in_schema: pathInSchema } = meta
    if (columns?.includes(pathInSchema[0]!) === false) continue
    const schemaPath = getTreePath(root, pathInSchema)
    if (schemaPath.length > 0xff) throw new Error('so deep a nesting is not supported')
    if (schemaPath.some(tree => reading.unread?.has(tree))) continue
    const field = schemaPath.at(-1)!
    // Of two columns with one name, the first counts.
    if (chunks.has(field)) continue
    const parsers = { ...DEFAULT_PARSERS, ...reading.parsers }
    const element = storedElement(field.element)
    const utf8 = options.binary === 'string'
    const leaf = { type, codec, compressors, pathInSchema, schemaPath, element, parsers, utf8 }
    const levels = { defined: getMaxDefinitionLevel(schemaPath), repeated: getMaxRepetitionLevel(schemaPath) }
    chunks.set(field, { meta, leaf, levels, checksums })
  }
  return [...chunks.values()]
}

/** Chunks name their field by its path, so fields with one name cannot be told apart. */
function checkFieldNames({ path, children }: SchemaTree): void {
  if (new Set(children.map(({ element }) => element.name)).size < children.length)
    throw new ParquetValueError(
      `column "${path[0]}" has a struct with unnamed fields or duplicate field names: name each field, as in {a: 1, b: 'x'}, or omit the column with { columns }`,
    )
  children.forEach(checkFieldNames)
}

/** Has an entry for each occurrence of the field's parent: a value, null, or the array of a repeated field. */
function valuesOf(tree: SchemaTree, scope: Scope, read = presentValues): DecodedArray {
  if (tree.element.repetition_type === 'REQUIRED') return read(tree, scope)
  const isRepeated = tree.element.repetition_type === 'REPEATED'
  const { definition, repetition } = scope
  const inner = { ...scope, definition: definition + 1, repetition: repetition + (isRepeated ? 1 : 0) }
  const present = read(tree, inner)
  let leaf = tree
  while (leaf.children.length > 0) leaf = readChildren(leaf, scope)[0]!
  const { definitions, repetitions } = scope.leaves.get(leaf)!
  if (!isRepeated && present.length === definitions.length) return present
  const items = plainArray(present)
  const values: unknown[] = []
  for (let at = 0, next = 0; at < definitions.length; at++) {
    if (definitions[at]! < definition || repetitions[at]! > repetition) continue
    if (definitions[at] === definition) values.push(isRepeated ? [] : null)
    else if (!isRepeated) values.push(items[next++])
    else {
      const start = next++
      while (at + 1 < repetitions.length && repetitions[at + 1]! > repetition)
        if (repetitions[++at] === repetition + 1) next++
      values.push(items.slice(start, next))
    }
  }
  return values
}

/** The values of a field, without its nulls and repetitions. */
function presentValues(tree: SchemaTree, scope: Scope): DecodedArray {
  const { element } = tree
  const children = readChildren(tree, scope)
  const [first] = children
  if (first === undefined) {
    const { values } = scope.leaves.get(tree)!
    const convert = converterOf(element, scope.options, scope.name)
    return convert === undefined ? values : Array.from(values, convert)
  }
  const item = listItem(tree)
  if (item !== undefined)
    return valuesOf(first, { ...scope, name: `${scope.name}[]` }, (_, inner) =>
      item === first ? presentValues(item, inner) : valuesOf(item, inner),
    )
  if (isMapLike(tree))
    return [...valuesOf(first, { ...scope, name: `${scope.name}{}` }, mapEntries)].map(entries =>
      mapObject(entries, first),
    )
  const names = children.map(child => child.element.name)
  const fields = children.map((child, at) =>
    valuesOf(child, { ...scope, name: `${scope.name}.${names[at]}` }),
  )
  const { length } = fields[0]!
  if (fields.some(field => field.length !== length)) throw new Error('a struct lacks values')
  const structs = objectBuilder(names, 'parquet')(fields, length)
  return element.logical_type?.type === 'VARIANT' ? decodeVariantColumn(structs, scope.parsers) : structs
}

function readChildren({ children }: SchemaTree, { unread }: Scope): SchemaTree[] {
  return unread === undefined ? children : children.filter(child => !unread.has(child))
}

function hasStruct(tree: SchemaTree): boolean {
  const item = listItem(tree)
  return item === undefined ? tree.children.length > 0 : hasStruct(item)
}

function mapEntries({ path, children }: SchemaTree, scope: Scope): DecodedArray {
  // All such keys would become the same property name.
  if (hasStruct(children[0]!))
    throw new ParquetValueError(
      `column "${path[0]}" has a map whose keys hold structs or maps: read it with SQL, or omit the column with { columns }`,
    )
  // A map that stands for a set has no field for values.
  const values = children[1] && valuesOf(children[1], scope)
  const keys = valuesOf(children[0]!, { ...scope, options: { decimals: 'string' } })
  return [...keys].map((key, index) => [key, values === undefined ? null : values[index]])
}

/** @param tree The map's repeated group. */
function mapObject(entries: readonly [unknown, unknown][], { path, children }: SchemaTree): object {
  if (typeof entries[0]?.[0] !== 'object') return Object.fromEntries(entries)
  const { converted_type: converted, logical_type: logical } = children[0]!.element
  const isDay = (converted ?? logical?.type) === 'DATE'
  // String() of a Date depends on the peer's time zone, and drops milliseconds.
  const textOf = (key: Date): string => (isDay ? key.toISOString().split('T')[0]! : exactIsoText(key))
  const map: object = Object.fromEntries(
    entries.map(([key, value]) => [key instanceof Date ? textOf(key) : key, value]),
  )
  if (Object.keys(map).length < entries.length)
    throw new ParquetValueError(
      `column "${path[0]}" has a map with two keys that become the same property: read its map_entries() with SQL, ` +
        'or omit the column with { columns }',
    )
  return map
}
