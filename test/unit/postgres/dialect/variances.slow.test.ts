import { beforeAll, describe, expect, test } from 'vitest'
import { comparable, useShop } from '../../../support/postgres/dialect/shop.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { twins, mesh, run } = useShop()

const COLUMNS = 'id INT, small INT, big BIGINT, tenths DECIMAL(12, 1), plain DECIMAL(38, 18), float DOUBLE'
const ROWS = [
  `(1, 2147483647, 9223372036854775801, 1700000003.1, '99999999999999999990.000000000000000001', 1700000003.1)`,
  `(2, 2147483645, 9223372036854775807, 1700000004.2, '99999999999999999991.5', 1700000004.2)`,
  `(3, 2147483640, 9223372036854775802, 1700000006.3, '99999999999999999997.25', 1700000006.3)`,
  `(4, 2147483640, 9223372036854775802, 1700000006.3, '99999999999999999997.25', 1700000006.3)`,
  '(5, NULL, NULL, NULL, NULL, NULL)',
]
const NAMES = ['var_samp', 'var_pop', 'variance', 'stddev_samp', 'stddev_pop', 'stddev']

beforeAll(async () => {
  await twins.create('readings', COLUMNS, ROWS.join())
  await mesh.execute(`CREATE TABLE readings (${COLUMNS})`)
  for (const rows of [ROWS.slice(0, 2), ROWS.slice(2)])
    await mesh.execute(`INSERT INTO readings VALUES ${rows.join()}`)
}, 120_000)

async function expectSame(sql: string, tuning = {}) {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  expect(await run(sql, tuning)).toEqual(expected)
}

describe.for(['small', 'big', 'tenths', 'plain', 'float::numeric', 'tenths * 1.0000000000000000000000'])(
  'large values of %s that lie close together',
  value => {
    test('keep their digits in an aggregate', async () => {
      const items = NAMES.map(name => `round(${name}(${value}), 11)`)
      await expectSame(`select ${items.join()} from readings`)
    })

    test('keep them in groups, with DISTINCT and with FILTER', async () => {
      const items = `round(var_samp(distinct ${value}), 11), round(stddev_pop(${value}) filter (where id > 1), 11)`
      await expectSame(`select ${items} from readings group by id / 5 order by id / 5`, WAYS['by key'])
    })

    test('keep them in a window', async () => {
      const items = `round(var_samp(${value}) over (order by id), 11), round(stddev_pop(${value}) over (order by id rows 1 preceding), 11)`
      await expectSame(`select ${items} from readings order by id`, WAYS['by range'])
    })
  },
)

test('DISTINCT tells a value from its negation', async () => {
  const sql = 'select var_pop(distinct x), var_pop(distinct x * 1e15) from (values (2), (-2), (2), (5)) v(x)'
  expect(comparable(await run(sql))).toEqual([`8.222222222222 | 8222222222222220000000000000000`])
})

test('a large variance can be rounded to more than 15 digits', async () => {
  await expectSame('select round(var_samp(id * 123456789.01), 2) from readings')
})
