import { expect, test } from 'vitest'
import { remainderOf } from '../../../../../src/base/values/date-remainder.ts'
import { createLocal } from '../../../../../src/sql/index.ts'

test('long texts that share a dictionary, or their first bytes, keep their values', async () => {
  const mesh = createLocal()
  const city = `if(id % 11 = 0, null, 'the long näme of city ' || id * 7 % 40)`
  await mesh.sql(`select id, ${city} as city from range(5000) t(id)`).saveAsParquet('/p')
  const rows = await mesh.sql(`select id, city, left(city, 13 + id % 9) as start from '/p'`).collect()
  const expected = Array.from({ length: 5_000 }, (_, id) => {
    const text = id % 11 === 0 ? null : `the long näme of city ${(id * 7) % 40}`
    return { id: BigInt(id), city: text, start: text && text.slice(0, 13 + (id % 9)) }
  })
  expect(rows).toEqual(expected)
})

test('integers and times are exact on both sides of each limit of the fast conversions', async () => {
  await using mesh = createLocal()
  const valuesOf = async (value: string, integers: readonly (number | bigint)[], options = {}) => {
    const sql = `select ${value} as v from unnest([${integers.join(', ')}]::bigint[]) t(n)`
    return (await mesh.sql(sql, options).collect()).map(({ v }) => v)
  }
  const safe = [0, -1, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), -(2 ** 31) - 1, 2 ** 32, 2 ** 53 - 1, 1 - 2 ** 53]
  expect(await valuesOf('n', safe, { integers: 'number' })).toEqual(safe)
  await expect(valuesOf('n', [-(2n ** 53n)], { integers: 'number' })).rejects.toThrow('no number holds')
  const micros = [0n, 1n, -1n, -1_000n, -1_001n, 2n ** 52n - 1n, 1n - 2n ** 52n, 2n ** 52n, 2n ** 57n + 999n]
  const exact = (date: unknown) =>
    date instanceof Date && 1_000n * BigInt(date.getTime()) + BigInt(remainderOf(date) / 1_000)
  expect((await valuesOf('make_timestamp(n)', micros)).map(exact)).toEqual(micros)
  expect((await valuesOf('make_timestamptz(n)', [-1], { dates: 'date' })).map(exact)).toEqual([-1_000n])
  const day = `date '1970-01-01' + n::int`
  expect(await valuesOf(day, [-1, 1e8])).toEqual([new Date(-86_400_000), new Date(8.64e15)])
  await expect(valuesOf(day, [1e8 + 1])).rejects.toThrow('no Date holds')
})
