import { z } from 'zod'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { actionSite } from '../../../rdd/call-site.ts'
import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import type { ActionOptions } from '../../../rdd/dataset/run.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { StatementTrace } from '../../../rdd/plan/traces/statement-trace.ts'
import { beginStep, runWrite } from '../../../rdd/plan/write-origin.ts'
import { conflict, withReruns } from '../../delta/commit/conflicts.ts'
import { AUTO_COMPACT, DELETION_VECTORS, MIRROR, MIRROR_ORIGIN } from '../../delta/log/properties.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { SOURCE_TYPES } from '../../delta/log/source-types.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import type { CommitStamp } from '../../delta/write/write-txn.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { writablePath } from '../../sources/catalog/catalog.ts'
import type { TableSource } from '../../sources/table-source.ts'
import { maintainAfterSave, runScript, type QueryHost } from '../../statements/run-script.ts'
import { Pins } from '../../query/pins.ts'
import { CONNECTOR } from '../config.ts'
import { Extract } from '../extract.ts'
import { MirrorGuard } from './mirror-guard.ts'
import { originOf } from './mirror-origin.ts'
import { withPolicies } from './mirror-policies.ts'
import {
  lastChange,
  POSITION_KEY,
  sourceState,
  storedPosition,
  writtenBetween,
  type Position,
} from './mirror-position.ts'
import { columnsHash, sourceDeclarations } from './mirror-types.ts'
import { refreshWarnings, type Refreshed } from './mirror-warnings.ts'
import type { MirroredTable, PostgresMirrorOptions, PostgresSource } from '../options.ts'
import type { ReadColumn } from '../read-columns.ts'
import { RunningCopy } from '../running-copy.ts'
import { selectionOf, type Selection } from '../selection.ts'
import { SourceSnapshot } from '../source-snapshot.ts'

const METHOD = 'mirrorPostgres'
const NEW_TABLE = { [MIRROR]: 'postgres', [DELETION_VECTORS]: 'true', [AUTO_COMPACT]: 'true' }
const GONE = identifier('shoal gone')
const counted = z.tuple([z.object({ n: z.coerce.number() })])

export interface MirrorContext {
  environment: DatasetEnvironment
  /** Runs queries that can read these tables. */
  hostOf(tables: Record<string, TableSource>, action: ActionOptions): QueryHost
}

/** Another write has changed the table. The changes that were fetched may be older than that, so no rerun can use them. */
class Overtaken extends Error {}

/** What a refresh has fetched: all rows, or those that may have changed. */
interface Fetched {
  rows: TableSource
  rowCount: number
  /** Only with changed rows. `present` has all keys of the source, if some were deleted. */
  changes?: { keys: readonly string[]; present?: TableSource }
}

/** What the source's snapshot has besides its rows. */
interface Described extends Pick<Refreshed, 'position' | 'declared' | 'origin'> {
  columns: readonly ReadColumn[]
}

/** Implements `mesh.mirrorPostgres`. */
export async function mirrorPostgres(
  context: MirrorContext,
  url: string,
  source: PostgresSource,
  options: PostgresMirrorOptions,
): Promise<MirroredTable> {
  const { runner } = context.environment
  const {
    into,
    sourceTypes,
    replace,
    columns: _columns,
    types: _types,
    connections: _connections,
    onProgress: _onProgress,
    ...action
  } = options
  const selection = selectionOf(METHOD, url, source, options)
  if (typeof into !== 'string')
    throw invalid(`${METHOD}() needs the name of a table, as in { into: 'orders' }`)
  for (const [name, value] of Object.entries({ sourceTypes, replace }))
    if (value !== undefined && typeof value !== 'boolean')
      throw invalid(`${METHOD}(): ${name} is true or false`)
  // Rows could enter and leave a condition without being written.
  if ('where' in options && options.where !== undefined)
    throw invalid(
      `${METHOD}() has no option where: mirror a view or { query }, which is copied whole each time`,
    )
  using copy = new RunningCopy(METHOD, runner, { ...options, labels: runner.labels(action) })
  const statement = new StatementTrace(`${action.name ?? METHOD} into ${into}`)
  return await runWrite({ callSite: actionSite(), statement, isOneStatement: true }, runner, () =>
    refreshTable(context, into, copy, action, refresh =>
      refresh.run(selection, sourceTypes ?? true, replace ?? false),
    ),
  )
}

