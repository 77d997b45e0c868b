import { afterAll, describe, expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'
import { metaData, parquetOf, WrittenLog } from '../../../support/sql/delta-logs.ts'
import { inline } from '../../../support/sql/deletion-vectors.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

/**
 * Three forms of a table: `plain` Parquet; `logged`, with column mapping and without statistics in its log; and `changed`,
 * which Shoal writes. In the last two, deletion vectors remove the rows at both ends.
 */

const GROUP = 2048
const DELETED = 50
const FILE = 2 * GROUP
const ROWS = 4 * FILE
const COLUMNS = {
  id: 'integer',
  big: 'long',
  tied: 'integer',
  sparse: 'integer',
  d: 'double',
  m: 'decimal(30,2)',
  s: 'string',
  long: 'string',
  day: 'date',
  ts: 'timestamp',
  local: 'timestamp_ntz',
  noise: 'string',
  part: 'long',
}

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())
await duck.query(`create table plain as select i::int id, (1::bigint << 62) - i big, (i // 5000)::int tied,
  if(i between 2000 and 4100 or i = 9000, null, i)::int sparse, if(i = 5000, 'nan'::double, i / 4) d,
  ((i - 3000) * 0.01)::decimal(30,2) m, ['B', 'a', 'é', '\uFFFD', '😀'][i // 4000 + 1] || (10000 + i) s,
  repeat('é', 150) || (99 - i // 1000) long, date '1969-12-01' + (i // 100)::int as day,
  timestamptz '2024-01-01' + to_minutes(i) ts, timestamp '1969-12-31 23:59:59.995' + to_microseconds(i) as local,
  md5(i::varchar) noise, [9, null, 10, -1][i // ${FILE} + 1]::bigint part from range(${ROWS}) r(i);
  create table logged as from plain; create table changed as from plain`)

const mesh = createLocal()
const log = new WrittenLog(mesh.files, duck, '/tables/logged')
// Each of two columns has the other's name in the files.
const swapped: Record<string, string> = { tied: 'sparse', sparse: 'tied' }
const fields = Object.entries(COLUMNS).map(([name, type], id) => ({
  name,
  type,
  nullable: true,
  metadata: { 'delta.columnMapping.physicalName': swapped[name] ?? name, 'delta.columnMapping.id': id },
}))
const schemaString = JSON.stringify({ type: 'struct', fields })
const configuration = { 'delta.columnMapping.mode': 'name' }
log.commit(
  { protocol: { minReaderVersion: 2, minWriterVersion: 5 } },
  metaData({}, { schemaString, configuration, partitionColumns: ['part'] }),
)
const deletedFrom = (first: number): object =>
  inline(...Array.from({ length: DELETED }, (_, at) => first + at))
const vectors = [deletedFrom(0), {}, {}, deletedFrom(FILE - DELETED)]
for (const [file, part] of ['9', null, '10', '-1'].entries()) {
  const rows = `select * exclude (part) from plain where id // ${FILE} = ${file}`
  const options = `row_group_size ${GROUP}`
  mesh.files.write(
    `/plain/${file}/part=${part ?? '__HIVE_DEFAULT_PARTITION__'}/0.parquet`,
    await parquetOf(duck, rows, options),
  )
  const physical = `select * rename (tied as sparse, sparse as tied) from (${rows})`
  log.commit(await log.add(`${file}`, physical, { partitionValues: { part }, ...vectors[file] }, options))
}
mesh.registerTable('plain', '/plain/*/*/*.parquet')
const ends = `id < ${DELETED} or id >= ${ROWS - DELETED}`
await mesh.execute(`create table changed partitioned by (part) as from plain;
  alter table changed set tblproperties (delta.enableDeletionVectors = true); delete from changed where ${ends}`)
await duck.query(`delete from logged where ${ends}; delete from changed where ${ends}`)

/** One row group is small, and the table is not. */
const tuning = { wholeBytes: 150_000, parts: 2 }

async function groupsRead(sql: string, values = {}): Promise<number> {
  const steps = await mesh.sql(sql, { tuning, values }).steps({ analyze: true })
  expect(steps).toHaveLength(1)
  return steps[0]!.inputs![0]!.rows! / GROUP
}

async function check(sql: string, timeZone = 'UTC'): Promise<void> {
  await duck.query(`set timezone = '${timeZone}'`)
  const expected = await duck.query(`select columns(*)::varchar from (${sql})`)
  expect(await mesh.sql(sql, { asText: true, timeZone }).collect(), sql).toEqual(expected)
}

describe.for(['plain', 'logged'])('%s', table => {
  test.for([
    ['id = 7000', {}],
    ['id = $n::int', { n: '7000' }],
    ['id in $n', { n: [7000, 7001] }],
    ['ts > $t', { t: new Date('2024-01-12') }],
    ['day = $d::date', { d: '1969-12-05' }],
    [`s = 'a17000'`, {}],
    ['m < -20.5', {}],
    ['part = 10 and sparse is null', {}],
  ] as const)('where %s is one step over one row group', async ([condition, values]) => {
    expect(
      await groupsRead(`select noise, count(*) from ${table} where ${condition} group by 1`, values),
    ).toBe(1)
  })

  test.for([
    ['limit 10', 1],
    [`limit 10 offset ${GROUP}`, 2],
    ['where id > 5000 limit 10', 2],
    ['order by id desc limit 10', 1],
    ['order by 1 limit 5 + 5', 1],
    [`where day > '1969-12-05' order by ts desc limit 10`, 1],
    ['order by sparse limit 10', 1],
    ['order by sparse desc nulls first, id limit 10', 4],
    ['order by part desc, id limit 10', 2],
  ] as const)('%s reads %d row groups', async ([clauses, groups]) => {
    const sql = `select id from ${table} ${clauses}`
    expect(await groupsRead(sql)).toBe(groups)
    await check(sql)
  })
})

