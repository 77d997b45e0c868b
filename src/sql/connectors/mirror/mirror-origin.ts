import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { printable } from '../../../base/printable.ts'
import { SERVER_RUN } from '../commit.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'

export const origin = z.object({
  /** The URL of the database, without the user and the password. */
  address: z.string(),
  /** Recognizes a running server under another address, such as that of a pooler. */
  run: z.string(),
  database: z.string(),
  /** The qualified name of the table or view, or of all that a query reads. */
  tables: z.array(z.string()),
})

/** Where the rows of a mirror come from. */
export type Origin = z.infer<typeof origin>

/**
 * Planning has locked all that the source reads. Partitions below it do not count, because a query's conditions choose
 * among them. The parameter is the source's name, or NULL for a query.
 */
const READ = `
  WITH locked(oid) AS (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid())
  SELECT c.oid, format('%I.%I', nspname, relname) AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.oid IN (TABLE locked) AND relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname <> 'pg_catalog'
    AND (c.oid = $1::regclass
      OR NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid AND inhparent IN (TABLE locked)))`

const ORIGIN = `
  WITH read AS (${READ})
  SELECT ${SERVER_RUN} AS run, current_database() AS database,
    ARRAY(SELECT name FROM read WHERE $1::regclass IS NULL OR oid = $1::regclass ORDER BY name COLLATE "C") AS tables,
    ARRAY(SELECT name FROM read WHERE row_security_active(oid) ORDER BY name) AS secured`

/** @returns also the tables that the source reads and whose policies apply to the role */
export async function originOf({
  connection,
  selection: { address, from, isQuery },
}: SourceSnapshot): Promise<{ origin: Origin; secured: string[] }> {
  const row = origin.omit({ address: true }).extend({ secured: z.array(z.string()) })
  const [found] = await connection.rows(row, ORIGIN, [isQuery ? null : from])
  const { secured, ...rest } = found!
  return { origin: { address: address.shown, ...rest }, secured }
}

/** A server that has restarted is known by its address. */
export function isSameOrigin(a: Origin, b: Origin): boolean {
  const isSameDatabase = a.address === b.address || (a.run === b.run && a.database === b.database)
  return isSameDatabase && isDeepStrictEqual(a.tables, b.tables)
}

export function shownOrigin({ address, tables }: Origin): string {
  return printable(`${tables.join(', ') || 'a query'} in ${address}`)
}
