import { expect, test } from 'vitest'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { rows } = useLocalTable()

test('a scalar subquery with several rows fails without advising a setting of DuckDB', async () => {
  await expect(rows('select (from range(2))')).rejects.toThrow(
    /More than one row .* only return a single row\.$/,
  )
})
