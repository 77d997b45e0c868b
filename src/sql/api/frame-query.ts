import { hasCode, type ShoalError } from '../../base/errors.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import { containsKind, DOUBLE, transformType, VARCHAR } from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import type { TableFiles, VectorFiles } from '../delta/write/table-layout.ts'
import { Database } from '../duckdb/database.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded, identifier } from '../duckdb/sql-text.ts'
import { valueTypeOf } from '../duckdb/sql-types.ts'
import { compile, type CompiledFrame, type ResolvedSource } from '../frame/compiler/compile.ts'
import { sourceOf, sourcesOf } from '../frame/compiler/step-graph.ts'
import { tooManySteps } from '../frame/tree/print.ts'
import { shapeOf, type Shape } from '../frame/tree/shape.ts'
import { stepError, type FrameSource, type FrameStep } from '../frame/compiler/step.ts'
import { withoutLine } from '../parser/text/source-text.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { TableColumn, TableSource } from '../sources/table-source.ts'
import { withFrameColumns } from '../query/frame-columns.ts'
import { Pins } from '../query/pins.ts'
import type { BoundQuery } from '../query/query-run.ts'
import type { SavedFormat } from '../query/saving/saved-formats.ts'
import type { QueryOptions } from '../query/sql-options.ts'
import { SqlQuery, type QueryContext } from '../query/sql-query.ts'
import type { UdfDefinition } from '../udf/definition.ts'
import { isVolatileUdf } from '../udf/query-functions.ts'
import { NO_ORIGINS, type ColumnOrigins } from '../duckdb/values/file-values.ts'
import type { TextSources } from '../sources/text-sources.ts'

/** The query behind a source of a DataFrame, and its kept rows if the source comes from `cache()`. */
export interface Origin {
  query(options: ActionContext['options']): Promise<SqlQuery>
  /** Keeps the query, and any result that it has stored, for as long as the source is reachable. */
  hold(): void
  cached: (TableSource & { release(): void }) | undefined
}

/** The errors of a query that is too deep for DuckDB, or too long for the parser. Their own advice is for SQL. */
const TOO_LARGE = /^Max expression depth limit|^memory exhausted|^a query has \d+ characters at most/

interface FrameSpec {
  context: QueryContext
  options: QueryOptions
  keepsOrder: boolean
  /** Other queries read a stored copy of its rows, even if it seems deterministic. */
  isAlwaysStored?: boolean
  origins: WeakMap<FrameSource, Origin>
}

interface Source extends ResolvedSource {
  table: TableSource
  /** Its schema if its table had these columns. */
  schemaWith(columns: TableColumn[]): ResolvedSource
}

interface Resolved extends FrameSpec {
  sources: ReadonlyMap<FrameSource, Source>
  hasPlainUnions?: boolean
  names: ReadonlyMap<string, TableSource>
  isZoned: boolean
  isVolatile: (udf: UdfDefinition) => boolean
}

/** Resolves the sources of a DataFrame, and compiles its query. A source's own query remembers the versions it found. */
export async function frameQuery(step: FrameStep, spec: FrameSpec, action: ActionContext): Promise<SqlQuery> {
  const used = sourcesOf(step)
  const queries = await Promise.all(used.map(source => spec.origins.get(source)!.query(action.options)))
  const options = { ...sharedOptions(queries), ...spec.options }
  const sources = new Map<FrameSource, Source>()
  const names = new Map<string, TableSource>()
  await using database = await Database.open(action.options)
  const resolve = async (source: FrameSource, at: number): Promise<void> => {
    const table: TableSource =
      spec.origins.get(source)!.cached ?? (await queries[at]!.inlined(database, action))
    // The number tells versions of a table apart.
    const name = `${source.name}#${at + 1}`
    names.set(folded(name), table)
    const schemaWith = schemaOf.bind(undefined, name, queries[at]!)
    sources.set(source, { ...schemaWith(await table.columns(action)), name: source.name, table, schemaWith })
  }
  await Promise.all(used.map(resolve))
  // The program may have called cache() or unpersist() meanwhile.
  if (sourcesOf(step).some(source => !sources.has(source))) return await frameQuery(step, spec, action)
  const isZoned = queries.some(query => query.isZoned)
  const volatilities = new Map<UdfDefinition, boolean>()
  const isVolatile = (udf: UdfDefinition): boolean =>
    volatilities.getOrInsertComputed(udf, () => isVolatileUdf(udf, spec.context.environment))
  return new FrameQuery(step, { ...spec, options, sources, names, isZoned, isVolatile })
}

