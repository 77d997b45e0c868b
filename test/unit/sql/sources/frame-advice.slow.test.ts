import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** A user of `mesh.read` can paste the options that a message advises. */

/** The values of the column `v`, and all warnings and errors. @param content One file, or several by their paths. */
async function read(content, options, act = async df => (await df.collect()).map(({ v }) => v)) {
  const files = content.constructor === Object ? content : { '/t/a': content }
  const said = []
  await using mesh = createLocal({
    files,
    memoryLimitBytes: 2 ** 30,
    onWarning: warning => said.push(warning),
  })
  const format = /^[[{]/.test(String(Object.values(files)[0])) ? 'json' : 'csv'
  const values = await act(mesh.read[format]('/t', options), mesh).catch(
    error => void said.push(error.message),
  )
  return { values, said: said.join('\n') }
}

const DAY = new Date('2024-04-03')
const DROP = { mode: 'dropMalformed' }
const SMALL_SAMPLE = { sampleSize: 10 }
const PADDING = 'x'.repeat(500)
const LONG_CSV = `k,v\n${`${PADDING},1\n`.repeat(6_000)}`
const LONG_JSON = `{"k":"${PADDING}","v":1}\n`.repeat(6_000)
const afterOnes = (one, ...last) => [...Array(6_000).fill(one), ...last]
const DIGITS = '12345678901234567890.12'

test.each([
  [`{ skipFooter: 1 }`, 'k,v\na,1\nb,2\nTotal,3\n', [1n, 2n]],
  [`{ skipFooter: 0 }`, 'k,v\na,1\nb,2\nTotal,3\n', [1n, 2n, 3n]],
  [`{ skip: 1 }`, 'Sales\nk|v\na|b\n', ['b']],
  [`{ skipEmpty: false }`, `k,v,\n${'a,1,\n'.repeat(6_000)}a,2,x\n`, afterOnes(1n, 2n)],
  [`{ nullPadding: true }`, 'k,v\na,1\nb\nc,3\n', [1n, null, 3n]],
  [`{ delimiter: ',', skip: 0, comment: '#' }`, 'k,v\na,1\n# note\nc,3\n', [1n, 3n]],
  [`{ nullValues: ['', 'n/a'] }`, 'k,v\na,100\nb,n/a\nc,300\n', [100n, null, 300n]],
  [`{ decimal: ',' }`, 'k;v\na;1.200\n', [1200n]],
  [`{ decimal: '.' }`, 'k;v\na;1.200\n', [1.2]],
  [`{ types: { 'net price': 'VARCHAR' } }`, 'v;net price\n1;9,500\n', [1], { schema: { v: 'INT' } }],
  [`{ types: { v: 'VARCHAR' } }`, 'k,v\n1,no\n', ['no']],
  [`{ types: { v: 'DOUBLE' } }`, `${LONG_CSV}a,1.5\n`, afterOnes(1, 1.5), SMALL_SAMPLE],
  [`{ sampleSize: -1 }`, `${LONG_CSV}a,1.5\n`, afterOnes(1, 1.5), SMALL_SAMPLE],
  [`{ sampleSize: -1 }`, `${LONG_JSON}{"v":1.5}\n`, afterOnes(1, 1.5), SMALL_SAMPLE],
  [`{ sampleSize: -1 }`, `${LONG_JSON}{"v":2,"late":1}\n`, afterOnes(1n, 2n), SMALL_SAMPLE],
  [`{ schema: { v: 'DOUBLE', … } }`, '{"v":1}\n{"v":"2"}\n', [1, 2]],
  [`{ dateFormat: '%d/%m/%Y' }`, 'k,v\na,03/04/2024\n', [DAY]],
  [`{ dateFormat: '%d/%m/%Y' }`, '{"v":"03/04/2024"}\n', [DAY]],
  [`{ timestampFormat: '%d/%m/%Y %H:%M' }`, '{"v":"03/04/2024 00:00"}\n', [DAY]],
  [`{ encoding: 'windows-1252' }`, Buffer.from('k,v\n1,Köln\n', 'latin1'), ['Köln']],
  [`{ encoding: 'windows-1252' }`, Buffer.from('{"v":"Köln"}\n', 'latin1'), ['Köln']],
  [`{ maxLineSize: 16_000_000 }`, `k,v\n${'x'.repeat(2_100_000)},1\n`, [1n]],
  [`{ maxObjectSize: … }`, `{"v":1,"k":"${'x'.repeat(36_000_000)}"}\n`, [1], { schema: { v: 'INT' } }],
  [`{ filename: 'path' }`, 'filename,v\na,1\n', [1n], { filename: true }],
  [`{ folderTypes: { v: 'DOUBLE' } }`, { '/t/v=9.5/a': 'k,n\na,1\n' }, [9.5]],
  [`{ decimals: 'string' }`, `k,v\na,${DIGITS}\n`, [DIGITS], { types: { v: 'DECIMAL(38,2)' } }],
  [`{ decimals: 'string' }`, `k,v\na,${DIGITS}\n`, [DIGITS], { schema: { v: 'DECIMAL(38,2)' } }],
])('the advice %s works (%#)', async (advice, content, values, options = {}) => {
  const { said } = await read(content, options)
  expect(said).toContain(advice)
  expect(said).not.toMatch(/read_|\w = /)
  const advised = runInThisContext(`(${advice.replace(', …', '').replace('…', '40e6')})`)
  expect(await read(content, { ...options, ...advised })).toEqual({ values, said: '' })
})

test.each([
  ['b', 'k,v\na,1\nb\nc,3\n'],
  ['b,2,2', 'k,v\na,1\nb,2,2\nc,3\n'],
  ['b', 'k,v\n"a,x",1\nb\n"c",3\n'],
  ['b,2,2', 'k,v\nb,2,2\na,1\nc,3\n'],
  ['b,2,2', 'k,v\na,1\nc,3\nb,2,2'],
  ['b', { '/t/a': 'k,v\na,1\n', '/t/b': 'k,v\nb\n', '/t/c': 'k,v\nc,3\n' }],
  ['{"v":', '{"v":1}\n{"v":\n{"v":3}\n'],
  ['{"v":"ö', '{"v":"ö\n{"v":1}\n{"v":3}'],
  ['{"v"', { '/t/a': '{"v":1}\n{"v"', '/t/b': '{"v":3}\n' }],
  ['{"v"', { '/t/a': '{"v":1}\n', '/t/b': '{"v"', '/t/c': '{"v":3}\n' }],
])('the record %j fails, unless mode drops it with a warning (%#)', async (record, content) => {
  expect(await read(content, {})).toEqual({
    values: undefined,
    said: expect.stringContaining(`{ mode: 'dropMalformed' }`),
  })
  const said = expect.stringContaining(`malformed records were dropped, such as: ${record}`)
  expect(await read(content, DROP)).toEqual({ values: [1n, 3n], said })
  expect(await read(content, DROP, df => df.count())).toEqual({ values: 2, said })
})

test.each([
  ['k,v\na,1\nb,x\n', 'INT'],
  ['k,v\na,true\nb,x\n', 'BOOLEAN'],
])('a value of another type drops its record in %j, whichever columns are read', async (content, type) => {
  const options = { ...DROP, schema: { k: 'TEXT', v: type } }
  const said = '/t/a: malformed records were dropped, such as: b,x'
  expect(await read(content, options, df => df.select('k').collect())).toEqual({ values: [{ k: 'a' }], said })
})

test.each([
  ['{"v":1}\n\n{"v":null}\n{}\n', [1n, null, null]],
  ['[\n{"v":1},\n{"v":2}\n]\n', [1n, 2n]],
  ['{\n  "v": 1\n}\n', [1n]],
  ['k,v\n"a\nb",1\nc,\n', [1n, null]],
  ['k,v\n1,1\n2,2\n3,2.5\n', [1, 2, 2.5]],
  ['k,v\n1,1\n2,tea\n3,cup\n', ['1', 'tea', 'cup']],
  ['k,v\n"a,b",1\n5" nail,2\n', [1n, 2n]],
  ['k;v\na,b;1\nc;2\n', [1n, 2n]],
])('mode drops nothing of %j', async (content, values) => {
  expect(await read(content, DROP)).toEqual({ values, said: '' })
})

test('mode ignores the values of columns outside the schema', async () => {
  const options = { ...DROP, ...SMALL_SAMPLE, schema: { k: 'TEXT' } }
  expect(await read(`${LONG_CSV}a,x\n`, options, df => df.count())).toEqual({ values: 6_001, said: '' })
})

test.each([
  ['in the sample', 'k,v\n"a",1\n"b,2\nc,3\nd,4\n', 3],
  ['after the sample', `${LONG_CSV}"b,2\nc,3\nd,4\n`, 6_002],
])('mode loses no records to a stray quote %s', async (_where, content, count) => {
  const { said } = await read(content, { ...DROP, ...SMALL_SAMPLE })
  expect(said).toContain(`mesh.csv(path, { header: true, types: true, mode: 'dropMalformed' }).toDF()`)
  const advised = (_, mesh) =>
    mesh
      .csv('/t', { header: true, types: true, ...DROP })
      .toDF()
      .count()
  expect((await read(content, {}, advised)).values).toBe(count)
  expect((await read(content, { ...DROP, quote: '' })).values).toHaveLength(count + 1)
})

test('types reads a TIMESTAMP as schema does, and keeps the other columns', async () => {
  const content = 'v,k\n2024-04-03 02:00:00+02,a\n'
  const options = { types: { v: 'TIMESTAMP' } }
  expect((await read(content, options)).values).toEqual([DAY])
  expect((await read(content, options, df => df.columns())).values).toEqual([
    { name: 'v', type: 'TIMESTAMP' },
    { name: 'k', type: 'VARCHAR' },
  ])
})

test('tables and Parquet files convert their values, with or without a schema', async () => {
  await using mesh = createLocal()
  await mesh.execute(
    `create table t as select 7::bigint as n, 1.50 as price, date '2024-04-03' as day, 9007199254740993 as id`,
  )
  const options = { integers: 'number', decimals: 'string', dates: 'string' }
  const schema = { n: 'BIGINT', price: 'DECIMAL(9,2)', day: 'DATE', id: 'BIGINT' }
  for (const df of [
    mesh.read.table('t', options),
    mesh.read.table('t', { ...options, schema, version: 0 }),
    mesh.read.parquet('/tables/t', { ...options, schema }),
  ]) {
    expect(await df.drop('id').collect()).toEqual([{ n: 7, price: '1.50', day: '2024-04-03' }])
    await expect(df.collect()).rejects.toThrow('cast it to BIGINT')
    expect(await df.select(e => ({ id: e.id.cast('BIGINT') })).first()).toEqual({ id: 9007199254740993n })
  }
})

test.each([
  [{ mode: 'PERMISSIVE' }, `mode is 'failFast' or 'dropMalformed'`],
  [{ types: true }, 'types gives the SQL type'],
  [{ types: { v: 'INT' }, schema: { v: 'INT' } }, 'both declare "v"'],
  [{ skipFooter: -1 }, 'skipFooter is a number'],
  [{ sampleSize: 0 }, 'sampleSize is a number'],
])('%j is refused', async (options, message) => {
  const { said } = await read('k,v\na,1\n', {}, async (_, mesh) => mesh.read.csv('/t', options).count())
  expect(said).toContain(message)
})

test('malformed JSON after the sample gets the advice of mode', async () => {
  const content = `${LONG_JSON}{"v":\n{"v":2}\n`
  expect((await read(content, SMALL_SAMPLE)).said).toContain(`{ mode: 'dropMalformed' }`)
  expect((await read(content, { ...SMALL_SAMPLE, ...DROP })).values).toEqual(afterOnes(1n, 2n))
})
