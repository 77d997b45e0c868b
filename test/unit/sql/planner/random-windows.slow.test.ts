import { test } from 'vitest'
import { RANDOM_WINDOWS } from '../../../support/sql/random-windows.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { runs } from '../../../support/seeds.ts'

test.for(Object.entries(RANDOM_WINDOWS))(
  'random SELECTs match single-node DuckDB: %s',
  { timeout: 180_000 },
  ([rule, select]) => checkRule({ rule, select, seeds: runs(3, 12) }),
)
