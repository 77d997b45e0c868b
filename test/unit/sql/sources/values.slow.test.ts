import { readFile } from 'node:fs/promises'
import { afterAll, describe, expect, test } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Reading never changes a value: it arrives as written, or a message names the file, the column and the option. */

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

async function parquetOf(sql) {
  const path = duck.newPath('.parquet')
  await duck.query(`copy (${sql}) to '${path}'`)
  return await readFile(path)
}

/** The rows as DuckDB's text, with | between values. A content that begins with "select" is stored as Parquet. */
async function ask(contents, sql = `from '/t'`) {
  const files = {}
  for (const [index, content] of [contents].flat().entries())
    files[`/t/${index}`] = content.startsWith('select') ? await parquetOf(content) : content
  const warnings = []
  await using mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  const table = mesh.sql(sql, { asText: true })
  const rows = (await table.collect()).map(row => Object.values(row).map(String).join('|'))
  return { rows, types: (await table.columns()).map(({ type }) => type).join('|'), warnings }
}

function column(...values) {
  return `k,v\n${values.map(value => `a,${value.includes(',') ? `"${value}"` : value}\n`).join('')}`
}

const V = `select v from '/t'`

describe('clean files keep their types, and give no warning', () => {
  test.each([
    ['BIGINT', ['0', '-12', '9223372036854775807']],
    ['BIGINT', ['1999', '45000']],
    ['DOUBLE', ['0.30000000000000004', '-1.234', '12.5', '1e-07', '6.02e+23']],
    ['BOOLEAN', ['true', 'false']],
    ['DATE', ['2024-01-02', '0001-01-01']],
    ['TIME', ['10:00:00', '23:59:59.123456']],
    ['TIMESTAMP', ['2024-01-02 10:00:00', '2024-01-02 10:00:00.123']],
    ['TIMESTAMP WITH TIME ZONE', ['2024-01-02 10:00:00+00']],
    ['VARCHAR', ['01067', '10115', '80331']],
    ['VARCHAR', ['12', '7', '9', '12a']],
    ['VARCHAR', ['Room 12', 'Route 66']],
    ['VARCHAR', ['NO', 'NO']],
    ['VARCHAR', ['F']],
    ['VARCHAR', ['1.2.3', '2.1.4']],
    ['VARCHAR', ['192.168.0.1', '10.0.0.1']],
    ['VARCHAR', ['030 123 456', '171 234 567']],
    ['VARCHAR', ['Smith, Jo', 'Doe, Al']],
    ['VARCHAR', ['12E3', '45E6']],
    ['VARCHAR', ['0x1F', '0x20']],
    ['VARCHAR', ['0xFFFFFF', '0xFF00FF']],
    ['VARCHAR', ['-007', '1']],
    ['VARCHAR', ['Nan']],
    ['VARCHAR', ['9'.repeat(40), '1']],
    ['HUGEINT', ['89490200001234567801', '89490200001234567802']],
    ['DECIMAL(38,2)', ['12345678901234567.89', '0.25']],
  ])('a column is inferred as %s: %j', async (types, rows) => {
    expect(await ask(column(...rows), V)).toEqual({ types, rows, warnings: [] })
  })

  test.each([
    [['yes', 'NO'], 'BOOLEAN', ['true', 'false']],
    [['t', 'f'], 'BOOLEAN', ['true', 'false']],
    [['1.000000000000000021e-02', '0.10000000000000000555'], 'DOUBLE', ['0.01', '0.1']],
    [['25e3', '1.5'], 'DOUBLE', ['25000.0', '1.5']],
    [['01.02.2024'], 'DATE', ['2024-02-01']],
    [['01/02/2024', '01/22/2024'], 'DATE', ['2024-01-02', '2024-01-22']],
    [['12/31/24'], 'DATE', ['2024-12-31']],
    [['2024/01/02'], 'DATE', ['2024-01-02']],
    [['22/01/2024 10:00:00'], 'TIMESTAMP', ['2024-01-22 10:00:00']],
  ])('the values %j are parsed into the inferred type', async (values, types, rows) => {
    expect(await ask(column(...values), V)).toEqual({ types, rows, warnings: [] })
  })

  test.each([
    [
      'a header of years',
      'country,2023,2024\nNorway,5,6\nChile,7,8\n',
      `select "2024" from '/t'`,
      ['6', '8'],
    ],
    ['years without a header', 'Norway,2023,2024\nChile,2020,2021\n', `select count(*) from '/t'`, ['2']],
    ['a padded title', 'Sales,,\n,,\nid,town,n\n1,Oslo,2\n', `select town from '/t'`, ['Oslo']],
    ['the index of pandas', ',town\n0,Oslo\n1,Rome\n', `select town from '/t'`, ['Oslo', 'Rome']],
    [
      'ids in JSON',
      '{"a":{"b":[89490200001234567801]}}\n',
      `select a.b[1] from '/t'`,
      ['89490200001234567801'],
    ],
    ['amounts per day', 'k,per_day\na,40000\n', `select per_day from '/t'`, ['40000']],
    ['numbers beside lists in JSON', '{"a":[1,2]}\n{"a":[[3]]}\n', `from '/t'`, ['[1, 2]', '[[3]]']],
    ['JSON limited by maximum_depth', '{"a":5}\n', `from read_json('/t', maximum_depth = 1)`, ['5']],
    [
      'columns after a list of types',
      'a,b,c\n007,89490200001234567801,NO\n',
      `from read_csv('/t', types = ['DECIMAL(4,1)'])`,
      ['7.0|89490200001234567801|NO'],
    ],
    ['versions in JSON', '{"a":"1-2-3","b":"007"}\n', `from '/t'`, ['1-2-3|007']],
  ])('a file with %s is read correctly', async (_what, content, sql, rows) => {
    expect(await ask(content, sql)).toMatchObject({ rows, warnings: [] })
  })
})

