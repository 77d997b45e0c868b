import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'
import { tablesStoredBy } from '../../support/releases/stored-tables.ts'
import { useReleases } from '../../support/releases/use-releases.ts'

/** Writes into tables in which 0.6.0 has stored SQL's spelling of a file's text. */

const UPSERT = 'when matched then update set * when not matched then insert *'
const APPEND = { mode: 'append' } as const
const FILES = {
  '/number.csv': 'n,v\n1,1.10\n2,3.5\n',
  '/comma.csv': 'n;v\n1;1,10\n',
  '/day.csv': 'n,v\n1,31.01.2026\n',
  '/clock.csv': 'n,v\n1,2026-01-31T10:00:00\n',
  '/zoned.csv': 'n,v\n1,2026-01-31T10:00:00+02:00\n',
  '/instant.json': '{"n":1,"v":"2026-01-31T10:00:00+02:00"}',
  '/nested.json': '{"n":1,"v":[{"At":"2026-01-31T10:00:00Z"}]}',
  '/uuid.json': '{"n":1,"v":"6F9619FF-8B86-4011-B42D-00C04FC964FF"}',
  '/between.csv': 'n,v\n1,2.20\n2,3.5\n',
  '/beyond.csv': 'n,v\n1,9.90\n',
}
const NUMBERS = `'/number.csv'`
/** The definition and the source of each table. */
const TABLES = {
  t: ['(n int, v text)', NUMBERS],
  folders: ['(n int, v text) partitioned by (v)', NUMBERS],
  commas: ['(n int, v text)', `read_csv('/comma.csv', decimal_separator = ',')`],
  days: ['(n int, v text)', `'/day.csv'`],
  clocks: ['(n int, v text)', `'/clock.csv'`],
  zones: ['(n int, v text)', `'/zoned.csv'`],
  instants: ['(n int, v text)', `'/instant.json'`],
  uuids: ['(n int, v text)', `'/uuid.json'`],
  lists: ['(n int, v struct("at" text)[])', `'/nested.json'`],
}
const SCRIPT = [
  ...Object.entries(TABLES).map(
    ([name, [columns, source]]) =>
      `create table ${name} ${columns}; insert into ${name} select n, v from ${source} order by 1`,
  ),
  `create table large as select i as n, (i + 0.5)::text as v from range(150000) r(i)`,
  `create table kept as select i as n, (i + 0.50)::text as v from range(150000) r(i)`,
].join(';')

const released = useReleases(['0.6.0'])
let stored: Record<string, Uint8Array>

beforeAll(async () => {
  stored = await tablesStoredBy(released['0.6.0'], FILES, `await mesh.execute(${JSON.stringify(SCRIPT)})`)
}, 120_000)

function upgraded(isKept = (_path: string) => true) {
  const warnings: string[] = []
  const tables = Object.fromEntries(Object.entries(stored).filter(([path]) => isKept(path)))
  const mesh = createLocal({ files: { ...FILES, ...tables }, onWarning: text => warnings.push(text) })
  onTestFinished(() => mesh.close())
  const keys = async () => (await mesh.sql('from t order by v').collect()).map(({ v }) => v)
  return { mesh, warnings, keys }
}

const run = sql => mesh => mesh.execute(sql)
const merge = source => `merge into t using ${source} s using (v) ${UPSERT}`
const rdd = (mesh, types) => mesh.csv('/number.csv', { header: true, types, infer: true })

test.each(
  Object.entries({
    INSERT: run(`insert into t from ${NUMBERS}`),
    'the same INSERT as before': run(`insert into t select n, v from ${NUMBERS} order by 1`),
    'MERGE of a union': run(merge(`(from ${NUMBERS} where n = 1 union all from ${NUMBERS} where n = 2)`)),
    'a DataFrame': mesh => mesh.read.csv('/number.csv').saveAsTable('t', APPEND),
    'an RDD': mesh => rdd(mesh, {}).saveAsTable('t', APPEND),
    MERGE: run(merge(NUMBERS)),
    'MERGE by two keys': run(
      `insert into t values (7, '1.10'); merge into t using ${NUMBERS} s using (n, v) ${UPSERT}`,
    ),
    'MERGE by another key': run(`merge into t using ${NUMBERS} s on t.n = s.n + 5 ${UPSERT}`),
    'MERGE that only updates': run(
      `merge into t using ${NUMBERS} s using (v) when matched then update set n = 0`,
    ),
  }),
)('a key that is stored as 1.1 gives a warning for 1.10: %s', async (_, write) => {
  const { mesh, warnings } = upgraded()
  await write(mesh)
  expect(warnings).toEqual([
    expect.stringContaining(`"v" of /tables/t has '1.1' where the files have '1.10'`),
  ])
})

