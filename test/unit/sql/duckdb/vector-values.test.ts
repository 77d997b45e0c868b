import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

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
