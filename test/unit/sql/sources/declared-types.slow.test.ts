import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Declaring a type never reads worse than inferring it. */

/** The values of the column `v`, by a query or by the options of `mesh.read`. */
async function read(text, how, path = '/t/a') {
  const warnings = []
  await using mesh = createLocal({ files: { [path]: text }, onWarning: warning => warnings.push(warning) })
  const format = /^[[{]/.test(text) ? 'json' : 'csv'
  const rows = await (typeof how === 'string' ? mesh.sql(how) : mesh.read[format]('/t', how)).collect()
  return { values: rows.map(({ v }) => (typeof v === 'bigint' ? Number(v) : v)), warnings }
}

const as = (type, options = {}) => ({ schema: { v: type }, ...options })
const DAY = new Date('2024-01-22')
const TIME = new Date('2024-01-22T10:00Z')

test.each([
  ['k,v\n1,01/22/24\n2,03/25/24\n', 'DATE'],
  ['k,v\n03/25/2024,03/04/2024\n', 'DATE'],
  ['k,v\n1,22.01.2024 10:00:00\n', 'TIMESTAMP'],
  ['Sales,,\n,,\nk,v,w\na,1,2\n', 'INTEGER'],
  ['k, v\n1, Oslo\n', 'VARCHAR'],
])('%j has the same values and warnings when it is declared as %s', async (text, type) => {
  const inferred = await read(text, {})
  expect(await read(text, as(type))).toEqual(inferred)
  expect(await read(text, `from read_csv('/t', types = {v: ${type}})`)).toEqual(
    await read(text, `from read_csv('/t')`),
  )
})

test.each([
  ['v;p\n1.200;9,50\n', as('INTEGER', { decimal: ',' }), 1200],
  ['v;p\n1.200,5;9,50\n', as('DECIMAL(9,2)', { decimal: ',' }), 1200.5],
  ['v;p\n1.200;9,50\n', { schema: { v: 'INT', p: 'TEXT' } }, 1200],
  ['k;v\na;9,50\n', as('DOUBLE'), 9.5],
  ['k;v\na;1.200\n', `from read_csv('/t', types = {v: 'DOUBLE'})`, 1.2],
  ['k,v\na,007\n', as('INTEGER'), 7],
  ['k,v\na,7.000\n', as('INTEGER'), 7],
  ['k,v\na,7.0\n', as('INTEGER'), 7],
  ['k,v\na,1.200\n', as('DOUBLE'), 1.2],
  ['k,v\n2024-01-01,2024-01-22 10:00:00\n', as('DATE'), DAY],
  ['k,v\n25.03.2024,2024-01-22\n', as('DATE'), DAY],
  ['k,v\na,22 January 2024\n', as('DATE'), DAY],
  ['k,v\na,22.01.2024 11:00\n', as('TIMESTAMPTZ', { timeZone: 'Europe/Berlin' }), TIME],
  ['k,v\na,20240122 10h\n', as('TIMESTAMP', { dateFormat: '%Y%m%d %Hh' }), TIME],
  ['22.01.2024\n', as('DATE', { header: false }), DAY],
  ['1,22.01.2024\n', `from read_csv('/t', columns = {k: 'INT', v: 'DATE'})`, DAY],
  ['{"v":"22.01.2024 10:00:00"}', as('TIMESTAMP'), TIME],
  ['{"v":["22.01.2024"]}', as('DATE[]', { dateFormat: '%d.%m.%Y' }), [DAY]],
  ['{"v":{"1":2}}', as('MAP(INTEGER, INTEGER)'), { 1: 2 }],
  ['{"v":true}', as('INTEGER'), 1],
  ['{"k":1}', { schema: { k: 'INT', v: 'INT' } }, null],
])('%j is read with %j, without a warning', async (text, how, value) => {
  expect(await read(text, how)).toEqual({ values: [value], warnings: [] })
})

test.each([
  ['k,v\na,2024-01-22T10:00:00+02:00\n', as('TIMESTAMP_NTZ'), TIME, 'offset is lost', as('TIMESTAMPTZ')],
  ['{"V":1}', as('INTEGER'), null, 'such as "V"', { schema: { V: 'INTEGER' } }],
])('%j with %j gives a warning whose remedy works', async (text, how, value, warning, remedy) => {
  expect(await read(text, how)).toEqual({ values: [value], warnings: [expect.stringContaining(warning)] })
  expect((await read(text, { ...how, ...remedy })).warnings).toEqual([])
})

test.each([
  ['v;p\n1.200;a\n', as('DOUBLE'), `decimal: '.'`, { decimal: '.' }, 1.2],
  ['v;p\n1.200;a\n', as('INT'), `decimal: ','`, { decimal: ',' }, 1200],
  [
    '7,10\n',
    { header: false, schema: { v: 'INT', 2024: 'INT' } },
    '"_2024"',
    { schema: { v: 'INT', _2024: 'INT' } },
    7,
  ],
  ['k,v\na,1.9\n', as('INTEGER'), 'DOUBLE keeps fractions', as('DOUBLE'), 1.9],
  ['{"v":[{"n":1.9}]}', as('STRUCT(n INT)[]'), '"v[].n"', as('STRUCT(n DOUBLE)[]'), [{ n: 1.9 }]],
  ['{"v":"22/01/24"}', as('DATE'), 'read.json(path, { dateFormat', { dateFormat: '%d/%m/%y' }, DAY],
  [
    'k,v\na,22/01/24 10:00\n',
    as('TIMESTAMP'),
    'timestampFormat',
    { timestampFormat: '%d/%m/%y %H:%M' },
    TIME,
  ],
])('%j with %j gives an error whose remedy works', async (text, how, message, remedy, value) => {
  await expect(read(text, how)).rejects.toThrow(message)
  expect(await read(text, { ...how, ...remedy })).toEqual({ values: [value], warnings: [] })
})

test.each([
  ['k;v\na;9.5\n', as('DOUBLE', { decimal: ',' }), /Line: 2; column "v" has "9.5"/],
  ['k,v\na,22.01.2024\nb,n/a\n', as('DATE'), /Line: 3.*nullValues: \['', 'n\/a'\]/],
  ['k,v\na,22/01/24\n', as('DATE', { dateFormat: '%d/%m/%Y' }), /"v" has 22\/01\/24/],
  ['k,v\na,soon\n', `from read_csv('/t', types = {v: 'TIMESTAMPTZ'})`, /"v" has "soon"/],
  ['{"v":["22/01/24"]}', as('DATE[]'), /"v\[\]" has 22\/01\/24.*dateFormat/],
  ['k,w\na,1\n', as('INT'), /column "v", but the file has "k", "w"/],
  ['k,w\na,1\n', `from read_csv('/t', types = 5)`, /types gives the types of columns/],
])('%j with %j is refused', async (text, how, message) => {
  await expect(read(text, how)).rejects.toThrow(message)
})

test.each([
  ['csv', values => `k,v\n${values.map(v => `a,${v}\n`).join('')}`],
  ['json', values => values.map(v => `${JSON.stringify({ v })}\n`).join('')],
  [
    'json',
    values =>
      JSON.stringify(
        values.map(v => ({ v })),
        null,
        1,
      ),
  ],
])('values after the sample are checked in %s', async (format, textOf) => {
  const late = (type, usual, ...others) =>
    read(
      textOf([...Array(6_000).fill(usual), ...others]),
      `select max(v) as v from read_${format}('/t', schema = {v: '${type}'}, sample_size = 100)`,
    )
  await expect(late('INT', 1, '007', 1.9)).rejects.toThrow('"v" has 1.9')
  await expect(late('DATE', '2024-01-22', '25-03-24')).rejects.toThrow('"v" has 25-03-24')
  for (const usual of format === 'csv' ? ['007', '7.000'] : ['007'])
    await expect(late('INT', usual, '1.9')).rejects.toThrow('"v" has 1.9')
  expect(await late('INT', '007', '008')).toEqual({ values: [8], warnings: [] })
  await expect(late('DATE', '2024-01-22 10:30:00', '25-03-24')).rejects.toThrow('"v" has 25-03-24')
})

test.each([
  ['k,n\n1,2\n', {}],
  ['1\n', { header: false }],
  ['{"k":1,"n":2}', {}],
])('a schema of %j has the columns of folders and of filename', async (text, options) => {
  const named = { ...options, filename: 'v' }
  for (const schema of [{ k: 'INT' }, { k: 'INT', v: 'TEXT' }])
    expect(await read(text, { ...named, schema })).toEqual({ values: ['/t/a'], warnings: [] })
  const schema = { v: 'DOUBLE', k: 'INT' }
  expect(await read(text, { ...options, schema }, '/t/v=9.5/a')).toEqual({ values: [9.5], warnings: [] })
})

test('1.000 after a sample of plain integers gives an error whose remedy works', async () => {
  const late = options =>
    read(
      `k;v\n${'a;0\n'.repeat(6_000)}a;1.000\n`,
      `select max(v) as v from read_csv('/t', schema = {v: 'INT'}, sample_size = 100, ${options})`,
    )
  const remedy = `decimal_separator = ',', thousands = '.'`
  await expect(late('header = true')).rejects.toThrow(remedy)
  expect(await late(remedy)).toEqual({ values: [1000], warnings: [] })
})

test('a file without a header may repeat the column of its folder', async () => {
  const options = { header: false, schema: { shop: 'TEXT', v: 'INT' } }
  expect((await read('Oslo,1\nOslo,2\n', options, '/t/shop=Oslo/a')).values).toEqual([1, 2])
})

test.each([
  ['1.123456789012345678', 'DECIMAL(38,18)'],
  ['12345678901234567.89', 'DECIMAL(22,2)'],
  ['12345678901234567.89', 'VARCHAR'],
])('the long JSON fraction %s warns as %s, and both remedies work', async (number, type) => {
  const asText = `select v::varchar as v from read_json('/t', schema = {v: '${type}'})`
  const { warnings } = await read(`{"v":${number}}`, asText)
  expect(warnings).toEqual([expect.stringMatching(/column "v".*only strings.*declaring DOUBLE/)])
  expect((await read(`{"v":${number}}`, as('DOUBLE'))).warnings).toEqual([])
  expect(await read(`{"v":"${number}"}`, asText)).toEqual({ values: [number], warnings: [] })
})
