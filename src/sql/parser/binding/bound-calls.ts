import { z } from 'zod'
import type { Database } from '../../duckdb/database.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { walk } from '../tree.ts'

/** A call in a bound plan, which unlike a syntax tree has types. They are DuckDB's JSON, as `mentionsKind` reads it. */
export interface BoundCall {
  name: string
  /** Where it begins in the query, in bytes. For a call that DuckDB has added, that is beyond the end. */
  location: number
  /** The types of the chosen overload. */
  signature: unknown
  /** The bound arguments, each with all its parts. Constants and some conditions have no `return_type`. */
  operands: { return_type?: { id: string } }[]
}

const serializedCall = z.object({
  qname: z.object({ path: z.array(z.string()) }),
  query_location: z.number().default(Infinity),
  arguments: z.unknown(),
  children: z
    .array(z.looseObject({ return_type: z.looseObject({ id: z.string() }).exactOptional() }))
    .default([]),
})

/** Undefined if the query is invalid, or DuckDB cannot serialize its plan. */
export async function boundCallsIn(sql: string, database: Database): Promise<BoundCall[] | undefined> {
  const [row] = await database.rows<[string]>(`SELECT json_serialize_plan(${literal(sql)})`)
  if (!row![0].startsWith('{"error":false')) return undefined
  const calls: BoundCall[] = []
  // NaN and Infinity are not valid JSON.
  walk(JSON.parse(row![0].replaceAll(/\b(?:NaN|Infinity)\b/g, '0')), node => {
    const call = 'qname' in node ? serializedCall.safeParse(node).data : undefined
    if (call === undefined) return
    const { qname, query_location: location, arguments: signature, children: operands } = call
    calls.push({ name: qname.path.at(-1) ?? '', location, signature, operands })
  })
  return calls
}
