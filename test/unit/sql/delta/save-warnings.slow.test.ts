import { describe, expect, test } from 'vitest'
import type { SavedTable } from '../../../../src/rdd/dataset/saving/table-sink.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, warnings } = useLocalTable()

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
