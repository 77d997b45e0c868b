import { parquetMetadata, parquetSchema } from 'hyparquet'
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import type { RowCondition } from '../../../../src/closure/index.ts'
import { groupStatistics } from '../../../../src/rdd/io/formats/parquet/group-statistics.ts'
import { PARSERS } from '../../../../src/rdd/io/formats/parquet/parsers.ts'
import type { ParquetOptions } from '../../../../src/rdd/io/formats/parquet/parquet-options.ts'
import { Optimizer } from '../../../../src/rdd/optimizer/optimizer.ts'
import { recordSources } from '../../../../src/rdd/optimizer/sources.ts'
import { mayMatch } from '../../../../src/rdd/plan/inputs/may-match.ts'
import type { Plan, PlanNode } from '../../../../src/rdd/plan/plan.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { conditionsOn, isKept } from '../../../support/rdd/row-conditions.ts'
import { metaData, parquetOf, PROTOCOL, WrittenLog } from '../../../support/sql/delta-logs.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { sparkFiles } from '../../../support/sql/spark-tables.ts'

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())
afterEach(() => vi.restoreAllMocks())

type Mesh = ReturnType<typeof createLocal>

const start = (): Mesh => createLocal({ onWarning() {} })

/** Reads a source as if its functions had this use. No filter runs, so the rows show what was left out. */
async function read(mesh: Mesh, path: string, use, options: ParquetOptions = {}) {
  let prune: ((use) => PlanNode) | undefined
  const spy = vi.spyOn(Optimizer.prototype, 'optimize').mockImplementation((plan: Plan) => {
    const source = recordSources(plan)[0]!
    prune = ({ fields, condition }) => source.prune({ selection: fields && { fields }, condition })
    return { ...plan, nodes: plan.nodes.with(0, prune(use)) }
  })
  const partitions = await mesh
    .parquet(path, { folderColumns: false, ...options })
    .glom()
    .collect()
  spy.mockRestore()
  return { partitions, rows: partitions.flat(), pruning: prune!(use).pruning, prune: prune! }
}

async function meshWith(queries: Record<string, string>, options = ''): Promise<Mesh> {
  const mesh = start()
  for (const [path, query] of Object.entries(queries))
    mesh.files.write(path, await parquetOf(duck, query, options))
  return mesh
}

const equals = (field: string, value: string | number | null): RowCondition => ({ op: '===', field, value })

describe('plain files', () => {
  const FILES = {
    '/f/day=a/0.parquet': `select 1 as id, {x: 1} as point, 'own' as day`,
    '/f/day=b/1.parquet': `select 2 as id, 'new' as note, 7 as __proto__`,
  }

  test('rows have only the used fields that their file has', async () => {
    const mesh = await meshWith(FILES)
    const { rows } = await read(mesh, '/f', { fields: ['ID', 'note', 'point', 'toString'] })
    expect(rows).toStrictEqual([{ point: { x: 1 } }, { note: 'new' }])
    expect((await read(mesh, '/f', { fields: [] })).rows).toStrictEqual([{}, {}])
    const odd = await read(mesh, '/f', { fields: ['__proto__'] })
    expect(odd.rows.map(row => Object.entries(row))).toEqual([[], [['__proto__', 7]]])
  })

  test('the option columns still hides other columns, and still needs all of its own', async () => {
    const mesh = await meshWith(FILES)
    const use = { fields: ['id', 'note'], condition: { op: 'falsy', field: 'note' } } as const
    expect((await read(mesh, '/f', use, { columns: ['id'] })).rows).toStrictEqual([{ id: 1 }, { id: 2 }])
    await expect(read(mesh, '/f', { fields: ['id'] }, { columns: ['id', 'note'] })).rejects.toThrow(
      'no column "note"',
    )
  })

  test('folder columns are pruned, and skip files only if rows have them', async () => {
    const mesh = await meshWith(FILES)
    const options = { folderColumns: true }
    expect((await read(mesh, '/f', { fields: ['id'] }, options)).rows).toStrictEqual([{ id: 1 }, { id: 2 }])
    const use = { fields: ['day'], condition: equals('day', 'a') }
    expect(await read(mesh, '/f', use, options)).toMatchObject({
      rows: [{ day: 'a' }],
      pruning: { skippedFiles: 1 },
    })
    expect((await read(mesh, '/f', { ...use, condition: equals('day', 'own') })).rows).toEqual([
      { day: 'own' },
    ])
  })

  test('a missing column is undefined, unless objects inherit its name', async () => {
    const mesh = await meshWith(FILES)
    const ids = async (condition: RowCondition) =>
      (await read(mesh, '/f', { condition })).rows.map(row => row['id'])
    expect(await ids({ op: 'truthy', field: 'note' })).toEqual([2])
    expect(await ids({ op: '===', field: 'note', value: undefined })).toEqual([1])
    expect(await ids({ op: 'truthy', field: 'toString' })).toEqual([1, 2])
  })

  test('row groups are skipped by their statistics', async () => {
    const mesh = await meshWith({ '/f': 'select range::int as id from range(6144)' }, 'ROW_GROUP_SIZE 2048')
    const { rows } = await read(mesh, '/f', { condition: equals('id', 3_000) })
    expect(rows).toEqual(Array.from({ length: 2_048 }, (_, at) => ({ id: 2_048 + at })))
  })

  test('with ignoreCorruptFiles nothing is left out', async () => {
    const mesh = await meshWith(FILES)
    const use = { fields: ['id'], condition: equals('id', 1) }
    const { rows, pruning } = await read(mesh, '/f', use, { ignoreCorruptFiles: true })
    expect(pruning).toBeUndefined()
    expect(rows).toEqual(await mesh.parquet('/f', { folderColumns: false }).collect())
  })
})

