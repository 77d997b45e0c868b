import type { DecodedArray, ParquetParsers, ParquetReadOptions, SchemaTree } from 'hyparquet'
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { parquetPlan, prefetchAsyncBuffer } from 'hyparquet/src/plan.js'
import { getSchemaPath, getTreePath, isListLike, isMapLike } from 'hyparquet/src/schema.js'
import { decodeVariantColumn } from 'hyparquet/src/variant.js'
import { objectBuilder } from '../../../../rows/codec/row-builder.ts'
import { chunkReader, type Leaf } from './chunk-reader.ts'
import { converterOf, ParquetValueError, storedElement, type ParquetValueOptions } from './parquet-values.ts'

/** The parent of a field in one batch of rows, and the levels at which it is present. */
interface Scope {
  leaves: ReadonlyMap<SchemaTree, Leaf>
  options: ParquetValueOptions
  parsers: ParquetParsers
  /** The field's name in errors. */
  name: string
  definition: number
  repetition: number
}

/** Loads the only row group in `reading.metadata`, and returns a function that reads the columns of its next rows. */
export async function groupColumns(
  reading: ParquetReadOptions & { checksums: boolean },
  options: ParquetValueOptions,
  parsersOf: (column: string) => Partial<ParquetParsers>,
): Promise<(rows: number) => [string, DecodedArray][]> {
  const plan = parquetPlan(reading)
  const { chunks, groupRows } = plan.groups[0]!
  const file = prefetchAsyncBuffer(reading.file, plan)
  const root = getSchemaPath(plan.metadata.schema, [])[0]!
  root.children.filter(({ path }) => reading.columns?.includes(path[0]!) ?? true).forEach(checkFieldNames)
  const readers = new Map<SchemaTree, (rows: number) => Leaf>()
  const columns = new Map<SchemaTree, ParquetParsers>()
  for (const { columnMetadata: meta, range } of chunks) {
    const schemaPath = getTreePath(root, meta.path_in_schema)
    const [column, leaf] = [schemaPath[1]!, schemaPath.at(-1)!]
    // Of two columns with one name, the first counts.
    if (readers.has(leaf)) continue
    const parsers = columns.get(column) ?? { ...DEFAULT_PARSERS, ...parsersOf(column.element.name) }
    columns.set(column, parsers)
    const element = storedElement(leaf.element)
    const decoder = { ...reading, ...meta, pathInSchema: leaf.path, schemaPath, element, parsers }
    readers.set(leaf, chunkReader(await file.slice(range.startByte, range.endByte), decoder, groupRows))
  }
  return rows => {
    const leaves = new Map(Array.from(readers, ([leaf, read]) => [leaf, read(rows)]))
    return Array.from(columns, ([tree, parsers]) => {
      const { name } = tree.element
      return [name, valuesOf(tree, { leaves, options, parsers, name, definition: 0, repetition: 0 })]
    })
  }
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
  while (leaf.children.length > 0) leaf = leaf.children[0]!
  const { definitions, repetitions } = scope.leaves.get(leaf)!
  if (!isRepeated && present.length === definitions.length) return present
  const items: unknown[] = Array.isArray(present) ? present : Array.from<unknown>(present)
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
  const { element, children } = tree
  const [first] = children
  if (first === undefined) {
    const { values } = scope.leaves.get(tree)!
    const convert = converterOf(element, scope.options, scope.name)
    return convert === undefined ? values : Array.from(values, convert)
  }
  if (isListLike(tree)) return valuesOf(first, { ...scope, name: `${scope.name}[]` }, listItems)
  if (isMapLike(tree))
    return [...valuesOf(first, { ...scope, name: `${scope.name}{}` }, mapEntries)].map(Object.fromEntries)
  const names = children.map(child => child.element.name)
  const fields = children.map((child, at) =>
    valuesOf(child, { ...scope, name: `${scope.name}.${names[at]}` }),
  )
  const { length } = fields[0]!
  if (fields.some(field => field.length !== length)) throw new Error('a struct lacks values')
  const structs = objectBuilder(names, 'parquet')(fields, length)
  return element.logical_type?.type === 'VARIANT' ? decodeVariantColumn(structs, scope.parsers) : structs
}

/** In older files the repeated field is the item itself. */
function listItems(repeated: SchemaTree, scope: Scope): DecodedArray {
  const [item] = repeated.children
  return item === undefined ? presentValues(repeated, scope) : valuesOf(item, scope)
}

function hasStruct(tree: SchemaTree): boolean {
  return isListLike(tree) ? tree.children[0]!.children.some(hasStruct) : tree.children.length > 0
}

function mapEntries({ path, children }: SchemaTree, scope: Scope): DecodedArray {
  // All such keys would become the same property name.
  if (hasStruct(children[0]!))
    throw new ParquetValueError(
      `column "${path[0]}" has a map whose keys hold structs or maps: read it with SQL, or omit the column with { columns }`,
    )
  const values = valuesOf(children[1]!, scope)
  const keys = valuesOf(children[0]!, { ...scope, options: { decimals: 'string' } })
  const { converted_type: converted, logical_type: logical } = children[0]!.element
  const isDay = (converted ?? logical?.type) === 'DATE'
  // String() of a Date depends on the peer's time zone, and drops milliseconds.
  const textOf = (key: Date): string => (isDay ? key.toISOString().split('T')[0]! : key.toISOString())
  return [...keys].map((key, index) => [key instanceof Date ? textOf(key) : key, values[index]])
}
