import { text as textOf } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { withEmptiedBlankLines } from '../../../../src/sql/sources/files/clean-text.ts'
import { RecordLimits } from '../../../../src/sql/sources/files/record-limits.ts'

const LINES = [`format = 'newline_delimited'`]
const MIB = 2 ** 20

const nested = (depth, leaf = '1') => `{"a":${'['.repeat(depth - 1)}${leaf}${']'.repeat(depth - 1)}}\n`
const query = (files, sql) => createLocal({ files }).sql(sql, { integers: 'number' }).collect()

function check(format, options, chunks) {
  const limits = new RecordLimits('/t', format, { options })
  for (const chunk of chunks) limits.check(Buffer.from(chunk))
}

describe('the depth of JSON', () => {
  test.each([1, 7, 999, 5_000])('is limited to 1,000 levels in chunks of %i bytes', size => {
    const chunks = depth => `{}\n{}\n${nested(depth)}{}\n`.match(new RegExp(`.{1,${size}}`, 'gs'))
    for (const options of [LINES, []]) {
      check('json', options, chunks(1_000))
      expect(() => check('json', options, chunks(1_001))).toThrow(/record at byte 6 .* 1000 levels/)
    }
  })

  test('counts across the lines of a document, but not in strings or across JSON lines', () => {
    expect(() => check('json', [], ['[\n'.repeat(1_001)])).toThrow('1000 levels')
    check('json', [], [JSON.stringify({ a: `"${'['.repeat(2_000)}\\`, b: '['.repeat(2_000) })])
    check('json', LINES, Array(2_000).fill('{"cut off": [\n'))
  })

  test.each([
    ['in the sample', { '/t/0': nested(100_000) }, `'/t'`],
    [
      'in a small file',
      { '/t/0': '{"a":1}\n', '/t/1': nested(30_000) },
      `read_json('/t', columns = {a: 'json'})`,
    ],
  ])('fails a query %s, instead of crashing it', async (_where, files, from) => {
    await expect(query(files, `from ${from}`)).rejects.toThrow(/^\/t\/\d: .* 1000 levels/)
  })

  test('makes a value JSON where it is too great for a type', async () => {
    expect(await query({ '/t': nested(127) }, `select len(a) as n from '/t'`)).toEqual([{ n: 1 }])
    const deeper = { '/t': nested(200) }
    await expect(query(deeper, `from '/t'`)).rejects.toThrow(/^\/t: .* depth of 128/)
    expect(await createLocal({ files: deeper }).jsonLines('/t').count()).toBe(1)
  })

  test('makes a line malformed for jsonLines() where it overflows the stack', async () => {
    const mesh = createLocal({ files: { '/t': nested(100_000, '12345678901234567890') } })
    await expect(mesh.jsonLines('/t').collect()).rejects.toThrow(/line 1 .*nested deeper/)
  })
})

describe('the size of a record', () => {
  const long = Array(33).fill(Buffer.alloc(MIB, 'a'))

  test('is limited unless an option of the reader raises the limit', () => {
    expect(() => check('csv', [], long)).toThrow(/limit of 2 MB.*max_line_size/)
    check('csv', ['"max_line_size" = 50000000'], long)
    check('csv', [], long.toSpliced(16, 0, '\n'))
  })

  test('is that of one element in a JSON array', () => {
    check('json', [], ['["', ...long.toSpliced(16, 0, '","'), '"]'])
    expect(() => check('json', [], ['["', ...long])).toThrow(/limit of 16 MiB.*maximum_object_size/)
  })
})

describe('a CSV line of only spaces', () => {
  test('is emptied outside quotes, wherever the chunks end', async () => {
    const text = Buffer.from('  \na, \n   \n "b\n \n"c\n  \nd",\n \n  e\n  ')
    for (let first = 0; first <= text.length; first++)
      for (let second = first; second <= text.length; second++) {
        const chunks = [text.subarray(0, first), text.subarray(first, second), text.subarray(second)]
        expect(await textOf(withEmptiedBlankLines(chunks))).toBe('\na, \n\n "b\n\n"c\n  \nd",\n\n  e\n')
      }
  })

  test('is skipped in each file of a table, but kept within a value', async () => {
    const files = { '/t/0': ' \na,b\n  \n1,"x\n \ny"\r\n \r\n2,z\n', '/t/1': 'a,b\n3,z\n \n4,z' }
    expect((await query(files, `from '/t' order by a`)).map(Object.values)).toEqual([
      [1, 'x\n \ny'],
      [2, 'z'],
      [3, 'z'],
      [4, 'z'],
    ])
  })

  test.each([
    ['v\n1\n  \n2\n', [1, null, 2]],
    ['v\na\n  \nb\n', ['a', '  ', 'b']],
  ])('is a value in a single column: %j', async (text, values) => {
    expect((await query({ '/t.csv': text }, `from '/t.csv'`)).map(({ v }) => v)).toEqual(values)
  })
})

describe('a file of 50,000 columns', () => {
  const names = Array.from({ length: 50_000 }, (_, at) => `c${at}`).join()

  test('is refused by SQL, also below a title', async () => {
    await expect(query({ '/t.csv': `Survey, 2024\n${names}\n${names}\n` }, `from '/t.csv'`)).rejects.toThrow(
      '/t.csv has 50000 columns, but SQL reads at most 40000',
    )
  })

  test('is not mistaken for one with as many commas in a value', async () => {
    const files = { '/t.tsv': `id\tlist\n1\t${names}\n2\ta,b\n3\ta\n` }
    expect(await query(files, `select max(id) as id from '/t.tsv'`)).toEqual([{ id: 3 }])
  })
})
