import { beforeAll } from 'vitest'
import { errorFields } from '../../../../src/postgres/errors.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { startRows } from '../../../../src/sql/serving.ts'
import { Dice } from '../../sql/dice.ts'
import { useTwins, type Outcome, type Rows } from './twins.ts'

const ORDERS =
  'id INT, customer INT, qty INT, bytes BIGINT, price DECIMAL(10, 2), fee DECIMAL(10, 4), weight DOUBLE, status VARCHAR, day DATE'
const CUSTOMERS = `(1, 'Ann', 'north'), (2, 'bo', 'south'), (3, 'Cy_', NULL), (9, 'Di', 'north')`

function orderRows() {
  const dice = new Dice(1)
  const one = (values: string) => dice.one('NULL', ...values.split(' '))
  const columns = [
    '1 2 3 4',
    '0 1 3 7 -12',
    '0 20 123456789012',
    '0 1.01 10.05 -2.5 999.99',
    '0.0004 0.5 1.005',
    '0.125 2 -3.5',
    `'paid' 'in_progress' '' 'Paid'`,
    `'2024-02-29' '2025-12-31' '2026-03-01'`,
  ]
  return Array.from({ length: 36 }, (_, at) => `(${at + 1}, ${columns.map(one).join()})`)
}

/** The tables `orders` and `customers`, in PGlite and as stored tables that Shoal's planner reads. */
export function useShop() {
  const twins = useTwins()
  const mesh = createLocal({ onWarning: () => {} })
  beforeAll(async () => {
    const rows = orderRows()
    await twins.create('orders', ORDERS, rows.join())
    await twins.create('customers', 'id INT, name VARCHAR, region VARCHAR', CUSTOMERS)
    await mesh.execute(
      `CREATE TABLE orders (${ORDERS}); CREATE TABLE customers AS FROM (VALUES ${CUSTOMERS}) v(id, name, region)`,
    )
    for (const at of [0, 12, 24])
      await mesh.execute(`INSERT INTO orders VALUES ${rows.slice(at, at + 12).join()}`)
  }, 120_000)
  const run = async (sql: string, tuning: object = {}, values?: string[]): Promise<Outcome> => {
    try {
      const query = await twins.print(sql, values)
      const { signal } = new AbortController()
      const textOf = ({ name }: { name: string }) =>
        `coalesce('x' || hex(${query.texts[Number(name.slice(1)) - 1]}), '-')`
      const { csv } = await startRows(mesh.sql(query.sql, { tuning }), '', textOf, signal)
      return decoded(Buffer.concat(await Array.fromAsync(csv)).toString())
    } catch (error) {
      return errorFields(error)
    }
  }
  return { twins, mesh, run }
}

function decoded(csv: string): Rows {
  const lines = csv.split('\n').slice(0, -1)
  return lines.map(line =>
    line.split(',').map(cell => (cell === '-' ? null : Buffer.from(cell.slice(1), 'hex').toString())),
  )
}

/** Fractions to 13 digits and without final zeros, and of an error only its code. */
export function comparable(outcome: Outcome) {
  if (!Array.isArray(outcome)) return outcome.sqlstate
  return outcome.map(row =>
    row
      .map(cell =>
        /^-?\d+\.\d+$/.test(cell ?? '') ? String(Number(Number(cell).toPrecision(13))) : String(cell),
      )
      .join(' | '),
  )
}
