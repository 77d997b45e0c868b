import { compileFunction } from 'node:vm'
import { afterAll, beforeAll, expect, test } from 'vitest'
import * as shoal from '../../../../src/index.ts'
import { COLUMN_REMEDIES } from '../../../../src/sql/frame/remedies/columns.ts'
import { FRAME_REMEDIES, GROUP_REMEDIES } from '../../../../src/sql/frame/remedies/frames.ts'

/** Pastes every hint into a program. `npm run test:pyspark` checks that no name of PySpark lacks one. */

const mesh = shoal.createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const ROW = `select 'a' as name, 2 as n, 0.5::double as x, date '2026-03-01' as day, timestamp '2026-03-01 06:10' as "time",
  [3, 4] as list, { city: 'Oslo' } as place, [{ city: 'Oslo' }] as places, map { 'key': 1 } as map,
  '{"id": 7, "tags": []}' as json, 'a'::blob as bytes`
const read = () => mesh.sql(ROW).toDF()

beforeAll(async () => {
  await read().saveAsParquet('/files')
  await read().saveAsTable('sales')
})

function hintOf(target, name): string {
  try {
    if (typeof target[name] === 'function') target[name]()
    else void target[name].anything
  } catch (error) {
    expect(error.message).toContain(`\`${name}\` is PySpark's name`)
    return error.message.split('In Shoal, write ')[1]
  }
  throw new Error(`${name} gave no hint`)
}

/** A step or an action is pasted as a statement, and an expression into the callback of `select`. */
async function paste(code: string): Promise<void> {
  const df = read()
  const scope = { ...shoal, mesh, df, other: read(), groups: df.groupBy('name') }
  const isStatement = /^\(?(?:await|for|df|mesh|groups)\b/.test(code)
  const statement = isStatement ? code : `df.select(e => ({ value: ${code} }))`
  const body = code.startsWith('for') ? statement : `return ${statement}`
  const result = await compileFunction(
    `return async () => { ${body} }`,
    Object.keys(scope),
  )(...Object.values(scope))()
  if (result?.[Symbol.asyncIterator] !== undefined) await Array.fromAsync(result)
}

test('the hint for expm1 keeps the digits of small values', async () => {
  const values = [-2000, -1e-9, 1e-20, 0.5, 700]
  const code = `return e => ({ y: ${hintOf(shoal.lit(1), 'expm1')} })`
  const numbers = mesh.sql('select unnest($values) as x', { values: { values } }).toDF().orderBy('x')
  const rows = await numbers.select(compileFunction(code, ['sql'])(shoal.sql)).collect()
  expect(rows.map(({ y }, at) => y / Math.expm1(values[at]))).toEqual(values.map(() => expect.closeTo(1, 14)))
})

test.each(
  [
    [read(), FRAME_REMEDIES],
    [read().groupBy('name'), GROUP_REMEDIES],
    [shoal.lit(1), COLUMN_REMEDIES],
  ].flatMap(([target, remedies]) =>
    Object.entries(remedies).map(([names, remedy]) => [names, target, remedy]),
  ),
)('the hint for %s runs', async (names, target, remedy) => {
  for (const name of names.split(' ')) expect(hintOf(target, name)).toBe(remedy)
  for (const code of remedy.split(' or ')) await paste(code)
})
