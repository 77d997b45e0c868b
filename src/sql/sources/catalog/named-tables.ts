import { hasCode, ShoalError } from '../../../base/errors.ts'
import { knownTable } from '../../delta/read/known-table.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isRemotePath, shownPath, withShownPaths } from '../../../rdd/plan/remote-access.ts'
import { findStored, isValidName, tablePath, viewText } from './catalog.ts'
import { checkNotFixed, fixedViewText } from '../fixed-versions.ts'
import { listingSql, storedNames, visibleNames, type ListedName } from './listing.ts'
import { noTable, trashedTable } from './missing-table.ts'
import { changesSince, changesSource, checkedKeys, mirroredKey, type ViewOf } from '../changes-source.ts'
import { filesSource, type NamedFiles, type TableLookup } from '../files-source.ts'
import type { TableSource } from '../table-source.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import { withPosition } from '../../parser/text/source-text.ts'
import { LISTINGS, type ReaderCall, type Statement } from '../../parser/statement.ts'
import {
  defaultAlias,
  candidateTables,
  isPathName,
  nameOf,
  namePosition,
  outerTables,
} from '../../parser/table-names.ts'
import { needsUpdates } from '../../parser/traits/update-types.ts'
import type { TableVersion } from '../../parser/table-versions.ts'
import { copied } from '../../parser/tree.ts'
import { reportInputs } from './query-inputs.ts'
import { View } from './views.ts'
import { checkReaderQuery, type TableGrant } from '../table-grant.ts'

/** Paths of the mesh, datasets and other queries, by folded name. */
export type TableNames = ReadonlyMap<string, string | TableSource>

/** With `since`, the changes from that version on are read. */
type VersionChoice = Pick<NamedFiles, 'version' | 'atMs'> & {
  since?: number | undefined
  keys?: string[] | undefined
  /** The query would be refused without keys, so it gets those of a mirror. Any other keeps its deletes and inserts. */
  needsKeys?: boolean
}

/** Views that one view may expand to, and how deeply they may nest. */
const VIEWS = { countMax: 1_000, depthMax: 32 } as const

/** State that a query shares with its views. */
export interface SharedLookup {
  meshOnly: boolean
  queryOf(sql: string, tables: NamedTables): TableSource
  /** Keyed by paths and options, so that all references read the same version of a table. */
  files: Map<string, TableSource>
  /** Tables that a statement names itself, such as some files of a version. */
  tables: Map<string, (lookup: TableLookup, viewOf: ViewOf) => Promise<TableSource>>
}

/** The views that one view of a query reads, directly or through others. */
interface Expansion {
  count: number
  byName: Map<string, View>
}

/** Resolves the table names of a query. Each is resolved once, so all actions read the same file versions. */
export class NamedTables {
  readonly #names: TableNames
  readonly #shared: SharedLookup
  /** The views that this query is part of, the outermost first. */
  readonly #views: readonly string[]
  readonly #expanded: Expansion
  readonly #found = new Map<string, TableSource>()
  /** Whether a table found so far is a name of this program, or a file outside the mesh. */
  needsProgram = false
  /** The query is the text of a view that was stored without `sqlVersion`. */
  readonly isFormerView: boolean

  constructor(
    names: TableNames,
    shared: SharedLookup,
    views: readonly string[] = [],
    expanded: Expansion = { count: 0, byName: new Map() },
    isFormerView = false,
  ) {
    this.#names = names
    this.#shared = shared
    this.#views = views
    this.#expanded = expanded
    this.isFormerView = isFormerView
  }

