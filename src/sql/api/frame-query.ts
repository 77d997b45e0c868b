import { hasCode, type ShoalError } from '../../base/errors.ts'
import type { ColumnTypes } from '../../rdd/io/formats/schema/column-types.ts'
import type { Column } from '../../rdd/plan/fragment.ts'
import { Database } from '../duckdb/database.ts'
import { loadLibrary } from '../duckdb/library.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded, identifier, literal, renamed } from '../duckdb/sql-text.ts'
import { valueTypeOf } from '../duckdb/sql-types.ts'
import { Bindings } from '../frame/compiler/bindings.ts'
import { compile, sourcesOf, type CompiledFrame, type ResolvedSource } from '../frame/compiler/compile.ts'
import { shapeOf } from '../frame/compiler/shape.ts'
import { stepError } from '../frame/compiler/step-error.ts'
import type { FrameStep } from '../frame/compiler/step.ts'
import type { FrameSource } from '../frame/frame-source.ts'
import { Binder } from '../parser/binder.ts'
import { withoutLine } from '../parser/source-text.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { Step } from '../planner/steps/step.ts'
import type { TableSource } from '../sources/table-source.ts'
import type { QueryOptions } from '../statements/select/sql-options.ts'
import { SqlQuery, type BoundQuery, type QueryContext } from '../statements/select/sql-query.ts'

type Options = ActionContext['options']

/** What a source stands for. */
export interface Origin {
  query: SqlQuery
  /** The rows of `cache()`. */
  cached?: TableSource | undefined
}

export interface FrameSpec {
  context: QueryContext
  options: QueryOptions
  /** For `cache()`. */
  keepsOrder: boolean
  originOf(source: FrameSource, options: Options): Promise<Origin>
}

interface Resolved extends FrameSpec {
  sources: ReadonlyMap<FrameSource, ResolvedSource>
  names: ReadonlyMap<string, TableSource>
}

/** Resolves the sources of a DataFrame, and compiles its query. A source's own query remembers the versions it found. */
export async function frameQuery(step: FrameStep, spec: FrameSpec, options: Options): Promise<FrameQuery> {
  const used = sourcesOf(step)
  const origins = await Promise.all(used.map(source => spec.originOf(source, options)))
  const shared = sharedOptions(origins.map(({ query }) => query))
  const action = { runsJobs: false, options }
  const sources = new Map<FrameSource, ResolvedSource>()
  const names = new Map<string, TableSource>()
  {
    await using database = await Database.open(loadLibrary(), { signal: options.signal })
    await database.set('TimeZone', shared.timeZone ?? 'UTC').catch((error: unknown) => {
      throw error instanceof DuckError ? sqlInvalid(error.reason) : error
    })
    const binder = new Binder(database)
    const resolve = async (source: FrameSource, at: number): Promise<void> => {
      const { query, cached } = origins[at]!
      const table = cached ?? (await query.inlined(binder, action))
      // The number tells versions of a table apart.
      const name = `${source.name}#${at + 1}`
      names.set(folded(name), table)
      sources.set(source, { ...schemaOf(name, query, await table.columns(action)), name: source.name })
    }
    await Promise.all(used.map(resolve))
  }
  // The program may have called cache() or unpersist() meanwhile.
  if (sourcesOf(step).some(source => !sources.has(source))) return await frameQuery(step, spec, options)
  return new FrameQuery(step, { ...spec, options: { ...shared, ...spec.options }, sources, names })
}

function sharedOptions(queries: readonly SqlQuery[]): QueryOptions {
  const [zone, other] = new Set(queries.map(({ isZoned, timeZone }) => (isZoned ? timeZone : 'UTC')))
  if (other !== undefined)
    throw sqlInvalid(`DataFrames in ${zone} and ${other} cannot be combined: give their sources one timeZone`)
  let shared: QueryOptions = {}
  for (const { timeZone, meshOnly, tuning } of queries.map(({ options }) => options))
    shared = {
      ...shared,
      ...(timeZone !== undefined && { timeZone }),
      ...(meshOnly === true && { meshOnly }),
      tuning: { ...shared.tuning, ...tuning },
    }
  return shared
}

