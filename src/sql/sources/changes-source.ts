import { ShoalError } from '../../base/errors.ts'
import { containsKind } from '../../rows/types/data-type.ts'
import type { Add } from '../delta/log/actions.ts'
import { columnOfField, fieldNamed, type Field } from '../delta/log/schema.ts'
import { decodedPath, type Snapshot } from '../delta/log/snapshot.ts'
import { isMissing } from '../delta/log/table-files.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { commitsAfter, type Commit } from '../delta/read/commits.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { deltaSource } from './delta/delta-source.ts'
import type { TableLookup } from './files-source.ts'
import type { TableSource } from './table-source.ts'

const TYPES = { _change_type: 'string', _commit_version: 'long' }
const NAMES = Object.keys(TYPES)
const FIELDS = Object.entries(TYPES).map(([name, type]) => ({ name, type, nullable: false, metadata: {} }))

/** Makes a view of a query that reads only the given tables. */
export type ViewOf = (sql: string, tables: Record<string, TableSource>) => TableSource
/** The rows have the columns of `table`. `overtaken` rethrows an error, with the remedy if a file is gone. */
type Changes = { table: Snapshot; commits: readonly Commit[]; overtaken: (error: unknown) => never }

/** The commits that `table_changes` names. @param table The version at which they end. */
export async function changesSince(from: number, table: Snapshot, lookup: TableLookup): Promise<Changes> {
  const { path, version } = table
  const { resolver, signal } = lookup
  if (from > version) throw sqlInvalid(`the changes of ${path} end at version ${version}, before ${from}`)
  const overtaken = (cause: unknown): never => {
    const message = `changes of ${path} since version ${from} are gone, as after VACUUM: begin at a later version, or read the table itself`
    throw isMissing(cause) ? new ShoalError('NOT_FOUND', { path }, message, { cause }) : cause
  }
  const base = from === 0 ? undefined : loadSnapshot(resolver, path, { signal, version: from - 1 })
  const all = commitsAfter(resolver, await base?.catch(overtaken), table, { signal, overtaken })
  const commits = await Array.fromAsync(all)
  const { fault } = commits.findLast(commit => commit.fault !== undefined) ?? {}
  if (fault === undefined) return { table, commits, overtaken }
  throw sqlInvalid(`in ${path}, ${fault}: read the changes before and after that version separately`)
}

/** The changed rows. Only commits that both add and remove files need a shuffle, in which their equal rows cancel. */
export async function changesSource(all: Changes, lookup: TableLookup, view: ViewOf): Promise<TableSource> {
  const { table, commits, overtaken } = all
  const scanOf = async (some: readonly Commit[]): Promise<TableSource> => {
    const given = { snapshot: changedFiles(table, some), isLatest: false, resolver: lookup.resolver }
    const { columns, relation, skipping } = await deltaSource(given, new Map(), lookup)
    return {
      columns,
      relation: action => relation(action).catch(overtaken),
      skipping: (...filter) => skipping(...filter).catch(overtaken),
    }
  }
  const isMixed = ({ added, removed }: Commit): boolean => added.length > 0 && removed.length > 0
  const mixed = commits.filter(isMixed)
  const plain = commits.filter(commit => !isMixed(commit))
  if (mixed.length === 0) return await scanOf(plain)
  const sql = `${plain.length > 0 ? 'FROM plain UNION ALL' : ''} ${differenceSql(table.fields)}`
  return view(sql, { plain: await scanOf(plain), mixed: await scanOf(mixed) })
}

export function checkChangeNames({ path, fields }: Snapshot): void {
  const taken = NAMES.find(name => fieldNamed(fields, name) !== undefined)
  if (taken) throw sqlInvalid(`${path} has a column ${taken} of its own: rename it to read changes`)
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

/** The balance of each distinct row takes the name `_change_type`, which no column has. */
function differenceSql(fields: readonly Field[]): string {
  const columns = fields.map(({ name }) => identifier(name)).join(', ')
  // Grouping by values alone would take −0 for 0.
  const signs = fields.map(columnOfField).flatMap(({ name, type }) => {
    const value = identifier(name)
    if (type.kind === 'float') return `${value} = 0 AND signbit(${value})`
    return containsKind(type, 'float') ? `replace(${value}::TEXT, '-nan', 'nan')` : []
  })
  return `SELECT ${columns}, unnest(repeat([if(b._change_type > 0, 'insert', 'delete')], abs(b._change_type))) AS _change_type, _commit_version
    FROM (SELECT ${columns}, sum(if(_change_type = 'insert', 1, -1))::BIGINT AS _change_type, _commit_version
      FROM mixed GROUP BY ${[columns, '_commit_version', ...signs].join(', ')}) AS b WHERE b._change_type <> 0`
}