test.each(['03:45', '3:45'])('a table stores the TIME %s as it is spelled', async v => {
  await using mesh = createLocal({ files: { '/t': column(v) } })
  await expect(mesh.execute(`create table songs as ${V}`)).rejects.toThrow('as VARCHAR in the reader')
  await mesh.execute(`create table songs as select v from read_csv('/t', types = {v: 'VARCHAR'})`)
  await mesh.execute(`insert into songs ${V}`)
  expect(await mesh.sql('from songs').collect()).toEqual([{ v }, { v }])
})

describe('files of one table', () => {
  const long = `k,v\n${'a,\n'.repeat(30_000)}`

  test.each([
    ['an empty column', [column('9', '100'), 'v,k\n,a\n'], 'max(v)', '100'],
    ['a long file with an empty column', [long, long, column('9', '100')], 'max(v)', '100'],
    [
      'an ambiguous date that another file disambiguates',
      [column('03/25/2025'), 'v,k\n04/01/2025,a\n'],
      'max(v)',
      '2025-04-01',
    ],
    [
      'dates with different day and month order',
      [column('03/25/2025'), 'v,k\n26/03/2025,a\n'],
      'max(v)',
      '2025-03-26',
    ],
    [
      'ids beside fractions',
      [column('1234567890123456781', '1234567890123456782'), 'v,k\n1.5,a\n'],
      'count(distinct v)',
      '3',
    ],
    [
      'booleans beside numbers',
      [column('true', 'false'), 'v,k\n7,a\n'],
      `string_agg(v, ' ')`,
      'true false 7',
    ],
    [
      'ids beside a DOUBLE without values',
      ['select 1234567890123456781 + range as v from range(3)', 'select null::double as v'],
      'count(distinct v)',
      '3',
    ],
    [
      'numbers beside a text without values',
      ['select null::text as v', 'select unnest([9, 100]) as v'],
      'max(v)',
      '100',
    ],
    ['a file without rows', [`select 'x' as other where false`, 'select 7 as v'], 'max(v)', '7'],
    [
      'cents beside a FLOAT',
      ['select 1234567.89::decimal(12,2) as v', 'select 1.5::float as v'],
      'max(v)',
      '1234567.89',
    ],
    [
      'nested cents',
      ['select {a: 1234567.89::decimal(12,2)} as v', 'select {a: 1.5::float} as v'],
      'max(v.a)',
      '1234567.89',
    ],
    [
      'decimals of 38 digits',
      ['select 1.55::decimal(38,2) as v', 'select 1::decimal(38,0) as v'],
      'sum(v)',
      '2.55',
    ],
    ['a new field', ['select {a: [1]} as v', `select {A: [2.5], "B c": 'x'} as v`], 'max(v.a[1])', '2.5'],
    ['an INTEGER beside a FLOAT', ['select 16777217 as v', 'select 1.5::float as v'], 'max(v)', '16777217.0'],
    ['small BIGINTs beside a DOUBLE', ['select 7::bigint as v', 'select 1.5::double as v'], 'sum(v)', '8.5'],
  ])('are merged without losing values, given %s', async (_what, contents, item, answer) => {
    expect(await ask(contents, `select ${item} from '/t'`)).toMatchObject({ rows: [answer], warnings: [] })
  })

  test.each([
    ['select 1234567890123456781 as v', 'select 1.5::double as v', '1234567890123456781'],
    [`select '0.12345678901234567891'::decimal(38,20) as v`, 'select 1.5::double as v', '4567891'],
  ])('a value that does not fit the common type exactly is rejected: %s', async (first, second, value) => {
    await expect(ask([first, second])).rejects.toThrow(new RegExp(`^/t/0: column "v" is .*${value} exactly`))
  })

  test('a column with numbers in one file and text in another gets a warning', async () => {
    const { warnings } = await ask(['select 9 as v', `select 'x' as v`])
    expect(warnings).toEqual([expect.stringMatching(/^\/t\/0: column "v" is INTEGER here.*VARCHAR/)])
  })

  test.each([
    ['{a: 9}', `{a: 'x'}`],
    ['[9]', `['x']`],
  ])(
    'a nested field with numbers in one file and text in another gets a warning: %s',
    async (first, second) => {
      const { warnings } = await ask([`select ${first} as v`, `select ${second} as v`])
      expect(warnings).toEqual([expect.stringMatching(/^\/t\/0: column "v" is .*INTEGER.* here.*VARCHAR/)])
    },
  )

  test('an empty Parquet file determines the column order, and adds its columns with union_by_name', async () => {
    const filled = 'select 3 as a, 4 as b'
    expect((await ask([`select 'x' as b, 2 as a where false`, filled])).rows).toEqual(['4|3'])
    const sql = `from read_parquet('/t', union_by_name = true)`
    expect((await ask([filled, 'select 1 as c where false'], sql)).rows).toEqual(['3|4|null'])
  })

  test('a record with the wrong number of fields is reported with its own file and line', async () => {
    await expect(ask([column('1', '2'), `${column('3')}a,4,5\na,6\n`])).rejects.toThrow(/^\/t\/1: .*Line: 3/)
  })
})

