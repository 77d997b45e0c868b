import { pipeline } from 'node:stream/promises'
import { inspect } from 'node:util'
import { compileFunction } from 'node:vm'
import { afterAll, expect, test } from 'vitest'
import { count, createLocal, DataFrame, lit, sql } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const df = mesh.sql(`select 'a' as name, 2 as n, [1] as list, { city: 'Oslo' } as place`).toDF()
const groups = df.groupBy('name')

function remediesOf(use: () => unknown): string[] {
  try {
    use()
  } catch (error) {
    expect(error).toMatchObject({ code: 'SQL_INVALID', message: expect.stringContaining('PySpark') })
    return error.message.split('In Shoal, write ')[1].split(' or ')
  }
  throw new Error('there was no hint')
}

async function follow(remedy: string): Promise<void> {
  const scope = { mesh, df, other: df, groups, count, sql }
  const code = remedy.startsWith('e.') ? `df.select(e => ({ value: ${remedy} }))` : remedy
  const result = await compileFunction(
    `return async () => ${code}`,
    Object.keys(scope),
  )(...Object.values(scope))()
  if (result instanceof DataFrame) await result.columns()
}

test.each([
  [
    'frames',
    df,
    `withColumn withColumnRenamed selectExpr union subtract fillna dropna drop_duplicates sort groupby melt
     repartition head isEmpty toPandas printSchema createOrReplaceTempView persist`,
  ],
  ['groups', groups, 'sum mean min max'],
  ['pivots', groups.pivot('n', [2]), 'sum'],
  [
    'columns',
    lit(1),
    `alias isin rlike ilike startswith endswith substr getItem getField astype try_cast
     asc_nulls_first asc_nulls_last desc_nulls_first desc_nulls_last`,
  ],
])(`PySpark's methods of %s name remedies that work`, async (_, target, names) => {
  for (const name of names.split(/\s+/)) {
    expect(name in target, name).toBe(false)
    for (const remedy of remediesOf(() => target[name]())) await follow(remedy)
  }
})

test(`PySpark's attributes name remedies when they are used or printed`, async () => {
  const uses = [() => df.na.fill(0), () => df.write.mode('overwrite'), () => df.schema.fields]
  for (const remedy of uses.flatMap(remediesOf)) await follow(remedy)
  expect(inspect(df.dtypes)).toContain('await df.columns()')
})

test('hints do not disturb code that probes, prints or captures a frame', async () => {
  expect(df.unheardOf).toBeUndefined()
  expect(inspect([df, groups, lit(1)], { showHidden: true, showProxy: true })).not.toMatch(/Proxy|PySpark/)
  expect(await pipeline(df.select('n'), rows => Array.fromAsync(rows))).toEqual([{ n: 2 }])
  const capture = async () =>
    await mesh
      .parallelize([1])
      .map(() => df.count())
      .collect()
  await expect(capture()).rejects.toThrow('DataFrame')
})
