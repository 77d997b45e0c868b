import { describe, expect, test, vi } from 'vitest'
import { createLocal, type TableChangesOptions } from '../../../../src/sql/index.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { waitingVersions } from '../../../../src/sql/streams/waiting-versions.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { sparkFiles } from '../../../support/sql/spark-tables.ts'
import { WAYS } from '../../../support/sql/ways.ts'

type Options = Partial<TableChangesOptions>

const { mesh, rows, latest, commit } = useLocalTable()
const tuning = WAYS['by key']

/** Runs the loop. @returns the sorted rows of each batch, as text */
async function drain(options: Options = {}, table = 't', context = mesh): Promise<string[][]> {
  const batches: string[][] = []
  for await (const batch of context.tableChanges(table, { checkpoint: 'c', ...options }))
    batches.push((await batch.rows.collect()).map(row => Object.values(row).join(' ')).sort())
  return batches
}

async function interrupt(options: Options = {}): Promise<void> {
  for await (const _ of mesh.tableChanges('t', { checkpoint: 'c', ...options })) break
}

async function expectDistributed(query: string): Promise<void> {
  const steps = await mesh.sql(query, { tuning }).steps()
  expect(steps.filter(({ how }) => how === 'whole').map(({ what }) => what)).toEqual([])
}

function storeSparkTables(): void {
  for (const [path, content] of Object.entries(sparkFiles())) mesh.files.write(path, content)
}

describe('keys', () => {
  test('pair the deletes and inserts of one commit, in many tasks', async () => {
    await mesh.execute(`create table t as from (values (1, 'a'), (2, 'b'), (2, 'b'), (null, 'c'), (3, 'd'), (4, 'E')) v(id, balance);
      update t set balance = upper(balance), id = if(id = 3, 5, id); delete from t where id = 1; insert into t values (1, 'z')`)
    const query = `from table_changes('t', 1, keys = ['ID'])`
    for (const options of [{}, { tuning }])
      expect(await rows(`${query} order by 4, 1, 3 desc`, options)).toEqual([
        [1, 'a', 'update_preimage', 1],
        [1, 'A', 'update_postimage', 1],
        [2, 'b', 'update_preimage', 1],
        [2, 'b', 'update_preimage', 1],
        [2, 'B', 'update_postimage', 1],
        [2, 'B', 'update_postimage', 1],
        [3, 'd', 'delete', 1],
        [5, 'D', 'insert', 1],
        [null, 'c', 'update_preimage', 1],
        [null, 'C', 'update_postimage', 1],
        [1, 'A', 'delete', 2],
        [1, 'z', 'insert', 3],
      ])
    await expectDistributed(query)
    const both = `select a._change_type, b._change_type as plain from table_changes('t', 1, 1, keys => $1) a
      join table_changes('t', 1, 1) b using (balance) where balance = 'A'`
    expect(await rows(both, { values: [['id']], tuning })).toEqual([['update_postimage', 'insert']])
  })

  test("are named by the refusal of Delta's MERGE, which is right with them", async () => {
    await mesh.execute(`create table t as select 1 as id, 'old' as v; create table copy (id int, v text)`)
    const merge = `merge into copy using (from changes where _change_type != 'update_preimage'
        qualify row_number() over (partition by id order by _commit_version desc) = 1) c on copy.id = c.id
      when matched and c._change_type = 'delete' then delete when matched then update set v = c.v
      when not matched and c._change_type != 'delete' then insert values (c.id, c.v)`
    const follow = async (options: Options): Promise<void> => {
      for await (const batch of mesh.tableChanges('t', { checkpoint: 'c', ...options }))
        await mesh.execute(merge, { tables: { changes: batch.rows }, ...batch.txn })
    }
    await expect(follow({})).rejects.toThrow(/update_preimage.*keys: \['id'\]/)
    expect(await rows('from copy')).toEqual([])
    await mesh.execute(`update t set v = 'new'`)
    await follow({ keys: ['id'] })
    expect(await rows('from copy')).toEqual([[1, 'new']])
  })

  test('are named wherever a query of changes has the values of an update', async () => {
    await mesh.execute('create table t as select 1 as id; update t set id = 2')
    const from = `from table_changes('t', 0)`
    const frame = () => mesh.sql<{ op: string }>(`select _change_type as op ${from}`).toDF()
    for (const run of [
      () => rows(`${from} where _change_type = $Type`, { values: { Type: 'update_postimage' } }),
      () => rows(`${from} where _change_type in $1`, { values: [['delete', 'update_postimage']] }),
      () =>
        frame()
          .where(row => row.op.isIn(['update_preimage']))
          .count(),
      () => rows(`${from} where _change_type in ('insert', 'delete', 'update_postimage')`),
      () => rows(`from c where op = 'update_preimage'`, { tables: { c: frame().distinct() } }),
      () =>
        mesh.execute(
          `merge into t using table_changes('t', 0) c on t.id = c.id when matched and _change_type = 'update_preimage' then delete`,
        ),
    ])
      await expect(run(), String(run)).rejects.toThrow(`${T} have neither`)
    await rows(`select id as update_preimage /* 'update_preimage' */ ${from}`)
    await rows(`select 'update_preimage' as _change_type from t`)
  })

  test('are not needed for a list that treats both halves of an update as a delete and an insert', async () => {
    await mesh.execute('create table t as select 1 as id; update t set id = 2')
    for (const condition of [
      `_change_type in ('insert', 'update_postimage')`,
      `_change_type not in ('delete', 'update_preimage')`,
      `_change_type in ['update_postimage', 'insert']`,
      `_change_type = 'insert' or _change_type = 'update_postimage'`,
    ])
      expect(await rows(`select id from table_changes('t', 1) where ${condition}`), condition).toEqual([[2]])
    const values = [['insert', 'update_postimage']]
    expect(await rows(`select id from table_changes('t', 1) where _change_type in $1`, { values })).toEqual([
      [2],
    ])
  })
})

