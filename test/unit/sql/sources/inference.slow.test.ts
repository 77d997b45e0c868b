import { readFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** What the planner concludes from its sample of a CSV or JSON file. */

async function ask(content, sql = `from '/t'`) {
  const warnings = []
  await using mesh = createLocal({ files: { '/t': content }, onWarning: text => warnings.push(text) })
  const table = mesh.sql(sql, { asText: true })
  const rows = (await table.collect()).map(row => Object.values(row).map(String).join('|'))
  return { rows, types: (await table.columns()).map(({ type }) => type).join('|'), warnings }
}

const column = (...values) => `k,v\n${values.map(value => `a,${value}\n`).join('')}`

describe('a JSON fraction', () => {
  test.each([
    ['{"w":1.5,"v":12345678901234567.89}\n', '"v" (12345678901234567.89)'],
    ['{"v":1.5}\n{"v":-123456789012345.678}\n', '"v" (-123456789012345.678)'],
    ['{"v":1.00000000000000000001}\n', '"v" (1.00000000000000000001)'],
    ['[\n{"v": {"n": [1, 0.123456789012345678901]}}\n]', '"v.n[]" (0.123456789012345678901)'],
  ])('that loses digits gets a warning: %j', async (content, named) => {
    const { warnings } = await ask(content)
    expect(warnings).toEqual([expect.stringContaining(`/t: column ${named}: fractions with more digits`)])
  })

  test.each([
    '{"v":0.30000000000000004}\n{"v":0.00012345678901234567}\n{"v":0.10000000000000000555}\n',
    '{"v":12345678901234.5}\n{"v":1.000000000000000021e-02}\n',
    '{"v":1.0,"text":"say \\"1.00000000000000000001\\", 1.00000000000000000001"}\n',
  ])('that fits a DOUBLE gets no warning: %j', async content => {
    expect((await ask(content)).warnings).toEqual([])
  })

  test('is rounded without a warning if its type is declared', async () => {
    const sql = `from read_json('/t', columns = {v: 'DOUBLE'})`
    expect((await ask('{"v":12345678901234567.89}\n', sql)).warnings).toEqual([])
  })

  test('that loses digits gets a warning also when ignore_errors skips other lines', async () => {
    const sql = `from read_json('/t', ignore_errors = true)`
    expect((await ask('{"v":12345678901234567.89}\n{"v":\n', sql)).warnings).toHaveLength(1)
  })
})

describe('JSON integers of both signs', () => {
  const records = (...values) => values.map(value => `{"v":${value},"n":[{"v":${value}}]}\n`).join('')

  test.each([
    ['BIGINT', ['-9223372036854775808', '9223372036854775807']],
    ['HUGEINT', ['-1', '9223372036854775808']],
  ])('are inferred as %s: %j', async (type, values) => {
    expect(await ask(records(...values), `select v, n[1].v from '/t'`)).toEqual({
      rows: values.map(value => `${value}|${value}`),
      types: `${type}|${type}`,
      warnings: [],
    })
  })

  test('make a fraction after the sample an error instead of rounding it', async () => {
    const content = records(-1, 1).repeat(20_000) + records(1.5)
    await expect(ask(content, `select sum(v) from read_json('/t', sample_size = 100)`)).rejects.toThrow('1.5')
  })
})

describe('dates in JSON', () => {
  test.each([
    [`dateformat = '%d/%m/%Y'`, '', '2024-03-25'],
    [`timestampformat = '%d/%m/%Y %H:%M'`, ' 10:00', '2024-03-25 10:00:00'],
  ])('%s does not read a two-digit year as a four-digit one', async (option, time, read) => {
    const from = `from read_json('/t', ${option})`
    const record = day => `{"at":"${day}${time}","v":[{"at":"${day}${time}"}]}\n`
    expect(await ask(record('25/03/2024'), `select "at", v[1].at ${from}`)).toMatchObject({
      rows: [`${read}|${read}`],
      warnings: [],
    })
    const mixed = record('25/03/2024') + record('25/03/24')
    await expect(ask(mixed.replaceAll(/,"v".*]/g, ''), from)).rejects.toThrow(
      `column "at" has 25/03/24${time} in line 2`,
    )
    await expect(ask(mixed, `select v ${from}`)).rejects.toThrow(`column "v[].at" has 25/03/24${time}`)
  })

  test.each([
    ['{"a":"2024-01-02","b":"2024-01-02T10:00:00Z"}\n', 'DATE|TIMESTAMP', '2024-01-02|2024-01-02 10:00:00'],
    ['{"a":"22-01-2024"}\n', 'DATE', '2024-01-22'],
    ['{"a":["22-01-2024"]}\n', 'VARCHAR[]', '[22-01-2024]'],
  ])('are inferred as dates, but nested ones only in ISO 8601 format: %j', async (content, types, row) => {
    expect(await ask(content)).toMatchObject({ types, rows: [row] })
  })
})

describe('a first line with numbers', () => {
  test.each([
    'country,1,2,3\nNorway,5,9,4\nChile,7,8,2\n',
    'country,1,2,3\nNorway,5,6,7\nChile,7,8,9\n',
    'Country,1,2\nDE,5,9\n',
    'Model,36,38,40\nParka,1.5,0,7\n',
  ])('that may be a header gets a warning: %j', async content => {
    expect((await ask(content)).warnings).toEqual([expect.stringContaining('header = true')])
    expect((await ask(content, `from read_csv('/t', header = true)`)).warnings).toEqual([])
  })

  test.each(['1,2,3\n4,9,6\n', 'a,1,2,3\nb,4,5,6\n', 'Oslo,1,2\nRome,7,3\n', 'Oslo,1,5,6\nRome,7,3,4\n'])(
    'that resembles the other lines is read as data: %j',
    async content => {
      expect(await ask(content)).toMatchObject({ rows: { length: 2 }, warnings: [] })
    },
  )
})

describe('clean files give no warning', () => {
  const chromosomes = Array.from({ length: 22 }, (_, index) => String(index + 1))

  test.each([
    ['VARCHAR', [...chromosomes, 'X', 'Y']],
    ['VARCHAR', [...chromosomes, 'X', 'Y', 'MT']],
    ['DOUBLE', ['1.250', '2']],
  ])('a column inferred as %s: %j', async (type, values) => {
    expect(await ask(column(...values))).toMatchObject({ types: `VARCHAR|${type}`, warnings: [] })
  })

  test.each(['airports.csv', 'cars.json', 'flights-2k.json'])('%s of vega-datasets', async name => {
    const content = await readFile(
      new URL(`../../../../node_modules/vega-datasets/data/${name}`, import.meta.url),
    )
    expect((await ask(content, `select count(*) from '/t'`)).warnings).toEqual([])
  })
})

test.each([
  [column('C', '12', '15'), 'nullstr'],
  [column('12', 'ND', '15', 'ND', '7', '9'), 'nullstr'],
  [column('1200', 'X', '150', 'X', '7', '9'), 'nullstr'],
  ['k\tv\na\t1.250\nb\t2\n', 'decimal_separator'],
  ['v\n1.250\n2\n', 'decimal_separator'],
])('%j resembles a clean file but still gets a warning about %s', async (content, text) => {
  expect((await ask(content)).warnings).toContainEqual(expect.stringContaining(text))
})

test('quotes and # are parsed normally when they first appear after the sample', async () => {
  const content = `k,v\n${'a,b\n'.repeat(12_000)}"c,d",e\n#f,g\n`
  const { rows } = await ask(content, `from read_csv('/t', sample_size = 100) where k <> 'a'`)
  expect(rows).toEqual(['c,d|e', '#f|g'])
})
