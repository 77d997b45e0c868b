import { readFileSync } from 'node:fs'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'
import { tablesStoredBy } from '../../support/releases/stored-tables.ts'
import { useReleases } from '../../support/releases/use-releases.ts'

/** Programs whose results have been corrected append and merge into what they stored with 0.6.0. */

const VECTORS = readFileSync(new URL('../../fixtures/parquet/vectors.parquet', import.meta.url))
const DECLARED = {
  price: 'decimal(12,2)',
  chain: 'decimal(12,2)',
  choice: 'decimal(12,4)',
  units: 'int',
  notes: 'text[]',
  sold: 'date',
}

/** The rows of each table. 0.6.0 runs the source of this function. */
function programs(mesh) {
  const frame = (items, options = {}) => mesh.sql(`select ${items}`, options).toDF()
  const computed = (items, formula, options = {}) => frame(items, options).select(e => ({ v: formula(e) }))
  const sums = fee =>
    frame(`${fee} fee, 10.55 price`)
      .agg(e => ({ fee: e.fee.sum(), price: e.price.sum() }))
      .unpivot([], ['fee', 'price'], 'name', 'v')
      .select('v')
  return {
    cents: sums('0.2500'),
    sums: sums('0.0049'),
    part: computed('10.00 n, 0.1::float f', e => e.n.mul(e.f)),
    price: computed('19.90 n, 0.1::float f', e => e.n.mul(e.f)),
    chain: computed('200 n, 0.1::float f', e => e.n.mul(e.f.neg().add(1)).mul(e.f)),
    units: computed('100 n, 0.07::float f', e => e.n.mul(e.f)),
    choice: computed('1.50 n, 12345.67::float f', e => e.f.coalesce(e.n)),
    large: computed('1234567.89 n, 1::float f', e => e.n.mul(e.f)),
    narrowed: computed('1234567.89 n, 1::float f', e => e.n.cast('FLOAT').mul(e.f)),
    digits: computed(`'{"n":0.123456789012345678}' s`, e => e.s.parseJson('STRUCT(n VARCHAR)').field('n')),
    escapes: computed(`'["a\\nb"]' s`, e => e.s.cast('VARCHAR[]')),
    intact: frame(`unnest(['a\nb', 'anb', '0.123456789012345678']) v`),
    notes: frame(`'["a\\nb"]' v`),
    sold: frame(`'22/01/26' v`),
    offsets: computed(`['2026-06-01T00:00:00+02:00'] s`, e => e.s.cast('TIMESTAMP[]')),
    hours: computed(`timestamptz '2026-10-25 00:30:00Z' t`, e => e.t.truncate('hour'), {
      timeZone: 'Europe/Berlin',
    }),
    instants: mesh
      .parallelize([{ t: new Date(0) }], 1)
      .toDF()
      .agg(e => ({ v: e.t.collectList() })),
    vectors: mesh.parquet('/vectors').filter(() => true),
  }
}

const released = useReleases(['0.6.0'])
let stored: Record<string, Uint8Array>

beforeAll(async () => {
  const tables = Object.entries(DECLARED).map(([name, type]) => `create table ${name} (v ${type})`)
  const code = `
    mesh.files.write('/vectors', Buffer.from('${VECTORS.toString('base64')}', 'base64'))
    await mesh.execute('${tables.join(';')}')
    for (const [name, rows] of Object.entries((${programs.toString()})(mesh))) await rows.saveAsTable(name, { mode: 'append' })`
  stored = await tablesStoredBy(released['0.6.0'], {}, code)
}, 120_000)

