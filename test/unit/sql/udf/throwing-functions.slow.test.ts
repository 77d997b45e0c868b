import { beforeAll, describe, expect, test } from 'vitest'
import { createLocal, udf } from '../../../../src/sql/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'

/**
 * The columns have few distinct values, so Parquet stores them in dictionaries, and each file has several vectors. The
 * expected rows come from the same query over the stored results of the functions.
 */

const mesh = createLocal({ onWarning() {} })
const functions = {
  host: udf('VARCHAR', (url: string) => new URL(url).host),
  part: udf('VARCHAR[]', (name: 'host', url: string) => [new URL(url)[name]]),
  share: udf('BIGINT', (divisor: bigint) => 6_000n / divisor),
}

beforeAll(async () => {
  for (const file of [0, 1]) {
    // Only the short last vector has bad values, because TRY repeats a failed vector row by row.
    const rows = `select i + ${file} * 10000 as id, i in (2050, 2070) as bad,
      case when not bad and i % 50 > 0 then 'h' || if(i % 3 = 0, i % 7, 0) end as known,
      if(bad, 'bad', 'http://' || known || '/index.html') as url, if(bad, 0, 1 + i % 5) as divisor
      from range(2080) t(i)`
    await mesh.sql(rows).saveAsParquet(`/e/${file}`)
    await mesh
      .sql(`select 'h' || (2 * i + ${file}) as h, 1000 * (2 * i + ${file}) as n from range(3) t(i)`)
      .saveAsParquet(`/s/${file}`)
  }
  mesh.registerTable('e', '/e/*/*.parquet')
  mesh.registerTable('s', '/s/*/*.parquet')
})

function withoutFunctions(sql: string): string {
  return sql
    .replaceAll(
      /host\(url\)|(?:e\.)?url\.host\(\)|host\(columns\('url'\)\)|part\('host', url\)\[1\]/g,
      'known',
    )
    .replaceAll('share(divisor)', '(6000 // divisor)')
}

async function sortedRows(sql: string, options: object = {}): Promise<string[]> {
  const rows = await mesh.sql(sql, { integers: 'number', ...options }).collect()
  return rows.map(row => JSON.stringify(row)).sort()
}

const GUARDED = `case when url <> 'bad' then host(url) end`

describe.for(Object.entries({ whole: {}, ...WAYS }))('planned %s', ([, tuning]) => {
  const options = { functions, tuning }

  test.for([
    `select id, try(host(url)) as a, try(part('host', url)[1]) as b, try(share(divisor)) as c from e`,
    `select id, try(url.host()) as a, try(e.url.host()) as b, try(host(columns('url'))) as c from e`,
    `select id, try(host(url)) as a, try(upper(host(url))) as b, try(host(url) || host(url)) as c from e`,
    `select count(try(host(url))) as a, max(try(upper(host(url)))) as b from e`,
    `select id from e where try(host(url)) = 'h1' or try(share(divisor)) is null`,
    `select id, n from e join s on ${GUARDED} = h`,
    `select id, n from e full join s on try(host(url)) = h`,
    `select id, h from e left join s on case when divisor > 0 then share(divisor) end = n`,
    `select id from e where ${GUARDED} in (select h from s)`,
    `select try(host(url)) as h, count(distinct id) as a from e group by try(host(url))`,
    `select host(url) as h, upper(host(url)) as u, median(id) as a from e where not bad group by 1, 2`,
    `select id, rank() over (partition by ${GUARDED} order by id) as a from e`,
    `select id, sum(id) over (order by host(url), id) as a from e where not bad`,
    `select id from e order by try(host(url)) desc, id limit 300`,
    `select try(host(url)) as h from e except select h from s`,
  ])('a value that throws leaves the others alone: %s', async sql => {
    expect(await sortedRows(sql, options)).toEqual(await sortedRows(withoutFunctions(sql)))
  })

  test('the error makes all of TRY null, and fails a query without TRY', async () => {
    const sql = `select count(*) as n from e where try(coalesce(host(url), 'none')) is null`
    expect(await sortedRows(sql, options)).toEqual(['{"n":4}'])
    await expect(sortedRows('from e join s on host(url) = h', options)).rejects.toThrow('Invalid URL')
    const ranks = 'select rank() over (partition by host(url) order by id) as a from e'
    await expect(sortedRows(ranks, options)).rejects.toThrow('Invalid URL')
  })
})

test('a table stores the results of TRY', async () => {
  await mesh.execute('create table hosts as select id, try(host(url)) as known from e', { functions })
  expect(await sortedRows('from hosts')).toEqual(await sortedRows('select id, known from e'))
})

test('a function gets the same arguments inside TRY', async () => {
  const shown = udf('VARCHAR', (value: unknown) => `${typeof value} ${JSON.stringify(value)}`, {
    callsOnNull: true,
  })
  const values = ['null', `'a'`, '1.5', `'{"a": 1}'::json -> 'a'`, '[1, null]::int[2]', '{ a: url }', 'bad']
  const select = (wrapper: string): Promise<string[]> => {
    const calls = values.map(value => `${wrapper}(shown(${value}))`)
    return sortedRows(`select [${calls.join()}] as a from e where id < 3`, { functions: { shown } })
  }
  expect(await select('try')).toEqual(await select(''))
})
