import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { waitingVersions } from '../../../../src/sql/streams/waiting-versions.ts'
import { runs } from '../../../support/seeds.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { sparkFiles } from '../../../support/sql/spark-tables.ts'
import { WAYS } from '../../../support/sql/ways.ts'

type Row = Record<string, unknown>

const { mesh, rows, latest, commit } = useLocalTable()

function textOf(row: Row): string {
  const filled = Object.entries(row).filter(([name, value]) => value !== null && !name.startsWith('_c'))
  return inspect(filled, { depth: null, breakLength: Infinity })
}

/** Replays changes, and compares the result with each version. No row may be both deleted and inserted. */
async function expectReplay(path: string, changes: readonly Row[], last: number): Promise<void> {
  const content: string[] = []
  for (let version = 0; version <= last; version++) {
    const own = changes.filter(row => row['_commit_version'] === BigInt(version))
    const inserted = own.filter(row => row['_change_type'] === 'insert').map(textOf)
    for (const text of own.filter(row => row['_change_type'] === 'delete').map(textOf)) {
      expect(inserted).not.toContain(text)
      expect(content).toContain(text)
      content.splice(content.indexOf(text), 1)
    }
    content.push(...inserted)
    const stored = await mesh.table(path, { version }).collect()
    expect(content.toSorted(), `version ${version}`).toEqual(stored.map(textOf).sort())
  }
}

/** Runs the loop, and adds the rows of each batch to `seen`, as `+id@version`. */
async function drain(options = {}, seen: string[] = [], context = mesh): Promise<string[]> {
  for await (const batch of context.tableChanges('t', { checkpoint: 'c', ...options })) {
    const texts = (await batch.rows.collect()).map(
      row => `${row._change_type === 'insert' ? '+' : '-'}${String(row['id'])}@${row._commit_version}`,
    )
    seen.push(texts.sort().join(' '))
  }
  return seen
}

async function interrupt(options = {}): Promise<void> {
  for await (const _ of mesh.tableChanges('t', { checkpoint: 'c', ...options })) break
}

function sourceChanged(reason: string): object {
  return { code: 'SOURCE_CHANGED', message: expect.stringMatching(`${reason}.*shoal streams remove c`) }
}

test.each(Array.from({ length: runs(1, 12) }, (_, seed) => seed + 1))(
  'the changes of random statements with seed %i add up to each version',
  async seed => {
    const dice = new Dice(seed)
    const double = (): string => `${dice.one(`'-0.0'`, '0', `'nan'`, 'null', '1.5')}::double`
    const row = (): string =>
      `(${dice.one(1, 2, 3)}, ${dice.one(`'a'`, `'b'`, 'null')}, ${double()}, {'l': [${double()}], 'm': map {'k': 1}})`
    const values = (): string => `values ${row()}, ${row()}, ${row()}`
    const statements = [
      () => `insert into t from (${values()}), range(2) select columns('col.')`,
      () => `update t set x = ${double()} where id = ${dice.one(1, 2, 3)}`,
      () => `update t set x = -x, s = {'l': [-s.l[1]], 'm': s.m}`,
      () => `delete from t where id = ${dice.one(1, 2, 3)}`,
      () =>
        `merge into t using (select 2 as id) u on t.id = u.id when matched then update set p = 'b' when not matched then insert (id) values (2)`,
      () => 'optimize t',
      () => `create or replace table t partitioned by (p) as from t limit 2`,
      () => `restore t to version as of ${dice.one(1, 2)}`,
    ]
    await mesh.execute(
      `create table t (id int, p text, x double, s struct(l double[], m map(text, int))) partitioned by (p);
       insert into t ${values()}; insert into t ${values()}`,
    )
    for (let at = 0; at < runs(8, 24); at++)
      await mesh.execute((at < statements.length ? statements[at]! : dice.one(...statements))())
    const { version } = await latest()
    for (const tuning of [{}, WAYS['by key']])
      await expectReplay(T, await mesh.sql(`from table_changes('t', 0)`, { tuning }).collect(), version)
  },
  120_000,
)

