import { buffer } from 'node:stream/consumers'
import type { Client } from 'pg'
import { to as copyTo } from 'pg-copy-streams'
import { expect } from 'vitest'
import { OWN_OIDS } from '../../../src/postgres/values/types.ts'
import { usePostgres } from '../postgres-server.ts'
import { connectTo, useListener } from './use-listener.ts'

const FIRST_USER_OID = 16_384

/** A real PostgreSQL, and a peer that mirrors its tables. */
export function useMirrors() {
  const postgres = usePostgres()
  const server = useListener({ cachesResults: true })
  const source = (sql: string) => postgres().client.query(sql)
  const mirror = (table: string, into = table) =>
    server.peer.mesh.mirrorPostgres(postgres().url, table, { into })

  async function connect(url = server.url()) {
    const dashboard = await connectTo(url, 'shoal_pg')
    return {
      ...dashboard,
      /** Each query has the source's rows, column names, types and modifiers. */
      agrees: async (...queries: (string | [string, unknown[]])[]) => {
        for (const [sql, values] of queries.map((each): [string, unknown[]] =>
          typeof each === 'string' ? [each, []] : each,
        )) {
          const expected = await resultOf(postgres().client, sql, values, FIRST_USER_OID)
          const actual = await resultOf(dashboard.client, sql, values, OWN_OIDS.first).catch(String)
          expect.soft(actual, sql).toEqual(expected)
        }
      },
      agreesInBinary: async (sql: string) => {
        const [expected, actual] = [
          await binaryOf(postgres().client, sql),
          await binaryOf(dashboard.client, sql),
        ]
        expect.soft(actual, sql).toBe(expected)
      },
    }
  }
  return { server, source, mirror, connect, execute: (sql: string) => server.peer.mesh.execute(sql) }
}

/** The two servers number their enums differently. */
async function resultOf(client: Client, text: string, values: unknown[], firstOwnOid: number) {
  const { rows, fields } = await client.query({
    text,
    values,
    rowMode: 'array',
    types: { getTypeParser: () => String },
  })
  const types = fields.map(({ name, dataTypeID: oid, dataTypeModifier }) =>
    [name, oid < firstOwnOid ? oid : 'own', dataTypeModifier].join(' '),
  )
  return { rows, types }
}

export async function binaryOf(client: Client, sql: string) {
  return (await buffer(client.query(copyTo(`copy (${sql}) to stdout (format binary)`)))).toString('hex')
}
