import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readCases, topicFiles } from '../../support/sql/dialect-cases.ts'
import { openDialectTables, resultOf, type DialectContext } from '../../support/sql/dialect-results.ts'
import { allowFallback } from '../../support/sql/fallbacks.ts'

let local: DialectContext
beforeAll(async () => {
  local = await openDialectTables()
})
afterAll(() => local.close())

for (const file of topicFiles())
  describe(`${file} gives the recorded names, types and values`, () => {
    for (const { sql, recording } of readCases(file))
      test(sql.replaceAll(/\s+/g, ' '), async () => {
        // The recording already says whether the query is distributed.
        if (recording[0] !== 'distributed') allowFallback('')
        expect(recording, 'run `node scripts/fixture/record-dialect.ts`').not.toEqual([])
        const lines = await resultOf(local, sql)
        expect(lines.join('\n')).toBe(recording.join('\n'))
      })
  })