/** Each case has the option that its warning names, and the rows that this option gives without a warning. */
test.each([
  [column('24/03/25', '24/12/31'), `dateformat = '%y/%m/%d'`, ['2024-03-25', '2024-12-31']],
  [column('25-03-24', '31-12-24'), `dateformat = '%d-%m-%y'`, ['2024-03-25', '2024-12-31']],
  [column('01/02/2024'), `dateformat = '%d/%m/%Y'`, ['2024-02-01']],
  [column('12/31/55'), `types = {'v': 'VARCHAR'}`, ['12/31/55']],
  ['k;v\na;1.200\na;950\n', `decimal_separator = ','`, ['1200', '950']],
  [column('9', 'n/a', '100'), `nullstr = ['', 'n/a']`, ['9', 'null', '100']],
  [column('kg', '9', '100'), `nullstr = ['', 'kg']`, ['null', '9', '100']],
  [column('$5', '$-7.25'), `types = {'v': 'VARCHAR'}`, ['$5', '$-7.25']],
  [column('no', 'no'), `types = {'v': 'VARCHAR'}`, ['no', 'no']],
  [column('0.123456789012345678901'), `types = {'v': 'DECIMAL(38,21)'}`, ['0.123456789012345678901']],
  ['v,2024\nOslo,5\nRome,7\n', 'header = true', ['Oslo', 'Rome']],
  ['v,1800,1850\nOslo,5,6\n', 'header = true', ['Oslo']],
  ['v,202412,202501\nOslo,5,6\n', 'header = true', ['Oslo']],
])('the warning about %j suggests %s, which resolves it', async (content, option, rows) => {
  const { warnings } = await ask(content)
  expect(warnings).toEqual([expect.stringMatching(/^\/t\/\d: /)])
  expect(warnings[0]).toContain(option)
  expect(await ask(content, `select v from read_csv('/t', ${option})`)).toMatchObject({ rows, warnings: [] })
})

