import { SLICES_MAX } from '../../rdd/plan/fragment.ts'
import type { Database } from '../duckdb/database.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { isOutOfMemory } from './memory-errors.ts'
import { identifier, noRows } from '../duckdb/sql-text.ts'

/**
 * Recursive hash partitioning, as in a Grace hash join: runs a task slice by slice, and splits slices that do not fit.
 */

const FAN_OUT = 4
const RESULT = '__result'

/**
 * Computes a task's rows into a table, which spills as needed.
 * @param isSplit If false, runs the whole input as one slice, without retries.
 * @returns the query that reads the rows
 */
export async function computeInSlices(
  database: Database,
  { sql, columns, splitBy = [] }: TypedFragment,
  isSplit: boolean,
): Promise<string> {
  await database.run(`CREATE OR REPLACE TEMP TABLE ${RESULT} AS ${noRows(columns)}`)
  // A statement that fails adds no row.
  const compute = (): Promise<number> => database.run(`INSERT INTO ${RESULT} FROM (${sql})`)
  const split = async (slice: number, slices: number): Promise<void> => {
    const finer = FAN_OUT * slices
    for (let own = slice; own < finer; own += slices) {
      // Uses the high bits, because the hash modulo the bucket count has already selected the bucket.
      for (const [at, { input, hash }] of splitBy.entries())
        await database.run(
          `CREATE OR REPLACE TEMP VIEW ${identifier(input)} AS FROM __unsplit${at} WHERE (${hash} >> 32) % ${finer} = ${own}`,
        )
      try {
        await compute()
      } catch (error) {
        if (!isOutOfMemory(error) || finer >= SLICES_MAX) throw error
        await split(own, finer)
      }
    }
  }
  if (isSplit) {
    for (const [at, { input }] of splitBy.entries())
      await database.run(`ALTER VIEW ${identifier(input)} RENAME TO __unsplit${at}`)
    await split(0, 1)
  } else await compute()
  return `FROM ${RESULT}`
}