/** Whether every query that computes a step provably gets the same rows. Each query reads the clock anew. */
export async function isRepeatable(
  step: FrameStep,
  spec: FrameSpec,
  action: ActionContext,
): Promise<boolean> {
  const pins = new Pins()
  const query = await frameQuery(step, { ...spec, context: { ...spec.context, pins } }, action)
  const isDeterministic = await query.inspect(action, bound => bound.isDeterministic())
  const read = await Promise.all(
    sourcesOf(step).map(source => spec.origins.get(source)!.query(action.options)),
  )
  // A udf that seems deterministic may still call a package that is not, or capture other values later.
  const callsUdf = [query, ...read].some(each => each.spec.settings.functions !== undefined && !each.isStored)
  return isDeterministic && pins.clocks.size === 0 && !callsUdf
}

function sharedOptions(queries: readonly SqlQuery[]): QueryOptions {
  const [zone, other] = new Set(queries.map(({ isZoned, timeZone }) => (isZoned ? timeZone : 'UTC')))
  if (other !== undefined)
    throw sqlInvalid(`DataFrames in ${zone} and ${other} cannot be combined: give their sources one timeZone`)
  let shared: QueryOptions = {}
  for (const { timeZone, meshOnly, tuning, integers } of queries.map(({ options }) => options))
    shared = {
      ...shared,
      ...(timeZone !== undefined && { timeZone }),
      ...(meshOnly === true && { meshOnly }),
      // 'number' converts the columns of its own source. 'bigint' allows divisions in the functions that follow.
      ...(integers === 'bigint' && { integers }),
      tuning: { ...shared.tuning, ...tuning },
    }
  return shared
}

/** Converts the columns of a query as its options convert its rows, so that both have one TypeScript type. */
function schemaOf(name: string, query: SqlQuery, columns: TableColumn[]): ResolvedSource {
  const from = identifier(name)
  if (query instanceof FrameQuery)
    return { from, columns: query.compiled.columns, order: query.compiled.order }
  const converted = columns.map((column): { name: string; shape: Shape; cast: string[] } => {
    // Objects without any field are stored as JSON, which would arrive as text.
    const stored = transformType(column.type, part =>
      part.kind === 'json' && part.meaning === 'no-fields'
        ? { kind: 'map', key: VARCHAR, value: VARCHAR }
        : part,
    )
    const type = valueTypeOf(stored, query.options)
    const isWide = isSameType(type, DOUBLE) && !isSameType(type, column.type)
    const value = identifier(column.name)
    const cast = isSameType(type, column.type) || isWide ? [] : [`${value}::${sqlName(type)} AS ${value}`]
    return { name: column.name, shape: isWide ? 'wide' : shapeOf(type), cast }
  })
  const casts = converted.flatMap(({ cast }) => cast).join(', ')
  return { from: casts === '' ? from : `(SELECT * REPLACE (${casts}) FROM ${from})`, columns: converted }
}

/** The query of a DataFrame, whose errors name its steps. */
class FrameQuery extends SqlQuery {
  readonly compiled: CompiledFrame
  readonly #step: FrameStep
  readonly #resolved: Resolved
  #withPlainUnions: FrameQuery | undefined

  constructor(step: FrameStep, resolved: Resolved) {
    const compiled = compile(step, resolved)
    const { text, values, functions } = compiled
    super(text, { ...resolved.options, values, functions }, resolved.names, resolved.context)
    this.compiled = compiled
    this.#step = step
    this.#resolved = resolved
  }

