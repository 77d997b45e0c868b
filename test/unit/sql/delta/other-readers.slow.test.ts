import { describe, expect, test } from 'vitest'
import { metaData } from '../../../support/sql/delta-logs.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

/** Writes keep a table usable, and its values the same, for the programs that share it. */

const { mesh, rows, latest, commit, warnings } = useLocalTable()

describe('the protocol', () => {
  const NTZ = { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: ['timestampNtz'] }

  test.each([
    [
      { ...NTZ, writerFeatures: ['timestampNtz'] },
      { ...NTZ, writerFeatures: ['timestampNtz', 'invariants'] },
    ],
    [
      { minReaderVersion: 1, minWriterVersion: 1 },
      { minReaderVersion: 1, minWriterVersion: 2 },
    ],
  ])('%j gains invariants with the first NOT NULL column', async (protocol, raised) => {
    await commit({ protocol }, metaData({ id: 'long' }))
    await mesh.execute('alter table t add n int')
    expect((await latest()).protocol).toEqual(protocol)
    await mesh.execute('create or replace table t (id bigint not null)')
    expect((await latest()).protocol).toEqual(raised)
  })

  test('is raised with a warning by the first TIMESTAMP column of an existing table', async () => {
    await mesh.execute(
      'create table u (ts timestamp); create table t (id int); alter table t add tz timestamptz',
    )
    expect(warnings).toEqual([])
    await mesh.execute('alter table t add seen timestamp[]; alter table t add later timestamp')
    expect(warnings).toEqual([expect.stringMatching(/"seen" needs .* timestampNtz.* TIMESTAMPTZ/)])
  })
})

describe('a partition time without an offset', () => {
  const [LOCAL, UTC] = ['2026-01-01 00:00:00.000000', '2026-01-01T00:00:00.000000Z']
  const insert = (id: number): string => `insert into t values (${id}, '${UTC}'), (${id + 1}, '${UTC}')`
  const times = async (): Promise<unknown[]> =>
    Array.from((await latest()).files.values(), add => Object.values(add.partitionValues).join()).sort()

  async function createLocalTimes(): Promise<void> {
    await mesh.execute(
      `create table t (id int, seen timestamptz) partitioned by (seen); ${insert(1)}; ${insert(3)}`,
    )
    const { files } = await latest()
    await commit(...files.values().map(add => ({ add: { ...add, partitionValues: { seen: LOCAL } } })))
  }

  test('keeps its text in every rewrite, but not in an overwrite', async () => {
    await createLocalTimes()
    await mesh.execute(`optimize t; update t set id = 0 where id = 1; delete from t where id = 2;
      alter table t rename seen to ts`)
    expect(await times()).toEqual([LOCAL])
    const row = mesh.sql(`select 3 id, timestamptz '2026-01-02 00:00:00Z' ts`)
    await row.saveAsTable('t', { mode: 'overwrite', replaceWhere: 'id = 3' })
    expect(await times()).toEqual([LOCAL, '2026-01-02T00:00:00.000000Z'])
    expect(await rows(`select id from t where ts = '${UTC}' order by id`)).toEqual([[0], [4]])
    await mesh.sql(`select 1 id, timestamptz '${UTC}' ts`).saveAsTable('t', { mode: 'overwrite' })
    expect(await times()).toEqual([UTC])
    expect(warnings).toEqual([])
  })

  test('is not merged with the same time in UTC, and a statement that rewrites both warns', async () => {
    await createLocalTimes()
    await mesh.execute(`${insert(5)}; ${insert(7)}; optimize t`)
    expect(await times()).toEqual([LOCAL, UTC])
    expect(warnings).toEqual([])
    await mesh.execute('update t set id = -id')
    expect(warnings).toEqual([expect.stringMatching(/"seen" .* with and without an offset/)])
  })
})