/** Starts over whenever another write has changed the table. */
async function refreshTable(
  context: MirrorContext,
  into: string,
  copy: RunningCopy,
  action: ActionOptions,
  run: (refresh: Refresh) => Promise<MirroredTable>,
): Promise<MirroredTable> {
  const { files } = context.environment
  const { signal } = copy
  const path = await writablePath(files, into, { signal })
  for (let attempt = 0; attempt < CONNECTOR.mirrorAttempts; attempt++) {
    // The table comes first, so that the source's snapshot is later than the one that it has.
    const table = await loadSnapshot(files, path, { signal })
    if (table !== undefined && table.metadata.configuration[MIRROR] === undefined)
      throw new ShoalError(
        'ALREADY_EXISTS',
        { path },
        `${path} was not created by ${METHOD}(), which would replace its rows: drop it, or choose another name`,
      )
    using refresh = new Refresh(context, path, table, copy, { name: METHOD, ...action, signal })
    try {
      return await run(refresh)
    } catch (error) {
      if (!(error instanceof Overtaken)) throw error
    }
  }
  throw conflict(path, 'other writes keep changing it')
}

/** One attempt to make a version of a table equal to a snapshot of its source, in one commit. */
class Refresh implements Disposable {
  readonly #context: MirrorContext
  readonly #path: string
  readonly #table: Snapshot | undefined
  readonly #copy: RunningCopy
  readonly #action: ActionOptions
  readonly #extracts = new DisposableStack()

  constructor(
    context: MirrorContext,
    path: string,
    table: Snapshot | undefined,
    copy: RunningCopy,
    action: ActionOptions,
  ) {
    this.#context = context
    this.#path = path
    this.#table = table
    this.#copy = copy
    this.#action = action
  }