describe('Delta tables', () => {
  async function table(): Promise<Mesh> {
    const mesh = start()
    const log = new WrittenLog(mesh.files, duck)
    const about = (day: string | null, min: number, max: number): object => ({
      partitionValues: { day },
      stats: JSON.stringify({
        numRecords: 1,
        minValues: { id: min },
        maxValues: { id: max },
        nullCount: { id: 0 },
      }),
    })
    log.commit(
      PROTOCOL,
      metaData({ id: 'integer', day: 'date', note: 'string' }, { partitionColumns: ['day'] }),
      await log.add('0.parquet', 'select 1 as ID', about('1970-01-01', 1, 1)),
      await log.add('1.parquet', `select 2 as id, 'x' as note, 0 as day`, about('1970-01-02', 2, 9)),
      await log.add('2.parquet', 'select 3 as id', about(null, 3, 9)),
    )
    return mesh
  }

  test('rows have only the used columns of the table', async () => {
    const { rows } = await read(await table(), '/t', { fields: ['ID', 'day', 'note'] })
    expect(rows).toStrictEqual([
      { day: new Date(0), note: null },
      { day: new Date(86_400_000), note: 'x' },
      { day: null, note: null },
    ])
  })

  test('files are skipped by partition values and by the log, and row groups by their footer', async () => {
    const mesh = await table()
    const skipping = async (condition: RowCondition) => {
      const { rows, pruning } = await read(mesh, '/t', { condition })
      return [rows.map(row => row['id']), pruning?.skippedFiles]
    }
    expect(await skipping({ op: '>', field: 'day', value: new Date(0) })).toEqual([[2], 2])
    expect(await skipping({ op: '<=', field: 'day', value: new Date(0) })).toEqual([[1, 3], 1])
    expect(await skipping(equals('id', 3))).toEqual([[3], 1])
    expect(await skipping(equals('note', null))).toEqual([[1, 3], undefined])
    expect(await skipping({ op: 'falsy', field: 'ID' })).toEqual([[1, 2, 3], undefined])
  })

  test('column mapping, deletion vectors and widened types give the same values in pruned rows', async () => {
    const files = sparkFiles()
    const mesh = createLocal({ files, onWarning() {} })
    const paths = new Set(Object.keys(files).flatMap(path => /^\/tables\/[^/]+/.exec(path) ?? []))
    expect(paths.size).toBeGreaterThan(5)
    for (const path of paths) {
      const all = await mesh.parquet(path).collect()
      expect((await read(mesh, path, { fields: [] })).rows).toHaveLength(all.length)
      for (const [field, value] of Object.entries(all.at(-1) ?? {})) {
        const isConstant = typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint'
        const condition: RowCondition = isConstant ? { op: '===', field, value } : { op: 'truthy', field }
        const { rows } = await read(mesh, path, { fields: [field], condition })
        expect(
          rows.filter(row => isKept(condition, row)),
          `${path} ${field}`,
        ).toEqual(all.filter(row => isKept(condition, row)).map(row => ({ [field]: row[field] })))
      }
    }
  })

  test('a partition whose files are skipped stays, empty', async () => {
    const mesh = await table()
    const all = await read(mesh, '/t', {})
    expect((await read(mesh, '/t', { condition: equals('id', 10) })).partitions).toEqual(
      all.partitions.map(() => []),
    )
  })
})

