import { mock } from 'node:test'
import { fresh, from, on, type Cases, type Input } from './case.ts'
import * as files from './file-inputs.ts'
import { drain } from './lab.ts'
import { checkpointName } from './mesh-inputs.ts'
import * as the from './row-inputs.ts'

/** More rows than any input has. */
const ALL = 100_000_000
/** Reads every column, and returns one row. */
const SUMMARY = 'select max(columns(*)) from'

const query = from(the.table, (name, { mesh }) => mesh.sql(`from ${name}`))
const frame = from(the.table, (name, { mesh }) => mesh.read.table(name))
const overFiles = from(the.parquetFiles, (path, { mesh }) =>
  mesh.sql(`select shop, count(*) from '${path}' group by 1`),
)
const wide = from(the.wideTable, (name, { mesh }) => mesh.sql(`from ${name}`))
const listLength = fresh(200, 'values', count => count)
const steps = fresh(10, 'steps', (count, { mesh }) =>
  files
    .times(count, id => id)
    .reduce(
      (step, id) => step.withColumns(e => ({ id: e.id.add(id) })),
      mesh.parallelize([{ id: 1 }]).toDF(),
    ),
)

/** The values for a new table. */
function insert<Value>(input: Input<Value>): Input<{ name: string; value: Value }> {
  return from(input, async (value, lab) => ({ name: await the.emptyTable.make(lab), value }))
}

async function showAll(rows: { show(n: number): Promise<void> }): Promise<void> {
  const log = mock.method(console, 'log', () => {})
  await rows.show(ALL).finally(() => log.mock.restore())
}

