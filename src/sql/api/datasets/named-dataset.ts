import { isDeepStrictEqual } from 'node:util'
import { ShoalError } from '../../../base/errors.ts'
import { Lazy } from '../../../rdd/dataset/lazy.ts'
import { isLossOfCopy, isRepeatable } from '../../../rdd/dataset/caching/pinned-copy.ts'
import { areJobsRefused, jobRefused } from '../../../rdd/dataset/without-jobs.ts'
import { runsUserCode } from '../../../rdd/lineage/user-code.ts'
import { insideOf, type RDD } from '../../../rdd/dataset/rdd.ts'
import type { SchemaOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import { NamedResult } from '../named-result.ts'
import type { PendingDatasets } from './pending-datasets.ts'
import type { ActionContext, ComputedSource, DatasetShape } from '../query-engine.ts'
import { givenType } from './schema-merging.ts'
import type { Restartable } from '../../planner/steps/step-runner.ts'
import { freeUnreachableResults, type Pinning } from '../stored-results.ts'
import { hasNoRows, noColumns, typedRows, typedSource, warnOfJson, type Naming } from './typed-source.ts'
import { withAmbiguities } from './ambiguous-columns.ts'
import { implicitColumns } from '../../../rdd/lineage/implicit-columns.ts'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import type { ColumnOrigins } from '../../duckdb/values/file-values.ts'
import { canReadAsText, datasetOrigins, datasetWithText } from './dataset-origins.ts'

/** A dataset of objects, with the options of `saveAsParquet` that decide the types of its columns. */
export interface TypedRows extends SchemaOptions {
  /** The rows of the table. */
  rows: RDD<object>
}

type Options = ActionContext['options']

interface Encoded {
  shape: DatasetShape
  /** Undefined without columns. */
  source: ComputedSource | undefined
  /** The JSON columns that the user has yet to be warned of. */
  unreported: string[]
  /** Set if the rows have no replicas until `source` is stored. `reader` is the action that has pinned them. */
  pinning: (Pinning & { reader: Restartable | undefined }) | undefined
}

interface EncodedRows {
  /** @param mayPin The action starts over if a pinned copy is lost. */
  get(options: Options, mayPin: boolean): Promise<Encoded>
}

/**
 * An RDD of objects that queries read by name. It is computed once. Its first action may read a pinned copy of the rows,
 * which gets replicas only when another action needs them.
 */
export class NamedDataset extends NamedResult {
  readonly #encoded: EncodedRows

  /** @param isShared Several queries may read it, so all its columns are stored. */
  constructor(
    name: string,
    content: TypedRows,
    isRegistered: boolean,
    isShared: boolean,
    pending: PendingDatasets,
  ) {
    const naming = { operator: 'sql', subject: `table ${name}` }
    const { environment } = insideOf(content.rows)
    const encoded = lazilyEncoded(naming, content, isShared, pending)
    const get = async (options: Options): Promise<ComputedSource> => {
      const { source, unreported } = await encoded.get(
        options,
        options.restartable?.tables.has(this) === true,
      )
      if (source === undefined) throw noColumns(naming)
      warnOfJson(naming, { environment }, unreported.splice(0))
      return source
    }
    super({ source: { get }, release: freeUnreachableResults }, isRegistered)
    this.#encoded = encoded
  }

  async shape(options: Options): Promise<DatasetShape> {
    return (await this.#encoded.get(options, false)).shape
  }
}

/** Made outside of the constructor, whose scope would keep the RDD and the stored results that it reads alive. */
function lazilyEncoded(
  naming: Naming,
  content: TypedRows,
  isShared: boolean,
  pending: PendingDatasets,
): EncodedRows {
  const dataset = insideOf(content.rows)
  const beforeComputing = pending.add(dataset.lineage)
  const compute = async ({ mayPin, ...options }: Options & { mayPin: boolean }): Promise<Encoded> => {
    beforeComputing(options.labels)
    const { signal, restartable } = options
    const pins =
      mayPin &&
      runsUserCode(dataset.lineage) &&
      (await dataset.environment.pinsRows({ signal })) &&
      (await isRepeatable(dataset, options))
    if (pins && restartable) restartable.hasPinned = true
    return await encode(
      naming,
      dataset,
      content,
      isShared ? { ...options, mayUse: undefined } : options,
      pins ? { reader: restartable } : undefined,
    )
  }
  const first = new Lazy(compute)
  const replicated = new Lazy(async (options: Options) => {
    const encoded = await first.get({ ...options, mayPin: false })
    try {
      if (encoded.pinning) await encoded.source?.store({ runsJobs: true, options })
      return encoded
    } catch (error) {
      if (!isLossOfCopy(error)) throw error
    }
    const { checksums, reader } = encoded.pinning ?? {}
    if (checksums === undefined || reader?.hasFailed === true)
      return await compute({ ...options, mayPin: false })
    // The caller has an answer from the lost rows. A second pinned copy has the checksums to compare.
    const again = await compute({ ...options, mayPin: true })
    await again.source?.store({ runsJobs: true, options })
    if (!isDeepStrictEqual(again.pinning?.checksums, checksums)) throw otherRows(naming)
    return again
  })
  return eitherOf(first, replicated)
}

function otherRows({ subject }: Naming): ShoalError {
  return new ShoalError(
    'TASK_NONDETERMINISTIC',
    {},
    `the rows of ${subject} were lost with a peer after the query's first action, and its functions now give other rows. ` +
      'To keep the rows for several actions, register the RDD with registerTable()',
  )
}

/** Its scope has only these two, which release the RDD once the rows have replicas. */
function eitherOf(
  first: Lazy<Encoded, Options & { mayPin: boolean }>,
  replicated: Lazy<Encoded, Options>,
): EncodedRows {
  return {
    async get(options, mayPin) {
      if (areJobsRefused()) {
        // Even planning the first job could read the program's data, or run its code.
        const computed = replicated.value ?? first.value
        if (computed === undefined) throw jobRefused()
        return computed
      }
      const encoded = mayPin ? await first.get({ ...options, mayPin }) : undefined
      return encoded?.pinning ? encoded : await replicated.get(options)
    },
  }
}

/** The tasks that compute the rows encode them as Parquet, which all later steps and queries reuse. */
async function encode(
  naming: Naming,
  dataset: Dataset,
  schema: SchemaOptions,
  options: Options,
  pinning?: Encoded['pinning'],
): Promise<Encoded> {
  using rows = await typedRows(naming, dataset, schema, options, pinning)
  const { asJson, onlyNull, isInferred } = rows
  const hasColumns = Object.keys(rows.types).length > 0
  const isUnknown = (rows.isPartial || !hasColumns) && (await hasNoRows(rows, options))
  const source = isUnknown && !hasColumns ? undefined : await typedSource(naming, rows, options, pinning)
  // The stored result takes over from the cache, whether or not a query goes on to run.
  if (rows.isCached && !pinning) await source?.relation({ runsJobs: true, options })
  const implicit = isInferred ? implicitColumns(dataset.lineage) : []
  const given = ((await source?.columns()) ?? []).map(column => ({
    name: column.name,
    type: givenType(rows, column),
    isField: true,
    ...(implicit.includes(column.name) && { isImplicit: true }),
  }))
  const columns = await withAmbiguities(dataset, rows, given, options)
  const isCsvReader = canReadAsText(dataset.lineage)
  const origins = datasetOrigins(dataset, columns, schema)
  return {
    shape: { columns, asJson, onlyNull, isUnknown, isCsvReader },
    source: source && {
      ...withColumns(source, columns, origins),
      ...(isCsvReader && textReader(naming, dataset, schema)),
    },
    unreported: [...rows.mixed],
    pinning,
  }
}

function textReader(
  naming: Naming,
  dataset: Dataset,
  schema: SchemaOptions,
): Pick<ComputedSource, 'withText'> {
  return {
    async withText(texts, { options }) {
      const { source } = await encode(naming, datasetWithText(dataset, texts), schema, options)
      if (source === undefined) throw noColumns(naming)
      return source
    },
  }
}

function withColumns(
  source: ComputedSource,
  columns: DatasetShape['columns'],
  origins: ColumnOrigins,
): ComputedSource {
  return {
    columns: async () => columns,
    origins: async () => origins,
    relation: action => source.relation(action),
    store: action => source.store(action),
  }
}
