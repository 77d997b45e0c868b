import { expectTypeOf, test } from 'vitest'
import { createLocal, type RDD } from '../../src/index.ts'

test('a table is an RDD of its rows, and declared columns must fit their type', () => {
  const mesh = createLocal()
  interface Sale {
    shop: string | null
    units: bigint
  }
  const sales = mesh.sql<Sale>('from sales', { columns: { shop: 'string', units: 'bigint' } })
  expectTypeOf(sales.map(sale => sale.units)).toEqualTypeOf<RDD<bigint>>()
  mesh.registerTable('again', sales)
  mesh.sql('from t', { tables: { t: mesh.parallelize([{ a: 1 }]) }, columns: { a: 'number' } })
  // @ts-expect-error units is a bigint
  mesh.sql<Sale>('from sales', { columns: { shop: 'string', units: 'number' } })
  // @ts-expect-error a column is missing
  mesh.sql<Sale>('from sales', { columns: { shop: 'string' } })
})
