import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { udf } from '../../../src/sql/index.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { WAYS } from '../../support/sql/ways.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const cluster = useCluster(2, { workers: 1 })

test.each([
  [false, 10],
  [true, 500],
])(
  'a MERGE writes each row once if its tasks run twice: vectors %s, values of %i characters',
  async (hasVectors, length) => {
    await using mesh = await cluster().connect()
    await using folder = await tempFolder('crashes')
    const { path } = folder
    // The first call for each place ends its worker.
    const crashOnce = (place: string): void => {
      if (existsSync(join(path, place))) return
      writeFileSync(join(path, place), '')
      process.kill(process.pid, 'SIGKILL')
    }
    const coin = udf('BOOLEAN', (id, place: string) => {
      if (Number(id) % 1000 === 999) crashOnce(place)
      return Reflect.get(Math, 'random')() < 0.5
    })
    await mesh.execute(`create or replace table t tblproperties (delta.enableDeletionVectors = ${hasVectors})
      as select i as id, '' as v, false as heads from range(60000) r(i)`)
    const text = `left(list_reduce([sha256(i || '/' || k) for k in range(8)], (a, b) -> a || b), ${length})`
    const { rowCounts } = await mesh.execute(
      `merge into t using (select i as id, ${text} as v from range(20000, 70000) r(i)) s using (id)
        when matched and coin(s.id, 'match') then update set v = s.v, heads = coin(s.id, 'value')
        when not matched and coin(s.id, 'insert') then insert values (s.id, s.v, true)
        when not matched then insert values (s.id, s.v, false)`,
      { functions: { coin }, tuning: WAYS['by key'] },
    )
    expect(['match', 'value', 'insert'].filter(place => !existsSync(join(path, place)))).toEqual([])
    const counts = `select count(*)::int as rows, count(distinct id)::int as ids, count_if(v <> '')::int as written from t`
    expect(await mesh.sql(counts).first()).toEqual({
      rows: 70_000,
      ids: 70_000,
      written: rowCounts.updated + 10_000,
    })
  },
  240_000,
)