describe('startingVersion', () => {
  test('is the first version of a new checkpoint, and later runs ignore it', async () => {
    await mesh.execute(
      'create table t as select 1 as id; insert into t values (2); delete from t where id = 1',
    )
    const later = ['1 delete 2', '2 insert 1']
    await interrupt({ startingVersion: 0 })
    expect(await drain({ startingVersion: 99 })).toEqual([['1 insert 0'], later])
    await interrupt({ checkpoint: 'one', startingVersion: 1 })
    expect(await drain({ checkpoint: 'one' })).toEqual([later])
    expect(await drain({ checkpoint: 'new', startingVersion: 'latest' })).toEqual([])
    await mesh.execute('insert into t values (3)')
    expect(await drain({ checkpoint: 'new', startingVersion: 'latest' })).toEqual([['3 insert 3']])
  })

  test("'latest' takes all of a table that is created after the first run", async () => {
    await using local = createLocal()
    const stop = new AbortController()
    const ended = drain({ startingVersion: 'latest', follow: true, signal: stop.signal }, 't', local).catch(
      () => [],
    )
    const head = async () => (await loadCheckpoint(local.files, 'c', {}))!.head
    await vi.waitFor(async () => expect((await head()).position).toBeDefined(), 20_000)
    stop.abort()
    await ended
    expect(await waitingVersions(local.files, await head(), {})).toBe(0)
    await local.execute('create table t as select 1 as id; delete from t')
    expect(await drain({ startingVersion: 'latest' }, 't', local)).toEqual([['1 insert 0'], ['1 delete 1']])
  })
})

