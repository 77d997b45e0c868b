import { posix } from 'node:path'
import { groupedCount } from '../../base/units.ts'
import { describeTable, tableOfMetadata, type FoundTable } from '../../rdd/plan/tables/table-formats.ts'
import { storedFilesBelow } from '../../rdd/plan/tables/table-outputs.ts'
import { DATA_FOLDER } from '../delta/commit/staged-write.ts'
import { LOG_FOLDER } from '../delta/log/log-files.ts'
import { vacuum } from '../delta/write/vacuum.ts'
import { findStored, viewPath } from '../sources/catalog/catalog.ts'
import { storedNames } from '../sources/catalog/listing.ts'
import type { Cursor } from './cursor.ts'
import { type ParsedStatement, type Session } from './session.ts'
import { Target } from './target.ts'

const HOUR_MS = 3_600_000

/** DROP TABLE and DROP VIEW, which move it to the trash. */
export function parseDrop(cursor: Cursor): ParsedStatement {
  cursor.expect('drop')
  const isView = cursor.accept('view')
  if (!isView && !cursor.accept('table'))
    throw cursor.refused('DROP removes a TABLE or a VIEW, and nothing else')
  const mayLack = cursor.accept('if', 'exists')
  const target = new Target(cursor)
  const { name } = target
  if (target.isPath) throw target.invalid('DROP takes a name; `shoal fs rm -r` removes a directory')
  cursor.end()
  const kind = isView ? 'view' : 'table'
  const other = isView ? 'table' : 'view'
  const path = isView ? viewPath(name) : target.path
  return {
    command: isView ? 'DROP VIEW' : 'DROP TABLE',
    run: async session => {
      const { files, signal } = session
      target.checkNotRegistered(session)
      const { view, isTable } = await findStored(files, name, { signal })
      const isThere = isView ? view !== undefined : isTable
      if (!isThere && (isTable || view !== undefined))
        throw target.invalid(`${name} is a ${other}: use DROP ${other.toUpperCase()}`)
      const inner = isThere && !isView ? await tableInside(session, path) : undefined
      if (inner !== undefined)
        throw target.invalid(
          `dropping ${name} would also remove ${describeTable(inner)}, which lies in its directory: ` +
            'first move that with `shoal fs mv`, or remove both with `shoal fs rm -r`',
        )
      const isRemoved = isThere && (await files.store.remove(path, { signal }))
      if (isRemoved)
        return {
          name,
          path,
          message: `dropped the ${kind} ${name}; \`shoal fs undelete ${shellWord(path)}\` restores it`,
        }
      if (!mayLack) throw target.invalid(`there is no ${kind} ${name}`)
      return { name, message: `there is no ${kind} ${name} to drop` }
    },
  }
}

/** The log and the folders of writes are not searched: there may be thousands, and only the table fills them. */
async function tableInside({ files, signal }: Session, path: string): Promise<FoundTable | undefined> {
  const isEntered = (folder: string): boolean =>
    folder !== `${path}/${LOG_FOLDER}` && !DATA_FOLDER.test(posix.basename(folder))
  for await (const file of storedFilesBelow(files.store, path, { signal }, isEntered)) {
    const table = tableOfMetadata(file)
    if (table?.root.startsWith(`${path}/`) === true) return table
  }
  return undefined
}

function shellWord(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", String.raw`'\''`)}'`
}

/** VACUUM of one table, or of all that have a name. */
export function parseVacuum(cursor: Cursor): ParsedStatement {
  cursor.expect('vacuum')
  const isOfAll =
    cursor.next === undefined ||
    cursor.peek('dry', 'run') ||
    (cursor.peek('retain') && /^\d/.test(cursor.rest[1]?.value ?? ''))
  const target = isOfAll ? undefined : new Target(cursor)
  const retention = cursor.accept('retain') && { retainMs: parseHours(cursor) * HOUR_MS }
  const dryRun = cursor.accept('dry', 'run')
  cursor.end()
  return {
    command: 'VACUUM',
    run: async session => {
      const { files, signal } = session
      await target?.snapshot(session)
      const tables = target === undefined ? await storedNames(files, { signal }) : [target]
      const paths = tables.flatMap(({ path }) => path ?? [])
      const removed = { files: 0, bytes: 0 }
      for (const path of paths) {
        const result = await vacuum(files, path, { ...retention, dryRun, signal })
        removed.files += result.files
        removed.bytes += result.bytes
      }
      const what = `${groupedCount(removed.files, 'file')} (${groupedCount(removed.bytes, 'byte')})`
      const where = target?.name ?? groupedCount(paths.length, 'table')
      return { ...target?.fields, message: `${dryRun ? 'would remove' : 'removed'} ${what} from ${where}` }
    },
  }
}

function parseHours(cursor: Cursor): number {
  const length = cursor.rest.findIndex(({ value }) => !/^(?:\d+|\.)$/.test(value))
  const text = length < 1 ? '' : cursor.script.excerpt(cursor.rest.slice(0, length)).sql
  if (!/^\d+(?:\.\d+)?$/.test(text)) throw cursor.expected('a number of hours, as in RETAIN 168 HOURS')
  cursor.skip(length)
  if (!cursor.accept('hour')) cursor.expect('hours')
  return Number(text)
}
