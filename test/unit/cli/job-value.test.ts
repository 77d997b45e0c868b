import { inspect } from 'node:util'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { rowLine } from '../../../src/cli/job/row-line.ts'
import { printValue } from '../../../src/cli/job/job-value.ts'

const oneLine = (value: unknown): string => inspect(value, { breakLength: Infinity, compact: true })

test('a row is shown as inspect shows it', async () => {
  const values = fc.anything({
    key: fc.oneof(fc.constantFrom('a', 'b_1', '$c', '0', '__proto__', 'constructor'), fc.string()),
    stringUnit: 'binary',
    withBigInt: true,
    withDate: true,
    withMap: true,
    withNullPrototype: true,
    withSparseArray: true,
  })
  await fc.assert(
    fc.property(values, value => void expect(rowLine(value)).toBe(oneLine(value))),
    { seed: 1, numRuns: 500 },
  )
  const circle: unknown[] = []
  circle.push(circle)
  const unusual = [
    circle,
    [[[[]]]],
    [-0, "it's", '\ud800', 'x'.repeat(10_001), new Date(Number.NaN)],
    Array.from({ length: 101 }, () => 1),
    /(?<a>b)/.exec('b'),
    Object.defineProperty({}, 'a', { enumerable: true, get: () => 1 }),
    { [inspect.custom]: () => 'mine' },
  ]
  expect(unusual.map(rowLine)).toEqual(unusual.map(oneLine))
})

test('many long rows take one line each, and few writes', () => {
  using write = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  const rows = Array.from({ length: 1_000 }, (_, id) => ({ id, note: 'a long note '.repeat(10) }))
  printValue(rows, { json: false })
  expect(write.mock.calls.map(([text]) => text).join('')).toBe(rows.map(row => `${oneLine(row)}\n`).join(''))
  expect(write).toHaveBeenCalledTimes(3)
})