  async run(selection: Selection, sourceTypes: boolean, replace: boolean): Promise<MirroredTable> {
    const { files } = this.#context.environment
    const last = this.#table && (await storedPosition(files, this.#table, this.#action))
    const guard = new MirrorGuard(selection.target, this.#table, last, replace)
    const read = await SourceSnapshot.consistently(selection, this.#copy.signal, snapshot =>
      this.#fetchSince(last, snapshot, guard),
    )
    const { rows, rowCount, changes, columns, position, declared, origin } = read

    const recorded = this.#table?.metadata.configuration ?? {}
    const properties = Object.entries({
      [SOURCE_TYPES]: sourceTypes ? JSON.stringify(declared.types) : undefined,
      [MIRROR_ORIGIN]: JSON.stringify(origin),
    })
    const changed = properties.filter(([key, value]) => value !== recorded[key])
    const stamp = this.#stamp(position, Object.fromEntries(changed))
    const version = changes
      ? await this.#merge({ rows, rowCount, changes }, columns, stamp)
      : await this.#replace(rows, stamp)

    const isIncremental = changes !== undefined
    const refreshed = { ...read, path: this.#path, table: this.#table, last }
    if (version !== this.#table?.version)
      for (const warning of refreshWarnings(refreshed)) this.#context.hostOf({}, this.#action).warn(warning)
    return { fetchedRows: rowCount, isIncremental, version }
  }

  [Symbol.dispose](): void {
    this.#extracts.dispose()
  }

  /** Fetches only the changes since the mirror's position, if that is possible. */
  async #fetchSince(
    last: Position | undefined,
    snapshot: SourceSnapshot,
    guard: MirrorGuard,
  ): Promise<Fetched & Described> {
    const planned = await originOf(snapshot)
    // Most refusals need no copy.
    guard.admit(planned)
    const declared = await sourceDeclarations(snapshot, this.#copy.signal)
    const { position, keys } = await sourceState(snapshot)
    const condition = last && keys.length > 0 ? writtenBetween(last, position) : undefined
    const fetched =
      (condition === undefined ? undefined : await this.#fetchChanges(snapshot, keys, condition)) ??
      (await this.#fetch(snapshot, snapshot.columns))
    const origin = guard.admit(await withPolicies(planned, snapshot))
    if (fetched.changes === undefined && fetched.rowCount === 0) guard.admitNoRows(origin)
    const present = { ...position, columns: columnsHash(declared) }
    return { ...fetched, columns: snapshot.columns, position: present, declared, origin }
  }

  async #fetch(
    snapshot: SourceSnapshot,
    columns: readonly ReadColumn[],
    condition?: string,
  ): Promise<Fetched> {
    const extract = this.#extracts.use(
      new Extract(this.#context.environment.files, snapshot.selection.target, columns),
    )
    await extract.copy(snapshot, this.#copy, condition)
    return { rows: await extract.table(this.#copy.signal), rowCount: extract.rowCount }
  }

  /** Undefined if the changes do not account for the source's rows. */
  async #fetchChanges(
    snapshot: SourceSnapshot,
    keys: readonly string[],
    condition: string,
  ): Promise<Fetched | undefined> {
    const changed = await this.#fetch(snapshot, snapshot.columns, condition)
    const counting = `SELECT count(*) AS n FROM ${snapshot.rows}`
    const [{ n: total }] = counted.parse(await snapshot.connection.rows(z.unknown(), counting))
    const using = `USING (${keys.map(identifier).join(', ')})`
    // The table has every row that has not changed. So if it has no more than the source, none was deleted.
    const unchanged = `mirror ANTI JOIN changed ${using}`
    const tables = { changed: changed.rows }
    if ((await this.#count(unchanged, tables)) === total - changed.rowCount)
      return { ...changed, changes: { keys } }
    const keyColumns = snapshot.columns.filter(({ name }) => keys.includes(name))
    const { rows: present } = await this.#fetch(snapshot, keyColumns)
    const kept = await this.#count(`${unchanged} SEMI JOIN present ${using}`, { ...tables, present })
    return kept === total - changed.rowCount ? { ...changed, changes: { keys, present } } : undefined
  }

  async #count(from: string, tables: Record<string, TableSource>): Promise<number> {
    using _step = beginStep('count rows')
    const pins = new Pins()
    pins.bind('mirror', this.#table!)
    const query = this.#context
      .hostOf(tables, this.#action)
      .query(`SELECT count(*) AS n FROM ${from}`, {}, { pins })
    return counted.parse(await query.rows())[0].n
  }

  async #merge(
    { rows, rowCount, changes: { keys, present } }: Required<Fetched>,
    columns: readonly ReadColumn[],
    stamp: CommitStamp,
  ): Promise<number> {
    let { version } = this.#table!
    if (rowCount === 0 && present === undefined) return await this.#setProperties(stamp)
    const table = literal(this.#path)
    const on = keys.map(identifier).join(', ')
    const names = columns.map(({ name }) => identifier(name))
    const gone = `UNION ALL BY NAME SELECT ${on}, true AS ${GONE} FROM ${table} ANTI JOIN present USING (${on})`
    const sql = [
      `MERGE INTO ${table} AS old USING (SELECT *, false AS ${GONE} FROM changed ${present ? gone : ''}) AS new USING (${on})`,
      `WHEN MATCHED AND new.${GONE} THEN DELETE`,
      `WHEN MATCHED THEN UPDATE SET ${names.map(name => `${name} = new.${name}`).join(', ')}`,
      `WHEN NOT MATCHED THEN INSERT (${names.join(', ')}) VALUES (${names.map(name => `new.${name}`).join(', ')})`,
    ].join('\n')
    await runScript(
      sql,
      {},
      {
        ...this.#context.hostOf({ changed: rows, ...(present && { present }) }, this.#action),
        stamp,
        onStart: () => {},
        onResult: async report => void (version = report.version!),
      },
    )
    return version
  }

  /** Without changes it commits nothing, and the earlier position stays valid. */
  async #setProperties(stamp: CommitStamp): Promise<number> {
    const table = this.#table!
    if (Object.keys(stamp.properties).length === 0) return table.version
    checkWritable(table, false)
    using transaction = new Transaction(this.#context.hostOf({}, this.#action), this.#path, table)
    try {
      return (await transaction.commit({ operation: 'SET TBLPROPERTIES', dataChange: false, stamp }))!
    } catch (error) {
      throw hasCode(error, 'WRITE_CONFLICT') ? new Overtaken() : error
    }
  }

  async #replace(rows: TableSource, stamp: CommitStamp): Promise<number> {
    using _step = beginStep('write all rows')
    const host = this.#context.hostOf({ source: rows }, this.#action)
    const properties = this.#table === undefined ? NEW_TABLE : undefined
    const write = (): Promise<{ version: number }> =>
      host
        .query('FROM source', {}, {})
        .write(this.#path, { mode: 'overwrite', notNull: [], properties, stamp })
    const { version } = await withReruns(write, host)
    await maintainAfterSave(host, { path: this.#path, version })
    return version
  }

  /** Only compactions and changes of properties may come between the version that was compared and the commit. */
  #stamp(position: Position, properties: CommitStamp['properties']): CommitStamp {
    const compared = this.#table
    const { files } = this.#context.environment
    return {
      info: { [POSITION_KEY]: position },
      properties,
      check: async latest => {
        if (latest?.metadata.id !== compared?.metadata.id) throw new Overtaken()
        if (latest && (await lastChange(files, latest, compared!.version + 1, this.#action)) !== 'none')
          throw new Overtaken()
      },
    }
  }
}
