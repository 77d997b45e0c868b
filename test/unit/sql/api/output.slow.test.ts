import { buffer } from 'node:stream/consumers'
import { parse } from 'csv-parse/sync'
import { beforeAll, describe, expect, test } from 'vitest'
import type { Table } from '../../../../src/sql/api/table.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal()

test('escapeFormulas gives the same cells in datasets, saved tables and bytes()', async () => {
  const formulas = ['=1+1', '+1', '-1+1', '@SUM(A1)', '\t=1', '\r=1', '-5\n=1', '-']
  const others = ['-5', '-2.5e3', 'a=1', `'a`]
  const texts = [...formulas, ...others]
  const rows = mesh.parallelize(
    texts.map(text => ({ '=name': text, n: -5n })),
    1,
  )
  const table = mesh.sql('select unnest($1) as "=name", -5 as n', { values: [texts] })
  const options = { header: true, escapeFormulas: true }
  await rows.saveAsCsv('/rows', options)
  await rows.map(row => row).saveAsCsv('/mapped', options)
  await table.saveAsCsv('/table', options)
  const files = ['/rows', '/mapped', '/table'].map(path =>
    Buffer.from(mesh.files.read(`${path}/part-00000.csv`)),
  )
  const cells = [...formulas.map(text => `'${text}`), ...others].map(text => [text, '-5'])
  for (const file of [...files, await buffer(table.bytes('csv', options))])
    expect(parse(file)).toEqual([[`'=name`, 'n'], ...cells])
  expect(parse(await buffer(table.bytes('csv')))[1]).toEqual(['=1+1', '-5'])
})

test('escapeFormulas escapes text of any type, and distinguishes NULL from the empty string', async () => {
  const table = mesh.sql(`select '=a'::enum('=a') e, -interval 3 day i, null::text n, '' t, [-1] l, -1.5 d`)
  const text = String(await buffer(table.bytes('csv', { header: false, escapeFormulas: true })))
  expect(text).toBe(`'=a,'-3 days,,"",[-1],-1.5\n`)
})

test('times in lists, structs and maps follow timeZone in every output', async () => {
  const query = `select [t] l, {'TIMESTAMP WITH TIME ZONE': [t]} s, map([t], [t]) m
    from (values (timestamptz '2025-01-01 10:00:00+00'), (timestamptz '2025-07-01 10:00:00+00')) v(t)`
  const timeZone = 'Europe/Berlin'
  const times = ['2025-01-01 11:00:00+01', '2025-07-01 12:00:00+02']
  expect(await mesh.sql(query, { timeZone, dates: 'string' }).collect()).toEqual(
    times.map(t => ({ l: [t], s: { 'TIMESTAMP WITH TIME ZONE': [t] }, m: { [t]: t } })),
  )
  const table = mesh.sql(query, { timeZone })
  expect((await table.first())['m']).toEqual({ [times[0]!]: new Date('2025-01-01T10:00Z') })
  for (const text of [
    JSON.stringify(await mesh.sql(query, { timeZone, asText: true }).collect()),
    String(await buffer(table.bytes('csv'))),
    String(await buffer(table.bytes('json'))),
  ])
    expect(text.match(/2025[\d :+-]+/g)).toEqual(times.flatMap(t => [t, t, t, t]))
})

describe('CSV of several partitions', () => {
  const tuning = { wholeBytes: 0, mergeRows: 1, parts: 4, taskBytes: 1_000 }
  const csvOf = async (table: Table, options = {}): Promise<string> =>
    String(await buffer(table.bytes('csv', options)))

  beforeAll(() => {
    for (const part of [0, 1, 2, 3]) {
      const lines = Array.from({ length: 50 }, (_, i) => `${part * 50 + i},"=""${i % 7}""\n"`)
      mesh.files.write(`/parts/${part}.csv`, `n,t\n${lines.join('\n')}\n`)
    }
  })

  test.each([
    `select n as "=a,""b\nc", t, null as n from '/parts/*.csv'`,
    `from '/parts/*.csv' order by t desc, n`,
    `from '/parts/*.csv' where n % 200 > 170`,
    `from '/parts/*.csv' where n % 200 > 200`,
  ])('equals the CSV of a single partition: %s', async sql => {
    const table = mesh.sql(sql, { tuning })
    expect(await table.getNumPartitions()).toBeGreaterThan(1)
    for (const options of [{}, { header: false }, { delimiter: ';', escapeFormulas: true, columns: ['t'] }])
      expect(await csvOf(table, options)).toBe(await csvOf(mesh.sql(sql), options))
  })

  test('streams before the last partition is computed, but emits no header if the first fails', async () => {
    const failingAt = (n: number): AsyncGenerator<Uint8Array, void> =>
      mesh
        .sql(`select if(n = ${n}, 'bad row', n::text)::int as n from '/parts/*.csv'`, { tuning })
        .bytes('csv')
    let text = ''
    await expect(async () => {
      for await (const chunk of failingAt(199)) text += Buffer.from(chunk).toString()
    }).rejects.toThrow('bad row')
    expect(text).toMatch(/^n\n0\n1\n/)
    await expect(failingAt(0).next()).rejects.toThrow('bad row')
  })
})
