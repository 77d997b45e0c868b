import type { ShoalError } from '../../../base/errors.ts'
import type { ColumnTypes } from '../../../rows/types/declared-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { SchemaOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import { reasonForJson } from '../../../rdd/io/formats/schema/json-fallback.ts'
import { isNestedKind, isOpen, type ColumnKind } from '../../../rdd/io/formats/schema/column-kinds.ts'
import { inferredTypes, type RowSchema } from '../../../rdd/io/formats/schema/row-schema.ts'
import {
  hasTemporalColumns,
  typeNamed,
  withStoredText,
} from '../../../rdd/io/formats/schema/temporal-columns.ts'
import { Lazy } from '../../../rdd/dataset/lazy.ts'
import { deferred, steps } from '../../../rdd/lineage/builders.ts'
import { freeze } from '../../../rdd/lineage/freeze.ts'
import { builtin, type Lineage } from '../../../rdd/lineage/lineage.ts'
import { runsUserCode } from '../../../rdd/lineage/user-code.ts'
import type { DatasetSource, ActionContext } from '../query-engine.ts'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import { withRowTypes } from '../../../rdd/dataset/columns/row-types.ts'
import {
  inferColumns,
  warnOfAbsent,
  type InferredRows,
  type Pin,
} from '../../../rdd/dataset/columns/inferred-columns.ts'
import { TUNING } from '../../planner/steps/tuning.ts'
import { pinResult, storeResult, type Pinning } from '../stored-results.ts'
import { isEmpty } from '../../../rdd/dataset/actions/element-actions.ts'

/** Datasets of objects on their way into a query or a table. */

export interface Naming {
  operator: string
  /** The dataset, for messages. */
  subject: string
}

/** A dataset with the types of all its columns. */
export interface TypedRows extends Omit<InferredRows, 'seen'> {
  types: ColumnTypes
  /** The user has not given `columns`. */
  isInferred: boolean
  /** The columns of arrays or objects that became JSON text, although the user did not ask for it. */
  asJson: string[]
  /** Those of them that have values of several shapes, and that the destination does not store or parse as they are. */
  mixed: string[]
  /** The columns that are text for lack of a value. */
  onlyNull: string[]
  /** The inferred columns that lack a value at some depth. */
  open?: ReadonlyMap<string, ColumnKind>
  /** The only known columns are those of the option `types`. */
  isPartial?: boolean
  /** The number of rows, if inference has counted them. */
  count?: number | undefined
  /** The encoded size of each column, if inference has measured it. */
  columnBytes?: ReadonlyMap<string, number> | undefined
  /** False if inference has seen all rows, and has encoded their Dates in milliseconds. @default true */
  hasMicroseconds?: boolean
  markedTexts?: RowSchema['markedTexts']
}

/** Finds the types that are not declared, which may run jobs. @param pinning Rows that it computes get a pinned copy. */
export async function typedRows(
  { operator }: Naming,
  given: Dataset,
  schema: SchemaOptions,
  { destination, storedColumns, storesAsIs = () => operator !== 'sql', ...options }: ActionContext['options'],
  pinning?: Pinning,
): Promise<TypedRows> {
  const { columns, types: declared, nested } = schema
  const { dataset, inference: asked } = await withRowTypes(given, operator, {
    ...options,
    ...(columns && { columns }),
    ...(declared && { types: declared }),
    ...(nested !== undefined && { nested }),
  })
  const inference = nested === undefined ? { ...asked, nested: true, fallsBackToJson: true } : asked
  const typing = { operator, inference, columns }
  const sound =
    destination &&
    (await (await import('../query-engine.ts')).soundRows(dataset, destination, typing, options))
  if (columns !== undefined)
    return {
      dataset: sound?.dataset ?? dataset,
      types: columns,
      asJson: [],
      mixed: [],
      onlyNull: [],
      isInferred: false,
      isCached: sound !== undefined,
      [Symbol.dispose]: () => sound?.[Symbol.dispose](),
    }
  // Compression pays only for rows that are sent to replicas.
  const inferring = {
    format: 'parquet',
    inference,
    ...(pinning && { encoding: { codec: 'UNCOMPRESSED' } as const }),
  } as const
  const pin: Pin | undefined = pinning && ((rows, summaries) => pinResult(pinning, rows, options, summaries))
  const { seen: found, ...rows } =
    sound ?? (await inferColumns(dataset, operator, inferring, { ...options, pin }))
  using stack = new DisposableStack()
  stack.use(rows)
  const inferred = found.columns.filter(
    ([name]) => nested === undefined && !Object.hasOwn(inference.types, name),
  )
  const containers = inferred.filter(([, kind]) => kind === 'object' || isNestedKind(kind))
  const stored = ((containers.length > 0 || hasTemporalColumns(found)) && (await storedColumns?.())) || []
  stack.move()
  const json = new Map(
    containers.map(([name, kind]) => [name, reasonForJson(kind, typeNamed(stored, name), storesAsIs(name))]),
  )
  const fitted = found.columns.map(([name, kind]): [string, ColumnKind] => [
    name,
    json.get(name) ? 'object' : kind,
  ])
  const seen = withStoredText(
    { ...found, columns: fitted },
    stored,
    inference.types,
    dataset.environment.onWarning,
  )
  if (sound !== undefined) warnOfAbsent(dataset, operator, inferring, seen)
  const types = inferredTypes(seen, sound?.types ?? inference.types)
  const isJson = (name: string): boolean => types[name] === 'JSON' && !Object.hasOwn(inference.types, name)
  const asJson = nested === undefined ? Object.keys(types).filter(isJson) : []
  const mixed = asJson.filter(name => json.get(name) === 'mixed')
  const isPartial = seen.columns.length === 0 && given.typeSources === undefined
  const open = new Map(
    seen.columns.filter(([name, kind]) => isOpen(kind) && !Object.hasOwn(inference.types, name)),
  )
  const onlyNull = [...open.keys()].filter(name => open.get(name) === null)
  const { rows: count, columnBytes } = seen
  const hasMicroseconds = !rows.isCached || seen.hasMicroseconds === true
  const measured = { count, columnBytes, hasMicroseconds, markedTexts: seen.markedTexts }
  return { ...rows, ...measured, types, asJson, mixed, onlyNull, open, isPartial, isInferred: true }
}