describe('a widening', () => {
  test('yields no rows, and never rounds a value that was deleted before it', async () => {
    await mesh.execute(`create table t as from (values (1), (9007199254740993)) v(n); update t set n = 2 where n = 1;
      delete from t where n > 2; insert into t values (3); alter table t alter column n type double; update t set n = 2.5 where n = 2`)
    await interrupt({ startingVersion: 2 })
    expect(await drain()).toEqual([
      ['3 insert 3', '9007199254740993 delete 2'],
      ['2 delete 5', '2.5 insert 5'],
    ])
    await expect(rows(`from table_changes('t', 2)`)).rejects.toThrow(
      /9007199254740993, which its later type DOUBLE cannot hold: read the changes up to version 3/,
    )
    expect(await rows(`select n::text from table_changes('t', 2, 3) order by 1`)).toEqual([
      ['3'],
      ['9007199254740993'],
    ])
    expect(await rows(`select n from table_changes('t', 4) order by 1`)).toEqual([[2], [2.5]])
    expect(await rows(`select n from table_changes('t', 3) order by 1`, { tuning })).toEqual([
      [2],
      [2.5],
      [3],
    ])
  })

  test('by mergeSchema is followed, also in a column of NULLs', async () => {
    await mesh.parallelize([{ id: 1n, n: 1n, x: null }]).saveAsTable('t')
    await mesh.execute('update t set n = 2')
    await mesh
      .sql(`select 2 as id, 1.5::double as n, {'a': 1} as x, 'new' as y`)
      .saveAsTable('t', { mode: 'append', mergeSchema: true })
    expect((await drain({ startingVersion: 1 })).map(batch => batch.length)).toEqual([2, 1])
    const query = `select n, x.a, y, _change_type from table_changes('t', 1, keys = ['id']) order by n`
    expect(await rows(query, { tuning })).toEqual([
      [1, null, null, 'update_preimage'],
      [1.5, 1, 'new', 'insert'],
      [2, null, null, 'update_postimage'],
    ])
    await expectDistributed(`from table_changes('t', 1, keys = ['id'])`)
  })

  test('by Spark is followed', async () => {
    storeSparkTables()
    const changes = `select * exclude (_change_type, _commit_version) from table_changes('widening', 0) order by id`
    expect(await rows(changes)).toEqual(await rows('from widening order by id'))
    expect(await drain({ startingVersion: 0 }, 'widening')).toEqual([
      [expect.stringMatching(/^1 7 .* insert 1$/)],
      [expect.stringMatching(/^2 5000000000 .* insert 8$/)],
    ])
  })
})

