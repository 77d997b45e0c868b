import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const tuning = WAYS['in place']
const mesh = createLocal()
const codes = `select i as id, if(i % 2 = 0, (i % 4)::varchar, 'none') as code from range(40) r(i)`
await mesh.sql(codes).saveAsParquet('/codes')
await mesh.sql('select 2 * i as id from range(3) r(i)').saveAsParquet('/even')

const counted = (from: string): string =>
  `select id::int as id, (count(*) over (partition by code::int))::int as n from ${from} order by id`

test.for([
  ['a join', `'/codes' join '/even' using (id)`],
  ['a correlated subquery', `'/codes' c where exists (from '/even' e where e.id = c.id)`],
])(
  'a PARTITION BY key that cannot be cast in rows that %s drops does not fail the query',
  async ([, from]) => {
    const query = mesh.sql(counted(from!), { tuning })
    expect(await query.collect()).toEqual([
      { id: 0, n: 2 },
      { id: 2, n: 1 },
      { id: 4, n: 2 },
    ])
    expect(await query.explain()).toMatch(/by key \(3 tasks\): \S+ by CAST\(code AS INTEGER\)/)
  },
)

test('a PARTITION BY key that cannot be cast in a row that a join keeps fails the query', async () => {
  const sql = counted(`'/codes' left join '/even' using (id)`)
  await expect(mesh.sql(sql, { tuning }).collect()).rejects.toThrow(`Could not convert string 'none'`)
})
