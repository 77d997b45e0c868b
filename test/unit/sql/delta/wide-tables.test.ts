import { afterEach, expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'

afterEach(() => void vi.restoreAllMocks())

test('a task looks at the type of each column of a data file a constant number of times', async () => {
  const width = 100
  await using mesh = createLocal()
  const items = Array.from({ length: width }, (_, at) => `${at} AS c${at}`)
  await mesh.execute(`create table t as select ${items.join(', ')}`)
  let lookups = 0
  const typeOf = Reflect.get(Database.prototype, 'typeOf')
  vi.spyOn(Database.prototype, 'typeOf').mockImplementation(async function (this: Database, sql) {
    const row = await typeOf.call(this, sql)
    const get = (field: object, key: string) => {
      lookups++
      return Reflect.get(field, key)
    }
    return { ...row, fields: row.fields.map(field => new Proxy(field, { get })) }
  })
  expect(await mesh.table('t').collect()).toMatchObject([{ c0: 0, c99: 99 }])
  expect(lookups).toBeGreaterThan(0)
  expect(lookups).toBeLessThan(10 * width)
})
