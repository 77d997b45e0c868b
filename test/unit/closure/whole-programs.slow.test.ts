import { expect, test } from 'vitest'
import { checkProgram } from '../../support/programs/check-program.ts'
import { FAMILIES, generatePrograms } from '../../support/programs/generate-program.ts'
import { firstSeed } from '../../support/programs/first-seed.ts'
import { runs } from '../../support/seeds.ts'
import { createLocal } from '../../../src/sql/index.ts'

const quietLocal = () => createLocal({ onWarning() {} })

test.each(FAMILIES)(
  'generated programs give the same results with createLocal as with plain iterators: %s',
  async family => {
    for (const program of generatePrograms([family], firstSeed(), runs(2, 15))) {
      const failure = await checkProgram(program, quietLocal())
      if (failure !== undefined) expect.fail(failure.report)
    }
  },
)

test.fails("coalesce calls a partition's function only after the previous partition has ended", async () => {
  let line = 0
  const lines = quietLocal()
    .parallelize([0, 0, 0], 3)
    .mapPartitions(rows => {
      line = 0
      return rows
    })
    .map(() => ++line)
  expect(
    await lines
      .coalesce(1)
      .mapPartitions(rows => [...rows])
      .collect(),
  ).toEqual([1, 1, 1])
})

test.fails('saveAsObjectFile saves a yielded object as it was yielded', async () => {
  const local = quietLocal()
  const rows = local.parallelize([1]).flatMap(function* (n) {
    const row = { n }
    yield row
    row.n++
    yield row
  })
  await rows.saveAsObjectFile('/rows')
  expect(await local.objectFile('/rows').collect()).toEqual([{ n: 1 }, { n: 2 }])
})
