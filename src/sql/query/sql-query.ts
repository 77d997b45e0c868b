import { randomUUID } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import { seemsCheap } from '../../closure/traits/cheapness.ts'
import { encodeRows } from '../../rows/index.ts'
import { BIGINT, isInstant, TIMESTAMP, type TypedColumn } from '../../rows/types/data-type.ts'
import type { TableFiles, VectorFiles } from '../delta/write/table-layout.ts'
import { isExchangeable } from '../duckdb/exchange-types.ts'
import { sqlInvalid, sqlRefused } from '../duckdb/sql-errors.ts'
import { folded, noRows } from '../duckdb/sql-text.ts'
import { origin } from '../../rdd/lineage/builders.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import { processTimeZone } from '../../rdd/plan/runtime-env.ts'
import type { Database } from '../duckdb/database.ts'
import { receivedType, withNumbers, withNumbersAsText } from './frame-columns.ts'
import { inlinedQuery } from './inlined-query.ts'
import { mixedJsonWarnings } from './saving/mixed-json-warnings.ts'
import type { Binding } from './pins.ts'
import { withTwins, zoned } from './planned-functions.ts'
import { plainScanOf, readsTableGroups } from './plain-scan.ts'
import { calledIn, tokensOf } from '../parser/text/tokens.ts'
import { refuseSparkSyntax } from '../parser/text/spark-syntax.ts'
import { NamedTables, type SharedLookup, type TableNames } from '../sources/catalog/named-tables.ts'
import { withBound, type BoundQuery } from './query-run.ts'
import type { QuerySpec } from './query-spec.ts'
import { dividedForFunctions } from './rdd-partitions.ts'
import { withNestedZones } from '../duckdb/values/instants.ts'
import { resultOf } from '../planner/subqueries/inner-queries.ts'
import { savedAs, type SavedFormat } from './saving/saved-formats.ts'
import { attemptOf } from './short/attempt.ts'
import type { StoredInput } from './short/fetch-price.ts'
import { smallInputsOf } from './short/small-step.ts'
import type { TableSource } from '../sources/table-source.ts'
import {
  checkColumns,
  checkOptions,
  parametersOf,
  rowOptionsOf,
  warnOfNanoseconds,
  type QueryOptions,
} from './sql-options.ts'
import { fragmentOf, type StepLineage } from '../planner/steps/fragment-of.ts'
import { reportOf } from '../planner/steps/loads.ts'
import { StepRunner, type ActionContext } from '../planner/steps/step-runner.ts'
import { planText } from '../planner/steps/step-text.ts'
import {
  bucketByBucket,
  reading,
  wholeStep,
  type ProfiledStep,
  type SqlStep,
  type Step,
} from '../planner/steps/step.ts'
import { TUNING } from '../planner/steps/tuning.ts'
import { withFallback } from '../parser/not-distributable.ts'
import { rowTypeOf, valueTypeOf } from '../duckdb/sql-types.ts'
import type { UdfDefinition } from '../udf/definition.ts'
import { withIntegers } from '../udf/integer-arguments.ts'
import { QueryFunctions } from '../udf/query-functions.ts'
import {
  distinctValues,
  fixedOrigins,
  NO_ORIGINS,
  valuesFrom,
  type ColumnOrigins,
  type FileValue,
} from '../duckdb/values/file-values.ts'
import { TextSources } from '../sources/text-sources.ts'
import { plainSettings, storeResult, type ComputedResult, type ComputedSource } from './computed-source.ts'

const UTC = /^(?:Etc\/)?(?:UTC|UCT|GMT|Universal|Zulu)$/i

type Planned = Awaited<ReturnType<BoundQuery['plan']>> & {
  /** Set if this process may try to run the last step itself. */
  smallInputs?: StoredInput[] | undefined
}
export interface QueryContext extends Pick<QuerySpec, 'environment' | 'workers' | 'store'>, Binding {
  /** The udfs with their captured values. A script captures once, so its functions lack `haveChanged`. */
  functions?: Pick<QueryFunctions, 'captured'> & Partial<QueryFunctions>
}

/**
 * The lifecycle of one query. The first action plans it, and later actions reuse all steps but the last. Lost output is
 * recomputed from lineage, unless the result has been stored, in which case all later actions read that.
 */
export class SqlQuery implements ComputedSource {
  #spec: QuerySpec
  readonly text: string
  readonly options: QueryOptions
  readonly #functions: NonNullable<QueryContext['functions']>
  #columns: TypedColumn[] | undefined
  #origins = NO_ORIGINS
  #planned: Planned | undefined
  #result: ComputedResult | undefined
  #isDeterministic: boolean | undefined
  #isStored = false
  /** It is one of several queries of a statement, and may read what only that has bound. */
  readonly #isPinned: boolean
  /** A result with types that cannot be shuffled is stored as JavaScript rows instead. */
  #storedRows: Lineage | undefined

