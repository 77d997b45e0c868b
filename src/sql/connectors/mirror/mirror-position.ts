import { hash } from 'node:crypto'
import { z } from 'zod'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf, type Action } from '../../delta/log/actions.ts'
import { commitInfoOf } from '../../delta/log/history.ts'
import { commitName, LOG_FOLDER } from '../../delta/log/log-files.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { contentsOf, filesBelow, isMissing } from '../../delta/log/table-files.ts'
import { SERVER_RUN } from '../commit.ts'
import { CONNECTOR } from '../config.ts'
import { formerOrigin } from './mirror-origin.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'
import { hasRowSecurity, primaryKey } from '../target-table.ts'

/** The key in a commit's information. Unlike a `txn`, it does not outlast a RESTORE. */
export const POSITION_KEY = 'mirrorPosition'

const position = z.object({
  /** The hash of all that can change a row's text without giving the row a new `xmin`. */
  shape: z.string(),
  /** The snapshot has seen the end of all transactions before this one. */
  oldest: z.int(),
  /** It has seen none from this one on. */
  next: z.int(),
  /** Only release 0.8.0 recorded it here, and not in a property. */
  origin: formerOrigin.optional(),
  /** The hash of the columns' types in the source, for warnings. Release 0.7.0 did not record it. */
  columns: z.string().optional(),
})

/** Which state of its source a mirror has. */
export type Position = z.infer<typeof position>

/** A position as this release records it. */
export type PresentPosition = Position & { columns: string }

/** Rows store the lowest 32 bits of a transaction's id, which can be compared over a distance of 2^31. */
const XID_SPAN = 2 ** 32
const XID_DISTANCE_MAX = 2 ** 30

const SERVER = `
  SELECT txid_snapshot_xmin(s) AS oldest, txid_snapshot_xmax(s) AS next, ${SERVER_RUN} AS run,
    current_database() AS database, current_user AS role
  FROM txid_current_snapshot() s`

/** A primary's control file gets a new timeline only at its next checkpoint. */
const TIMELINE = `
  SELECT CASE WHEN pg_is_in_recovery() THEN (pg_control_checkpoint()).timeline_id::text
    ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END AS timeline`

/** For a server that refuses these functions, as Amazon Aurora may. A promotion still changes this value. */
const RECOVERY = 'SELECT pg_is_in_recovery()::text AS timeline'

/** A virtual column is computed when it is read. Partitions have expressions of their own. Old servers lack `attgenerated`. */
const VIRTUAL_COLUMNS = `
  SELECT attname, pg_get_expr(adbin, adrelid) FROM pg_attrdef JOIN pg_attribute a ON attrelid = adrelid AND attnum = adnum
  WHERE adrelid = ANY($1::oid[]) AND attname = ANY($2::name[]) AND to_json(a) ->> 'attgenerated' = 'v'
  ORDER BY adrelid, adnum`

/** @returns no keys if only a whole copy can follow the source */
export async function sourceState(snapshot: SourceSnapshot): Promise<{ position: Position; keys: string[] }> {
  const { connection, columns, heaps } = snapshot
  const [server] = await connection.rows(z.looseObject({ oldest: z.int(), next: z.int() }), SERVER)
  const { oldest, next, ...identity } = server!
  const timelineBy = (sql: string): Promise<{ timeline: string }[]> =>
    connection.rows(z.object({ timeline: z.string() }), sql)
  const [timeline] = (await connection.probe(() => timelineBy(TIMELINE))) ?? (await timelineBy(RECOVERY))
  const keys = await usableKeys(snapshot)
  const virtual = await connection.rows(z.unknown(), VIRTUAL_COLUMNS, [
    heaps.map(({ oid }) => oid),
    columns.map(({ name }) => name),
  ])
  const shape = [
    { ...identity, ...timeline },
    keys,
    await snapshot.typeDefinitions(),
    heaps.map(({ oid, file }) => [oid, file]),
    columns.map(({ name, type, field }) => [
      name,
      type,
      field.columnID,
      field.dataTypeID,
      field.dataTypeModifier,
    ]),
    // Without such columns the hash is that of release 0.7.0, whose mirrors thus stay incremental.
    ...virtual,
  ]
  return { position: { shape: hash('sha256', JSON.stringify(shape)), oldest, next }, keys }
}

async function usableKeys({ connection, columns, heaps, selection }: SourceSnapshot): Promise<string[]> {
  // A primary key is not unique among a table's children, unless they are partitions.
  const isOneTable = heaps.length === 1 || heaps[0]?.kind === 'p'
  // A policy can show and hide rows that have not changed.
  if (!isOneTable || (await hasRowSecurity(connection, selection.from))) return []
  // The text of a `regclass` and its kin changes when the object that it names is renamed.
  if (columns.some(({ source }) => source.base.startsWith('reg') || source.base === 'aclitem')) return []
  const keys = await primaryKey(connection, selection.from)
  // Different numbers may become one float.
  const isExact = (key: string): boolean =>
    columns.some(({ name, type }) => name === key && type.kind !== 'float')
  return keys.every(isExact) ? keys : []
}

/** A condition for the rows that may have been written between two positions. Undefined if nothing can tell them. */
export function writtenBetween(last: Position, now: Position): string | undefined {
  if (last.shape !== now.shape || now.next < last.next || now.next - last.oldest >= XID_DISTANCE_MAX)
    return undefined
  const ageOf = (xid: number): string => `age('${xid % XID_SPAN}'::xid)`
  // A frozen row keeps its `xmin`, which may seem to lie in the future.
  return `age(xmin) BETWEEN ${ageOf(now.next)} AND ${ageOf(last.oldest)}`
}

/** The position of a table. Undefined if another writer has changed its rows since, or the log no longer has it. */
export async function storedPosition(
  files: FileResolver,
  table: Snapshot,
  options: AbortOptions,
): Promise<Position | undefined> {
  const first = Math.max(0, table.version - CONNECTOR.positionCommitsMax)
  const change = await lastChange(files, table, first, options)
  return Array.isArray(change) ? position.safeParse(commitInfoOf(change)[POSITION_KEY]).data : undefined
}

/** The latest commit from version `first` on that is a mirror's, or that changes rows or columns. */
export async function lastChange(
  files: FileResolver,
  { path, version: latest }: Snapshot,
  first: number,
  options: AbortOptions,
): Promise<Action[] | 'none' | 'gone'> {
  try {
    for (let version = latest; version >= first; version--) {
      const found = await filesBelow(files, path, [`${LOG_FOLDER}/${commitName(version)}`], options)
      for await (const { file, content } of contentsOf(files, found, options)) {
        const actions = actionsOf(file.path, content)
        if (isChange(actions)) return actions
      }
    }
    return 'none'
  } catch (error) {
    if (isMissing(error)) return 'gone'
    throw error
  }
}

function isChange(actions: readonly Action[]): boolean {
  const info = commitInfoOf(actions)
  const isOfProperties = ['SET TBLPROPERTIES', 'UNSET TBLPROPERTIES'].some(each => each === info['operation'])
  return (
    POSITION_KEY in info ||
    actions.some(({ add, remove, metaData }) => (add ?? remove)?.dataChange || (metaData && !isOfProperties))
  )
}
