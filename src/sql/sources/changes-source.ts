import { inspect, isDeepStrictEqual } from 'node:util'
import { ShoalError } from '../../base/errors.ts'
import type { Add } from '../delta/log/actions.ts'
import { fieldNamed, zonedField, type Field } from '../delta/log/schema.ts'
import { decodedPath, type Snapshot } from '../delta/log/snapshot.ts'
import { sourceTypesOf } from '../delta/log/source-types.ts'
import { isMissing } from '../delta/log/table-files.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { commitsAfter, type Commit } from '../delta/read/commits.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { differenceSql, widenedSql } from './changes-sql.ts'
import { deltaSource } from './delta/delta-source.ts'
import type { TableLookup } from './files-source.ts'
import type { ChangeFeed, TableColumn, TableSource } from './table-source.ts'

const TYPES = { _change_type: 'string', _commit_version: 'long' }
const NAMES = Object.keys(TYPES)
const FIELDS = Object.entries(TYPES).map(([name, type]) => ({ name, type, nullable: false, metadata: {} }))

/** Makes a view of a query that reads only the given tables. */
export type ViewOf = (sql: string, tables: Record<string, TableSource>) => TableSource

interface Changes {
  feed: ChangeFeed
  /** The rows have its columns. */
  table: Snapshot
  commits: readonly Commit[]
  /** Rethrows an error, with the remedy if a file is gone. */
  overtaken: (error: unknown) => never
}

/** The commits that `table_changes` names. @param table The version at which they end. */
export async function changesSince(
  from: number,
  table: Snapshot,
  keys: ChangeFeed['keys'],
  { resolver, signal }: TableLookup,
): Promise<Changes> {
  const { path, version } = table
  if (from > version) throw sqlInvalid(`the changes of ${path} end at version ${version}, before ${from}`)
  const overtaken = (cause: unknown): never => {
    const message = `files with the changes of ${path} since version ${from} are gone, as after VACUUM${changeDataNote(table)}: begin at a later version, or read the table itself`
    throw isMissing(cause) ? new ShoalError('NOT_FOUND', { path }, message, { cause }) : cause
  }
  const base = from === 0 ? undefined : loadSnapshot(resolver, path, { signal, version: from - 1 })
  const all = commitsAfter(resolver, await base?.catch(overtaken), table, { signal, overtaken })
  const commits = await Array.fromAsync(all)
  const { fault } = commits.findLast(commit => commit.fault !== undefined) ?? {}
  if (fault === undefined) return { feed: { path, keys }, table, commits, overtaken }
  throw sqlInvalid(`in ${path}, ${fault}: read the changes before and after that version separately`)
}

/** For a message about missing files: why other readers may still find the changes. */
export function changeDataNote(table: Snapshot | undefined): string {
  const hasFeed = table?.metadata.configuration['delta.enableChangeDataFeed']?.toLowerCase() === 'true'
  return hasFeed
    ? ' (Shoal compares data files, and does not read the cdc files of the change data feed)'
    : ''
}

/** The changed rows. Those before a widening are computed in the types of their time, and then converted. */
export async function changesSource(all: Changes, lookup: TableLookup, view: ViewOf): Promise<TableSource> {
  const { table } = all
  const ranges = splitAtWidenings(all.commits)
  if (ranges.length === 1) return await rangeSource(all, lookup, view)
  const asRead = (field: Field): Field => (lookup.isZoned ? zonedField(field) : field)
  const tables: Record<string, TableSource> = {}
  const selects: string[] = []
  for (const commits of ranges) {
    const last = commits.at(-1)!.table
    const fields = table.fields.map(field => fieldNamed(last.fields, field.name) ?? field)
    const values = fields.map((field, at) => widenedSql(asRead(field), asRead(table.fields[at]!), last))
    const name = `until_${last.version}`
    tables[name] = await rangeSource({ ...all, table: { ...table, fields }, commits }, lookup, view)
    selects.push(`SELECT ${[...values, ...NAMES].join(', ')} FROM ${name}`)
  }
  return view(selects.join(' UNION ALL '), tables)
}

function splitAtWidenings(commits: readonly Commit[]): Commit[][] {
  const ranges: Commit[][] = []
  for (const commit of commits) {
    if (ranges.length === 0 || commit.widens) ranges.push([])
    ranges.at(-1)!.push(commit)
  }
  return ranges
}

