import { pipeline } from 'node:stream/promises'
import { inspect } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { createLocal, lit } from '../../../../src/index.ts'

/** The slow file of this name runs the code of each hint. */

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const df = mesh.sql(`select 'a' as name, 2 as n`).toDF()
const groups = df.groupBy('name')

test.each([
  ['withColumn', df, 'df.withColumns('],
  ['toJSON', df, 'saveAsJsonLines'],
  ['mean', groups, 'e.n.avg()'],
  ['sum', groups.pivot('n', [2]), 'e.n.sum()'],
  ['date_add', lit(1), 'e.day.addDays(7)'],
  ['dateAdd', lit(1), 'e.day.addDays(7)'],
  ['dayOfMonth', lit(1), 'e.day.day()'],
])(`PySpark's %s names its remedy`, (name, target, remedy) => {
  expect(name in target).toBe(false)
  expect(() => target[name]()).toThrow(
    expect.objectContaining({ code: 'SQL_INVALID', message: expect.stringContaining(remedy) }),
  )
})

test(`PySpark's attributes name remedies when they are used or printed`, () => {
  expect(() => df.na.fill(0)).toThrow('df.fillNulls(')
  expect(() => df.stat.corr('n', 'n')).toThrow('await df.corr(')
  expect(() => df.write.mode('overwrite')).toThrow('df.saveAsTable(')
  expect(inspect(df.dtypes)).toContain('await df.columns()')
})

test('hints do not disturb code that probes, prints or captures a frame', async () => {
  expect(df.unheardOf).toBeUndefined()
  expect(JSON.stringify([df, lit(1)])).toBe('[{},{}]')
  expect(inspect([df, groups, lit(1)], { showHidden: true, showProxy: true })).not.toMatch(/Proxy|PySpark/)
  expect(await pipeline(df.select('n'), rows => Array.fromAsync(rows))).toEqual([{ n: 2 }])
  const capture = async () =>
    await mesh
      .parallelize([1])
      .map(() => df.count())
      .collect()
  await expect(capture()).rejects.toThrow('DataFrame')
})
