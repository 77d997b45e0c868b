import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { encodeRows } from '../../../../src/rows/index.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { loadLibrary } from '../../../../src/sql/duckdb/library.ts'
import { boundValue } from '../../../../src/sql/duckdb/parameters.ts'
import { runs } from '../../../support/seeds.ts'

const library = loadLibrary()

async function openWith(values: readonly unknown[]): Promise<Database> {
  const database = await Database.open({})
  const named = encodeRows(values.map((value, at) => [`it's "${at}"`, value]))
  await database.applySettings({ values: named, timeZone: 'Asia/Kathmandu', version: '', nonce: '' })
  return database
}

const EDGES = [
  [null, true, false, 0, -0, NaN, Infinity, -Infinity, Number.MIN_VALUE, Number.MAX_VALUE, 1e21, 0.1],
  [-(2 ** 31), 2 ** 31, 2 ** 53, 1n, -(2n ** 63n), 2n ** 63n, -(2n ** 127n)],
  ['', `';SELECT 1;--`, '\\', '\\x41', 'a\0b', '\ud800', '\ufeff\u00a0\u3000\r\n', '$1', 'x'.repeat(5_000)],
  [new Date(-8.64e15), new Date(8.64e15), new Date(-1), Uint8Array.of(0, 39), [1, null], [['a']]],
  [Temporal.PlainDate.from('-001000-01-01'), Temporal.PlainDateTime.from('1969-12-31T23:59:59.999999')],
  [Temporal.PlainTime.from('01:02:03'), Temporal.Duration.from('P1M2DT3S')],
].flat()

test('a parameter has the value and the type that binding it gives', async () => {
  const instance = await library.DuckDBInstance.create()
  const plain = await instance.connect()
  await plain.run(`SET TimeZone = 'Asia/Kathmandu'`)
  const shown = (x: string): string => `SELECT typeof(${x}), hex(encode(${x}::VARCHAR))`
  const check = async (values: readonly unknown[]): Promise<void> => {
    await using database = await openWith(values)
    for (const [at, given] of values.entries()) {
      const { value, type } = boundValue(library, 'x', given)
      await plain.run('SET VARIABLE x = $1', [value], [type])
      const wanted = await plain.runAndReadAll(shown(`getvariable('x')`))
      expect(await database.rows(shown(`getvariable('it''s "${at}"')`))).toEqual(wanted.getRows())
    }
  }
  await check(EDGES)
  const value = fc.oneof(fc.double(), fc.maxSafeInteger(), fc.string({ unit: 'binary' }))
  await fc.assert(fc.asyncProperty(fc.array(value), check), { numRuns: runs(10, 300) })
  instance.closeSync()
})

test('numbers, texts and dates are set in one call, before the first statement', async () => {
  await (await openWith([]))[Symbol.asyncDispose]()
  using run = vi.spyOn(library.DuckDBConnection.prototype, 'run')
  await using database = await openWith(
    Array.from({ length: 20 }, (_, n) => [n, `${n}`, new Date(n), null]).flat(),
  )
  expect(run).not.toHaveBeenCalled()
  await database.run('SELECT 1')
  await database.run('SELECT 2')
  expect(run).toHaveBeenCalledTimes(3)
})

test('queries are optimized after many parameters were set', async () => {
  await using database = await openWith(Array.from({ length: 20 }, (_, n) => n))
  expect(await database.rows(`SELECT current_setting('enable_optimizer')`)).toEqual([[true]])
})