/** Converts the columns of a query as its options convert its rows, so that both have one TypeScript type. */
function schemaOf(name: string, query: SqlQuery, columns: Column[]): ResolvedSource {
  const from = identifier(name)
  if (query instanceof FrameQuery)
    return { from, columns: query.compiled.columns, order: query.compiled.order }
  const converted = columns.map(column => {
    const type = valueTypeOf(column.type, query.options)
    const isWide = type === 'DOUBLE' && type !== column.type
    const value = identifier(column.name)
    const cast = type === column.type || isWide ? [] : [`${value}::${type} AS ${value}`]
    return { name: column.name, shape: isWide ? 'wide' : shapeOf(type), cast }
  })
  const casts = converted.flatMap(({ cast }) => cast).join(', ')
  return { from: casts === '' ? from : `(SELECT * REPLACE (${casts}) FROM ${from})`, columns: converted }
}

/** The query of a DataFrame. Its counts and sums keep their integer types, but reach JavaScript as numbers. */
export class FrameQuery extends SqlQuery {
  readonly compiled: CompiledFrame
  readonly #step: FrameStep
  readonly #resolved: Resolved
  readonly #wide: ReadonlySet<string>

  constructor(step: FrameStep, resolved: Resolved) {
    const bindings = new Bindings()
    const compiled = compile(step, resolved.sources, bindings, resolved.keepsOrder)
    super(
      compiled.sql,
      { ...resolved.options, ...bindings.usedBy(compiled.sql) },
      resolved.names,
      resolved.context,
    )
    this.compiled = compiled
    this.#step = step
    this.#resolved = resolved
    this.#wide = new Set(compiled.columns.flatMap(({ name, shape }) => (shape === 'wide' ? [name] : [])))
  }

  override async rowTypes(action: ActionContext, asValues = false): Promise<ColumnTypes> {
    const types = await super.rowTypes(action)
    if (!asValues) return types
    const typeOf = (name: string, type: string): string =>
      valueTypeOf(type, this.#wide.has(name) ? { integers: 'number' } : {})
    return Object.fromEntries(Object.entries(types).map(([name, type]) => [name, typeOf(name, type)]))
  }

  protected override delivered(last: Step): Step {
    if (this.options.asText === true) return last
    return converted(last, 'DOUBLE', ({ name, type }) => {
      if (!this.#wide.has(name) || shapeOf(type) !== 'bigint') return undefined
      const [value, max] = [identifier(name), Number.MAX_SAFE_INTEGER]
      const text = `${literal(`column ${value} has `)} || ${value} || ', which no number holds exactly; cast it to BIGINT'`
      return `CASE WHEN ${value}::DOUBLE NOT BETWEEN -${max} AND ${max} THEN error(${text}) ELSE ${value}::DOUBLE END`
    })
  }

  protected override async bind<T>(
    action: ActionContext,
    use: (query: BoundQuery) => Promise<T>,
  ): Promise<T> {
    let isBound = false
    try {
      return await super.bind(action, query => {
        isBound = true
        return use(this.#adapted(query))
      })
    } catch (error) {
      throw isBound || !hasCode(error, 'SQL_INVALID') ? error : await this.#errorOfStep(error, action)
    }
  }

  /** INSERT and MERGE match the columns by name. As in Spark, a sum of integers is a BIGINT rather than a HUGEINT. */
  #adapted(query: BoundQuery): BoundQuery {
    const isNarrowed = ({ name, type }: Column): boolean => type === 'HUGEINT' && this.#wide.has(name)
    const columns = query.columns.map(each => ({
      ...each,
      isField: true,
      ...(isNarrowed(each) && { type: 'BIGINT' }),
    }))
    const plan: BoundQuery['plan'] = async rowsMax => {
      const planned = await query.plan(rowsMax)
      const last = converted(planned.last, 'BIGINT', each =>
        isNarrowed(each) ? `${identifier(each.name)}::BIGINT` : undefined,
      )
      return last === planned.last ? planned : { last, before: planned.before }
    }
    return { ...query, columns, plan }
  }

  /** Binds the inputs of the last step, each of which throws its own error if it fails too. */
  async #errorOfStep(error: ShoalError, action: ActionContext): Promise<ShoalError> {
    const step = this.#step
    for (const input of step.cached === undefined ? step.inputs : [])
      await new FrameQuery(input, { ...this.#resolved, keepsOrder: false }).columns(action)
    return stepError(step, withoutLine(error).split('\n')[0]!)
  }
}

/** The step with some columns converted to a type. @param valueOf Undefined for a column that stays as it is. */
function converted(step: Step, type: string, valueOf: (column: Column) => string | undefined): Step {
  const values = step.columns.map(valueOf)
  if (values.every(value => value === undefined)) return step
  const items = step.columns.map(({ name }, at) => `${values[at] ?? identifier(name)} AS ${identifier(name)}`)
  const columns = step.columns.map((each, at) => (values[at] === undefined ? each : { ...each, type }))
  return { ...step, sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, step.columns)}`, columns }
}