function upgraded(table: string, key = 'v') {
  const warnings: string[] = []
  const mesh = createLocal({
    files: { ...stored, '/vectors': VECTORS },
    onWarning: text => warnings.push(text),
  })
  onTestFinished(() => mesh.close())
  const rows = programs(mesh)[table]
  return {
    mesh,
    rows,
    warnings,
    append: () => rows.saveAsTable(table, { mode: 'append', mergeSchema: true }),
    merge: (s = rows, options = {}) =>
      mesh.execute(`merge into ${table} using s using (${key}) when not matched then insert *`, {
        tables: { s },
        ...options,
      }),
    texts: async () =>
      (await mesh.sql(`select ${key}::text v from ${table} order by 1`).collect()).map(({ v }) => v),
  }
}

test.each(['cents', 'part', 'price', 'chain', 'units', 'intact', 'instants', 'vectors'])(
  'a right result matches, and is stored as before: %s',
  async table => {
    const { append, merge, texts, warnings } = upgraded(table, table === 'vectors' ? 'u8' : 'v')
    const before = await texts()
    await merge()
    await append()
    expect(await texts()).toEqual(before.flatMap(text => [text, text]))
    expect(warnings).toEqual([])
  },
)

test('a FLOAT that has become a DOUBLE still fits its decimal column, unlike other DOUBLEs', async () => {
  const { mesh, append, texts } = upgraded('choice')
  await append()
  expect(await texts()).toEqual(['12345.6700', '12345.6700'])
  for (const value of ['262144.125', '0.100000001', '0.123::float'])
    await expect(mesh.execute(`insert into price select ${value}::double`)).rejects.toThrow('does not fit')
})

test('a FLOAT column stays one, and matches as a key after a cast of the other operand', async () => {
  const { mesh, append, merge, texts } = upgraded('large')
  await merge(programs(mesh).narrowed)
  await append()
  expect(await texts()).toEqual(['1234567.9', '1234567.9'])
})

test('sums with more places name the decimal that holds them', async () => {
  const { mesh, append, merge, texts } = upgraded('sums')
  const remedy = `ALTER TABLE '/tables/sums' ALTER COLUMN "v" TYPE DECIMAL(38,4)`
  await expect(append()).rejects.toThrow(remedy)
  await expect(merge()).rejects.toThrow(remedy)
  await mesh.execute(remedy)
  await merge()
  expect(await texts()).toEqual(['0.0000', '0.0049', '10.5500'])
})

test.each([
  ['digits', '0.12345678901234568', `'0.123456789012345678'`],
  ['escapes', '[anb]', `['a\nb']`],
])('a key that has lost %s matches after an UPDATE', async (table, damaged, right) => {
  const { mesh, append, merge, texts, warnings } = upgraded(table)
  expect(await texts()).toEqual([damaged])
  await mesh.execute(`update ${table} set v = ${right}`)
  const [text] = await texts()
  await merge()
  await append()
  expect([await texts(), warnings]).toEqual([[text, text], []])
})

test('a short year is refused until it has a format', async () => {
  const { rows, append, merge, texts } = upgraded('sold')
  await expect(append()).rejects.toThrow('parseDate()')
  await merge(rows.select(e => ({ v: e.v.parseDate('%d/%m/%y') })))
  expect(await texts()).toEqual(['0022-01-26', '2026-01-22'])
})

test.each([
  ['notes', '[a\nb]', '[anb]', {}],
  ['offsets', `['2026-05-31 22:00:00']`, `['2026-06-01 00:00:00']`, {}],
  ['hours', '2026-10-25 00:00:00+00', '2026-10-25 01:00:00+00', { timeZone: 'Europe/Berlin' }],
])('corrected %s are stored beside the wrong ones', async (table, right, wrong, options) => {
  const { rows, append, merge, texts } = upgraded(table)
  await append()
  await merge(rows, options)
  expect(await texts()).toEqual([right, wrong])
})

test('ALTER makes instants of the times in a list', async () => {
  const { mesh, append, merge, texts } = upgraded('instants')
  await mesh.execute('alter table instants alter column v type timestamptz[] using v')
  await merge()
  await append()
  expect(await texts()).toEqual(Array(2).fill(`['1970-01-01 00:00:00+00']`))
})