test.each([
  ['TIMESTAMP_NS', '2024-01-02 10:00:00.123456789', '2024-01-02 10:00:00.123456788', '2024-01-02 10:00:00'],
  ['VARCHAR', '2024-01-02 10:00:00.123456789', '9999-12-31 00:00:00'],
  ['VARCHAR', '2024-01-02T10:00:00.123456789Z'],
  ['VARCHAR', '10:00:00.123456789'],
])('nanoseconds in CSV and JSON are kept, as %s: %s', async (types, ...rows) => {
  for (const content of [column(...rows), rows.map(v => `{"v":"${v}"}\n`).join('')])
    expect(await ask(content, `select v from '/t'`)).toEqual({ rows, types, warnings: [] })
})

test('a JSON time with a zone and nanoseconds is a time only if it is declared', async () => {
  const content = '{"p":{"at":"2024-01-02T10:00:00.123456789Z"}}\n'
  await expect(ask(content, `select year(p.at) from '/t'`)).rejects.toThrow(/"p.at".*nanoseconds/)
  const declared = `select year(p.at) from read_json('/t', columns = {p: 'STRUCT("at" TIMESTAMPTZ)'})`
  expect((await ask(content, declared)).rows).toEqual(['2024'])
})

test('a nested two-digit year in JSON needs %y', async () => {
  const read = format =>
    ask('{"p":{"d":"25/03/24"}}\n', `select p.d from read_json('/t', dateformat = '${format}')`)
  await expect(read('%d/%m/%Y')).rejects.toThrow(/"p.d" has 25.03.24.*name %y/)
  expect((await read('%d/%m/%y')).rows).toEqual(['2024-03-25'])
})

test('a first line of amounts that look like years is read as data, with a warning', async () => {
  const { rows, warnings } = await ask('a,1950,2010\nb,950,1200\n')
  expect(rows).toHaveLength(2)
  expect(warnings).toEqual([expect.stringContaining('header = false')])
})

test('an explicit dateformat does not read a two-digit year as a four-digit one', async () => {
  const sql = `select v from read_csv('/t', dateformat = '%d/%m/%Y')`
  await expect(ask(column('25/03/2024', '25/03/24'), sql)).rejects.toThrow(
    'column "v" has 25/03/24 in line 3',
  )
})

test('1.200 in a file with decimal commas is read as 1200', async () => {
  const { rows, warnings } = await ask(
    'price;pieces\n9,50;1.200\n100,25;950\n',
    `select min(price), sum(pieces) from '/t'`,
  )
  expect(rows).toEqual(['9.5|2150'])
  expect(warnings).toEqual([])
})

