import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

// Small files are staged whole, and larger ones column by column.
test.for([100, 40_000])('a filter, a join and a MERGE find unprintable bytes among %d rows', async rows => {
  await using mesh = createLocal()
  await mesh.execute(`create table t as
    select {a: 'x', b: 1} as nested, unhex(if(i < 10, 'FF', '5C')) as key, md5(i::text) as note from range(${rows}) r(i)`)
  expect(await mesh.sql(`from t where key = unhex('FF')`).count()).toBe(10)
  expect(
    await mesh.sql('from t join (select $1 as key) using (key)', { values: [Buffer.from('\\')] }).count(),
  ).toBe(rows - 10)
  await mesh.execute(
    `merge into t using (select unhex('FF') as key) s on t.key = s.key when matched then update set note = ''`,
  )
  expect(
    await mesh.sql(`select count(*)::int as total, count_if(note = '')::int as changed from t`).first(),
  ).toEqual({ total: rows, changed: 10 })
})

test.runIf(hasDeltalake)(
  'a filter for 0 finds -0 in a file that pyarrow wrote with a Bloom filter',
  async () => {
    await using folder = await tempFolder('bloom')
    const path = `${folder.path}/zero.parquet`
    await python(
      `import sys, pyarrow, pyarrow.parquet
table = pyarrow.table({'x': [-1.0, -0.0, 1.0]})
pyarrow.parquet.write_table(table, sys.argv[1], bloom_filter_options={'x': {'ndv': 100}})`,
      path,
    )
    await using mesh = createLocal()
    expect(await mesh.sql(`from 'file:${path}' where x = 0`).count()).toBe(1)
  },
)