test.for([3, GROUP + 3])('LIMIT %d is one step even if its row groups are large', async limit => {
  const query = mesh.sql(`from plain limit ${limit}`, { tuning: { ...tuning, wholeBytes: 0 } })
  expect(await query.steps({ analyze: true })).toHaveLength(1)
  expect(await query.count()).toBe(limit)
})

test('filters and limits reach the tables of views and DataFrames', async () => {
  await mesh.execute('create view renamed as select id as k, noise from logged where id > 100')
  expect(await groupsRead('from renamed where k = 7000')).toBe(1)
  expect(await groupsRead('select r.* from renamed r order by r.k desc limit $n', { n: 5 })).toBe(1)
  const frame = mesh.read.table<{ id: number }>('plain')
  for (const query of [frame.filter(row => row.id.eq(7000)), frame.orderBy(row => row.id.desc()).limit(5)])
    expect(await query.explain({ analyze: true })).toMatch(/2,048 rows/)
})

test('ORDER BY with LIMIT looks up only the files that can contribute', async () => {
  using resolve = vi.spyOn(mesh.files, 'resolveFiles')
  await check('select id from changed order by sparse desc limit 20')
  const paths = resolve.mock.calls.flatMap(([some]) => some)
  expect(paths.join()).toContain('deletion_vector')
  expect(paths.filter(path => path.endsWith('.parquet') && !path.includes('_delta_log'))).toHaveLength(1)
})

test('a constant is evaluated once, and not at all if it cannot pay', async () => {
  const evaluations = async (sql: string): Promise<number> => {
    using rows = vi.spyOn(Database.prototype, 'rows')
    await mesh.sql(sql).explain()
    return rows.mock.calls.filter(([text]) => text.includes('typeof(v)')).length
  }
  expect(await evaluations('from logged where id = 3 + 4')).toBe(1)
  expect(await evaluations('from logged where id = 7')).toBe(0)
  expect(await evaluations(`from plain where noise < 'a' || 'b'`)).toBe(0)
})

test.for([
  'select -id as id from plain order by id limit 3',
  'select big as id from plain order by id limit 3',
  'select big as id from plain order by plain.id limit 3',
  'select id from (select * replace (-id as id) from plain order by id limit 3)',
  'select id from (select * rename (id as big, big as id) from plain order by id limit 3)',
  `select columns('^(id|big)$'), id as k from plain order by 2 limit 3`,
  'select s from plain order by s collate nocase limit 3',
  'from (select s collate nocase as s from plain) order by s limit 3',
  'select distinct tied from plain order by tied limit 3',
  'from (select distinct tied from plain) order by tied limit 3',
  'from (select id from plain order by id desc) limit 3',
  'select count(*) n from plain limit 1',
  'select id, count(*) over () n from plain order by id limit 3',
  'select id from plain qualify row_number() over (order by id) > 9000 order by id limit 3',
  'select unnest(if(id > 9000, [id], [])) n from plain limit 3',
  'select generate_subscripts(if(id > 9000, [id], []), 1) n from plain limit 3',
  'select id + 1 as k from plain where k > 9000 limit 3',
  'select id from plain where id in (select 9000) limit 3',
  'select id from plain join (values (9000)) v(id) using (id) limit 3',
  'select (select id from plain where id > k order by id limit 1) n from (values (9000)) v(k)',
  'select count(*) n from (from plain limit 50%)',
  'select id from changed order by d desc limit 3',
  `select id from changed order by id limit 3 offset ${FILE - DELETED - 1}`,
  `select id from logged order by id desc limit 3 offset ${GROUP - DELETED - 1}`,
  `select id from logged limit 3 offset ${GROUP - DELETED - 1}`,
])('no needed row is skipped: %s', sql => check(sql))

test('random filters, orders and limits match DuckDB', { timeout: runs(120_000, 900_000) }, async () => {
  for (let seed = 0; seed < runs(60, 600); seed++) {
    const dice = new Dice(seed)
    const column = (): string => dice.one(...Object.keys(COLUMNS))
    const nearEdge = (groups: number): number =>
      Math.max(0, dice.between(0, groups) * GROUP + dice.one(-DELETED - 2, -2, -1, 0, 1))
    const condition = async (): Promise<string> => {
      const name = column()
      const [row] = await duck.query(
        `select ${name}::varchar as text, typeof(${name}) as type from plain where id = ${nearEdge(7)}`,
      )
      const text = row!['text']
      if (typeof text !== 'string' || dice.chance(0.1)) return `${name} is ${dice.one('', 'not')} null`
      const value = `'${text}'${dice.one('', `::${String(row!['type'])}`)}`
      return `${name} ${dice.one('=', '<', '<=', '>', '>=', '<>', 'in')} (${value})`
    }
    const first = await condition()
    const where = dice.one(
      '',
      `where ${first}`,
      `where ${first} ${dice.one('and', 'or')} ${await condition()}`,
    )
    const order = `${column()} ${dice.one('asc', 'desc')} nulls ${dice.one('first', 'last')}, id ${dice.one('asc', 'desc')}`
    const from = `from ${dice.one('plain', 'logged', 'changed')} ${where}`
    await check(
      dice.chance(0.2)
        ? `select count(*) n, sum(id) total ${from}`
        : `select id ${from} order by ${order} limit 3 offset ${nearEdge(2)}`,
      dice.one('UTC', 'Asia/Tokyo'),
    )
  }
})
