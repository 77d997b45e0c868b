import { gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const CP1252 = Buffer.from('id,name\n1,Zo\xeb\n', 'latin1')

/** A local context that collects its warnings. */
function local(files: Record<string, string | Uint8Array>) {
  const warnings: string[] = []
  return { warnings, mesh: createLocal({ files, onWarning: text => warnings.push(text) }) }
}

describe('real-world text files', () => {
  test('every reader strips the byte-order mark', async () => {
    const { mesh } = local({
      '/t': '\ufeffone\ntwo',
      '/c': '\ufeffid,name\n1,Ann\n',
      '/j': '\ufeff{"id":1}\n{"id":2}\n',
    })
    expect(await mesh.textFile('/t', 3).collect()).toEqual(['one', 'two'])
    expect(await mesh.wholeTextFiles('/t').collect()).toEqual([['/t', 'one\ntwo']])
    expect(await mesh.csv('/c', { header: true }).collect()).toEqual([{ id: '1', name: 'Ann' }])
    expect(await mesh.jsonLines('/j').collect()).toEqual([{ id: 1 }, { id: 2 }])
  })

  test('a large UTF-16 file is read, compressed or not', async () => {
    const rows = Array.from({ length: 30_000 }, (_, i) => `${i},München`)
    const text = Buffer.from(`\ufeff${rows.join('\r\n')}\r\n`, 'utf16le')
    const { mesh } = local({ '/t': text, '/t.gz': gzipSync(text) })
    for (const path of ['/t', '/t.gz']) {
      expect(await mesh.textFile(path, 4).count()).toBe(rows.length)
      expect(await mesh.csv(path).takeOrdered(1, ([id]) => -Number(id))).toEqual([['29999', 'München']])
    }
  })

  test('concatenated zstd files are read to the end', async () => {
    const joined = Buffer.concat([zstdCompressSync('one\ntwo\n'), zstdCompressSync('three\n')])
    expect(await local({ '/z': joined }).mesh.textFile('/z').collect()).toEqual(['one', 'two', 'three'])
  })

  test('non-UTF-8 text warns once per job, is decoded with the encoding option, and fails with strict', async () => {
    const lines = Buffer.from('M\xf6re\nM\xe4re\nplain\nM\xf6re\n', 'latin1')
    const { mesh, warnings } = local({ '/a.txt': lines, '/b.csv': CP1252 })
    await mesh
      .textFile('/a.txt', 3)
      .map(line => [line, 1] as const)
      .reduceByKey((a, b) => a + b)
      .collect()
    expect(warnings).toHaveLength(1)
    expect(warnings[0]).toContain('/a.txt (3 lines)')
    expect(warnings[0]).toContain('encoding')
    await mesh.csv('/b.csv', { header: true, strict: false }).collect()
    expect(warnings[1]).toContain('/b.csv (1 line)')

    expect(await mesh.textFile('/a.txt', { encoding: 'latin1', minPartitions: 3 }).distinct().count()).toBe(3)
    expect(await mesh.csv('/b.csv', { header: true, encoding: 'windows-1252' }).collect()).toEqual([
      { id: '1', name: 'Zoë' },
    ])
    expect(warnings).toHaveLength(2)

    const strict = { code: 'BAD_CONTENT', message: expect.stringContaining('/a.txt') as unknown }
    await expect(mesh.textFile('/a.txt', { strict: true }).count()).rejects.toMatchObject(strict)
    expect(() => mesh.textFile('/a.txt', { encoding: 'klingon' })).toThrow('klingon')
  })
})

describe('real-world CSV files', () => {
  const read = (text: string | Buffer, options: object = { header: true }) =>
    local({ '/f.csv': text }).mesh.csv('/f.csv', options).collect()

  test.each([
    [
      'mixed CRLF and LF line endings',
      'id,name\r\n1,Ann\n2,Ben\r\n',
      [
        { id: '1', name: 'Ann' },
        { id: '2', name: 'Ben' },
      ],
    ],
    ['an LF header before CRLF records', 'id,name\n1,Ann\r\n', [{ id: '1', name: 'Ann' }]],
    ['duplicate column names', 'id,name,name\n1,Ann,Lee\n', [{ id: '1', name: 'Ann', name_2: 'Lee' }]],
    ['columns without names', 'id,,\n1,Ann,Lee\n', [{ id: '1', column_2: 'Ann', column_3: 'Lee' }]],
    ['a quote in an unquoted value', 'id,size\n1,5" pipe\n', [{ id: '1', size: '5" pipe' }]],
    ['a last line of spaces', 'id,name\n1,Ann\n   ', [{ id: '1', name: 'Ann' }]],
    [
      'semicolons, as Excel writes in locales with decimal commas',
      'id;price\n1;2,50\n',
      [{ id: '1', price: '2,50' }],
    ],
    ['tabs', 'id\tprice\n1\t2,50\n', [{ id: '1', price: '2,50' }]],
    ['a column named __proto__', '__proto__,a\n1,2\n', [{ ['__proto___2']: '1', a: '2' }]],
  ])('reads a file with %s', async (_, text, rows) => {
    expect(await read(text)).toEqual(rows)
  })

  test('the delimiter, escape and quote options override the defaults', async () => {
    expect(await read('id;name\n1;Ann\n', { header: true, delimiter: ',' })).toEqual([{ 'id;name': '1;Ann' }])
    expect(await read('id,note\n1,"said \\"leave it\\", twice"\n', { header: true, escape: '\\' })).toEqual([
      { id: '1', note: 'said "leave it", twice' },
    ])
    expect(
      await read('id\ttitle\n1\t"Blue" Harbour\n', { header: true, delimiter: '\t', quote: '' }),
    ).toEqual([{ id: '1', title: '"Blue" Harbour' }])
  })

  test('column types are inferred from the first values, or set with the types option', async () => {
    const text = 'id,n,ok,day,plz\n007,1.5,true,2025-01-31,01067\n008,,FALSE,,1010\n'
    expect(await read(text, { header: true, types: true })).toEqual([
      { id: '007', n: 1.5, ok: true, day: new Date('2025-01-31'), plz: '01067' },
      { id: '008', n: null, ok: false, day: null, plz: '1010' },
    ])
    expect(await read('a,b\n12,7\n', { header: true, types: { a: 'bigint' } })).toEqual([{ a: 12n, b: '7' }])
    await expect(read('a\n12\nx\n', { header: true, types: { a: 'number' } })).rejects.toThrow(
      /line 3.*"a".*"x"/,
    )
  })

  test('an error names the line of the file, whether compressed or split', async () => {
    const text = `a,b,c\n${'1,2,3\n'.repeat(60_000)}1,2\n${'1,2,3\n'.repeat(10)}`
    const bad = { code: 'BAD_CONTENT', message: expect.stringMatching(/f\.csv.*line 60002\b/) as unknown }
    await expect(read(text)).rejects.toMatchObject(bad)
    await expect(read(gzipSync(text))).rejects.toMatchObject(bad)
    await expect(read('id,note\n1,"said \\"no\\""\n')).rejects.toThrow('escape')
  })
})

describe('real-world JSON lines files', () => {
  test('unsafe integers are read as bigints, and NaN is accepted', async () => {
    const { mesh } = local({ '/j': '{"id":1234567890123456789}\n{"id":NaN}\n' })
    expect(await mesh.jsonLines('/j').collect()).toEqual([{ id: 1234567890123456789n }, { id: NaN }])
  })

  test('invalid JSON is reported with its file and line, also in compressed or split files', async () => {
    const many = `${'{"a":1}\n'.repeat(40_000)}{"a":,}\n{"a":1}\n`
    const { mesh } = local({
      '/d/1': '{"a":1}\n',
      '/d/2': '{"a":1}\n{"a"\n',
      '/m': many,
      '/m.gz': gzipSync(many),
    })
    await expect(mesh.jsonLines('/d').count()).rejects.toThrow('/d/2: line 2 is not valid JSON')
    for (const path of ['/m', '/m.gz'])
      await expect(mesh.jsonLines(path, 3).count()).rejects.toMatchObject({
        code: 'BAD_CONTENT',
        message: expect.stringContaining(`${path}: line 40001 is not valid JSON`) as unknown,
      })
  })

  test('an error in a user function names the input file and line', async () => {
    const { mesh } = local({ '/t': 'one\ntwo\nthree' })
    const failing = mesh.textFile('/t', 1).map(line => {
      if (line === 'three') throw new Error('no threes')
      return line
    })
    await expect(failing.collect()).rejects.toThrow(/no threes.*line 3 of \/t/s)
  })
})

test('nested directories are read recursively, each file once, with or without a glob', async () => {
  const { mesh } = local({
    '/s/year=2025/part-0.csv': 'a',
    '/s/year=2026/part-0.csv': 'b',
    '/s/_SUCCESS': 'x',
    '/s/_tmp/part-0.csv': 'x',
    '/s/top.csv': 'c',
  })
  for (const path of ['/s', '/s/**', '/s/**/*.csv', '/s/*'])
    expect((await mesh.textFile(path).collect()).sort()).toEqual(['a', 'b', 'c'])
  expect(await mesh.textFile('/s/year=*').collect()).toEqual(['a', 'b'])
})

test('folderColumns adds the partition columns from directory names to the rows', async () => {
  const { mesh } = local({
    '/s/year=2025/a%3Db=x/p.csv': 'id\n1\n',
    '/s/year=__HIVE_DEFAULT_PARTITION__/p.csv': 'id\n2\n',
  })
  const options = { header: true, folderColumns: true } as const
  expect(await mesh.csv('/s', options).collect()).toEqual([
    { id: '1', year: '2025', 'a=b': 'x' },
    { id: '2', year: null },
  ])
  expect(() => mesh.csv('/s', { folderColumns: true })).toThrow('names of columns')
})