test('the changes of tables that Spark wrote follow their deletion vectors and column mapping', async () => {
  for (const [path, content] of Object.entries(sparkFiles())) mesh.files.write(path, content)
  for (const [name, last] of Object.entries({ vectors: 4, 'vectors-purged': 3, 'mapping-id': 1 })) {
    const changes = await mesh.sql('from table_changes($1, 0, $2)', { values: [name, last] }).collect()
    await expectReplay(name, changes, last)
  }
  await expect(rows(`from table_changes('v2-checkpoint-json', 0)`)).rejects.toThrow(
    'begin at a later version',
  )
})

test('table_changes gives two rows for an update, none for OPTIMIZE, and NULL for added columns', async () => {
  await mesh.execute(`create table t as select range::int as id from range(3); insert into t values (3); optimize t;
    update t set id = 9 where id = 1; alter table t add column "a ""b" text; insert into t values (4, 'x')`)
  expect(await rows(`from table_changes($1, $2) order by all`, { values: ['T', 2] })).toEqual([
    [1, null, 'delete', 3],
    [4, 'x', 'insert', 5],
    [9, null, 'insert', 3],
  ])
  expect(await rows(`select c.* from table_changes('${T}', 1, 2) c`)).toEqual([[3, 'insert', 1]])
  const tuning = WAYS['by key']
  expect(await mesh.sql(`from table_changes('t', 0, 2)`, { tuning }).steps()).toHaveLength(1)
  const steps = await mesh.sql(`from table_changes('t', 0)`, { tuning }).steps()
  expect(steps.map(({ how }) => how)).not.toContain('whole')
})

test('table_changes names what is wrong with its arguments or its table', async () => {
  await mesh.execute(`create table t as select 1 as id, 2 as n; alter table t drop column n; delete from t;
    vacuum t retain 0 hours; create table own as select 1 as _Change_Type; create view v as from t`)
  for (const [call, message] of Object.entries({
    [`'t'`]: 'takes a table, a first',
    [`1, 1`]: 'takes a table',
    [`t, 1`]: 'a table in single quotes',
    [`'v', 0`]: 'v is not a stored table',
    [`'t', -1`]: 'a whole number from 0 on',
    [`'t', 2, 1`]: 'end at version 1, before 2',
    [`'t', 0, 7`]: 'has no version 7',
    [`'t', 0`]: 'version 1 removed column "n"',
    [`'t', 2`]: 'as after VACUUM: begin at a later version',
    [`'own', 0`]: 'has a column _change_type of its own',
  }))
    await expect(rows(`from table_changes(${call})`), call).rejects.toThrow(message)
  const own = mesh.tableChanges('own', { checkpoint: 'c' })
  await expect(Array.fromAsync(mesh.tableChanges('t'))).rejects.toThrow('checkpoint is a name')
  await expect(Array.fromAsync(own)).rejects.toThrow('has a column _change_type of its own')
  await expect(rows(`from table_changes('file:/t', 0)`, { meshOnly: true })).rejects.toThrow(
    'only files of the mesh',
  )
})

test('a thousand commits are one scan', async () => {
  await mesh.execute('create table t as select 1 as id')
  const [add] = (await latest()).files.values()
  const remove = { path: add!.path, dataChange: true }
  for (let version = 1; version <= 1_000; version++) await commit(version % 2 === 0 ? { add } : { remove })
  const query = `select _change_type, count(*), max(_commit_version) from table_changes('t', 1) group by 1 order by 1`
  expect(await rows(query)).toEqual([
    ['delete', 500, 999],
    ['insert', 500, 1_000],
  ])
})

test('the loop begins with the content, and then groups whole commits that change rows', async () => {
  await mesh.execute('create table t as select 1 as id; insert into t values (2); insert into t values (3)')
  await interrupt({ maxFiles: 2 })
  await mesh.execute('insert into t values (4); alter table t add column n int')
  const waiting = async (): Promise<number> =>
    await waitingVersions(mesh.files, (await loadCheckpoint(mesh.files, 'c', {}))!.head, {})
  expect(await waiting()).toBe(3)
  expect(await drain({ maxBytes: 1 })).toEqual(['+1@2 +2@2', '+3@2', '+4@3'])
  await mesh.execute('optimize t; update t set id = id')
  expect(await drain()).toEqual([])
  expect(await waiting()).toBe(0)
  await mesh.execute(
    'update t set id = 5 where id = 1; insert into t (id) values (6); insert into t (id) values (7)',
  )
  expect(await drain({ maxFiles: 2 })).toEqual(['+5@7 -1@7', '+6@8 +7@9'])
})

