import type { AbortOptions } from '../../../base/time/deadline.ts'
import { toWire } from '../../../base/errors.ts'
import { VARCHAR, type TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { inBatches } from '../../delta/log/table-files.ts'
import { literal, literalList, nameList, noRows } from '../../duckdb/sql-text.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { candidateNames, findStored, tablePath } from './catalog.ts'
import type { SqlUser } from '../table-grant.ts'

const BRIEF = ['name', 'type', 'path'].map(name => ({ name, type: VARCHAR }))
const DETAILS: TypedColumn[] = [
  { name: 'column_names', type: { kind: 'list', item: VARCHAR } },
  { name: 'column_types', type: { kind: 'list', item: VARCHAR } },
  { name: 'error', type: VARCHAR },
]

export interface ListedName {
  name: string
  type: 'table' | 'view' | 'registered'
  path: string | null
}

export interface StoredName extends ListedName {
  type: 'table' | 'view'
}

/** The stored tables and views, by name. */
export async function storedNames(files: FileResolver, options: AbortOptions): Promise<StoredName[]> {
  const found = await inBatches(await candidateNames(files, options), async (name): Promise<StoredName[]> => {
    const { view, isTable } = await findStored(files, name, options)
    if (view !== undefined) return [{ name, type: 'view', path: null }]
    return isTable ? [{ name, type: 'table', path: tablePath(name) }] : []
  })
  return found.flat()
}

/** The stored tables and views that a user may query. */
export async function visibleNames(
  files: FileResolver,
  user: SqlUser,
  options: AbortOptions,
): Promise<StoredName[]> {
  return (await storedNames(files, options)).filter(({ name }) => !user.isReader || user.grant(name))
}

/**
 * A query whose rows are those of SHOW TABLES.
 * @param columnsOf For SHOW ALL TABLES. One table that cannot be read does not hide the others.
 */
export async function listingSql(
  names: readonly ListedName[],
  columnsOf: ((name: string) => Promise<TypedColumn[]>) | undefined,
  { signal }: AbortOptions,
): Promise<string> {
  const columns = columnsOf === undefined ? BRIEF : [...BRIEF, ...DETAILS]
  if (names.length === 0) return noRows(columns)
  const detailsOf = async ({ name, type }: ListedName): Promise<string[]> => {
    if (columnsOf === undefined) return []
    if (type === 'registered') return ['NULL', 'NULL', 'NULL']
    try {
      const own = await columnsOf(name)
      return [
        literalList(own.map(each => each.name)),
        literalList(own.map(each => sqlName(each.type))),
        'NULL',
      ]
    } catch (error) {
      signal?.throwIfAborted()
      return ['NULL', 'NULL', literal(toWire(error).message.replaceAll('\0', ''))]
    }
  }
  const rows = await inBatches(names, async each => {
    const items = [...[each.name, each.type, each.path].map(literal), ...(await detailsOf(each))]
    return `(${items.map((item, index) => `${item}::${sqlName(columns[index]!.type)}`).join(', ')})`
  })
  return `FROM (VALUES ${rows.join(', ')}) AS tables(${nameList(columns)})`
}