  override async files(
    saved: SavedFormat | TableFiles | VectorFiles,
    isSingle: boolean,
    action: ActionContext,
  ): Promise<Lineage> {
    if (saved.format !== 'csv' && saved.format !== 'json') return await super.files(saved, isSingle, action)
    const files = await super.files({ ...saved, isFrame: true }, isSingle, action)
    if (saved.textOf !== undefined) return files
    for (const { name, type } of await this.columns(action)) {
      const isOmitted = saved.format === 'csv' && saved.columns?.includes(name) === false
      if (isOmitted || !containsKind(type, 'blob')) continue
      this.#resolved.context.environment.onWarning(
        `column "${name}" has bytes, which a DataFrame writes as \\x01\\xFF, and an RDD as base64: ` +
          `save df.rdd.map(row => row) for base64, or cast the column to VARCHAR to keep this text without a warning`,
      )
    }
    return files
  }

  /** A union converts files whose inferred types differ, as for `1.10` and `1.2.3`. As text they need no conversion. */
  protected override async readableOrigins(
    bound: ColumnOrigins,
    action: ActionContext,
  ): Promise<ColumnOrigins> {
    if (bound === NO_ORIGINS || this.#resolved.hasPlainUnions || this.#resolved.sources.size === 1)
      return bound
    this.#withPlainUnions ??= new FrameQuery(this.#step, { ...this.#resolved, hasPlainUnions: true })
    if (this.#withPlainUnions.text === this.text) return bound
    const plain = await this.#withPlainUnions.ownOrigins(action).catch((error: unknown) => {
      // A later step needs the converted type.
      if (hasCode(error, 'SQL_INVALID')) return bound
      throw error
    })
    // An operand would keep its type, which the union then converts.
    const isFixed: ColumnOrigins['isFixed'] = async (value, later) =>
      plain.isOperand?.(value) || (await plain.isFixed(value, later))
    return { values: plain.values, isFixed }
  }

  protected override async unbound(texts: TextSources, action: ActionContext): Promise<SqlQuery> {
    const sources = new Map(this.#resolved.sources)
    for (const [key, source] of sources) {
      const table = await texts.of(source.table, action)
      sources.set(key, { ...source, ...source.schemaWith(await table.columns(action)) })
    }
    return new FrameQuery(this.#step, { ...this.#resolved, sources })
  }

  protected override async bind<T>(
    action: ActionContext,
    use: (query: BoundQuery) => Promise<T>,
  ): Promise<T> {
    // Signed and unsigned integers of 32 bits combine to a BIGINT.
    const numbers = this.compiled.columns.filter(({ shape }) => shape === 'wide' || shape === 'integer')
    // Outside UTC, instants are TIMESTAMPTZ.
    const instants = this.compiled.columns.filter(({ shape }) => shape === 'instant' && !this.isZoned)
    const empty = this.compiled.columns.filter(({ shape }) => shape === 'empty')
    const given = await Promise.all(this.#resolved.names.values().map(table => table.columns(action)))
    const implicit = given.flat().filter(({ isImplicit }) => isImplicit)
    let isBound = false
    try {
      return await super.bind(action, query => {
        isBound = true
        const marked = withFrameColumns(query, { numbers, instants, empty, implicit })
        if (this.#resolved.isAlwaysStored) marked.isDeterministic = async () => false
        return use(marked)
      })
    } catch (error) {
      if (error instanceof Error && TOO_LARGE.test(error.message)) throw tooManySteps()
      throw isBound || !hasCode(error, 'SQL_INVALID') ? error : await this.#errorOfStep(error, action)
    }
  }

  /** Finds the first step that does not bind, by bisecting the chain of first inputs. */
  async #errorOfStep(error: ShoalError, action: ActionContext): Promise<ShoalError> {
    const queryOf = (step: FrameStep): FrameQuery =>
      new FrameQuery(step, { ...this.#resolved, keepsOrder: false })
    const chain = [this.#step]
    for (const step of chain) if (sourceOf(step) === undefined) chain.push(step.inputs[0]!)
    let failing = { at: 0, error }
    let valid = chain.length
    while (valid - failing.at > 1) {
      const at = Math.floor((failing.at + valid) / 2)
      const found = await queryOf(chain[at]!).#bindError(action)
      if (found === undefined) valid = at
      else failing = { at, error: found }
    }
    const step = chain[failing.at]!
    const second = step.cached === undefined ? step.inputs[1] : undefined
    // This throws if the fault is on the other side of a join or union.
    if (second !== undefined) await queryOf(second).columns(action)
    const reason = withoutLine(failing.error).split('\n')[0]!
    return stepError(step, reason.replaceAll(/\b__udf\w+/g, 'udf'))
  }

  async #bindError(action: ActionContext): Promise<ShoalError | undefined> {
    try {
      return await super.bind(action, async () => undefined)
    } catch (error) {
      if (hasCode(error, 'SQL_INVALID')) return error
      throw error
    }
  }
}
