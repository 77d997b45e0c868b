import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const berlin = { timeZone: 'Europe/Berlin' }
const SAMPLED = `read_json('/t', sample_size = 100)`

const linesOf = rows => rows.map(row => `${JSON.stringify(row)}\n`).join('')
const late = (usual, last) => linesOf([...Array(6_000).fill(usual), last])

async function ask(content, sql, options = {}) {
  const warnings = []
  const mesh = createLocal({ files: { '/t': content }, onWarning: warning => warnings.push(warning) })
  const rows = await mesh.sql(sql, { asText: true, ...options }).collect()
  return { values: rows.flatMap(Object.values), warnings }
}

describe('a JSON time with a zone', () => {
  const [text, shown] = ['2026-06-01T23:30:00Z', '2026-06-02 01:30:00+02']

  test('is an instant in columns, fields and lists', async () => {
    const row = {
      a: text,
      b: { at: '2026-06-01 18:30:00-0500' },
      c: [{ at: text }],
      d: '2026-06-01 23:30:00',
    }
    expect(await ask(linesOf([row]), `select a, b.at, c[1].at, d from '/t'`, berlin)).toEqual({
      values: [shown, shown, shown, '2026-06-01 23:30:00'],
      warnings: [],
    })
  })

  test('makes local times of the others in its column, as in CSV', async () => {
    const times = [text, '2026-06-02T08:30:00.000+09:00', '2026-06-02T01:30:00']
    const rows = times.map(t => ({ t, p: { t } }))
    expect((await ask(linesOf(rows), `select t, p.t from '/t'`, berlin)).values).toEqual(Array(6).fill(shown))
    expect((await ask(`t\n${times.join('\n')}`, `from '/t'`, berlin)).values).toEqual(Array(3).fill(shown))
  })

  test(`becomes the wall-clock time in UTC under AT TIME ZONE 'UTC'`, async () => {
    const content = linesOf([{ t: text, p: { t: text } }])
    const sql = `with c as (select t as u, p from '/t')
      select u at time zone 'UTC', timezone('UTC', p.t), u::timestamptz at time zone 'UTC' from c`
    expect(await ask(content, sql, berlin)).toEqual({
      values: Array(3).fill('2026-06-01 23:30:00'),
      warnings: [],
    })
  })

  test('stays text beside other text', async () => {
    expect((await ask(linesOf([{ t: text }, { t: 'never' }]), `from '/t'`, berlin)).values).toEqual([
      text,
      'never',
    ])
  })

  test('is a TIMESTAMP in UTC, which a table stores as an instant', async () => {
    const mesh = createLocal({ files: { '/t': linesOf([{ t: text, p: { t: text } }]) } })
    await mesh.execute(`create table copy as from '/t'`)
    expect(await mesh.sql(`select t::text as t from '/t'`).first()).toEqual({ t: '2026-06-01 23:30:00' })
    const stored = await mesh.sql('select t, p.t as nested from copy', { ...berlin, asText: true }).first()
    expect(stored).toEqual({ t: shown, nested: shown })
  })

  test('fits the TIMESTAMP columns and fields of an existing table', async () => {
    const mesh = createLocal({ files: { '/t': linesOf([{ t: text, p: { t: text } }]) } })
    await mesh.execute(`create table old (t timestamp, p struct(t timestamp)); insert into old from '/t'`)
    const stored = await mesh.sql('select t, p.t as nested from old', { asText: true }).first()
    expect(stored).toEqual({ t: '2026-06-01 23:30:00', nested: '2026-06-01 23:30:00' })
  })

  test('may have another offset beyond the sample', async () => {
    const [usual, last] = ['2020-01-01T00:00:00Z', '2026-06-02T08:30:00+09:00'].map(t => ({ t, p: [t] }))
    const sql = `select epoch(max(t)) = epoch(max(p[1])), max(t) = timestamptz '${text}' from ${SAMPLED}`
    for (const options of [berlin, {}])
      expect((await ask(late(usual, last), sql, options)).values).toEqual(['true', 'true'])
  })

  test('fails a query outside UTC if the sample had only times without a zone', async () => {
    const content = late({ t: '2026-01-01T00:00:00' }, { t: text })
    await expect(ask(content, `select max(t) from ${SAMPLED}`, berlin)).rejects.toThrow(`'t': 'TIMESTAMPTZ'`)
    expect((await ask(content, `select max(t) from ${SAMPLED}`)).values).toEqual(['2026-06-01 23:30:00'])
  })

  test('is an instant under %z, and gets a warning if it is nested', async () => {
    const t = '01/06/2026 18:30 -0500'
    const sql = `select t from read_json('/t', timestampformat = '%d/%m/%Y %H:%M %z')`
    expect(await ask(linesOf([{ t, p: { t } }]), sql, berlin)).toEqual({
      values: [shown],
      warnings: [expect.stringMatching(/"p.t".*AT TIME ZONE/)],
    })
  })
})