  /** @throws SQL_INVALID for invalid options; PACKAGE_MISSING without DuckDB */
  constructor(
    text: string,
    options: QueryOptions & { functions?: Readonly<Record<string, UdfDefinition>> },
    names: TableNames | NamedTables,
    { view, pins, parts, texts, values: _values, functions: given, ...context }: QueryContext,
  ) {
    if (typeof text !== 'string')
      throw sqlInvalid(`sql() takes the text of a query, as in sql('select $1', { values: [1] })`)
    checkOptions(options)
    refuseSparkSyntax(tokensOf(text))
    this.#functions =
      given ?? new QueryFunctions(new Map(Object.entries(options.functions ?? {})), context.environment)
    // A query's 'number' converts only its results, because its udfs may be written for bigints.
    const integers = options.integers === 'bigint' ? 'bigint' : context.environment.integers
    const functions = this.#functions.captured
      .filter(({ name }) => calledIn(text).includes(name))
      .map(udf => withIntegers(udf, integers))
    if (view !== undefined && functions.length > 0)
      throw sqlRefused(
        `a view cannot call the udf ${functions[0]!.name}(), which other programs lack: store its results with CREATE TABLE AS`,
      )
    const parameters = parametersOf(options)
    warnOfNanoseconds(parameters, context.environment.onWarning)
    const { timeZone = 'UTC', meshOnly = false } = options
    const isZoned = !UTC.test(timeZone)
    const hasZone = options.timeZone !== undefined
    const tuning = { ...TUNING, ...options.tuning, ...(parts !== undefined && { parts }) }
    const settings = {
      ...plainSettings(),
      values: encodeRows([...parameters]),
      timeZone,
      // Equal closures may import modules that differ between programs.
      nonce: tuning.reuse && functions.length === 0 ? '' : randomUUID(),
      ...(functions.length > 0 && { functions: withTwins(isZoned ? functions.map(zoned) : functions) }),
    }
    const shared: SharedLookup = {
      meshOnly,
      files: pins?.files ?? new Map(),
      tables: pins?.tables ?? new Map(),
      queryOf: viewQueries({ ...(hasZone && { timeZone }), tuning }, context),
    }
    const tables =
      names instanceof NamedTables
        ? names
        : new NamedTables(names, shared, view === undefined ? [] : [folded(view)])
    const runZone = hasZone ? undefined : zoneOfRun()
    this.#spec = {
      ...context,
      text,
      parameters,
      settings,
      timedUdfs: functions.filter(udf => !udf.isVolatile && !seemsCheap(udf.fn.bytes)),
      tuning,
      tables,
      textSources: texts && new TextSources(texts),
      isZoned,
      runZone,
      clocks: pins?.clocks,
      days: pins?.days,
    }
    this.#isPinned = pins !== undefined
    this.text = text
    this.options = options
  }

  get spec(): QuerySpec {
    return this.#spec
  }

  get isStored(): boolean {
    return this.#isStored || this.#storedRows !== undefined
  }

  /** Whether its functions would capture other values now, so that an action needs a new query. */
  isOutdated(): boolean {
    return this.#functions.haveChanged?.() ?? false
  }

  /** Drops a plan that may hold results of volatile udfs, so that the next action calls them again. @returns whether it did */
  dropVolatilePlan(): boolean {
    const isVolatile = this.#spec.settings.functions?.some(udf => udf.isVolatile) ?? false
    if (!isVolatile || this.isStored || this.#planned === undefined) return false
    this.#planned = undefined
    this.#result = undefined
    return true
  }

  /** Whether its text alone gives the same result in another program. False until it is bound. */
  get isStandalone(): boolean {
    const { parameters, settings, isZoned, tables } = this.#spec
    const hasOptions = parameters.size > 0 || settings.functions !== undefined || isZoned
    return (
      this.#columns !== undefined && !hasOptions && !tables.needsProgram && !this.#isPinned && !this.isStored
    )
  }

  get timeZone(): string {
    return this.#spec.settings.timeZone
  }

  get isZoned(): boolean {
    return this.#spec.isZoned
  }

  async columns(action: ActionContext): Promise<TypedColumn[]> {
    return this.#columns ?? (await this.#bound(action, async ({ columns }) => columns))
  }

  /** Binds the query for as long as `use` takes. */
  inspect<T>(action: ActionContext, use: (query: BoundQuery) => Promise<T>): Promise<T> {
    return this.#bound(action, use)
  }

  /** Like `inspect`, but then plans the query from the same binding. */
  async inspectAndPlan(action: ActionContext, use: (query: BoundQuery) => Promise<void>): Promise<void> {
    const planned = await this.#bound(action, query => use(query).then(() => query.plan()))
    if (action.runsJobs) this.#planned ??= planned
  }

  /** The origins of its columns, for a write of its own rows. */
  async ownOrigins(action: ActionContext): Promise<ColumnOrigins> {
    await this.columns(action)
    const isFixed =
      this.isStored || this.options.columns !== undefined || this.#spec.textSources !== undefined
    return isFixed ? fixedOrigins(this.#origins) : await this.readableOrigins(this.#origins, action)
  }

  /** The origins by which a write chooses the values for `withText`. */
  protected async readableOrigins(bound: ColumnOrigins, _action: ActionContext): Promise<ColumnOrigins> {
    return bound
  }

  /** Other queries must all see the same rows of it, and may outlive its files once it is computed. */
  async origins(action: ActionContext): Promise<ColumnOrigins> {
    const { values } = await this.ownOrigins(action)
    return {
      values: values.map(distinctValues),
      isFixed: async (value, later) => {
        const own = await this.ownOrigins(later)
        return (
          this.#result !== undefined || (await own.isFixed(value, later)) || (await this.#needsStoring(later))
        )
      },
    }
  }

  async withText(texts: readonly FileValue[], action: ActionContext): Promise<SqlQuery> {
    const origins = await this.ownOrigins(action)
    const own = valuesFrom(origins, texts)
    if (own.length === 0) return this
    const textSources = new TextSources(own)
    // Operands are cast back, so the query's text stays the one for their inferred types.
    const passed = own.filter(value => !origins.isOperand?.(value))
    const query = await this.unbound(
      passed.length < own.length ? new TextSources(passed) : textSources,
      action,
    )
    const { text, parameters, settings } = query.#spec
    query.#spec = {
      ...this.#spec,
      text,
      parameters,
      settings: { ...this.#spec.settings, values: settings.values },
      textSources,
    }
    return query
  }

  /** The same query, not bound yet, for tables that are read through these sources. */
  protected async unbound(_texts: TextSources, _action: ActionContext): Promise<SqlQuery> {
    const { tables, environment, workers, store } = this.#spec
    return new SqlQuery(this.text, this.options, tables, {
      environment,
      workers,
      store,
      functions: this.#functions,
    })
  }

  /**
   * The types that its rows keep when they are saved, or read by another query.
   * @param asValues The types that give the same JavaScript values when they are read without options.
   */
  async rowTypes(action: ActionContext, asValues = false): Promise<TypedColumn[]> {
    const columns = this.options.asText === true ? [] : await this.columns(action)
    return columns.map(({ name, type: own }) => {
      // Strings may have microseconds, which the type of a Date lacks.
      const type =
        isInstant(own) && this.options.dates === 'string' ? TIMESTAMP : rowTypeOf(withNestedZones(own))
      return { name, type: asValues ? valueTypeOf(receivedType(type), this.options) : type }
    })
  }

  /** The cheapest table with the rows of this query, for a DataFrame to read. */
  async inlined(database: Database, action: ActionContext): Promise<TableSource> {
    // Inlining skips this query's own binding, which sets its parameters and checks its declared columns.
    if (this.#spec.parameters.size > 0 || this.options.columns !== undefined) await this.columns(action)
    return this.isStored ? this : await inlinedQuery(this, this.#spec, database, action)
  }

  async steps(action: ActionContext): Promise<SqlStep[]> {
    const { before, last } = this.#forReader(await this.#plan(action), action)
    return [...before, reportOf(last, action.runsJobs)]
  }

  async explain(action: ActionContext): Promise<string> {
    if (!action.runsJobs) return planText(await this.steps(action), false)
    const profiled = { ...action, options: { ...action.options, isProfiled: true } }
    const planned = this.isStored
      ? await this.#plan(action)
      : await this.#bound(profiled, query => query.plan())
    this.#planned ??= planned
    const { labels } = action.options
    // The optimizer would prune the columns of rows that are only counted.
    const options = { ...profiled.options, ...(labels && { labels: { ...labels, optimize: false } }) }
    const runner = new StepRunner(this.#spec.environment, this.#spec.settings, { ...action, options })
    const steps: ProfiledStep[] = [...planned.before, await runner.drain(planned.last)]
    const text = planText(steps, true)
    // The steps of a cached input appear in later plans too, for which they do not run.
    for (const step of steps) delete step.profile
    return text
  }

  /**
   * The lineage of the result rows.
   * @param rowsMax Only the first `rowsMax` rows are guaranteed.
   * @param isShown The values are text, as `show()` prints them.
   */
  async rows(action: ActionContext, rowsMax?: number, isShown = false): Promise<Lineage> {
    if (this.#storedRows !== undefined) return this.#storedRows
    const planned =
      rowsMax === undefined
        ? this.#forReader(await this.#plan(action), action)
        : (this.#planned ?? (await this.#bound(action, query => query.plan(rowsMax))))
    const { last, scan } = planned
    const options = rowOptionsOf(isShown ? { asText: true } : this.options)
    const { settings } = this.#spec
    const step = isShown ? withNumbersAsText(last) : options.asText === true ? last : withNumbers(last)
    const lineage = fragmentOf(step, { kind: 'rows', options }, settings)
    lineage.step.gives = 'rows'
    const plain = scan && step.sql === last.sql && plainScanOf(scan, last, options, settings)
    if (plain) lineage.marks.scan = plain
    return this.#withAttempt(lineage, planned)
  }

  /** A lineage with each partition's row count, as `{ rows }`. */
  async counts(action: ActionContext): Promise<Lineage> {
    const planned = await this.#plan(action)
    const { last } = planned
    const counting = {
      ...last,
      sql: `SELECT count(*) FROM (${last.sql})`,
      columns: [{ name: 'rows', type: BIGINT }],
    }
    const output = { kind: 'rows', options: { integers: 'number' } } as const
    return this.#withAttempt(fragmentOf(counting, output, this.#spec.settings), planned)
  }

  /** RDD functions get partitions of their own, unless the user has set their number. */
  #forReader(planned: Planned, { isForCaller }: ActionContext): Planned {
    if (isForCaller === true || !planned.isRowWise || this.#spec.tuning.parts !== undefined) return planned
    const last = dividedForFunctions(planned.last)
    return last === planned.last ? planned : { ...planned, last, smallInputs: undefined }
  }

  #withAttempt(lineage: StepLineage, { smallInputs }: Planned): StepLineage {
    if (smallInputs !== undefined) lineage.attempt = attemptOf(lineage.fragment, smallInputs, this.#spec)
    return lineage
  }

  /** A lineage with the bytes of one file per partition. @param isSingle The partitions concatenate to one file. */
  async files(
    saved: SavedFormat | TableFiles | VectorFiles,
    isSingle: boolean,
    action: ActionContext,
  ): Promise<Lineage> {
    if (this.#storedRows !== undefined && (await this.#needsStoring(action)))
      throw new ShoalError(
        'TASK_NONDETERMINISTIC',
        {},
        'this table is not deterministic, and would run again to be saved, with other rows than it keeps: ' +
          'cast its fixed arrays to lists, and its UNION values and other types that Parquet lacks to text',
      )
    const planned = await this.#plan(action)
    const { last, scan } = planned
    if (saved.format === 'delta' && saved.keepsValues && scan && readsTableGroups(scan, last, saved.columns))
      return this.#written(last, saved, { mayCopyGroups: true })
    if (saved.format === 'json')
      for (const text of mixedJsonWarnings(last.columns, this.#origins))
        this.#spec.environment.onWarning(text)
    if (!isSingle) return this.#written(last, saved)
    if (last.parts === 1 || saved.format === 'json')
      return this.#withAttempt(this.#written(last, saved), planned)
    if (saved.format !== 'csv')
      return this.#written(reading((await this.#exchanged(action)).relation, 'one file'), saved)
    const rows = this.#written(last, { ...saved, header: false })
    if (saved.header === false) return rows
    const header = wholeStep('the header', noRows(last.columns), last.columns, [])
    // The header is hidden from the displayed plan.
    const { step: _step, ...first } = this.#written(header, saved)
    return { op: 'union', ...origin('sql'), parents: [first, rows] }
  }

  #written(
    rows: Step,
    saved: SavedFormat | TableFiles | VectorFiles,
    hints: { mayCopyGroups?: true } = {},
  ): StepLineage {
    const { step, output } = savedAs(rows, saved)
    const lineage = fragmentOf(step, { ...output, ...hints }, this.#spec.settings)
    lineage.step.gives = 'files'
    return lineage
  }

  /** The result as an input of other queries. Every call returns the same rows. */
  async relation(action: ActionContext): Promise<ComputedResult> {
    if (await this.#needsStoring(action)) await this.store(action)
    return await this.#exchanged(action)
  }

  /**
   * Makes all later actions return the same rows.
   * @param isAlways Also stores a deterministic query, so that it no longer depends on its input files.
   */
  async pin(action: ActionContext, isAlways = false): Promise<void> {
    if (this.isStored || !(isAlways || (await this.#needsStoring(action)))) return
    const { last } = await this.#plan(action)
    if (last.columns.every(({ type }) => isExchangeable(type))) return await this.store(action)
    const rows = await this.#spec.store(await this.rows(action), action)
    this.#storedRows ??= rows
  }

  async #needsStoring(action: ActionContext): Promise<boolean> {
    if (!action.runsJobs) return false
    this.#isDeterministic ??= await this.#bound(action, async query => {
      const isDeterministic = await query.isDeterministic()
      // The caller needs the plan next, and binding takes time.
      const planned = this.#planned ?? (await query.plan())
      this.#planned ??= planned
      return isDeterministic
    })
    return !this.#isDeterministic
  }

  /** Concurrent actions all use the result that was stored first. */
  async store(action: ActionContext): Promise<void> {
    if (this.#isStored) return
    const result = await storeResult(await this.#exchanged(action), this.#spec.store, action)
    if (this.#isStored) return
    this.#isStored = true
    this.#isDeterministic = false
    this.#result = result
    this.#planned = { before: result.steps, last: bucketByBucket(result.relation, 'the stored result') }
    // The query is never bound again, and must not retain the stored results of its inputs.
    this.#spec = { ...this.#spec, tables: this.#spec.tables.emptied() }
    this.#origins = fixedOrigins(this.#origins)
  }

  async #exchanged(action: ActionContext): Promise<ComputedResult> {
    const { estimates } = action.options
    const known = this.#result ?? (action.runsJobs ? undefined : estimates?.get(this))
    if (known !== undefined) return known
    const { before, last } = await this.#plan(action)
    const { environment, settings, tuning } = this.#spec
    // A single-task step may call volatile functions, so its output must not be reused.
    const runner = new StepRunner(
      environment,
      last.how === 'whole' ? { ...settings, nonce: randomUUID() } : settings,
      action,
    )
    const relation = await withFallback(
      () => resultOf(last, { runner, tuning }),
      reason => Promise.reject(sqlInvalid(`${reason}: cast them to another type`)),
    )
    const result = { relation, steps: [...before, ...runner.reports] }
    if (action.runsJobs) return (this.#result ??= result)
    estimates?.set(this, result)
    return result
  }

  /** Concurrent actions all use the plan that finished first. */
  async #plan(action: ActionContext): Promise<Planned> {
    const restartable = action.isForCaller === true ? action.options.restartable : undefined
    // A later action may plan again, and must then read the same clocks.
    if (restartable) this.#spec = { ...this.#spec, clocks: this.#spec.clocks ?? new Map() }
    const planned = this.#plannedFor(action) ?? (await this.#bound(action, query => query.plan()))
    // Other actions cannot start over, so they must not read its steps.
    if (restartable?.hasPinned) return planned
    return action.runsJobs ? (this.#planned = this.#plannedFor(action) ?? planned) : planned
  }

  /** A plan for the caller may leave RDD functions and other queries too few partitions. */
  #plannedFor({ isForCaller }: ActionContext): Planned | undefined {
    const { clocks } = this.#planned?.forCaller ?? {}
    if (clocks === undefined || isForCaller === true) return this.#planned
    this.#spec = { ...this.#spec, clocks }
    return undefined
  }

  protected bind<T>(action: ActionContext, use: (query: BoundQuery) => Promise<T>): Promise<T> {
    return withBound(this.#spec, action, use)
  }

  #bound<T>(action: ActionContext, use: (query: BoundQuery) => Promise<T>): Promise<T> {
    return this.bind(action, query => {
      checkColumns(query.columns, this.options)
      this.#columns = query.columns
      this.#origins = query.origins
      const plan = async (rowsMax?: number): Promise<Planned> => {
        const planned = await query.plan(rowsMax)
        return { ...planned, smallInputs: smallInputsOf(planned, query.tree, this.#spec) }
      }
      return use({ ...query, plan })
    })
  }
}

/** The time zone of this program, if `shoal submit` started it outside UTC. */
function zoneOfRun(): string | undefined {
  const zone = process.env['SHOAL_RUN_ID'] === undefined ? 'UTC' : processTimeZone()
  return UTC.test(zone) ? undefined : zone
}

/** Made outside of the constructor, whose scope would keep the names and their stored results alive. */
function viewQueries(options: QueryOptions, context: QueryContext): SharedLookup['queryOf'] {
  return (sql, tables) => new SqlQuery(sql, options, tables, context)
}
