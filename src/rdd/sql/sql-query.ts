import { randomUUID } from 'node:crypto'
import { encodeRows } from '../codec/index.ts'
import { duckdbVersion, loadLibrary } from '../duckdb/library.ts'
import { boundValue } from '../duckdb/parameters.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { FreezeEnvironment } from '../lineage/freeze.ts'
import type { Lineage } from '../lineage/lineage.ts'
import type { Column, QuerySettings } from '../plan/fragment.ts'
import { NamedTables, type TableNames, type TableSource } from './named-tables.ts'
import { withBound, type BoundQuery, type QuerySpec } from './query-run.ts'
import { resultOf } from './rules/inner-queries.ts'
import { savedAs, SQL_TYPES, type SavedFormat } from './saved-formats.ts'
import { checkColumns, checkOptions, rowOptionsOf, type QueryOptions } from './sql-options.ts'
import type { Exchange } from './steps/relation.ts'
import { StepRunner, type Occasion } from './steps/step-runner.ts'
import { allOf, fragmentOf, type SqlStep, type Step } from './steps/step.ts'
import { TUNING } from './steps/tuning.ts'
import { unlessUnproven } from './syntax/unproven.ts'
import type { ParquetType } from '../engine/formats/parquet-bytes.ts'

type Planned = Awaited<ReturnType<BoundQuery['plan']>>
type Result = { relation: Exchange; steps: SqlStep[] }

/** One query over its life: it is planned once, by the first action that runs it, and later ones go on from its last step. */
export class SqlQuery implements TableSource {
  readonly #spec: QuerySpec
  readonly #options: QueryOptions
  #columns: Column[] | undefined
  #planned: Planned | undefined
  #result: Result | undefined

  /** @throws SQL_INVALID for options that make no sense; PACKAGE_MISSING without DuckDB */
  constructor(
    text: string,
    options: QueryOptions,
    names: TableNames,
    context: Pick<QuerySpec, 'environment' | 'workers'>,
  ) {
    if (typeof text !== 'string')
      throw sqlInvalid(`sql() takes the text of a query, as in sql('select $1', { values: [1] })`)
    checkOptions(options)
    const library = loadLibrary()
    const { values = [], timeZone = 'UTC' } = options
    const entries = Object.entries(values).map(
      ([key, value]) => [Array.isArray(values) ? String(Number(key) + 1) : folded(key), value] as const,
    )
    for (const [name, value] of entries) boundValue(library, name, value)
    const tuning = { ...TUNING, ...options.tuning }
    const settings = {
      ...plainSettings(),
      values: encodeRows(entries),
      timeZone,
      nonce: tuning.reuse ? '' : randomUUID(),
    }
    this.#spec = {
      ...context,
      text,
      parameters: new Map(entries),
      settings,
      tuning,
      tables: new NamedTables(names),
    }
    this.#options = options
  }

  async columns(occasion: Occasion): Promise<Column[]> {
    return this.#columns ?? (await this.#bound(occasion, async ({ columns }) => columns))
  }

  async steps(occasion: Occasion): Promise<SqlStep[]> {
    const { before, last } = await this.#plan(occasion)
    return [...before, { how: last.how, what: last.what, parts: last.parts }]
  }

  /** Its elements are the rows. @param rowsMax Others than so many of the first may be left out. */
  async rows(occasion: Occasion, rowsMax?: number): Promise<Lineage> {
    const { last } =
      rowsMax === undefined
        ? await this.#plan(occasion)
        : (this.#planned ?? (await this.#bound(occasion, query => query.plan(rowsMax))))
    return fragmentOf(last, { kind: 'rows', options: rowOptionsOf(this.#options) }, this.#spec.settings)
  }

  /** Its elements are the numbers of rows, as `{ rows }`. */
  async counts(occasion: Occasion): Promise<Lineage> {
    const { last } = await this.#plan(occasion)
    const counting = {
      ...last,
      sql: `SELECT count(*) FROM (${last.sql})`,
      columns: [{ name: 'rows', type: 'BIGINT' }],
    }
    return fragmentOf(counting, { kind: 'rows', options: { integers: 'number' } }, this.#spec.settings)
  }

  /** The elements of each partition are the bytes of a file. @param isSingle One task writes all rows. */
  async files(saved: SavedFormat, isSingle: boolean, occasion: Occasion): Promise<Lineage> {
    let { last } = await this.#plan(occasion)
    if (isSingle && last.parts > 1) last = reading((await this.relation(occasion)).relation, 'one file')
    const { step, options } = savedAs(last, saved)
    return fragmentOf(step, { kind: 'file', options }, this.#spec.settings)
  }

  async relation(occasion: Occasion): Promise<Result> {
    if (this.#result !== undefined) return this.#result
    const { before, last } = await this.#plan(occasion)
    const { environment, settings, tuning } = this.#spec
    // What runs whole may draw random numbers.
    const runner = new StepRunner(
      environment,
      last.how === 'whole' ? { ...settings, nonce: randomUUID() } : settings,
      occasion,
    )
    const relation = await unlessUnproven(
      () => resultOf(last, { runner, tuning }),
      reason => Promise.reject(sqlInvalid(`${reason}: cast them to another type`)),
    )
    const result = { relation, steps: [...before, ...runner.told] }
    return occasion.runsJobs ? (this.#result ??= result) : result
  }

  /** Of two actions that plan at the same time, both go on with what the first has made. */
  async #plan(occasion: Occasion): Promise<Planned> {
    const planned = this.#planned ?? (await this.#bound(occasion, query => query.plan()))
    return occasion.runsJobs ? (this.#planned ??= planned) : planned
  }

  #bound<T>(occasion: Occasion, use: (query: BoundQuery) => Promise<T>): Promise<T> {
    return withBound(this.#spec, occasion, query => {
      checkColumns(query.columns, this.#options)
      this.#columns = query.columns
      return use(query)
    })
  }
}

/** A dataset as a table. @param lineage Each of its partitions is the bytes of a Parquet file with these columns. */
export function datasetSource(
  lineage: Lineage,
  types: Readonly<Record<string, ParquetType>>,
  partitions: number,
  environment: FreezeEnvironment,
): TableSource {
  const columns = Object.entries(types).map(([name, type]) => ({ name, type: SQL_TYPES[type] }))
  const filled = Array.from({ length: partitions }, (_, partition) => partition)
  const files: Exchange = {
    kind: 'exchange',
    columns,
    lineage,
    cut: { by: 'part' },
    filled,
    rows: 0,
    bytes: 0,
  }
  const buckets = partitions === 0 ? [[]] : filled.map(partition => [partition])
  const step: Step = {
    ...reading(files, 'the rows of a dataset'),
    how: 'in place',
    parts: buckets.length,
    inputs: [{ name: ROWS, columns, relation: files, buckets }],
  }
  return {
    columns: async () => columns,
    async relation(occasion) {
      const runner = new StepRunner(environment, plainSettings(), occasion)
      return { relation: await resultOf(step, { runner, tuning: TUNING }), steps: runner.told }
    },
  }
}

const ROWS = '__rows'

function reading(relation: Exchange, what: string): Step {
  const { columns } = relation
  return {
    how: 'merge',
    what,
    parts: 1,
    sql: `FROM ${ROWS}`,
    columns,
    inputs: [allOf({ name: ROWS, columns }, relation)],
  }
}

function plainSettings(): QuerySettings {
  return { values: encodeRows([]), timeZone: 'UTC', version: duckdbVersion() ?? '', nonce: '' }
}
