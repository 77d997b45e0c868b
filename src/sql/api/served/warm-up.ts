import { identifier } from '../../duckdb/sql-text.ts'
import { startRows } from './served-query.ts'

const QUERY = `SELECT name, sum(id) FROM warm WHERE id <> 0 GROUP BY name`

/**
 * Takes a query of a table in memory through all stages, so that a process has loaded and compiled their code before its first
 * real query. It needs no mesh, and so leaves no trace in one.
 */
export async function warmUpSql(signal: AbortSignal): Promise<void> {
  const { createLocal } = await import('../local-datasets.ts')
  await using local = createLocal()
  await local.execute(`CREATE TABLE warm AS SELECT 1 AS id, 'a' AS name`, { signal })
  const table = local.sql(QUERY, { tuning: { shortPath: true } })
  const { csv } = await startRows(table, QUERY, ({ name }) => `${identifier(name)}::VARCHAR`, signal)
  await Array.fromAsync(csv)
}