test('a replay has the same rows and columns, which several queries can read', async () => {
  await mesh.execute('create table t (id int); create table copy (id int)')
  expect(await drain()).toEqual([])
  await mesh.execute('insert into t values (1), (2); update t set id = 3 where id = 2')
  await interrupt()
  await mesh.execute('alter table t add column n int; delete from t')
  for await (const { rows: changes, txn } of mesh.tableChanges('t', { checkpoint: 'c' })) {
    expect(await changes.filter(row => row._change_type.eq('delete')).collect()).toEqual([
      { id: 2, _change_type: 'delete', _commit_version: 2n },
    ])
    await mesh.execute('insert into copy select id from changes', { tables: { changes } })
    await changes.saveAsTable('history', { mode: 'append', ...txn })
    break
  }
  expect(await rows('from copy order by id')).toEqual([[1], [2], [2], [3]])
  expect(await mesh.table('history').count()).toBe(4)
})

test.for([
  ['alter table t drop column n', 'version 2 removed column "n"'],
  ['create or replace table t as select 1 as id, 1.5 as n', 'version 2 changed column "n"'],
  ['create or replace table t as select 1 as other', 'version 2 removed column "id"'],
] as const)('the loop delivers the commits before %s, and then stops', async ([statement, reason]) => {
  await mesh.execute('create table t as select 1 as id, 1 as n')
  await drain()
  await mesh.execute(`insert into t values (2, 2); ${statement}`)
  const seen: string[] = []
  await expect(drain({}, seen)).rejects.toMatchObject(sourceChanged(reason))
  expect(seen).toEqual(['+2@1'])
})

test('the loop stops at a table with other commits, also under the same id', async () => {
  await mesh.execute('create table t as select 1 as id; insert into t values (2)')
  await drain()
  await mesh.files.store.remove(`${T}/_delta_log/${'1'.padStart(20, '0')}.json`)
  for (const statement of [
    'from t',
    'insert into t values (3); delete from t',
    'drop table t',
    'create table t (id int)',
  ]) {
    await mesh.execute(statement)
    await expect(drain(), statement).rejects.toMatchObject(sourceChanged('dropped, replaced or restored'))
  }
})

test('VACUUM stops a loop that it overtakes, in the query of its body and in the replay', async () => {
  await mesh.execute('create table t as select 1 as id; insert into t values (2)')
  for await (const batch of mesh.tableChanges('t', { checkpoint: 'c', maxFiles: 1 })) {
    await mesh.execute('optimize t; vacuum t retain 0 hours')
    const tables = { changes: batch.rows }
    await expect(mesh.execute('create table u as from changes', { tables })).rejects.toMatchObject(
      sourceChanged('VACUUM'),
    )
    break
  }
  await expect(drain()).rejects.toMatchObject(sourceChanged('VACUUM'))
})

test('only a loop that follows waits for its table, and a signal ends it', async () => {
  await expect(drain()).rejects.toThrow('there is no table at /tables/t')
  expect(await loadCheckpoint(mesh.files, 'c', {})).toBeUndefined()
  await using local = createLocal()
  const [stop, seen] = [new AbortController(), new Array<string>()]
  const ended = drain({ follow: true, signal: stop.signal }, seen, local).catch((error: unknown) => error)
  await vi.waitFor(async () => expect(await loadCheckpoint(local.files, 'c', {})).toBeDefined())
  await local.execute('create table t as select 1 as id')
  await vi.waitFor(() => expect(seen).toEqual(['+1@0']), 20_000)
  await local.execute('delete from t')
  await vi.waitFor(() => expect(seen).toEqual(['+1@0', '-1@1']), 20_000)
  stop.abort(new Error('stopped'))
  expect(await ended).toBe(stop.signal.reason)
})

test('table_changes can still name a CTE or an alias with columns', async () => {
  expect(await rows('with table_changes(a, "b") as (select 1, 2) from table_changes')).toEqual([[1, 2]])
  expect(await rows('from (select 1) table_changes(a)')).toEqual([[1]])
})