export const SQL_CASES: Cases = {
  'Mesh.sql': on(
    the.table,
    (name, { mesh }) => mesh.sql(`from ${name}`).collect(),
    'DuckDB: rows as objects',
  ),
  'Mesh.sql: groups': on(the.table, (name, { mesh }) =>
    mesh.sql(`select note, sum(amount) from ${name} group by 1`).count(),
  ),
  'Mesh.sql: columns': on(wide, table => table.collect()),
  'Mesh.sql: literals': on(listLength, (count, { mesh }) =>
    mesh.sql(`from range(10) where range in (${files.times(count, id => id).join()})`).collect(),
  ),
  'Mesh.sql: parameters': on(
    listLength,
    (count, { mesh }) =>
      mesh
        .sql(`from range(10) where range in (${files.times(count, () => '?').join()})`, {
          values: files.times(count, id => id),
        })
        .collect(),
    'Mesh.sql: literals',
  ),
  'Mesh.sql: unions': on(
    fresh(10, 'selects', count => count),
    (count, { mesh }) =>
      mesh.sql(files.times(count, id => `select ${id} as id`).join(' union all ')).collect(),
  ),
  'Mesh.table': on(the.commits, (name, { mesh }) => mesh.table(name).collect()),
  'Mesh.registerTable': on(the.array, async (rows, { mesh }) => {
    mesh.registerTable('registered', mesh.parallelize(rows))
    await mesh.sql(`${SUMMARY} registered`).collect()
    mesh.unregisterTable('registered')
  }),
  'Mesh.storedTables': on(the.tables, (_, { mesh }) => mesh.storedTables()),
  'Mesh.execute': on(the.script, (text, { mesh }) => mesh.execute(text)),
  'Mesh.execute: VALUES': on(insert(the.fewRows), ({ name, value }, { mesh }) =>
    mesh.execute(
      `insert into ${name} values ${value.map(row => `(${row.id}, '${row.shop}', ${row.amount}, '${row.note}')`).join()}`,
    ),
  ),
  'Mesh.execute: UPDATE': on(the.tableToChange, (name, { mesh }) =>
    mesh.execute(`update ${name} set amount = 0 where id % 2 = 0`),
  ),
  'Mesh.execute: MERGE': on(the.tableToChange, (name, { mesh }) =>
    mesh.execute(`merge into ${name} using sales using (id) when matched then update set *`),
  ),
  'Mesh.execute: DESCRIBE HISTORY': on(the.commits, (name, { mesh }) =>
    mesh.execute(`describe history ${name}`),
  ),
  'Mesh.sql: SHOW ALL TABLES': on(the.tables, (_, { mesh }) => mesh.sql('show all tables').collect()),

  'FrameReader.table': on(the.table, (name, { mesh }) => mesh.read.table(name).collect(), 'Mesh.sql'),
  'FrameReader.csv': on(the.csv, (path, { mesh }) => mesh.read.csv(path).collect(), 'Mesh.sql'),
  'FrameReader.csv: files': on(the.csvFiles, (path, { mesh }) => mesh.read.csv(path).collect()),
  'FrameReader.csv: columns': on(the.wideCsv, (path, { mesh }) => mesh.read.csv(path).collect()),
  'FrameReader.json': on(the.json, (path, { mesh }) => mesh.read.json(path).collect(), 'Mesh.sql'),
  'FrameReader.json: files': on(files.smallFiles, (path, { mesh }) => mesh.read.json(path).collect()),
  'FrameReader.json: columns': on(the.wideJson, (path, { mesh }) => mesh.read.json(path).collect()),
  'FrameReader.parquet': on(the.parquet, (path, { mesh }) => mesh.read.parquet(path).collect(), 'Mesh.sql'),
  'FrameReader.parquet: files': on(the.parquetFiles, (path, { mesh }) => mesh.read.parquet(path).collect()),
  'FrameReader.postgres': on(the.postgres, (url, { mesh }) => mesh.read.postgres(url, 'sales').count()),
  'Mesh.mirrorPostgres': on(the.postgres, (url, lab) =>
    lab.mesh.mirrorPostgres(url, 'sales', { into: the.droppedLater(lab.name(), lab) }),
  ),
  'Table.saveToPostgres': on(
    from(the.postgres, async (url, lab) => ({ url, table: await query.make(lab) })),
    ({ url, table }) => table.saveToPostgres(url, 'written'),
  ),

  'Table.collect': on(overFiles, table => table.collect()),
  'Table.count': on(overFiles, table => table.count()),
  'Table.first': on(overFiles, table => table.first()),
  'Table.take': on(query, table => table.take(ALL), 'Mesh.sql'),
  'Table.show': on(
    from(the.fewRows, (rows, { mesh }) =>
      mesh.sql('from rows', { tables: { rows: mesh.parallelize(rows) } }),
    ),
    showAll,
  ),
  'Table.columns': on(wide, table => table.columns()),
  'Table.explain': on(overFiles, table => table.explain()),
  'Table.steps': on(overFiles, table => table.steps()),
  'Table.getNumPartitions': on(overFiles, table => table.getNumPartitions()),
  'Table.persist': on(query, async table => {
    await table.persist().count()
    table.unpersist()
  }),
  'Table.checkpoint': on(query, (table, lab) => table.checkpoint(lab.path()), 'Table.saveAsParquet'),
  'Table.localCheckpoint': on(
    query,
    async table => (await table.localCheckpoint()).unpersist(),
    'Table.saveAsParquet',
  ),
  'Table.bytes': on(query, table => drain(table.bytes('csv')), 'DuckDB: write CSV'),
  'Table.bytes: JSON': on(query, table => drain(table.bytes('json'))),
  'Table.bytes: Parquet': on(query, table => drain(table.bytes('parquet')), 'DuckDB: write Parquet'),
  'Table.saveAsCsv': on(query, (table, lab) => table.saveAsCsv(lab.path()), 'DuckDB: write CSV'),
  'Table.saveAsJsonLines': on(query, (table, lab) => table.saveAsJsonLines(lab.path())),
  'Table.saveAsParquet': on(query, (table, lab) => table.saveAsParquet(lab.path()), 'DuckDB: write Parquet'),
  'Table.saveAsTable': on(
    query,
    (table, lab) => table.saveAsTable(the.droppedLater(lab.name(), lab)),
    'Table.saveAsParquet',
  ),
  'Table.saveAsTable: partitionBy': on(the.parts, (rdd, lab) =>
    rdd.toDF().saveAsTable(the.droppedLater(lab.name(), lab), { partitionBy: ['part'] }),
  ),

  'FrameActions.[asyncIterator]': on(frame, drain, 'Mesh.sql'),
  'FrameActions.rdd': on(frame, rows => rows.rdd.forEach(() => {})),
  'FrameActions.cache': on(frame, async rows => {
    await rows.cache().count()
    rows.unpersist()
  }),
  'FrameActions.explain': on(steps, rows => rows.explain()),
  'FrameActions.show': on(
    from(the.fewRows, (rows, { mesh }) => mesh.parallelize(rows).toDF()),
    showAll,
  ),

  'Mesh.newFiles': on(files.directory, (path, lab) =>
    drain(lab.mesh.newFiles(`${path}/*`, { checkpoint: checkpointName(lab) })),
  ),
  'Mesh.newFiles: batches of 20': on(files.smallFiles, (path, lab) =>
    drain(lab.mesh.newFiles(`${path}/*`, { checkpoint: checkpointName(lab), maxFiles: 20 })),
  ),
  'Mesh.newRanges': on(
    fresh(10, 'batches', count => count),
    (count, lab) => {
      const bounds = () => [{ key: 'a', start: 0n, end: BigInt(count) }]
      return drain(lab.mesh.newRanges('log', { checkpoint: checkpointName(lab), bounds, maxOffsets: 1 }))
    },
  ),
  'Mesh.newRows': on(insert(fresh(2_000, 'rows', count => count)), async ({ name, value }, { mesh }) => {
    const source = mesh.range(value).map(id => ({ id }))
    for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: name }))
      await rows.saveAsTable(name, { mode: 'append' })
  }),
  'Mesh.tableChanges': on(the.commits, async (name, lab) => {
    const options = { checkpoint: checkpointName(lab), startingVersion: 0 }
    for await (const { rows } of lab.mesh.tableChanges(name, options)) await rows.collect()
  }),
}
