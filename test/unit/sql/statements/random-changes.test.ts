import { test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { compareRandomChanges } from '../../../support/sql/random-changes.ts'
import { checkVolatileChanges } from '../../../support/sql/volatile-changes.ts'
import { runs } from '../../../support/seeds.ts'

test.each(Array.from({ length: runs(1, 6) }, (_, seed) => seed + 1))(
  'random statements with seed %i leave the same table as in single-node DuckDB',
  async seed => {
    await compareRandomChanges(createLocal({ onWarning: () => undefined }), seed, runs(4, 30))
  },
  120_000,
)

test.each(Array.from({ length: runs(1, 6) }, (_, seed) => seed + 4))(
  'random statements with seed %i change each row once, although their conditions answer differently on each call',
  async seed => {
    await checkVolatileChanges(createLocal({ onWarning: () => undefined }), seed, runs(4, 28))
  },
  120_000,
)