  /** Returns a copy that retains no names or resolved tables. */
  emptied(): NamedTables {
    return new NamedTables(new Map(), { ...this.#shared, files: new Map(), tables: new Map() })
  }

  /** Set for a reader's own query. Its views may read anything. */
  grantFor({ connection: { user } }: TableLookup): TableGrant | undefined {
    return user.isReader && this.#views.length === 0 ? user.grant : undefined
  }

  /** The implicit alias of a table. */
  aliasOf(name: string, { readers }: Statement): string {
    return this.#names.has(folded(name)) ? name : (readers.get(name)?.name ?? defaultAlias(name))
  }

  /** Resolves all tables of a statement, keyed by their names in it. @throws SQL_INVALID for an unknown name */
  async findAll(
    statement: Statement,
    lookup: TableLookup,
    action: ActionContext,
  ): Promise<Map<string, TableSource>> {
    const { tree } = statement
    const names =
      tree === undefined
        ? await this.#candidateNames(statement, lookup)
        : outerTables(copied(tree)).map(nameOf)
    if (this.grantFor(lookup) !== undefined) checkReaderQuery(statement, names)
    await reportInputs(
      statement,
      names,
      this.grantFor(lookup),
      lookup.connection.inputListener,
      lookup.database,
    )
    const rethrowAt = (name: string) => (error: unknown) => {
      throw isAboutTable(error)
        ? withPosition(error, statement.origin(namePosition(statement.sql, name)))
        : error
    }
    const found = await Promise.all(
      [...new Set(names)].map(async name => {
        const key = isPathName(name) ? name : folded(name)
        const source =
          this.#found.get(key) ?? (await this.#find(name, statement, lookup, action).catch(rethrowAt(name)))
        return [name, firstOf(this.#found, key, source)] as const
      }),
    )
    // The errors of a view or a registered query have positions in its own text.
    for (const [name, source] of found) await source.columns(action).catch(rethrowAt(name))
    return new Map(found)
  }

  /** Resolves a stored name that the query may turn out to have. */
  async findAhead(name: string, lookup: TableLookup): Promise<TableSource | undefined> {
    if (!isValidName(name) || this.grantFor(lookup)?.(name) === false) return undefined
    await lookup.connection.inputListener?.({ kind: 'candidate', path: tablePath(name) })
    const source = await this.#stored(name, undefined, lookup)
    if (source === undefined) return undefined
    await lookup.connection.inputListener?.({ kind: 'directory', path: tablePath(name) })
    return firstOf(this.#found, folded(name), source)
  }

  async #candidateNames(
    { sql, readers, versions }: Statement,
    { resolver, signal }: TableLookup,
  ): Promise<string[]> {
    const stored = new Set((await storedNames(resolver, { signal })).map(({ name }) => name))
    const isOwn = (name: string): boolean => [readers, versions, LISTINGS].some(each => each.has(name))
    return candidateTables(
      sql,
      (name, startsTable) =>
        isOwn(name) || this.#names.has(folded(name)) || (startsTable && stored.has(folded(name))),
    )
  }

  async #find(
    given: string,
    statement: Statement,
    lookup: TableLookup,
    action: ActionContext,
  ): Promise<TableSource> {
    const { connection, database } = lookup
    if (LISTINGS.has(given)) return await this.#listing(LISTINGS.get(given)!, lookup, action)
    const pinned = this.#shared.tables.get(given)
    if (pinned !== undefined) return await pinned(lookup, this.#viewOf)
    const at = statement.versions.get(given)
    const call = statement.readers.get(at?.name ?? given)
    const changes = call?.format === 'changes' ? await changesOf(call, at, statement, lookup) : undefined
    const name = changes?.name ?? at?.name ?? given
    const version = changes ?? (at && (await versionOf(at, lookup)))
    const registered = this.#names.get(folded(name))
    this.needsProgram ||= registered !== undefined
    if (registered !== undefined && this.#views.length > 0)
      throw sqlRefused(`a view is stored for all connections, so it cannot read the registered name ${name}`)
    if (typeof registered === 'string') return await this.#files({ paths: [registered], ...version }, lookup)
    if (call !== undefined && call.format !== 'changes') {
      const paths = (await database.rows(`SELECT ${call.paths}`))[0]!.flat()
      if (paths.length === 0 || !paths.every(path => typeof path === 'string'))
        throw sqlInvalid(`${call.name}() takes a path or a list of paths, not ${call.paths}`)
      return await this.#files({ paths, format: call.format, options: call.options, ...version }, lookup)
    }
    if (registered === undefined && isPathName(name)) {
      // The tasks of such a query get the user's text, and their errors would quote it.
      if (statement.tree === undefined && shownPath(name) !== name)
        throw sqlInvalid(
          `this PIVOT cannot name a URL with a query directly: write read_csv('${shownPath(name)}?…'), or use another reader`,
        )
      return await this.#files({ paths: [name], ...version }, lookup)
    }
    const source = registered ?? (await this.#stored(name, version, lookup))
    if (source === undefined)
      throw (
        (await trashedTable(name, lookup)) ??
        noTable(name, await this.#listed(lookup), connection.user.isReader)
      )
    if (version !== undefined && (source === registered || (source instanceof View && source.name === name)))
      throw sqlInvalid(`${name} is not a stored table, so it has no versions`)
    return source
  }

  async #stored(
    name: string,
    at: VersionChoice | undefined,
    lookup: TableLookup,
  ): Promise<TableSource | undefined> {
    // To a reader, it is the same as a table that does not exist.
    if (this.grantFor(lookup)?.(name) === false) return undefined
    const views = [...this.#views, folded(name)]
    if (this.#views.includes(folded(name)))
      throw sqlInvalid(`a view cannot read itself: ${views.join(' → ')}`)
    const known =
      at === undefined && isValidName(name)
        ? await knownTable(lookup.resolver, tablePath(name), lookup)
        : undefined
    if (known !== undefined)
      return await this.#files({ paths: [tablePath(name)], format: 'delta', known }, lookup)
    const { view, isTable } = await findStored(lookup.resolver, name, { signal: lookup.signal })
    if (isTable) return await this.#files({ paths: [tablePath(name)], format: 'delta', ...at }, lookup)
    const { user, fixedVersions } = lookup.connection
    if (view === undefined) {
      if (isValidName(name)) checkNotFixed(fixedVersions, tablePath(name))
      return undefined
    }
    if (user.isReader) user.hasUsedView = true
    const expanded: Expansion = this.#views.length === 0 ? { count: 0, byName: new Map() } : this.#expanded
    const earlier = expanded.byName.get(name)
    // A view that is not bound yet may be part of a cycle, which would go unnoticed.
    if (earlier?.isBound) return earlier
    if (views.length > VIEWS.depthMax || ++expanded.count > VIEWS.countMax)
      throw sqlRefused(
        `a view reads at most ${VIEWS.countMax} other views, nested at most ${VIEWS.depthMax} deep: store one of them with CREATE TABLE AS`,
      )
    const { sql, sqlVersion } = fixedViewText(fixedVersions, tablePath(name), viewText(name, view))
    const tables = new NamedTables(new Map(), this.#shared, views, expanded, sqlVersion === undefined)
    const source = this.#view(name, sql, tables, user.isReader)
    expanded.byName.set(name, source)
    return source
  }

  #view(name: string, sql: string, tables: NamedTables, isSecret = false): View {
    return new View(name, sql, tables, this.#shared.queryOf(sql, tables), isSecret)
  }

  readonly #viewOf: ViewOf = (sql, tables) =>
    this.#view('table_changes(…)', sql, new NamedTables(new Map(Object.entries(tables)), this.#shared))

  async #files(
    { since, keys, needsKeys = false, ...named }: NamedFiles & VersionChoice,
    lookup: TableLookup,
  ): Promise<TableSource> {
    const { meshOnly, files } = this.#shared
    const { paths, format, options = [], version, atMs } = named
    for (const path of paths) {
      if (meshOnly) checkInMesh(path)
      this.needsProgram ||= isLocal(path) || isRemotePath(path)
      if (this.#views.length > 0 && isLocal(path))
        throw sqlRefused(`a view is stored for all machines, so it cannot read the local file ${path}`)
    }
    const key = JSON.stringify([paths, format, [...options], version, atMs, since, keys, needsKeys])
    named.admitsTableFiles = this.isFormerView
    if (since !== undefined)
      named.sourceOf = async table =>
        changesSource(
          await changesSince(since, table, keys ?? (needsKeys ? mirroredKey(table) : undefined), lookup),
          lookup,
          this.#viewOf,
        )
    try {
      return firstOf(files, key, files.get(key) ?? (await filesSource(named, lookup)))
    } catch (error) {
      // The outer error would reveal that the file exists on the planner's machine.
      throw meshOnly && hasCode(error, 'NOT_FOUND') && hasCode(error.cause, 'NOT_FOUND') ? error.cause : error
    }
  }

  async #listed({ resolver, connection, signal }: TableLookup): Promise<ListedName[]> {
    const registered = Array.from(this.#names, ([name, source]): ListedName => {
      return {
        name,
        type: 'registered',
        path: typeof source === 'string' && source !== '' ? shownPath(source) : null,
      }
    })
    return [...registered, ...(await visibleNames(resolver, connection.user, { signal }))]
  }

  async #listing(hasColumns: boolean, lookup: TableLookup, { options }: ActionContext): Promise<View> {
    const { signal } = lookup
    if (this.#views.length > 0) throw sqlRefused('a view cannot use SHOW TABLES')
    if (hasColumns && this.grantFor(lookup) !== undefined)
      throw sqlRefused('a reader cannot use SHOW ALL TABLES: use SHOW TABLES and DESCRIBE')
    const columnsOf: (name: string) => ReturnType<TableSource['columns']> = async name => {
      const source = await this.#stored(name, undefined, lookup)
      if (source === undefined) throw noTable(name, [])
      return await source.columns({ runsJobs: false, options })
    }
    const sql = await listingSql(await this.#listed(lookup), hasColumns ? columnsOf : undefined, { signal })
    return this.#view('SHOW TABLES', sql, this.emptied())
  }
}

/** Concurrent lookups all use the result that arrived first. */
function firstOf(found: Map<string, TableSource>, key: string, source: TableSource): TableSource {
  if (!found.has(key)) found.set(key, source)
  return found.get(key)!
}

async function changesOf(
  { paths, versions, options }: ReaderCall,
  at: unknown,
  { tree }: Statement,
  lookup: TableLookup,
) {
  const [name] = (await lookup.database.rows(`SELECT ${paths}`))[0]!
  if (typeof name !== 'string' || ![1, 2].includes(versions.length) || at !== undefined)
    throw sqlInvalid(`table_changes() takes a table, a first and perhaps a last version, as in ('t', 3, 5)`)
  const [from, to] = await Promise.all(versions.map(sql => versionOf({ name, sql, isTime: false }, lookup)))
  const keys = await keysOf(options, lookup)
  const needsKeys = needsUpdates(tree, new Map())
  return { name, format: 'delta', since: from!.version, version: to?.version, keys, needsKeys } as const
}

async function keysOf(
  options: ReaderCall['options'],
  { database }: TableLookup,
): Promise<string[] | undefined> {
  const other = options.keys().find(name => name !== 'keys')
  if (other !== undefined) throw sqlInvalid(`table_changes() takes the option keys, but not ${other}`)
  const sql = options.get('keys')
  if (sql === undefined) return undefined
  const [row] = await database.rows(`SELECT ${sql}`)
  return checkedKeys(row![0], sqlInvalid)
}

async function versionOf({ sql, isTime }: TableVersion, { database }: TableLookup): Promise<VersionChoice> {
  const value = isTime ? `epoch_ms((${sql}\n)::TIMESTAMPTZ)` : `(${sql}\n)`
  const [row] = await database.rows<[string | null]>(`SELECT ${value}::VARCHAR`)
  const [text] = row!
  if (isTime && text === null) throw sqlInvalid('the timestamp of a version cannot be NULL or infinite')
  if (isTime) return { atMs: Number(text) }
  if (text !== null && /^\d{1,15}$/.test(text)) return { version: Number(text) }
  throw sqlInvalid(`the version of a table is a whole number from 0 on, not ${text ?? 'NULL'}`)
}

function isAboutTable(error: unknown): error is ShoalError {
  const ofPaths = ['NOT_FOUND', 'INVALID_PATH', 'NOT_A_DIRECTORY', 'BAD_CONTENT'] as const
  return (['SQL_INVALID', 'SQL_REFUSED', ...ofPaths] as const).some(code => hasCode(error, code))
}

function isLocal(path: string): boolean {
  return /^file:/i.test(path)
}

/** For the option `meshOnly`. @throws SQL_REFUSED */
export function checkInMesh(path: string): void {
  if (isLocal(path) || isRemotePath(path))
    throw sqlRefused(
      `only files of the mesh are available here, not ${shownPath(path)}: store it first, with \`shoal fs put\``,
    )
}

/** Redacts signed URLs from a query's error. */
export function withoutUrlSecrets(error: unknown, text: string): unknown {
  if (!hasCode(error, 'SQL_INVALID') || withShownPaths(text) === text) return error
  return new ShoalError(
    'SQL_INVALID',
    { ...error.details, reason: withShownPaths(error.details.reason) },
    withShownPaths(error.message),
  )
}