describe('a value after the sample for type inference', () => {
  // Enough of the shortest records to exceed the first read of a sample, 16 KiB.
  const REPEATS = 6_000
  const JSON_REPEATS = 1_200
  const csv = (usual, late) => `k,v\n${`a,${usual}\n`.repeat(REPEATS)}b,${late}\n`
  const json = (usual, late) => `${`{"k":"a","v":${usual}}\n`.repeat(JSON_REPEATS)}{"k":"b","v":${late}}\n`
  const last = (reader, options = 'sample_size = 100') =>
    `select v from ${reader}('/t', ${options}) where k = 'b'`

  test.each([
    ['10115', '01067', 'VARCHAR'],
    ['5', '19.99', 'DOUBLE'],
    ['5', '5e-05', 'DOUBLE'],
    ['5', '+4930123456', 'VARCHAR'],
    ['5', '89490200001234567801', 'DECIMAL(38,0)'],
    ['1700000000000', '1700000000000.5', 'DOUBLE'],
    ['250.1', '042.1', 'VARCHAR'],
    ['250.1', '-042.1', 'VARCHAR'],
    ['250.1', '+4930123456', 'VARCHAR'],
    ['5', '0xFFFFFF', 'VARCHAR'],
    ['1.5', '1e400', 'VARCHAR'],
    ['1.5', '1e-400', 'VARCHAR'],
    ['1.5', '12345678901234567.89', 'DECIMAL(38,2)'],
    ['2024-01-02', '2024-01-02 10:00:00', 'TIMESTAMP'],
    ['2024-01-02', '31-12-24', 'VARCHAR'],
    ['25/03/2024', '25/03/24', 'VARCHAR'],
    ['25/03/2024', '03/25/2024', 'VARCHAR'],
    ['10:00:00', '10:00:00+02', 'VARCHAR'],
    ['2025-01-02 10:00:00', '2025-01-02 10:00:00.123456789', 'TIMESTAMP_NS'],
    ['2025-01-02 10:00:00.123456789', '2025-01-02 17:30:00+09:00', 'TIMESTAMPTZ', '2025-01-02 08:30:00+00'],
    ['2025-01-02 10:00:00', '2025-01-02 17:30:00+09:00', 'TIMESTAMPTZ', '2025-01-02 08:30:00+00'],
    ['2025-01-02 10:00:00', '2025-01-02 17:30:00.123-05', 'TIMESTAMPTZ', '2025-01-02 22:30:00.123+00'],
  ])(
    'is rejected in CSV if it does not fit the inferred type: %s, then %s',
    async (usual, late, type, read = late) => {
      const { code, message } = await ask(csv(usual, late), last('read_csv')).catch(error => error)
      expect(code).toBe('BAD_CONTENT')
      const option = `types = {'v': '${type}'}`
      for (const part of ['/t/0', 'column "v"', late, String(REPEATS + 2), option])
        expect(message).toContain(part)
      expect(await ask(csv(usual, late), last('read_csv', `sample_size = 100, ${option}`))).toMatchObject({
        rows: [read],
        warnings: [],
      })
    },
  )

  test.each([
    ['5', '-12', '-12'],
    ['5', ' 7.0', '7'],
    ['5', '1e+05', '100000'],
    ['5', '9223372036854775807', '9223372036854775807'],
    ['1.5', '-0.00012345678901234567', '-0.00012345678901234567'],
    ['1.5', 'NaN', 'nan'],
    ['1.5', '0.0e-10', '0.0'],
    ['', 'a note', 'a note'],
    ['2024-01-02', '2024-1-2', '2024-01-02'],
    ['2025-01-02 10:00:00', '2025-01-02T17:30:00.500Z', '2025-01-02 17:30:00.5'],
  ])('is accepted in CSV if it fits the inferred type: %s, then %s', async (usual, late, read) => {
    expect(await ask(csv(usual, late), last('read_csv'))).toMatchObject({ rows: [read], warnings: [] })
  })

  describe('in a CSV file of plain numbers', () => {
    const numbers = late => `k,i,f\n${'a,5,0.25\n'.repeat(REPEATS)}${late}`
    const sums = `select sum(i), sum(f), count(k) from read_csv('/t', sample_size = 100)`

    test.each([
      ['b,-7,-1.5\n', '29993|1498.5|6001'],
      ['"b,1,2",,\n', '30000|1500.0|6001'],
      ['"b\n",1e+01,1e1', '30010|1510.0|6001'],
    ])('is accepted if it fits: %j', async (late, row) => {
      expect(await ask(numbers(late), sums)).toMatchObject({ rows: [row], warnings: [] })
    })

    test.each([
      'b,1.5,1\n',
      'b,1.5,1',
      'b,07,1\n',
      'b,7,01.5\n',
      '"b,1,2\n",1.5,1\n',
      'b,7,12345678901234567.89\n',
    ])('is rejected if it would change, even when another file fits: %j', async late => {
      await expect(ask([numbers(''), numbers(late)], sums)).rejects.toThrow(/\/t\/1.*would change/)
    })
  })

  test.each([
    ['5', '19.99', 'v'],
    ['5', 'true', 'v'],
    ['1.5', 'true', 'v'],
    ['1e300', 'false', 'v'],
    ['{"größe":1.5}', '{"größe" : true}', 'v.größe'],
    ['[{"n":[1.5]}]', '[{"n":[1, false]}]', 'v[].n[]'],
    ['"2024-01-02T10:00:00Z"', '"2024-01-02T10:00:00.123456789Z"', 'v'],
    ['true', '"NO"', 'v'],
    ['{"price":5}', '{"price":19.99}', 'v.price'],
    ['[{"n":[1]}]', '[{"n":[1,2.5]}]', 'v[].n[]'],
    ['"2024-01-02"', '"2024-01-02 10:00:00"', 'v'],
    ['{"at":"2024-01-02T10:00:00"}', '{"at":"2024-01-02T17:30:00+09:00"}', 'v.at'],
  ])('is rejected in JSON if it does not fit the inferred type: %s, then %s', async (usual, late, name) => {
    const { message } = await ask(json(usual, late), last('read_json')).catch(error => error)
    for (const part of ['/t/0', `column "${name}"`, 'read_json(path, columns = '])
      expect(message).toContain(part)
    expect((await ask(json(usual, late), last('read_json', 'sample_size = -1'))).rows).toHaveLength(1)
  })

  test.each([
    ['read_csv', csv('', '100'), /column "v" is empty in the first records.*100.*types = \{'v': 'DOUBLE'\}/],
    ['read_csv', csv('', '"9,50"'), /column "v" is empty in the first records.*decimal_separator/],
    ['read_csv', csv('', '03/25/2024'), /column "v" is empty in the first records/],
    ['read_json', json('null', '100'), /column "v" is empty in the first records/],
    ['read_json', json('{"a":[]}', '{"a":[9]}'), /column "v.a\[\]" is empty in the first records/],
  ])('fails %s if its column was empty and it is no text (case %#)', async (reader, content, message) => {
    await expect(ask(content, last(reader))).rejects.toMatchObject({
      code: 'SQL_INVALID',
      message: expect.stringMatching(message),
    })
    expect((await ask(content, last(reader, 'sample_size = -1'))).rows).toHaveLength(1)
  })

  test('is loaded by the type of the table if its column was empty', async () => {
    await using mesh = createLocal({ files: { '/t': csv('', '100') }, onWarning() {} })
    await mesh.execute(
      `create table n (k text, v double); insert into n from read_csv('/t', sample_size = 100)`,
    )
    expect(await mesh.sql('select max(v) as v from n').collect()).toEqual([{ v: 100 }])
  })

  test('that is a boolean does not matter beside the fractions of another key', async () => {
    const content = json('{"x":1.5,"y":{"x":true}}', '{"x":1,"y":{"x":false}}')
    expect((await ask(content, last('read_json'))).rows).toEqual([`{'x': 1.0, 'y': {'x': false}}`])
  })

  test.each([
    ['read_csv', csv('', '100\nb,a note'), /column "v" is empty in the first records/],
    ['read_json', json('null', '{"a":1}'), /column "v" is empty in the first records/],
    ['read_csv', csv('1.5', '0.123456789012345678901'), /column "v" has more digits/],
    ['read_json', json('1.5', '89490200001234567801'), /column "v" has numbers beyond 2\^53/],
  ])(
    'gets a warning from %s if it may be meant as text or loses digits (case %#)',
    async (reader, content, warning) => {
      expect((await ask(content, last(reader))).warnings).toEqual([expect.stringMatching(warning)])
    },
  )

  test('is reported with the right line number, even if the previous line contains the same text', async () => {
    await expect(ask(csv('100', '00'), last('read_csv'))).rejects.toThrow(`line ${REPEATS + 2},`)
  })

  test('gets a suggested STRUCT type that quotes its field name and elides the other fields', async () => {
    const content = json('{"n":1,"net price":5}', '{"n":1,"net price":1.5}')
    await expect(ask(content, last('read_json'))).rejects.toThrow(`'STRUCT("net price" DOUBLE, …)'`)
  })

  test('gets VARCHAR suggested if it has a point in a column of decimal commas', async () => {
    const sql = last('read_csv', `sample_size = 100, decimal_separator = ','`)
    await expect(ask(csv('"1,5"', '1.25'), sql)).rejects.toThrow(`types = {'v': 'VARCHAR'}`)
  })

  test('that is a new field of a returned struct is an error', async () => {
    const sql = `select distinct v from read_json('/t', sample_size = 100)`
    await expect(ask(json('{"a":1}', '{"a":1,"b":2}'), sql)).rejects.toThrow('key "v.b"')
  })

  test('does not matter to a query that does not use its column', async () => {
    const content = `v,k\n${'10115,a\n'.repeat(REPEATS)}01067,b\n`
    for (const item of ['count(*)', 'count(k)'])
      expect(await ask(content, `select ${item} from read_csv('/t', sample_size = 100)`)).toMatchObject({
        rows: [`${REPEATS + 1}`],
        warnings: [],
      })
  })

  test('in one field of a struct matters only to queries that may use it', async () => {
    const content = json('{"n":1,"price":5}', '{"n":2,"price":19.99}')
    const from = `from read_json('/t', sample_size = 100) as t`
    expect((await ask(content, `select max(t.v.n) ${from}`)).rows).toEqual(['2'])
    for (const item of ['max(V.Price)', 'max(v)', `max(v['price'])`, 'max(t)', 'v.*'])
      await expect(ask(content, `select ${item} ${from}`), item).rejects.toThrow('column "v.price"')
  })

  test('that cannot be parsed drops its record with ignore_errors', async () => {
    const sql = `select count(*), sum(v) from read_csv('/t', sample_size = 100, ignore_errors = true)`
    expect((await ask(csv('1', 'many'), sql)).rows).toEqual([`${REPEATS}|${REPEATS}`])
  })

  test('is read correctly in a table with partition folders', async () => {
    const files = { '/t/day=1/a.csv': csv('1', '2'), '/t/day=2/a.csv': csv('1', '3') }
    await using mesh = createLocal({ files })
    const sql = `select day, max(v) as v from read_csv('/t', sample_size = 100) group by day order by day`
    expect(await mesh.sql(sql, { integers: 'number' }).collect()).toEqual([
      { day: 1, v: 2 },
      { day: 2, v: 3 },
    ])
  })
})
