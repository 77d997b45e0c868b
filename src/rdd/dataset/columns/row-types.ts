import { maxOf } from '../../../base/arrays.ts'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { escapeGlob } from '../../../base/paths/glob.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { generateFunction } from '../../../rows/codec/generated-function.ts'
import {
  BIGINT,
  BLOB,
  BOOLEAN,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  FLOAT,
  INSTANT,
  INTEGER,
  isScalar,
  JSON_TEXT,
  scaleOf,
  SMALLINT,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import {
  declaredName,
  isDeclarable,
  parseDeclaredType,
  type ColumnTypes,
} from '../../../rows/types/declared-types.ts'
import { wholeDigitsOf } from '../../../rows/types/delta-types.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { requesterInput } from '../../io/formats/file-input.ts'
import { fileTypes } from '../../io/formats/parquet/file-types.ts'
import type { SchemaOptions } from '../../io/formats/parquet/parquet-bytes.ts'
import { isRecord, type Inference } from '../../io/formats/schema/row-schema.ts'
import { invalid } from '../../lineage/arguments.ts'
import { steps } from '../../lineage/builders.ts'
import { hasUnlistedSource, implicitColumns } from '../../lineage/implicit-columns.ts'
import { builtin, user, type LineageFn, type Probe } from '../../lineage/lineage.ts'
import type { ModeOptions, PartitionOptions } from '../../lineage/saved-lineage.ts'
import type { FileResolver } from '../../plan/ports/job-runner.ts'
import type { StoredFile } from '../../plan/stored-file.ts'
import { derived, type Dataset } from '../dataset.ts'
import { sketch, type ActionOptions } from '../run.ts'

/** Decides which columns of a dataset have a type already, for every writer of Parquet and for queries. */

/** Footers that are read to learn the types of files, spread over them. A value of another type in others fails the save. */
const FOOTERS = { max: 256, atOnce: 16 } as const
/** Inference finds these again, so losing them needs no warning. */
const INFERRED_NAMES = new Set([DOUBLE, VARCHAR, BOOLEAN, BLOB, BIGINT, INSTANT, JSON_TEXT].map(declaredName))
/** By bits, the types that hold unsigned integers, and are read as numbers like them. */
const WIDER_TYPES: Readonly<Record<number, DataType>> = { 8: SMALLINT, 16: INTEGER, 32: DOUBLE }

export interface TypedDataset {
  dataset: Dataset
  inference: Inference
}

/**
 * Combines the declared types with those of the dataset's sources.
 * @param directory Where the rows are saved as Parquet files.
 * @throws PLAN_INVALID for invalid options
 */
export async function withRowTypes(
  dataset: Dataset,
  operator: string,
  options: SchemaOptions &
    ModeOptions &
    PartitionOptions &
    Probe['options'] &
    Pick<ActionOptions, 'tags' | 'speculation'>,
  directory?: string,
): Promise<TypedDataset> {
  checkSchemaOptions(operator, options)
  const { columns, types: declared = {}, nested = false, mode, signal, taskTimeoutMs } = options
  const { labels = dataset.environment.runner.labels(options) } = options
  // A query may run jobs to infer the types of the datasets that it reads.
  const job = { signal, taskTimeoutMs, labels, mergesSchema: options.mergesSchema }
  const known =
    columns === undefined ? await sourceTypes(dataset, declared, job) : new Map<string, DataType>()
  const folders = [options.partitionBy ?? []].flat()
  // Folders store no types, and appended files must go on matching those that inference has typed.
  for (const name of folders) known.delete(name)
  if (options.nested === false) for (const [name, type] of known) if (!isScalar(type)) known.delete(name)
  if (directory !== undefined && mode === 'append' && known.size > 0)
    for (const { name, type } of await firstFileTypes(dataset, directory, { signal }))
      if (!isSameType(type, known.get(name))) known.delete(name)
  const inherited = Array.from(known, ([name, type]) => [name, declaredName(type)] as const)
  const types: ColumnTypes = { ...Object.fromEntries(inherited), ...declared }
  const inference = { types, nested, declared: Object.keys(declared), temporal: true }
  const typed = Object.entries(columns ?? declared).filter(([name]) => folders.includes(name))
  const fns = typed.map(column => builtin('typedFolder', [], column))
  const undeclared =
    columns === undefined ? [] : await undeclaredColumns(dataset, [...Object.keys(columns), ...folders], job)
  if (undeclared.length > 0) fns.push(withoutColumns(undeclared))
  if (fns.length === 0) return { dataset, inference }
  const maps = fns.map(fn => ({ op: 'map', fn }) as const)
  return { dataset: derived(dataset, steps(dataset.lineage, operator, maps)), inference }
}

/** It is sent as source, because a peer of 0.8.0 would lack a new builtin, and a default must work during an upgrade. */
function withoutColumns(names: readonly string[]): LineageFn {
  const omitted = names.map((name, at) => `${JSON.stringify(name)}: omitted${at}`)
  const body = `if (Object.prototype.toString.call(row) !== '[object Object]') return row
    const { ${omitted.join(', ')}, ...rest } = row
    return rest`
  return user(generateFunction(['row'], body, 'withoutColumns'))
}

/** The implicit columns that are not among the declared ones. */
async function undeclaredColumns(
  dataset: Dataset,
  declared: readonly string[],
  { signal }: Probe['options'],
): Promise<string[]> {
  if (hasUnlistedSource(dataset.lineage)) await sketch(dataset, { signal })
  return implicitColumns(dataset.lineage).filter(name => !declared.includes(name))
}

/** @throws PLAN_INVALID */
function checkSchemaOptions(operator: string, { columns, types, nested }: SchemaOptions): void {
  if (columns !== undefined && types !== undefined)
    throw invalid(`${operator}(): columns declares all columns, and types some of them: pass only one`)
  if (nested !== undefined && typeof nested !== 'boolean')
    throw invalid(`${operator}(): nested is true or false, not ${JSON.stringify(nested)}`)
  const given = columns ?? types ?? {}
  if (!isRecord(given))
    throw invalid(`${operator}(): types are given by column, as in { id: 'BIGINT', day: 'DATE' }`)
  for (const [column, type] of Object.entries(given)) parseDeclaredType(column, type)
}

/** The types on which all sources agree. A source without a schema agrees with none. */
async function sourceTypes(
  { typeSources = new Set(), environment }: Dataset,
  declared: ColumnTypes,
  options: Probe['options'],
): Promise<Map<string, DataType>> {
  const schemas: TypedColumn[][] = []
  for (const source of typeSources) if (source !== undefined) schemas.push(await source(options))
  const all = agreedTypes(schemas)
  const known = [...typeSources].includes(undefined) ? new Map<string, DataType>() : all
  const lost = schemas
    .flat()
    .filter(({ name, type }) => !known.has(name) && !Object.hasOwn(declared, name) && isDeclarable(type))
    .map(({ name, type }) => [name, declaredName(type)] as const)
    .filter(([, typeName]) => !INFERRED_NAMES.has(typeName))
  for (const [name, type] of new Map(lost))
    environment.onWarning(
      `union(): column "${name}" is ${type} in only some of the RDDs, so its type is inferred from the values: ` +
        `declare it, as in { types: { ${name}: '${type}' } }`,
    )
  return known
}

/** The writable type of each column, unless the schemas that have it differ. */
function agreedTypes(schemas: readonly TypedColumn[][]): Map<string, DataType> {
  const agreed = new Map<string, DataType>()
  for (const [name, columns] of Map.groupBy(schemas.flat(), column => column.name)) {
    const types = columns.map(({ type }) => withWiderItems(type))
    const first = types[0]!
    const common = types.every(type => isSameType(first, type)) ? first : commonNumber(types)
    if (common !== undefined && isDeclarable(common)) agreed.set(name, common)
  }
  return agreed
}

/** The type with the digits and places of all these numbers. The writer refuses a value that needs more than 38 digits. */
function commonNumber(types: readonly DataType[]): DataType | undefined {
  const integers = types.filter(type => type.kind === 'integer')
  if (integers.length === types.length)
    return integers.every(({ isSigned }) => isSigned)
      ? integers.toSorted((a, b) => b.bits - a.bits)[0]
      : undefined
  if (types.every(type => type.kind === 'float' || (type.kind === 'integer' && type.bits <= 32)))
    return DOUBLE
  const exact = types.filter(type => type.kind === 'decimal' || type.kind === 'integer')
  if (exact.length < types.length) return undefined
  const scale = maxOf(exact.map(scaleOf))
  return decimalType(Math.min(maxOf(exact.map(wholeDigitsOf)) + scale, DECIMAL_DIGITS_MAX), scale)
}

/** The writer has no unsigned integers. Inference finds a number type for a column of them, but makes JSON of a list. */
function withWiderItems(type: DataType): DataType {
  if (type.kind !== 'list') return type
  const { item } = type
  const wider = item.kind === 'integer' && !item.isSigned ? WIDER_TYPES[item.bits] : undefined
  return { ...type, item: wider ?? withWiderItems(item) }
}

/** The types that Parquet files have in common. Unreadable ones are left to the job, which reports or skips them. */
export async function typesOfFiles(
  files: readonly StoredFile[],
  resolver: FileResolver,
  { signal }: AbortOptions,
): Promise<TypedColumn[]> {
  const step = Math.ceil(files.length / FOOTERS.max)
  const inputs = files
    .filter((_, at) => at % step === 0)
    .map(file => requesterInput(file, resolver, { signal }))
  const schemas: TypedColumn[][] = []
  while (inputs.length > 0) {
    const some = inputs.splice(0, FOOTERS.atOnce).map(input => fileTypes(input).catch(skipDamaged))
    schemas.push(...(await Promise.all(some)))
    signal?.throwIfAborted()
  }
  // Only FLOAT would round the values of a file that was left out, instead of refusing them.
  const mayRound = (type: DataType): boolean =>
    step > 1 && containsType(type, part => isSameType(part, FLOAT))
  return Array.from(agreedTypes(schemas), ([name, type]) => ({ name, type })).filter(
    ({ type }) => !mayRound(type),
  )
}

/** A passing failure of the mesh must not change the types. */
function skipDamaged(error: unknown): TypedColumn[] {
  if (error instanceof ShoalError && !hasCode(error, 'NOT_FOUND')) throw error
  return []
}

/** The types of the files that a save appends to. */
export async function firstFileTypes(
  { environment: { files } }: Dataset,
  directory: string,
  options: AbortOptions,
): Promise<TypedColumn[]> {
  const found = await files.resolveFiles([escapeGlob(directory)], options).catch((error: unknown) => {
    if (!hasCode(error, 'NOT_FOUND')) throw error
    return []
  })
  return await typesOfFiles(found.slice(0, 1), files, options)
}