/** Only commits that both add and remove files need a shuffle, in which their equal rows cancel. */
async function rangeSource(range: Changes, lookup: TableLookup, view: ViewOf): Promise<TableSource> {
  const { feed, table } = range
  const hasVectors = range.commits.some(({ added, removed }) =>
    [...added, ...removed].some(add => add.deletionVector),
  )
  const commits = hasVectors ? range.commits.map(withChangedRowsOnly) : range.commits
  const keys = keyColumns(table, feed.keys)
  const isMixed = ({ added, removed }: Commit): boolean => added.length > 0 && removed.length > 0
  const plain = await scanOf({ ...range, commits: commits.filter(commit => !isMixed(commit)) }, lookup)
  if (!commits.some(isMixed)) return plain
  const mixed = await scanOf({ ...range, commits: commits.filter(isMixed) }, lookup)
  const difference = differenceSql(table.path, table.fields, keys)
  return view(commits.every(isMixed) ? difference : `FROM plain UNION ALL ${difference}`, { plain, mixed })
}

/** A file that only got another deletion vector has lost the rows of the new one, and regained those of the old one. */
function withChangedRowsOnly(commit: Commit): Commit {
  const onlyIn = (own: readonly Add[], other: readonly Add[]): Add[] => {
    const twins = new Map(other.map(add => [add.path, add]))
    return own.flatMap(add => {
      const twin = twins.get(add.path)
      if (twin === undefined || !isDeepStrictEqual(twin.partitionValues, add.partitionValues)) return add
      return twin.deletionVector === undefined ? [] : { ...add, onlyRows: twin.deletionVector }
    })
  }
  return {
    ...commit,
    added: onlyIn(commit.added, commit.removed),
    removed: onlyIn(commit.removed, commit.added),
  }
}

async function scanOf(
  { feed, table, commits, overtaken }: Changes,
  lookup: TableLookup,
): Promise<TableSource> {
  const given = { snapshot: changedFiles(table, commits), isLatest: false, resolver: lookup.resolver }
  const { columns, relation, skipping } = await deltaSource(given, new Map(), lookup)
  const marked = (column: TableColumn): TableColumn =>
    feed.keys === undefined && column.name === '_change_type' ? { ...column, feedWithoutKeys: feed } : column
  return {
    columns: async action => (await columns(action)).map(marked),
    relation: action => relation(action).catch(overtaken),
    skipping: (...filter) => skipping(...filter).catch(overtaken),
  }
}

/** Validates the option or argument `keys`. */
export function checkedKeys(keys: unknown, invalid: (message: string) => Error): string[] {
  if (Array.isArray(keys) && keys.length > 0 && keys.every(key => typeof key === 'string')) return [...keys]
  throw invalid(`keys is a list of one or more column names, as in ['id'], not ${inspect(keys)}`)
}

/** The primary key that a mirror has recorded. */
export function mirroredKey({ metadata }: Snapshot): string[] | undefined {
  const key = sourceTypesOf(metadata)?.primaryKey
  return key?.length === 0 ? undefined : key
}

/** The keys as the table spells them. @throws SQL_INVALID */
export function keyColumns(
  { path, version, fields }: Snapshot,
  keys: ChangeFeed['keys'],
): ChangeFeed['keys'] {
  return keys?.map(key => {
    const field = fieldNamed(fields, key)
    if (field !== undefined) return field.name
    const names = fields.map(({ name }) => identifier(name)).join(', ')
    throw sqlInvalid(
      `version ${version} of ${path} has no column ${identifier(key)}: choose keys among ${names}`,
    )
  })
}

/** A column of the table that has the name of a column of its changes. */
export function takenChangeName({ fields }: Snapshot): string | undefined {
  return NAMES.find(name => fieldNamed(fields, name) !== undefined)
}

export function checkChangeNames(table: Snapshot): void {
  const taken = takenChangeName(table)
  if (taken) throw sqlInvalid(`${table.path} has a column ${taken} of its own: rename it to read changes`)
}

/** The files of any number of commits as one table, with the type and version of each change as partition columns. */
function changedFiles(table: Snapshot, commits: readonly Commit[]): Snapshot {
  checkChangeNames(table)
  const files = new Map<string, Add>()
  for (const { added, removed, table: after } of commits)
    for (const [type, adds] of Object.entries({ delete: removed, insert: added }))
      for (const add of adds) {
        const change = { _change_type: type, _commit_version: String(after.version) }
        const partitionValues = { ...add.partitionValues, ...change }
        files.set(`${decodedPath(table.path, add)}\0${files.size}`, { ...add, partitionValues })
      }
  const metadata = { ...table.metadata, partitionColumns: [...table.metadata.partitionColumns, ...NAMES] }
  return { ...table, metadata, fields: [...table.fields, ...FIELDS], files }
}
