import { gzipSync, zstdCompressSync } from 'node:zlib'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { describe, expect, test } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import type { CsvOptions } from '../../../../src/rdd/io/formats/csv/csv-options.ts'
import type { RDD } from '../../../../src/rdd/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const DROP = { mode: 'dropMalformed' } as const
const IGNORE = { ignoreCorruptFiles: true } as const

function local(files: Record<string, string | Uint8Array>) {
  const warnings: string[] = []
  return { mesh: createLocal({ files, onWarning: text => warnings.push(text) }), warnings }
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1)
}

/** Line n has the id n, unless it is a bad one. */
function jsonText(count: number, bad: readonly number[] = []): string {
  return upTo(count)
    .map(id => (bad.includes(id) ? `{"id":${id},\n` : `{"id":${id}}\n`))
    .join('')
}

type Rows = RDD<{ id: number }>

describe('JSON lines', () => {
  const BAD = [2, 400, 401, 999]
  const source = (options = {}) => {
    const { mesh, warnings } = local({ '/a.jsonl': jsonText(1_000, BAD) })
    const rows = mesh.jsonLines<{ id: number }>('/a.jsonl', { ...DROP, minPartitions: 8, ...options })
    return { mesh, warnings, rows }
  }

  test('malformed lines are dropped, and reported with their lines in the file', async () => {
    const { rows, warnings, mesh } = source()
    expect(await rows.map(row => row.id).collect()).toEqual(upTo(1_000).filter(id => !BAD.includes(id)))
    expect(warnings).toEqual([expect.stringMatching(/^jsonLines\(\/a.jsonl\) dropped 4 malformed records;/)])
    expect(warnings[0]).toMatch(/\/a.jsonl, line 999: .*JSON.*: \{"id":999,$/)
    const tasks = new Map(mesh.runner.tasksRun)
    expect(await rows.filter(Boolean).badRecords()).toMatchObject({
      count: 4,
      examples: BAD.map(line => ({ path: '/a.jsonl', line, text: `{"id":${line},` })),
      corruptFiles: [],
    })
    expect(mesh.runner.tasksRun).toEqual(tasks)
  })

  test.each<[string, (rows: Rows, path: string) => Promise<unknown>]>([
    ['a sort', rows => rows.sortBy(row => -row.id).collect()],
    ['zipWithIndex', rows => rows.zipWithIndex().count()],
    ['a union with itself', rows => rows.union(rows).count()],
    ['a zip with itself', rows => rows.zip(rows).count()],
    [
      'cartesian',
      rows =>
        rows
          .filter(row => row.id < 3)
          .cartesian(rows)
          .count(),
    ],
    ['take', rows => rows.take(5_000)],
    ['takeSample', rows => rows.takeSample(false, 3, 1)],
    ['histogram', rows => rows.map(row => row.id).histogram(3)],
    ['a save that samples its columns', (rows, path) => rows.saveAsParquet(path)],
    ['a save that caches its rows', (rows, path) => rows.map(row => row).saveAsCsv(path)],
    ['a cache', rows => rows.cache().count()],
    ['a query', rows => rows.context.sql('SELECT count(*) AS n FROM t', { tables: { t: rows } }).collect()],
  ])('%s counts each record once, in one warning', async (_name, action) => {
    const { rows, warnings } = source({ maxErrors: 4 })
    for (const path of ['/first', '/second']) {
      await action(rows, path)
      expect(warnings.splice(0)).toEqual([expect.stringContaining(' dropped 4 malformed records;')])
    }
  })

  test('a sort that samples a large file reports the exact number of dropped records', async () => {
    const lines = upTo(6_000).map(id => (id % 3 === 0 ? 'bad' : JSON.stringify([id, 'x'.repeat(1_500)])))
    const { mesh, warnings } = local({ '/a': lines.join('\n') })
    const ids = mesh.jsonLines<[number]>('/a', DROP).map(([id]) => id)
    expect(await ids.sortBy(id => id, true, 2).count()).toBe(4_000)
    expect(warnings).toEqual([expect.stringContaining(' dropped 2000 malformed records;')])
  })

  test('an action that reads only a later partition still reports correct line numbers', async () => {
    const { mesh, rows, warnings } = source()
    await mesh.runJob(rows, some => some, [(await rows.getNumPartitions()) - 1])
    expect(warnings).toEqual([expect.stringContaining('line 999:')])
  })

  test('first() reads one partition, and reports a lower bound', async () => {
    const { mesh, rows, warnings } = source()
    await rows.first()
    expect(warnings).toEqual([expect.stringContaining('dropped at least 1 malformed record;')])
    expect([...mesh.runner.tasksRun.values()]).toEqual([1])
    expect((await rows.badRecords()).count).toBe(4)
  })

  test('records dropped from a partition that a failed attempt cached are still counted', async () => {
    const { rows, warnings } = source()
    rows.cache()
    await expect(rows.forEach(() => void JSON.parse('{'))).rejects.toMatchObject({ code: 'TASK_FAILED' })
    expect(await rows.count()).toBe(996)
    expect(warnings).toEqual([expect.stringContaining(' dropped 4 malformed records;')])
  })

  test('badRecords still reports dropped records after a checkpoint', async () => {
    const { rows } = source()
    await rows.checkpoint()
    expect((await rows.badRecords()).count).toBe(4)
  })

  test('maxErrors applies to the total of all partitions, and a save that exceeds it commits nothing', async () => {
    const { mesh, rows, warnings } = source({ maxErrors: 3 })
    await expect(rows.saveAsJsonLines('/out')).rejects.toMatchObject({
      code: 'BAD_CONTENT',
      message: expect.stringMatching(/maxErrors: 3.*line 2:.*line 400:.*line 401:.*line 999:/s) as unknown,
    })
    expect([mesh.files.list('/out'), warnings]).toEqual([[], []])
    expect((await rows.badRecords()).count).toBe(4)
  })

  test('a job stops once maxErrors is exceeded, and a rerun that reuses its map outputs fails too', async () => {
    const { mesh, rows } = source({ maxErrors: 2 })
    const shuffled = rows.repartition(2)
    for (const _ of [1, 2]) await expect(shuffled.count()).rejects.toThrow('maxErrors: 2')
    expect(mesh.runner.tasksRun.values().reduce((a, b) => a + b)).toBe(4)
  })

  test('a single task that exceeds maxErrors reports correct line numbers', async () => {
    const { mesh } = local({ '/a': jsonText(1_000, [900, 901]) })
    const rows = mesh.jsonLines('/a', { ...DROP, maxErrors: 1, minPartitions: 4 })
    await expect(mesh.runJob(rows, some => some, [3])).rejects.toThrow(/line 900:.*line 901:/s)
  })

  test('lines are counted in each of many small files, with blank lines, CRLF and compression', async () => {
    const text = '1\r\n\r\nbad\r\n2'
    const { mesh } = local(
      Object.fromEntries(upTo(200).map(n => [`/d/${1_000 + n}`, n % 2 === 0 ? text : gzipSync(text)])),
    )
    const rows = mesh.jsonLines('/d', DROP)
    expect(await rows.count()).toBe(400)
    expect(await rows.badRecords()).toMatchObject({
      count: 200,
      examples: upTo(20).map(n => ({ path: `/d/${1_000 + n}`, line: 3, text: 'bad' })),
    })
  })
})

test('bad input fails the job by default, and the error names the option that skips it', async () => {
  const { mesh } = local({ '/j': '{', '/c': 'a,b\n1\n', '/z': gzipSync(jsonText(100)).subarray(0, 50) })
  for (const options of [{}, IGNORE, { mode: 'FAILFAST' }] as const) {
    await expect(mesh.jsonLines('/j', options).count()).rejects.toThrow("{ mode: 'dropMalformed' }")
    await expect(mesh.csv('/c', { header: true, ...options }).count()).rejects.toThrow(
      "{ mode: 'dropMalformed' }",
    )
  }
  for (const rdd of [mesh.textFile('/z'), mesh.csv('/z', DROP), mesh.parquet('/z'), mesh.objectFile('/z')])
    await expect(rdd.count()).rejects.toThrow('{ ignoreCorruptFiles: true }')
  expect(await mesh.jsonLines('/j', { mode: 'DROPMALFORMED' }).count()).toBe(0)
})

test.each<[object, string]>([
  [{ mode: 'PERMISSIVE' }, "mode is 'failFast' or 'dropMalformed'"],
  [{ maxErrors: 3 }, "maxErrors needs { mode: 'dropMalformed' }"],
  [{ ...DROP, maxErrors: -1 }, 'whole number'],
  [{ ignoreCorruptFiles: 'true' }, 'true or false'],
])('%j is refused', (options, message) => {
  const { mesh } = local({})
  expect(() => mesh.csv('/a', options)).toThrow(message)
  expect(() => mesh.jsonLines('/a', options)).toThrow(message)
})

describe('CSV', () => {
  async function read(text: string, options: CsvOptions = {}) {
    const { mesh, warnings } = local({ '/a.csv': text })
    const rows = mesh.csv('/a.csv', { ...DROP, ...options, header: true })
    const ids = (await rows.collect()).map(row => row['id'])
    const { count, examples } = await rows.badRecords()
    expect(count).toBe(examples.length)
    return { ids, lines: examples.map(({ line }) => line), warnings }
  }

  test.each<[string, string, string, number[]]>([
    ['too few and too many values', '1,a\n2\n3,c,x\n4,d', '1 4', [3, 4]],
    ['a quote that is never closed', '1,"a\n2,b\n3,c\n', '2 3', [2]],
    ['a quote that the next quoted value closes', '1,"a\n2,b\n3,"c"\n4,"d\ne"\n5\n', '2 3 4', [2, 7]],
    ['text after a closing quote', '1,"a"b\r\n\r\n2,b\r\n3,"c"d\r\n', '2', [2, 5]],
    ['two stray quotes around records', '1,"a\n2,b\n3,5"\n4,d\n', '2 3 4', [2]],
    ['two stray quotes in different columns', '"1,a\n2,b"\n', '2', [2]],
    ['a bad record with a value of several lines', '1,"a\nb",x\n2,b\n', '2', [2]],
    ['valid values of several lines', '1,"Ann\nHigh St, 2\nYork, UK"\n2,b\n', '1 2', []],
  ])('dropMalformed keeps the valid records of a file with %s', async (_name, body, ids, lines) => {
    expect(await read(`id,name\n${body}`)).toMatchObject({ ids: ids.split(' '), lines })
  })

  test('ambiguous quotes cause a warning unless multiLine is set', async () => {
    const text = 'id,name\n1,"a\n2,5"\n'
    expect(await read(text)).toEqual({
      ids: ['1'],
      lines: [],
      warnings: [expect.stringContaining('multiLine')],
    })
    expect(await read(text, { multiLine: true })).toEqual({ ids: ['1'], lines: [], warnings: [] })
    expect(await read(text, { multiLine: false })).toMatchObject({ ids: ['2'], lines: [2] })
  })

  test('malformed records do not take part in inference, and values of the wrong type are dropped', async () => {
    const text = 'id,name\n"x\nwrong\n1,a\ny,b,c\n'
    expect(await read(text, { types: true })).toMatchObject({ ids: [1], lines: [2, 3, 5] })
    expect(await read('id\n1\nx\n', { types: { id: 'number' } })).toMatchObject({ ids: [1], lines: [3] })
  })

  test('skipped lines count as lines, and a footer is not malformed', async () => {
    const text = 'title\nid,name\n1\n2,b\n"Printed" today\n'
    expect(await read(text, { skip: 1, skipFooter: 1 })).toMatchObject({ ids: ['2'], lines: [3] })
  })

  test('an unclosed quote followed by megabytes without quotes drops only its own record', async () => {
    const { mesh } = local({ '/a': gzipSync(`id,name\n0,"a\n${`1,${'b'.repeat(997)}\n`.repeat(6_000)}2\n`) })
    const rows = mesh.csv('/a', { ...DROP, header: true, types: true })
    expect(await rows.map(row => row['id']).sum()).toBe(6_000)
    expect((await rows.badRecords()).examples.map(({ line }) => line)).toEqual([2, 6_003])
  })
})

describe('corrupt files', () => {
  const COUNT = 40_000
  const TEXT = jsonText(COUNT)
  const half = (bytes: Uint8Array): Uint8Array => bytes.subarray(0, bytes.length >> 1)
  const flipped = (bytes: Uint8Array, at: number): Uint8Array =>
    bytes.map((byte, i) => (i === at ? ~byte : byte))

  test.each([
    ['gzip', gzipSync],
    ['zstd', zstdCompressSync],
  ])('a truncated %s file yields the same complete records in every reader', async (_name, compress) => {
    const { mesh, warnings } = local({ '/d/a': half(compress(TEXT)), '/d/b': '{"id":0}\n' })
    const rows = mesh.jsonLines<{ id: number }>('/d', IGNORE)
    const ids = await rows.map(row => row.id).collect()
    expect(ids.length).toBeGreaterThan(COUNT / 5)
    expect(ids).toEqual([...upTo(ids.length - 1), 0])
    expect(warnings).toEqual([expect.stringMatching(/1 corrupt file;.*\n {2}\/d\/a: /)])
    expect(await mesh.textFile('/d', IGNORE).count()).toBe(ids.length)
    expect(await mesh.csv('/d', IGNORE).count()).toBe(ids.length)
    expect(await mesh.csv('/d', { ...IGNORE, ...DROP, maxErrors: 0 }).count()).toBe(ids.length)
    expect(await mesh.wholeTextFiles('/d', IGNORE).keys().collect()).toEqual(['/d/b'])
    expect(await rows.badRecords()).toMatchObject({ count: 0, corruptFiles: [{ path: '/d/a' }] })
  })

  test('a compressed file with a bad checksum yields no rows and does not affect type inference', async () => {
    const stored = gzipSync(`id\n${upTo(COUNT).join('\n')}\n`, { level: 0 })
    const { mesh } = local({ '/d/a': flipped(stored, 101), '/d/b': 'id\n7\n', '/d/c': '"id\n8\n' })
    const rows = mesh.csv('/d', { ...IGNORE, header: true, types: true })
    expect(await rows.collect()).toEqual([{ id: 7 }])
    expect((await rows.badRecords()).corruptFiles.map(({ path }) => path)).toEqual(['/d/a', '/d/c'])
  })

  test('a CSV file truncated inside a quoted value yields the preceding records', async () => {
    const { mesh } = local({ '/a': gzipSync('1,a\n2,"b\nc\nd"\n', { level: 0 }).subarray(0, -11) })
    expect(await mesh.csv('/a', IGNORE).collect()).toEqual([['1', 'a']])
  })

  test('Parquet skips a damaged row group, or the entire file if its footer is missing', async () => {
    const { mesh } = local({ '/d/empty': '' })
    const ids = mesh.range(0, 300, 1, 1).map(id => ({ id }))
    await ids.saveAsParquet('/p', { rowGroupRows: 100, codec: 'GZIP' })
    const whole = Buffer.from(mesh.files.read('/p/part-00000.parquet'))
    mesh.files.write('/d/cut', half(whole))
    mesh.files.write('/d/group', flipped(whole, whole.indexOf(Buffer.from([0x1f, 0x8b, 8])) + 30))
    const rows = mesh.parquet<{ id: number }>('/d', IGNORE)
    expect(await rows.map(row => row.id).collect()).toEqual(upTo(200).map(n => n + 99))
    expect((await rows.badRecords()).corruptFiles).toHaveLength(3)
    await expect(mesh.parquet('/p', { ...IGNORE, columns: ['x'] }).count()).rejects.toThrow('no column "x"')
  })

  test('no damaged byte in a Parquet page header makes the reader hang, or lose rows unreported', async () => {
    const { mesh } = local({})
    const ids = mesh.range(0, 20, 1, 1).map(id => ({ id }))
    await ids.saveAsParquet('/p', { rowGroupRows: 10 })
    const whole = mesh.files.read('/p/part-00000.parquet')
    for (let at = 4; at < 26; at++) {
      mesh.files.write(
        '/f',
        whole.map((byte, i) => (i === at ? byte ^ 4 : byte)),
      )
      const rows = mesh.parquet('/f', IGNORE)
      const { length: corrupt } = (await rows.badRecords()).corruptFiles
      expect(await rows.count()).toBe(20 - 10 * corrupt)
      expect(await mesh.parquet('/f').count({ optimize: false }).catch(String)).toEqual(
        corrupt === 0 ? 20 : expect.stringContaining('{ ignoreCorruptFiles: true } skips such files'),
      )
    }
  })

  test('no damaged byte in a Parquet footer makes the reader hang, or changes the number of rows', async () => {
    const { mesh } = local({})
    const rows = mesh.range(0, 10, 1, 1).map(id => ({ id, list: [id] }))
    await rows.saveAsParquet('/p', { columns: { id: 'INT32', list: 'INT32[]' } })
    const whole = Buffer.from(mesh.files.read('/p/part-00000.parquet'))
    const footer = whole.length - 8 - whole.readUInt32LE(whole.length - 8)
    const outcomes = new Set<unknown>()
    for (let at = footer; at < whole.length; at++) {
      for (const bit of [1, 2]) {
        const damaged = whole.map((byte, i) => (i === at ? byte ^ bit : byte))
        mesh.files.write('/f', damaged)
        outcomes.add(
          await mesh
            .parquet('/f')
            .count({ optimize: false })
            .catch((error: ShoalError) => error.code),
        )
      }
    }
    expect(outcomes).toEqual(new Set([10, 'BAD_CONTENT']))
  })

  test('the checks of a Parquet footer leave geometry columns decoded', async () => {
    const point = Buffer.from('0101000000000000000000f03f0000000000000040', 'hex')
    const file = parquetWriteBuffer({
      columnData: [{ name: 'place', data: [point], type: 'BYTE_ARRAY' }],
      kvMetadata: [{ key: 'geo', value: JSON.stringify({ columns: { place: { encoding: 'WKB' } } }) }],
    })
    const { mesh } = local({ '/f': new Uint8Array(file) })
    expect(await mesh.parquet('/f').collect()).toEqual([{ place: { type: 'Point', coordinates: [1, 2] } }])
  })

  test('object files and fixed-length records yield the rows before the damage', async () => {
    const { mesh } = local({ '/r': 'aabbc' })
    await mesh.range(0, 3, 1, 1).saveAsObjectFile('/o')
    const batch = mesh.files.read('/o/part-00000')
    mesh.files.write('/d/cut', Buffer.concat([batch, batch.subarray(0, -1)]))
    mesh.files.write('/d/length', Buffer.concat([batch, Buffer.from(batch).fill(0, 4, 8)]))
    mesh.files.write('/d/version', flipped(batch, 2))
    expect(await mesh.objectFile('/d', IGNORE).collect()).toEqual([0, 1, 2, 0, 1, 2])
    expect(await mesh.binaryRecords('/r', 2, IGNORE).count()).toBe(2)
  })

  test.each([
    new ShoalError('BLOCK_UNAVAILABLE', { path: '/a', block: 0, tried: [] }),
    new ShoalError('TIMEOUT', { what: 'a read', timeoutMs: 1 }),
    new TypeError('fetch failed'),
    new RangeError('Array buffer allocation failed'),
  ])('ignoreCorruptFiles does not hide a read failure: %s', async error => {
    const { mesh, warnings } = local({ '/a': gzipSync(TEXT) })
    const { files } = mesh
    const block = files.block.bind(files)
    for (const rdd of [mesh.textFile('/a', IGNORE), mesh.csv('/a', IGNORE), mesh.parquet('/a', IGNORE)]) {
      let reads = 0
      files.block = id => {
        if (++reads > 1) throw error
        return block(id)
      }
      await expect(rdd.count()).rejects.toThrow(error.message)
    }
    expect(warnings).toEqual([])
  })

  test('ignoreCorruptFiles does not hide a memory error or an unsupported compression format', async () => {
    const files = { '/long': gzipSync('x'.repeat(2 ** 22)), '/xz': Buffer.from('fd377a585a000000', 'hex') }
    const mesh = createLocal({ files, memoryLimitBytes: 2 ** 20 })
    await expect(mesh.wholeTextFiles('/long', IGNORE).count()).rejects.toMatchObject({ code: 'TASK_MEMORY' })
    await expect(mesh.textFile('/xz', IGNORE).count()).rejects.toThrow('compressed with xz')
  })
})