describe('skipping never loses a row that JavaScript accepts', () => {
  /** The values of each type in three files. */
  const VALUES: Record<string, string[][]> = {
    INTEGER: [['-1', '0'], ['5', 'NULL'], ['NULL']],
    UINTEGER: [['1', '4294967295'], ['0'], ['5']],
    BIGINT: [['-1', '1'], ['9007199254740991'], ['5', 'NULL']],
    UBIGINT: [['1', '5'], ['0'], ['4294967295']],
    FLOAT: [['0.1'], ['1', `'NaN'`], [`'-inf'`, '-1.5']],
    DOUBLE: [['0.1', `'inf'`], [`'NaN'`], [`'-0.0'`, 'NULL']],
    'DECIMAL(9,1)': [['0.1'], ['5', '10'], ['-1.5', 'NULL']],
    BOOLEAN: [['true'], ['false'], ['true', 'NULL']],
    VARCHAR: [
      [`'\uFFFF'`, `'😀'`],
      [`'10'`, `'5'`],
      [`'\uFEFFa'`, `repeat('x', 300)`],
    ],
    BLOB: [[`'\\x80'`, `'a'`], [`'\\xC3'`], [`'1'`, `'b'`]],
    JSON: [[`'5'`, `'10'`], [`'"a"'`], [`'null'`]],
    DATE: [[`'1970-01-01'`], [`'1970-01-02'`, 'NULL'], [`'1969-12-31'`]],
    TIMESTAMP: [[`'1969-12-31 23:59:59.9985'`], [`'1970-01-01 00:00:00.0015'`], [`'1970-01-01'`, 'NULL']],
    TIMESTAMPTZ: [[`'1969-12-31 23:59:59.9995Z'`], [`'1970-01-01 00:00:00.0059Z'`], ['NULL']],
    'INTEGER[]': [['[5]'], ['[]', '[NULL]'], ['[1, 5]']],
  }
  const TYPES = Object.keys(VALUES)
  const OPTIONS: ParquetOptions[] = [{}, { integers: 'number', decimals: 'string', binary: 'string' }]
  const queries = [0, 1, 2].map(file => {
    const items = TYPES.map((type, at) => {
      const values = VALUES[type]![file]!.map(value => `(${value})::${type}`)
      return `unnest([${values[0]}, ${values.at(-1)}]) as c${at}`
    })
    return `select ${file} as file, ${items.join()}`
  })
  const conditions = TYPES.flatMap((_, at) => conditionsOn(`c${at}`))

  function expectSound(rows: object[], isRead: (condition: RowCondition) => boolean): void {
    const skipping = conditions.filter(condition => !isRead(condition))
    expect(skipping.length).toBeGreaterThan(1_000)
    expect(skipping.find(condition => rows.some(row => isKept(condition, row)))).toBeUndefined()
  }

  test.for(OPTIONS)('by footers, with %o', async options => {
    for (const query of queries) {
      const file = await parquetOf(duck, query)
      const metadata = parquetMetadata(new Uint8Array(file).buffer, { parsers: PARSERS })
      const statistics = new Map(
        parquetSchema(metadata).children.map(({ element }) => [
          element.name,
          groupStatistics(metadata.row_groups[0]!, element, options),
        ]),
      )
      const mesh = start()
      mesh.files.write('/f', file)
      const { rows } = await read(mesh, '/f', {}, options)
      expectSound(rows, condition => mayMatch(condition, field => statistics.get(field)))
    }
  })

  test.for(OPTIONS)('by the Delta log, with %o', async options => {
    const mesh = start()
    for (const [at, query] of queries.entries()) {
      await mesh.sql(query).saveAsTable(`/t${at}`)
      const { rows, prune } = await read(mesh, `/t${at}`, {}, options)
      expectSound(rows, condition => prune({ condition }).pruning?.skippedFiles === undefined)
    }
  })
})

test('a program reads neither the columns that it does not use nor the files that its filter rejects', async () => {
  const mesh = await meshWith({
    '/f/day=a/0.parquet': 'select 1 as id, 9007199254740993 as large',
    '/f/day=b/0.parquet': 'select 2 as id, 0::bigint as large',
  })
  mesh.files.write('/f/day=c/0.parquet', 'no Parquet')
  const day = 'b'
  const ids = mesh
    .parquet<{ id: number; day: string }>('/f', { folderColumns: true, integers: 'number' })
    .filter(row => row.day <= day)
    .map(row => row.id)
  expect(await ids.collect()).toEqual([1, 2])
  await expect(ids.collect({ optimize: false })).rejects.toMatchObject({ code: 'BAD_CONTENT' })
})
