import { z } from 'zod'
import { literal } from '../../duckdb/sql-text.ts'
import type { Binder } from './binder.ts'
import type { Query } from '../tree.ts'

const boundTypes = z.array(z.object({ type_info: z.object({ collation: z.string().optional() }).nullish() }))

/** The collation of each column of a query, if any. DESCRIBE omits them, so they come from the bound plan. */
export async function boundCollations(tree: Query, binder: Binder): Promise<(string | undefined)[]> {
  const plan = `json_serialize_plan(${literal(`FROM (${await binder.print(tree)})`)}, optimize := false)`
  const [row] = await binder.database.rows<[string]>(
    `SELECT to_json(json_extract(${plan}, '$.plans[0].expressions[*].return_type'))::VARCHAR`,
  )
  return boundTypes.parse(JSON.parse(row![0])).map(type => type.type_info?.collation)
}
