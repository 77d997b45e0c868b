import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { printable } from '../../../base/printable.ts'
import { SERVER_RUN } from '../commit.ts'
import type { SourceSnapshot } from '../source-snapshot.ts'

const source = z.object({
  /** Recognizes a running server under another address, such as that of a pooler. */
  run: z.string(),
  database: z.string(),
  /** The qualified name of the table or view, or of all that a query reads. */
  tables: z.array(z.string()),
})

export const origin = source.extend({
  /** URLs of the database, without the user and the password. */
  addresses: z.array(z.string()).min(1),
  /** The system identifier, which standbys and copies of the files share. Absent if the server does not tell it. */
  system: z.string().optional(),
  /** The tables that the source reads and whose policies apply. */
  secured: z.array(z.string()),
  /** For each of these, a hash of what decides which rows the mirror gets. */
  policies: z.record(z.string(), z.string()).optional(),
})

/** Where the rows of a mirror come from. */
export type Origin = z.infer<typeof origin>

/** As release 0.8.0 recorded it. */
export const formerOrigin = source.extend({ address: z.string() })

/** That of a snapshot. Its first address is the one in the URL, and `planned` names all that the source's plan reads. */
export type PresentOrigin = Origin & { isStandby: boolean; planned: string[] }

/** What the records of all releases have. */
export type KnownOrigin = Omit<Origin, 'secured'>

/**
 * Planning has locked all that the source reads. Partitions below it do not count, because a query's conditions choose
 * among them. The parameter is the source's name, or NULL for a query.
 */
export const READ = `
  WITH locked(oid) AS (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid())
  SELECT c.oid, relkind, relrowsecurity, format('%I.%I', nspname, relname) AS name
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.oid IN (TABLE locked) AND relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname <> 'pg_catalog'
    AND (c.oid = $1::regclass
      OR NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid AND inhparent IN (TABLE locked)))`

/** Below a view, the policies for its owner may count in place of those for the role. */
const ORIGIN = `
  WITH read AS (${READ})
  SELECT ${SERVER_RUN} AS run, current_database() AS database, pg_is_in_recovery() AS "isStandby",
    host(inet_server_addr()) AS ip, inet_server_port() AS port,
    ARRAY(SELECT name FROM read WHERE $1::regclass IS NULL OR oid = $1::regclass ORDER BY name COLLATE "C") AS tables,
    ARRAY(SELECT name FROM read) AS planned,
    ARRAY(SELECT name FROM read WHERE row_security_active(oid) OR (relrowsecurity AND 'v' IN (SELECT relkind FROM read))
      ORDER BY name COLLATE "C") AS secured`
const originRow = source.extend({
  isStandby: z.boolean(),
  ip: z.string().nullable(),
  port: z.int().nullable(),
  planned: z.array(z.string()),
  secured: z.array(z.string()),
})

const SYSTEM = 'SELECT system_identifier::text AS system FROM pg_control_system()'

export async function originOf(snapshot: SourceSnapshot): Promise<PresentOrigin> {
  const { connection, selection } = snapshot
  const { address, from, isQuery } = selection
  const [found] = await connection.rows(originRow, ORIGIN, [isQuery ? null : from])
  const { ip, port, secured, ...rest } = found!
  const [system] =
    (await connection.probe(() => connection.rows(z.object({ system: z.string() }), SYSTEM))) ?? []
  // The IP address of a proxy may lead to many servers.
  const isDirect = ip !== null && ip === connection.remoteAddress && port === address.port
  return {
    ...rest,
    ...system,
    addresses: isDirect ? [address.shown, address.shownAt(ip)] : [address.shown],
    secured: secured.length > 0 && (await obeysPolicies(snapshot)) ? secured : [],
  }
}

/** With `row_security` off, as in pg_dump, the server refuses a query to which a policy would apply. */
async function obeysPolicies({ connection, selection }: SourceSnapshot): Promise<boolean> {
  const fields = await connection.probe(async () => {
    await connection.run('SET LOCAL row_security = off')
    return await connection.describe(`SELECT FROM ${selection.from}`)
  })
  return fields === undefined
}

/**
 * A server that has restarted or failed over is known by its address. Under a new address, only the same running server
 * and a standby count, since a copy for staging has the same system identifier as a promoted standby.
 */
export function isSameServer(known: KnownOrigin, now: PresentOrigin): boolean {
  if (known.run === now.run) return true
  const hasKnownAddress = now.addresses.some(address => known.addresses.includes(address))
  if (known.system === undefined || now.system === undefined) return hasKnownAddress
  return known.system === now.system && (hasKnownAddress || now.isStandby)
}

export function hasSameTables(a: KnownOrigin, b: KnownOrigin): boolean {
  return a.database === b.database && isDeepStrictEqual(a.tables, b.tables)
}

export function shownOrigin({ addresses, tables }: KnownOrigin): string {
  return printable(`${tables.join(', ') || 'a query'} in ${addresses[0]}`)
}
