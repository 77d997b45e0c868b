import { badContent } from '../../../base/content/bad-content.ts'
import type { ShoalError } from '../../../base/errors.ts'
import { parseDeltaScalar } from '../../../rows/types/delta-types.ts'
import { DOUBLE } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Add, Metadata, Protocol } from './actions.ts'
import { vectorPath } from './deletion-vectors.ts'
import { fieldNamed, typeChangesOf, type DeltaType, type Field, type TypeChange } from './schema.ts'

/**
 * Reader protocol checks. Each throws BAD_CONTENT naming the cause. Together they guarantee that:
 * - the reader version, and every reader feature in use, is supported;
 * - the schema has only known types and unique names, and partition columns are top-level primitives;
 * - every live file is Parquet, and is inside the table's directory with its deletion vector.
 */

const READER_VERSION_MAX = 3
/** Writers declare variants long before using them. `checkType` detects actual use. */
const WITH_PREVIEW = ['typeWidening', 'variantType', 'variantShredding']
const SUPPORTED = ['columnMapping', 'deletionVectors', 'timestampNtz', 'v2Checkpoint', 'vacuumProtocolCheck']
const OUTSIDE = /^\/|(?:^|\/)\.\.(?:\/|$)/

export function unsupported(table: string, what: string): ShoalError<'BAD_CONTENT'> {
  return badContent(
    table,
    `this Delta table uses ${what}, which Shoal cannot read; copy its rows to a new table with the program that wrote it`,
  )
}

export function checkProtocol(table: string, { minReaderVersion, readerFeatures = [] }: Protocol): void {
  if (minReaderVersion > READER_VERSION_MAX) throw unsupported(table, `reader version ${minReaderVersion}`)
  const unknown = readerFeatures.filter(
    name => !SUPPORTED.includes(name) && !WITH_PREVIEW.includes(name.replace(/-preview$/, '')),
  )
  if (unknown.length > 0)
    throw unsupported(table, `the feature${unknown.length > 1 ? 's' : ''} ${unknown.join(', ')}`)
}

export function checkMetadata(table: string, metadata: Metadata, fields: Field[]): void {
  const { format, partitionColumns } = metadata
  if (format.provider.toLowerCase() !== 'parquet')
    throw unsupported(table, `data files of the format ${format.provider}`)
  if (fields.length === 0) throw badContent(table, 'this Delta table has no columns')
  checkType(table, { type: 'struct', fields }, [])
  // The log parser drops values under this key.
  if (partitionColumns.includes('__proto__')) throw unsupported(table, 'a partition column named __proto__')
  for (const name of partitionColumns)
    if (typeof fieldNamed(fields, name)?.type !== 'string')
      throw badContent(table, `its partition column "${name}" is nested, or not in its schema`)
}

function checkType(table: string, type: DeltaType, names: readonly string[]): void {
  const column = `column "${names.join('.')}"`
  if (typeof type === 'string') {
    if (type === 'variant') throw unsupported(table, `the feature variantType (${column})`)
    if (parseDeltaScalar(type) === undefined) throw unsupported(table, `the type ${type} (${column})`)
  } else if (type.type === 'array') checkType(table, type.elementType, names)
  else if (type.type === 'map')
    for (const part of [type.keyType, type.valueType]) checkType(table, part, names)
  else {
    if (type.fields.length === 0) throw unsupported(table, `a struct without fields (${column})`)
    const seen = new Set<string>()
    for (const field of type.fields) {
      const inner = [...names, field.name]
      if (seen.has(folded(field.name)))
        throw badContent(table, `its schema has column "${inner.join('.')}" twice`)
      seen.add(folded(field.name))
      const change = typeChangesOf(field).find(each => !isWidening(each))
      if (change !== undefined)
        throw unsupported(table, `the feature typeWidening (column "${inner.join('.')}", ${change.text})`)
      checkType(table, field.type, inner)
    }
  }
}

/** The changes that the feature typeWidening allows. */
function isWidening({ from, to }: TypeChange): boolean {
  switch (from?.kind) {
    case 'integer':
      if (to?.kind === 'integer') return from.bits <= to.bits
      return to?.kind === 'decimal' || (from.bits < 64 && isSameType(DOUBLE, to))
    case 'decimal':
      return to?.kind === 'decimal'
    case 'float':
      return isSameType(DOUBLE, to)
    case 'date':
      return to?.kind === 'timestamp'
    default:
      return false
  }
}

/** @param path The decoded path of a live file. */
export function checkFile(table: string, path: string, add: Add): void {
  if (!['i', 'u', undefined].includes(add.deletionVector?.storageType) || OUTSIDE.test(vectorPath(add) ?? ''))
    throw unsupported(table, `the feature deletionVectors with a vector outside its directory (in ${path})`)
  if (/^[a-z][a-z\d+.-]*:\//i.test(add.path) || OUTSIDE.test(path))
    throw unsupported(table, `a data file outside its directory, as a shallow clone does (${add.path})`)
}
