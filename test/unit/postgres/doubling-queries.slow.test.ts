import { expect, test } from 'vitest'
import { connectTo, useListener } from '../../support/postgres/use-listener.ts'

const server = useListener()
const chain = (link: (at: number) => string): string =>
  Array.from({ length: 40 }, (_, at) => link(at)).join(', ')

const CTES = `with c0 as (select 1 as n), ${chain(
  at => `c${at + 1} as (select a.n + 1 as n from c${at} a join c${at} b on a.n = b.n)`,
)} select n from c40`

test.for(['shoal', 'shoal_pg'])(
  'CTEs that each read the previous one twice are answered in %s',
  async database => {
    const { values } = await connectTo(server.url(), database)
    expect(await values(CTES)).toEqual(['41'])
  },
)

test('a query that takes minutes to bind keeps neither the peer nor other queries waiting', async () => {
  const items = Array.from({ length: 21 }, (_, at) => `x${at} + x${at} as x${at + 1}`)
  const slow = await connectTo(server.url())
  const quick = await connectTo(server.url())
  await slow.values('set statement_timeout = 5000')
  const outcome = slow.sqlstate(`select 1 as x0, ${items.join(', ')}`)
  expect(await quick.values(CTES)).toEqual(['41'])
  // Its timeout or its limit of memory ends it.
  expect(await outcome).toMatch(/^5[347]/)
})

test('HTTP answers such CTEs, and refuses aliases that cannot be bound', async () => {
  await server.addReader('analyst', 'right', ['*'])
  const post = async (sql: string): Promise<string> => {
    const response = await fetch(`${server.httpUrl}api/v1/sql`, {
      method: 'POST',
      headers: {
        authorization: `Basic ${btoa('analyst:right')}`,
        'content-type': 'application/json',
        accept: 'text/csv',
      },
      body: JSON.stringify({ sql }),
    })
    return await response.text()
  }
  expect(await post(CTES)).toBe('n\n41\n')
  expect(await post(`select 1 as x0, ${chain(at => `x${at} + x${at} as x${at + 1}`)}`)).toContain(
    'is too large',
  )
})
