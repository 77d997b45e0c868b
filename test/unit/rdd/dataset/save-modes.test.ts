import { describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

type Local = ReturnType<typeof createLocal>

const namesIn = (local: Local, path: string): string[] =>
  local.files.list(path).map(file => file.slice(path.length + 1))
const textOf = (local: Local, path: string): string => Buffer.from(local.files.read(path)).toString()
const byId = <Row extends Record<string, unknown>>(rows: Row[]): Row[] =>
  rows.toSorted((a, b) => Number(a['id']) - Number(b['id']))

describe('mode', () => {
  test('appends, ignores, overwrites and refuses as in Spark', async () => {
    const local = createLocal()
    const lines = async (): Promise<string[]> => (await local.textFile('/out').collect()).sort()
    await local.range(0, 2).saveAsTextFile('/out', { mode: 'append' })
    await Promise.all(
      [2, 4].map(from =>
        local.range(from, from + 2).saveAsTextFile('/out', { mode: 'append', codec: 'gzip' }),
      ),
    )
    const failing = local.range(1).map(() => {
      throw new Error('ran')
    })
    await failing.saveAsTextFile('/out', { mode: 'ignore' })
    await expect(failing.saveAsTextFile('/out', { mode: 'append' })).rejects.toThrow('ran')
    await expect(failing.saveAsTextFile('/out', { mode: 'errorIfExists' })).rejects.toMatchObject({
      code: 'ALREADY_EXISTS',
    })
    expect(await lines()).toEqual(['0', '1', '2', '3', '4', '5'])
    await local.range(7, 8).saveAsTextFile('/out', { mode: 'overwrite' })
    expect(await lines()).toEqual(['7'])
  })

  test('is rejected if it is unknown or contradicts the overwrite option', async () => {
    const rows = createLocal().range(1)
    await expect(rows.saveAsTextFile('/out', { mode: 'append', overwrite: true })).rejects.toThrow(
      'contradicts',
    )
    // @ts-expect-error
    await expect(rows.saveAsTextFile('/out', { mode: 'add' })).rejects.toThrow('mode is one of')
  })

  test('an append of another format or other partition columns is refused', async () => {
    const local = createLocal({ files: { '/file': 'x' } })
    const rows = local.parallelize([{ id: 1, a: 'x', b: 'y' }], 3)
    const mode = 'append'
    await rows.saveAsParquet('/out', { partitionBy: ['a', 'b'] })
    await expect(rows.saveAsCsv('/out', { mode, partitionBy: ['a', 'b'] })).rejects.toThrow(
      /holds Parquet .*not CSV/,
    )
    await expect(rows.saveAsParquet('/out', { mode, partitionBy: ['b', 'a'] })).rejects.toThrow(
      /by a, b .*by b, a/,
    )
    await expect(rows.saveAsParquet('/out', { mode })).rejects.toThrow('by no column')
    await expect(rows.map(() => ['a', 'b'] as const).saveAsBinaryFiles('/out', { mode })).rejects.toThrow(
      'holds Parquet',
    )
    await expect(rows.saveAsParquet('/file', { mode })).rejects.toMatchObject({ code: 'NOT_A_DIRECTORY' })
    await rows.saveAsObjectFile('/objects', { codec: 'zstd' })
    await rows.saveAsObjectFile('/objects', { mode })
    expect(await local.objectFile('/objects').count()).toBe(2)
    await expect(local.range(1).saveAsTextFile('/objects', { mode })).rejects.toThrow('holds objects')
    await local.parallelize(['SR']).saveAsTextFile('/text')
    await expect(rows.saveAsObjectFile('/text', { mode })).rejects.toThrow('holds text')
  })

  test('an append of no rows leaves the directory readable', async () => {
    const local = createLocal()
    const rows = local.range(0, 3, 1, 2).map(id => ({ id }))
    await rows.filter(() => false).saveAsParquet('/out', { mode: 'append' })
    await rows.saveAsParquet('/out', { mode: 'append' })
    await local.sql('select 7::double as id').saveAsParquet('/out', { mode: 'append' })
    expect(await local.sql(`select sum(id) as sum from '/out'`).collect()).toEqual([{ sum: 10 }])
  })
})

describe('partitionBy', () => {
  const KEYS = ['a', 'a/b', 'x=1 %41', '..', 'ü:{*}', 'NULL', '__HIVE_DEFAULT_PARTITION__', '', null]
  const ROWS = KEYS.flatMap((key, at) =>
    [0, 1].map(more => ({ id: String(2 * at + more), key, text: `t${at}` })),
  )
  const partitionBy = ['key']
  const folderColumns = true
  const FORMATS = {
    parquet: {
      save: (rows: RDD<object>) => rows.saveAsParquet('/out', { partitionBy }),
      read: (local: Local) => local.parquet('/out', { folderColumns }),
    },
    csv: {
      save: (rows: RDD<object>) => rows.saveAsCsv('/out', { partitionBy, header: true }),
      read: (local: Local) => local.csv('/out', { folderColumns, header: true }),
    },
    json: {
      save: (rows: RDD<object>) => rows.saveAsJsonLines('/out', { partitionBy, codec: 'gzip' }),
      read: (local: Local) => local.jsonLines<Record<string, unknown>>('/out', { folderColumns }),
    },
  }

  test.each(Object.entries(FORMATS))(
    '%s of an RDD and of a table is read back with its values',
    async (_name, { save, read }) => {
      for (const from of ['data', 'function', 'table']) {
        const local = createLocal()
        const data = local.parallelize(ROWS, 3)
        const table = (): RDD<object> => local.sql('from data', { tables: { data } })
        await save(from === 'data' ? data : from === 'function' ? data.map(row => row) : table())
        expect(byId<Record<string, unknown>>(await read(local).collect())).toEqual(ROWS)
        expect(byId(await local.sql(`select id::varchar as id, key, text from '/out'`).collect())).toEqual(
          ROWS,
        )
      }
    },
  )

  test('names folders as Spark does, and leaves the columns out of the files', async () => {
    const local = createLocal()
    const at = new Date('2025-01-31T08:00:00Z')
    const rows = local.parallelize(
      [
        { n: 1, at, tag: 'a/b:c d' },
        { n: 2, at, tag: '' },
        { n: 3, at, tag: 'a/b:c d' },
      ],
      1,
    )
    await rows.map(row => row).saveAsCsv('/csv', { partitionBy: ['at', 'tag'], header: true })
    await local
      .sql('from rows order by n desc', { tables: { rows } })
      .saveAsCsv('/sql', { partitionBy: ['at', 'tag'], escapeFormulas: true })
    const file = 'at=2025-01-31 08%3A00%3A00/tag=a%2Fb%3Ac d/part-00000.csv'
    const names = ['_SUCCESS', 'at=2025-01-31 08%3A00%3A00/tag=/part-00000.csv', file]
    expect([namesIn(local, '/csv'), namesIn(local, '/sql')]).toEqual([names, names])
    expect([textOf(local, `/csv/${file}`), textOf(local, `/sql/${file}`)]).toEqual(['n\n1\n3\n', 'n\n3\n1\n'])
  })

  test('JSON lines keep the exact values of toJSON, and a column named __proto__', async () => {
    const local = createLocal()
    await local
      .range(0, 1, 1, 1)
      .flatMap((): unknown[] => [
        { toJSON: () => ({ key: 'a', id: 2n ** 60n + 1n, score: NaN }) },
        JSON.parse('{"key":"a","__proto__":5}'),
      ])
      .saveAsJsonLines('/out', { partitionBy })
    expect(textOf(local, '/out/key=a/part-00000.jsonl')).toBe(
      '{"id":1152921504606846977,"score":NaN}\n{"__proto__":5}\n',
    )
  })

  test('the partition column may be declared, and selected when reading', async () => {
    const local = createLocal()
    const rows = local.parallelize([{ lang: 'en', id: 1 }], 1)
    await rows.saveAsParquet('/out', {
      mode: 'append',
      partitionBy: 'lang',
      columns: { lang: 'STRING', id: 'INT32' },
    })
    await rows.saveAsParquet('/out', { mode: 'append', partitionBy: 'lang', columns: { id: 'INT32' } })
    expect(await local.parquet('/out', { folderColumns: false }).collect()).toEqual([{ id: 1 }, { id: 1 }])
    expect(await local.parquet('/out', { folderColumns, columns: ['lang'] }).collect()).toEqual([
      { lang: 'en' },
      { lang: 'en' },
    ])
  })

  test('preserves list and struct columns', async () => {
    const local = createLocal()
    const rows = local.parallelize([{ lang: 'en', vector: Float32Array.of(1, 2), of: { tags: ['a'] } }], 1)
    const columns = { lang: 'STRING', vector: 'FLOAT[]', of: 'STRUCT(tags STRING[])' } as const
    await rows.saveAsParquet('/out', { mode: 'append', partitionBy: ['lang'], columns })
    expect(
      await local.sql(`select lang, vector[2] as second, "of".tags[1] as tag from '/out'`).collect(),
    ).toEqual([{ lang: 'en', second: 2, tag: 'a' }])
  })

  test('JSON lines with folder columns still fail at a bad line, or drop it', async () => {
    const local = createLocal({
      onWarning: () => {},
      files: { '/in/k=1/a.jsonl': '{"id":1}\r\n\n{"id":\n{"id":3}' },
    })
    await expect(local.jsonLines('/in', { folderColumns, minPartitions: 1 }).collect()).rejects.toThrow(
      /a\.jsonl.*line 3 is not valid JSON/,
    )
    expect(await local.jsonLines('/in', { folderColumns, mode: 'dropMalformed' }).collect()).toEqual([
      { id: 1, k: '1' },
      { id: 3, k: '1' },
    ])
  })

  test('each partition of a union writes its own file', async () => {
    const local = createLocal()
    const rows = local.parallelize([{ id: 1, key: 'a' }], 1)
    await rows.union(rows).saveAsCsv('/out', { partitionBy })
    expect(namesIn(local, '/out')).toEqual(['_SUCCESS', 'key=a/part-00000.csv', 'key=a/part-00001.csv'])
  })

  test('rows that exceed task memory are still written in order, one file per folder', async () => {
    const local = createLocal({ memoryLimitBytes: 2 ** 20 })
    const rows = local.range(0, 20_000, 1, 1).mapPartitions(function* (ids) {
      const row = { id: 0, key: 0, text: 'x'.repeat(200) }
      for (const id of ids) yield Object.assign(row, { id, key: id % 500 })
    })
    await rows.saveAsJsonLines('/out', { partitionBy })
    expect(namesIn(local, '/out')).toHaveLength(501)
    const ids = await local
      .jsonLines<{ id: number }>('/out/key=7')
      .map(({ id }) => id)
      .collect()
    expect(ids).toEqual(Array.from({ length: 40 }, (_, at) => 7 + 500 * at))
  })

  test('invalid partition columns and too many distinct values are rejected, and leave no files', async () => {
    const local = createLocal()
    const rows = local.range(0, 10_001, 1, 1).map(id => ({ id, _day: 1, list: [id], long: 'x'.repeat(300) }))
    const save = (column: string): Promise<void> => rows.saveAsJsonLines('/out', { partitionBy: column })
    await expect(save('id')).rejects.toThrow('more than 10,000 distinct values of id')
    await expect(save('di')).rejects.toThrow('has a column "di"')
    await expect(save('_day')).rejects.toThrow('rename the partition column "_day"')
    await expect(save('list')).rejects.toThrow('column "list" has a value that cannot name a folder')
    await expect(save('long')).rejects.toThrow('column "long" is too long')
    await expect(rows.saveAsCsv('/out', { partitionBy: 'id', columns: ['id'] })).rejects.toThrow(
      'names all columns',
    )
    const table = local.sql('select range as id, [1] as list from range(10001)')
    await expect(table.saveAsCsv('/out', { partitionBy: 'id' })).rejects.toThrow('more than 10,000')
    await expect(table.saveAsCsv('/out', { partitionBy: 'di' })).rejects.toThrow('no column "di"')
    await expect(table.saveAsCsv('/out', { partitionBy: 'list' })).rejects.toThrow('cannot name a folder')
    expect(local.files.list('/out')).toEqual([])
  })
})

describe('saveAsBinaryFiles', () => {
  const saving = (
    local: Local,
    names: string[],
    partitions = 1,
    mode: 'append' | 'overwrite' = 'append',
  ): Promise<void> =>
    local
      .parallelize(names, partitions)
      .map(name => [name, name] as const)
      .saveAsBinaryFiles('/out', { mode })

  test('writes each pair as a file', async () => {
    const local = createLocal()
    const large = new Uint8Array(2.5 * 2 ** 20).fill(7)
    await local
      .parallelize<[string, Uint8Array]>(
        [
          ['a/b/empty', new Uint8Array()],
          ['a/large', large],
        ],
        3,
      )
      .saveAsBinaryFiles('/out')
    await saving(local, ['a/ü.txt'])
    expect(namesIn(local, '/out')).toEqual(['_SUCCESS', 'a/b/empty', 'a/large', 'a/ü.txt'])
    expect(Buffer.compare(local.files.read('/out/a/large'), large)).toBe(0)
    expect(textOf(local, '/out/a/ü.txt')).toBe('a/ü.txt')
  })

  test.each(['../x', 'a/../../x', '/x', '', 'a//b', 'a/', './a', '_SUCCESS', 'a\0', 'x'.repeat(256)])(
    'refuses the name %j',
    async name => {
      await expect(saving(createLocal(), [name])).rejects.toMatchObject({ code: 'INVALID_PATH' })
    },
  )

  test('rejects a duplicate name within a partition, across partitions or in the directory, and writes nothing', async () => {
    const local = createLocal()
    await saving(local, ['old/a'])
    for (const partitions of [1, 2]) {
      await expect(saving(local, ['x/y', 'x/y'], partitions, 'overwrite')).rejects.toThrow(
        '"x/y" is saved twice',
      )
      await expect(saving(local, ['x/y', 'x'], partitions)).rejects.toThrow('"x" is saved twice')
    }
    await expect(saving(local, ['new', 'old/a/b'])).rejects.toThrow('"old/a" is saved twice')
    await expect(saving(local, ['old'])).rejects.toThrow('"old" is saved twice')
    expect(namesIn(local, '/out')).toEqual(['_SUCCESS', 'old/a'])
  })
})

test('a value that does not fit the type that columns gives its folder fails a save, whatever the name of the type', async () => {
  await using local = createLocal({ defaultPartitions: 1 })
  const rows = local.parallelize([{ id: 1, year: 'soon' }])
  const save = (year: 'INT32' | 'INTEGER' | 'VARCHAR') =>
    rows.saveAsParquet('/out', { partitionBy: 'year', columns: { id: 'INT32', year } })
  for (const type of ['INT32', 'INTEGER'] as const) await expect(save(type)).rejects.toThrow(/year/)
  await save('VARCHAR')
  expect(await local.parquet('/out', { folderColumns: true }).collect()).toEqual([{ id: 1, year: 'soon' }])
})

test("Parquet's codec may be in lower case, and an unknown one is refused", async () => {
  const local = createLocal()
  const save = codec => local.parallelize([{ v: 5 }], 1).saveAsParquet('/out', { codec })
  await expect(save('lzo')).rejects.toThrow('one of UNCOMPRESSED, SNAPPY, GZIP, ZSTD, not lzo')
  await save('zstd')
  expect(await local.parquet('/out').collect()).toEqual([{ v: 5 }])
})
