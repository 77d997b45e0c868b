import { describe, expect, test } from 'vitest'
import type { SavedTable } from '../../../../src/rdd/dataset/table-sink.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, warnings } = useLocalTable()

describe('an overwrite', () => {
  const overwrite = (row: object, options = {}): Promise<SavedTable> =>
    mesh.parallelize([row], 1).saveAsTable('t', { mode: 'overwrite', nested: true, ...options })

  test('warns of each column that loses its type or NOT NULL, unless mergeSchema keeps them', async () => {
    await mesh.execute('create table t (amount decimal(9,2), id text not null, s struct(n int)[], note text)')
    const row = { amount: 1.1, id: 'a', s: [{ n: 1 }], note: 'b' }
    await overwrite(row, { mergeSchema: true })
    expect(warnings).toEqual([])
    await overwrite(row)
    expect(warnings).toEqual([
      expect.stringContaining(
        '"amount" from DECIMAL(9,2) to DOUBLE, "id" from VARCHAR NOT NULL to VARCHAR, ' +
          '"s" from STRUCT("n" INTEGER)[] to STRUCT("n" DOUBLE)[]: mergeSchema: true',
      ),
    ])
  })

  test('is silent if columns come and go, get their first values, or are declared anew', async () => {
    await overwrite({ n: 1, later: null, gone: 1, s: { a: 1, b: 2 } })
    await overwrite({ s: { c: 'c', a: 1 }, N: 2, later: true, more: 'x' })
    await overwrite({ n: 3 }, { types: { n: 'INT32' } })
    await mesh.execute(`create or replace table t as select 'text' n`)
    expect(warnings).toEqual([])
  })

  test('is silent if a batch has no value for an inferred type, but not for a declared one', async () => {
    const full = { n: 1, at: new Date(0), list: [1], s: { a: true } }
    for (const row of [full, { n: null, at: null, list: [], s: { a: null } }, full, { list: null }])
      await overwrite(row)
    await overwrite({ day: '2025-06-01', n: 1 }, { types: { day: 'DATE' } })
    expect(warnings).toEqual([])
    await overwrite({ day: null, n: 'one' })
    expect(warnings).toEqual([
      expect.stringContaining('"day" from DATE to VARCHAR, "n" from DOUBLE to VARCHAR'),
    ])
  })
})

describe('a save that txnVersion skips', () => {
  const load = (txnVersion: number): Promise<SavedTable> =>
    mesh
      .sql(`select ${txnVersion} n, 'a' p`)
      .saveAsTable('t', { mode: 'append', partitionBy: 'p', txnAppId: 'load', txnVersion })

  test.each([
    'restore t version as of 0',
    'truncate t',
    `create or replace table t partitioned by (p) as select 0 n, 'a' p`,
  ])('warns after: %s', async statement => {
    await load(1)
    await load(2)
    await mesh.execute(`${statement}; insert into t values (7, 'b')`)
    expect(await load(2)).toMatchObject({ skipped: true })
    expect(warnings.splice(0)).toEqual([
      expect.stringMatching(/"load" and txnVersion 2 was skipped, although version 2 .* higher txnVersion/),
    ])
    await mesh.execute('restore t version as of 1')
    await load(2)
    expect(warnings).toEqual([])
  })

  test('is silent if later writes have kept its batch', async () => {
    await mesh.execute(
      'create table t (n int, p text) partitioned by (p); insert into t values (0, null); truncate t',
    )
    await load(1)
    const other = mesh.sql(`select 7 n, 'b' p`)
    await other.saveAsTable('t', { mode: 'overwritePartitions' })
    await other.saveAsTable('t', { mode: 'overwrite', replaceWhere: `p = 'b'` })
    await mesh.execute(
      'alter table t rename n to m; create or replace table t as select m::bigint m, p from t',
    )
    expect(await load(1)).toMatchObject({ skipped: true })
    expect(warnings).toEqual([])
  })
})