test.each(Object.entries(TABLES).slice(1))('other spellings give it too: %s', async (name, [, source]) => {
  const { mesh, warnings } = upgraded()
  await mesh.execute(`insert into ${name} from ${source}`)
  expect(warnings).toEqual([expect.stringMatching(/has '.*' where the files have/)])
})

test.each([
  ['UPDATE', run(`update t set v = '1.10' where v = '1.1'; ${merge(NUMBERS)}`), '1.10'],
  ['a type', run(merge(`read_csv(${NUMBERS}, types = {v: 'DOUBLE'})`)), '1.1'],
  [
    'the type of an RDD',
    mesh => mesh.execute(merge('r'), { tables: { r: rdd(mesh, { v: 'number' }) } }),
    '1.1',
  ],
])('its remedy leaves one row for each key: %s', async (_, remedy, key) => {
  const { mesh, warnings, keys } = upgraded()
  await mesh.execute(merge(NUMBERS))
  expect(await keys()).toEqual(['1.1', '1.10', '3.5'])
  await mesh.execute(`restore t to version as of ${/RESTORE version (\d+)/.exec(warnings.pop())[1]}`)
  await remedy(mesh)
  expect(await keys()).toEqual([key, '3.5'])
  expect(warnings).toEqual([])
})

test.each(
  Object.entries({
    'other values': run(`insert into t from '/between.csv'`),
    'declared text': run(merge(`read_csv(${NUMBERS}, types = {v: 'VARCHAR'})`)),
    'both spellings stored': run(`insert into t values (3, '1.10'); ${merge(NUMBERS)}`),
    'replaced rows': mesh =>
      mesh.read.csv('/number.csv').saveAsTable('t', { mode: 'overwrite', mergeSchema: true }),
    'a new table': run(`create table u as select 1 as n, '1.1' as v; insert into u from ${NUMBERS}`),
    'a large table with the text of its files': run(`insert into kept from ${NUMBERS}`),
  }),
)('there is no warning for %s', async (_, write) => {
  const { mesh, warnings } = upgraded()
  await write(mesh)
  expect(warnings).toEqual([])
})

test('a large table is judged by the spelling of its first rows', async () => {
  const { mesh, warnings } = upgraded()
  await mesh.execute(`insert into large from ${NUMBERS}`)
  expect(warnings).toEqual([expect.stringContaining(`has spellings like '1.1'`)])
})

test('the key of a MERGE is also compared in a new table', async () => {
  const { mesh, warnings, keys } = upgraded(() => false)
  await mesh.execute(`create table t as select 1 as n, '2026-01-31 10:00:00' as v`)
  await mesh.execute(merge(`read_csv('/clock.csv', types = {v: 'TIMESTAMP'})`))
  expect([await keys(), warnings]).toEqual([['2026-01-31 10:00:00'], []])
  await mesh.execute(merge(`'/clock.csv'`))
  expect(warnings).toEqual([expect.stringContaining(`has '2026-01-31 10:00:00' where`)])
})

test('an append reads no file that statistics rule out, and outlasts one that is missing', async () => {
  const { mesh, warnings } = upgraded(path => !path.endsWith('.parquet'))
  await mesh.execute(`insert into t from '/beyond.csv'`)
  expect(warnings).toEqual([])
  expect(await mesh.execute(`insert into t from ${NUMBERS}`)).toMatchObject({ rowCount: 2 })
  expect(warnings).toEqual([expect.stringContaining('could not be compared')])
})