describe('the advice of an error works', () => {
  /** Appends the changes of the ids to the table `copy`. */
  async function copy(options: Options = {}, table = 't'): Promise<void> {
    for await (const batch of mesh.tableChanges(table, { checkpoint: 'c', ...options }))
      await batch.rows.select('id', '_change_type').saveAsTable('copy', { mode: 'append', ...batch.txn })
  }

  async function expectCopied(table = 't'): Promise<void> {
    const ids = (type: string): string => `select id from copy where _change_type = '${type}'`
    expect(await rows(`${ids('insert')} except all ${ids('delete')} order by 1`)).toEqual(
      await rows(`select id from ${table} order by 1`),
    )
  }

  test.for([
    ['drop table t; create table t as select 2 as id', 'dropped, replaced'],
    ['update t set id = 2; vacuum t retain 0 hours', 'early VACUUM'],
    ['alter table t drop column n', 'removed column "n"'],
    ['alter table t alter column n type bigint using n + 1', 'changed column "n"'],
    ['create or replace table t partitioned by (n) as from t', 'changed the partition columns'],
    [
      'alter table t add column _change_type int; alter table t rename column _change_type to x',
      'of its own',
    ],
  ] as const)('after %s', async ([statements, reason]) => {
    await mesh.execute('create table t as select 1 as id, 1 as n')
    await copy({ startingVersion: 0 })
    await mesh.execute(`${statements}; insert into t (id) values (3)`)
    await expect(copy({ startingVersion: 0 })).rejects.toThrow(
      new RegExp(`${reason}.*omit startingVersion, run .shoal streams remove c. and empty the tables`),
    )
    await mesh.removeStream('c')
    await mesh.execute('truncate copy')
    await copy()
    await expectCopied()
  })

  test('for renamed and dropped columns with a mapping', async () => {
    storeSparkTables()
    const table = 'mapping-name'
    const renamed = 'version 2 renamed column "unit price" to "price"'
    await expect(rows(`from table_changes('${table}', 0, 2)`)).rejects.toThrow(renamed)
    expect(await rows(`select id from table_changes('${table}', 0, 1) order by 1`)).toEqual([[1], [2]])
    expect(await rows(`select id from table_changes('${table}', 6)`)).toEqual([[3]])
    let startingVersion = 0
    for (const [at, reason] of [renamed, 'to "town"', 'to "weekday"', 'removed column "note"'].entries()) {
      const next = at + 3
      await expect(copy({ startingVersion }, table)).rejects.toThrow(
        new RegExp(`${reason}.*pass startingVersion: ${next}`),
      )
      await mesh.removeStream('c')
      startingVersion = next
    }
    await copy({ startingVersion }, table)
    await expectCopied(`"${table}"`)
  })

  test('for a table that is missing or has a reserved name, and for wrong options', async () => {
    await expect(copy({ follow: true, startingVersion: 1 }, 'typo')).rejects.toThrow('there is no table')
    await mesh.execute('create table t as select 1 as id, 1 as _commit_version')
    await expect(copy()).rejects.toThrow('rename it to read changes')
    await mesh.execute('alter table t rename column _commit_version to n')
    for (const [options, message] of [
      [{ keys: [] }, 'keys is a list of one or more column names'],
      [{ keys: ['di'], startingVersion: 'latest' }, 'no column "di": choose keys among "id", "n"'],
      [{ startingVersion: -1 }, 'a whole number from 0 on, not -1'],
      [{ startingVersion: 0.5 }, 'a whole number from 0 on, not 0.5'],
      [{ startingVersion: 3 }, 'is at version 1: pass at most 2, or omit it'],
    ] as const)
      await expect(copy(options)).rejects.toThrow(message)
    for (const [option, message] of Object.entries({
      [`keys = 'id'`]: 'keys is a list',
      [`keys = ['di']`]: 'choose keys among',
      [`key = ['id']`]: 'takes the option keys, but not key',
    }))
      await expect(rows(`from table_changes('t', 0, 0, ${option})`)).rejects.toThrow(message)
    expect(await drain({ checkpoint: 'next', startingVersion: 2 })).toEqual([])
    await copy({ keys: ['id'] })
    await expectCopied()
  })

  test('for a startingVersion that the log has lost', async () => {
    storeSparkTables()
    const table = 'v2-checkpoint-json'
    await expect(drain({ startingVersion: 2 }, table)).rejects.toThrow(
      'versions 2 to 3. Pass a version after the first',
    )
    expect(await drain({ startingVersion: 3 }, table)).toEqual([['20 1 insert 3']])
  })

  test('for keys that do not identify a row', async () => {
    await mesh.execute(`create table t as from (values (1, 1, 'a'), (1, 2, 'a')) v(id, line, v);
      create or replace table t as select 1 as id, 1 as line, 'b' as v`)
    await expect(drain({ startingVersion: 1, keys: ['id'] })).rejects.toThrow(
      /^version 1 .* deleted 2 and inserted 1 of the rows with id = 1, .*: add columns to keys/,
    )
    expect(await drain({ keys: ['id', 'line'] })).toEqual([
      ['1 1 a update_preimage 1', '1 1 b update_postimage 1', '1 2 a delete 1'],
    ])
  })

  test('for changes that only cdc files may still have', async () => {
    await mesh.execute(
      'create table t as select 1 as id; update t set id = 2; vacuum t retain 0 hours; insert into t values (3)',
    )
    const { metadata, version } = await latest()
    await commit({ metaData: { ...metadata, configuration: { 'delta.enableChangeDataFeed': 'true' } } })
    await expect(rows(`from table_changes('t', 1)`)).rejects.toThrow(
      /not read the cdc files.*a later version/,
    )
    expect(await rows(`from table_changes('t', 2)`)).toEqual([[3, 'insert', version]])
    await expect(drain({ startingVersion: 1 })).rejects.toThrow(
      /not read the cdc files.*omit startingVersion/,
    )
    await mesh.removeStream('c')
    await copy()
    await expectCopied()
  })

  test('for _commit_timestamp', async () => {
    await mesh.execute('create table t as select 1 as id')
    const from = `from table_changes('t', 0) c`
    for (const column of ['_commit_timestamp', 'c._commit_timestamp'])
      await expect(rows(`select ${column} ${from}`)).rejects.toThrow('DESCRIBE HISTORY')
    await expect(mesh.sql(from).toDF().select('_commit_timestamp').collect()).rejects.toThrow(
      'DESCRIBE HISTORY',
    )
    const { table: history } = await mesh.execute('describe history t')
    const joined = `select id, h.timestamp ${from} join history h on h.version = _commit_version`
    expect(await rows(joined, { tables: { history } })).toEqual([[1, expect.any(Date)]])
  })
})
