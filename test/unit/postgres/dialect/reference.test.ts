import { expect, test } from 'vitest'
import { dialectPage } from '../../../../scripts/docs/reference/dialect.ts'

test("the manual's list of functions is that of the rules", async () => {
  await expect(dialectPage()).toMatchFileSnapshot('../../../../docs/reference/postgres-functions.md')
})
