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
