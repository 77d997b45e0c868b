import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

type Local = ReturnType<typeof createLocal>

async function warningsOf(program: (mesh: Local) => Promise<unknown>): Promise<string[]> {
  const warnings: string[] = []
  await program(createLocal({ onWarning: text => warnings.push(text) }))
  return warnings
}

test('a comparator in place of a key function is refused', async () => {
  const comparator = (a: number, b?: number): number => a - b!
  await using mesh = createLocal()
  const numbers = mesh.parallelize([3, 1, 2])
  const pairs = numbers.keyBy(n => n)
  const calls = {
    sortBy: () => numbers.sortBy(comparator),
    sortByKey: () => pairs.sortByKey(true, 1, comparator),
    min: () => numbers.min(comparator),
    max: () => numbers.max(comparator),
    top: () => numbers.top(1, comparator),
    takeOrdered: () => numbers.takeOrdered(1, comparator),
  }
  for (const [name, call] of Object.entries(calls))
    await expect(Promise.try<unknown, []>(call)).rejects.toThrow(
      `${name}() takes a key function, not a comparator`,
    )
})

test('a key function may pass an optional parameter on', async () => {
  await using mesh = createLocal({ onWarning() {} })
  const texts = mesh.parallelize(['10', '9'])
  expect(await texts.sortBy((text, radix?: number) => parseInt(text, radix)).collect()).toEqual(['9', '10'])
  expect(await texts.max((text, digits?: number) => +Number(text).toFixed(digits))).toBe('10')
  for (const comparator of [
    (a: string, b?: string) => a.localeCompare(b!),
    (a: string, b?: string) => Number(a) - Number(b),
  ])
    expect(() => texts.sortBy(comparator)).toThrow('not a comparator')
})

test('key functions and reducers get no warning', async () => {
  const warnings = await warningsOf(async mesh => {
    const texts = mesh.parallelize(['10', '9'])
    expect(await texts.sortBy(parseInt).collect()).toEqual(['9', '10'])
    await texts.max((text, radix = 10) => parseInt(text, radix))
    await texts.max((text, radix?: number) => parseInt(text, radix ?? 10))
    await texts.max((text, _index?: number) => text.length)
    await texts.reduce((a, b) => a + b)
  })
  expect(warnings).toEqual([])
})