describe('a nested JSON key beyond the sample', () => {
  const content = late(
    { id: 1, p: { x: 1, q: { x: 1 } }, items: [{ x: 1 }] },
    { id: 2, p: { x: 1, q: { x: 1 }, z: 3, y: 2 }, items: [{ x: 1, y: 2 }] },
  )
  const warningsOf = async item => (await ask(content, `select ${item} from ${SAMPLED} t`)).warnings

  test.each([
    [`count(*) filter (p->>'y' = '2')`, 'p.y'],
    [`max(json_extract_string(t.p, '$.y'))`, 'p.y'],
    [`max(items[1]->'y')`, 'items.y'],
    [`count(distinct p)`, 'p.z'],
    [`max(p.to_json())`, 'p.z'],
  ])('fails %s', async (item, key) => {
    await expect(warningsOf(item)).rejects.toThrow(new RegExp(`key "${key}".*sample_size = -1`))
  })

  test('is ignored where it cannot change the result', async () => {
    const items = `max(p.x), max(p['x']), max(p->>'x'), max(p->>'w'), max(p.q), max(items[1].x), count(p), sum(len(items))`
    expect(await warningsOf(items)).toEqual([])
  })
})

test('JSON keys that look like SQL keep their names and types, and a later one is found', async () => {
  const keys = ['a, b', 'WITH TIME ZONE', 'x "y" (z', "it's", 'l[]', 'Größe']
  const inner = Object.fromEntries(keys.map(key => [key, { [key]: ['2025-01-02T03:04:05Z'] }]))
  const rows = Array.from({ length: 3_000 }, () => ({ inner }))
  const mesh = createLocal({
    files: {
      '/first': linesOf(rows.slice(0, 1)),
      '/t': linesOf([...rows, { inner: { 'a, b': { late: 1 } } }]),
    },
  })
  const dates = keys.map(key => [key, { [key]: [new Date('2025-01-02T03:04:05Z')] }])
  expect(await mesh.sql(`from read_json('/first')`, berlin).first()).toEqual({
    inner: Object.fromEntries(dates),
  })
  await expect(mesh.sql(`from ${SAMPLED}`).collect()).rejects.toThrow('"inner.a, b.late"')
})

describe('a record that exceeds a limit', () => {
  const endless = head => Buffer.concat([gzipSync(head), ...Array(2_048).fill(gzipSync('a'.repeat(2 ** 20)))])
  const objects = '{"a":1}\n'.repeat(100_000)

  test.each([
    ['an endless first JSON line', endless(''), SAMPLED, 'byte 0 is longer than the limit of 16 MiB'],
    [
      'an endless later JSON line',
      endless(objects),
      SAMPLED,
      'byte 800000 is longer than the limit of 16 MiB',
    ],
    ['an endless CSV line', endless('1,2\n'.repeat(100_000)), `read_csv('/t')`, 'limit of 2 MB'],
    ['a deep later line', `${objects}${'['.repeat(1e5)}${']'.repeat(1e5)}\n`, SAMPLED, '1000 levels'],
  ])('fails a query for %s', async (_what, content, from, limit) => {
    await expect(ask(content, `select count(*) from ${from}`)).rejects.toThrow(limit)
  })

  test('fails a query for a quote that is never closed, without reading all lines after it', async () => {
    const content = Buffer.concat([
      gzipSync('a,b\n1,"'),
      ...Array(2_048).fill(gzipSync(`${'a'.repeat(2 ** 20)}\n`)),
    ])
    await expect(ask(content, `from read_csv('/t')`)).rejects.toMatchObject({ code: 'BAD_CONTENT' })
  })

  test('fails csv() if it is the first one', async () => {
    const rows = createLocal({ files: { '/t': endless('') } }).csv('/t', { header: true, types: true })
    await expect(rows.count()).rejects.toThrow('limit of 64 MiB')
  })
})
