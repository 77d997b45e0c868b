import { expect, test } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { loadLibrary } from '../../../../src/sql/duckdb/library.ts'
import { defineFunctions } from '../../../../src/sql/udf/define-functions.ts'
import type { UdfDefinition } from '../../../../src/sql/udf/definition.ts'

const warnings: string[] = []
const host = { warn: (_topic: string, text: string) => void warnings.push(text) }

function udf(returns: string, fn: Function, callsOnNull = false): UdfDefinition {
  return { returns, fn, callsOnNull, site: 'job.ts:12' }
}

async function open(given: Record<string, UdfDefinition>, signal?: AbortSignal): Promise<Database> {
  const functions = new Map(Object.entries(given))
  const database = await Database.open(loadLibrary(), { functions, signal })
  defineFunctions(database, functions, host)
  await database.set('TimeZone', 'UTC')
  return database
}

async function query(given: Record<string, UdfDefinition>, sql: string): Promise<unknown[][]> {
  await using database = await open(given)
  return await database.rows(sql)
}

test('a function takes any number of arguments, and a NULL gives NULL without a call', async () => {
  const joined = (...args: unknown[]): string => args.map(String).join()
  const functions = { f: udf('VARCHAR', joined), g: udf('VARCHAR', joined, true) }
  expect(
    await query(
      functions,
      `SELECT f(), f(1, 'a long text, not inlined'), f(1, NULL), g(1, NULL), f([]), f([NULL])`,
    ),
  ).toEqual([['', '1,a long text, not inlined', null, '1,null', '', '']])
})