/** Runs a job, with the options of the action that needs the types. */
export function hasNoRows({ dataset }: TypedRows, options: ActionContext['options']): Promise<boolean> {
  const { signal, labels, taskTimeoutMs } = options
  return isEmpty(dataset, { ...labels, signal, ...(taskTimeoutMs !== undefined && { taskTimeoutMs }) })
}

/** @param columns Its `mixed` ones. */
export function warnOfJson(
  { subject }: Naming,
  { environment }: Pick<Dataset, 'environment'>,
  columns: readonly string[],
): void {
  if (columns.length === 0) return
  environment.onWarning(
    `${subject} has arrays or objects in ${columns.map(name => `"${name}"`).join(', ')} that no one list or struct holds, so ` +
      `SQL gets them as JSON text: give them one shape, or declare that with types: { ${columns[0]}: 'JSON' }`,
  )
}

export function noColumns({ subject }: Pick<Naming, 'subject'>): ShoalError {
  return sqlInvalid(
    `${subject} has no columns: its rows must be objects, which map(([id, name]) => ({ id, name })) makes of arrays. If there are no rows, name the columns with { rows, columns: { id: 'BIGINT' } } or toDF({ columns })`,
  )
}

/**
 * Wraps typed rows as a table. The tasks that compute them encode them as Parquet.
 * @param pinning Rows that may change get a pinned copy, instead of replicas.
 */
export async function typedSource(
  { operator, subject }: Naming,
  {
    dataset,
    types,
    isInferred,
    isCached,
    count = 0,
    columnBytes = new Map(),
    hasMicroseconds = true,
  }: TypedRows,
  {
    mayUse = () => true,
    destination: _destination,
    storedColumns: _stored,
    storesAsIs: _asIs,
    ...options
  }: ActionContext['options'],
  pinning?: Pinning,
): Promise<DatasetSource> {
  const names = Object.keys(types)
  if (names.length === 0) throw noColumns({ subject })
  if (new Set(names.map(folded)).size < names.length)
    throw sqlInvalid(`${subject} has columns whose names differ only in case, which SQL cannot tell apart`)
  // A query is divided by the size of all columns. That is known only if they are measured, and stored as written.
  const mayOmit = count > TUNING.mergeRows && options.labels?.optimize !== false
  const omitted = new Map(mayOmit ? [...columnBytes].filter(([name]) => !mayUse(name)) : [])
  if (omitted.size === names.length) omitted.delete(names[0]!)
  const columns = Object.fromEntries(Object.entries(types).filter(([name]) => !omitted.has(name)))
  const fn = builtin(
    'parquetBytes',
    [],
    [{ columns, isInferred, hasMicroseconds, codec: 'UNCOMPRESSED' }, operator],
  )
  const { environment } = dataset
  const { nodes } = await freeze(dataset.lineage, { kind: 'collect' }, environment, options)
  // User functions and upstream queries may be nondeterministic.
  const mayChange = runsUserCode(dataset.lineage) || nodes.some(({ op }) => op === 'fragment')
  const { datasetSource } = await import('../query-engine.ts')
  const files = steps(dataset.lineage, 'sql', [{ op: 'stream', fn }])
  const isEncoded = pinning !== undefined && isCached && columnBytes.size > 0
  return datasetSource(
    pinning && mayChange ? pinnedWhenRead(pinning, { lineage: files, environment }) : files,
    types,
    nodes.at(-1)!.partitions,
    {
      environment,
      store: storeResult.bind(undefined, environment),
      mayChange: mayChange && !pinning,
      count,
      omitted,
      encodedBytes: isEncoded ? columnBytes.values().reduce((sum, bytes) => sum + bytes, 0) : undefined,
    },
  )
}

function pinnedWhenRead(pinning: Pinning, dataset: Dataset): Lineage {
  const copy = new Lazy((options: ActionContext['options']) => pinResult(pinning, dataset, options))
  return deferred([], 'sql', async ({ runsJobs, options }) =>
    runsJobs ? await copy.get(options) : dataset.lineage,
  )
}
