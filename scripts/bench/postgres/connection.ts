import { Client, Query } from 'pg'
import type { Dialect } from '../../../src/postgres/config.ts'
import type { BenchMesh } from '../bench-mesh.ts'

interface Connection extends AsyncDisposable {
  /** Runs a query, and counts its rows. */
  count(sql: string, values?: unknown[]): Promise<number>
}

/** The address of a peer's listener, with its password. */
export async function urlOf(bench: BenchMesh, dialect: Dialect = 'shoal', peer = 0): Promise<string> {
  return JSON.parse(
    await bench.command('postgres', 'url', '--dialect', dialect, '--json', '--peer', bench.peers[peer]!.name),
  ).url
}

export async function connect(connectionString: string): Promise<Connection> {
  const client = new Client({ connectionString, types: { getTypeParser: () => String } })
  await client.connect()
  /** With a listener for rows, the driver does not retain them. */
  const count = (sql: string, values: unknown[] = []): Promise<number> =>
    new Promise((resolve, reject) => {
      let rows = 0
      client
        .query(new Query(sql, values))
        .on('row', () => rows++)
        .on('end', () => resolve(rows))
        .on('error', reject)
    })
  return { count, [Symbol.asyncDispose]: () => client.end() }
}
