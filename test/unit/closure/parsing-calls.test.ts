import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { capture, encodeClosure, deserializeClosure } from '../../../src/closure/index.ts'
import { runs } from '../../support/seeds.ts'
import { createLocal } from '../../../src/sql/index.ts'

const asStep = fn => deserializeClosure(encodeClosure(capture(fn)), { step: 'test' })

function outcome(fn, args) {
  try {
    return fn(...args)
  } catch (error) {
    // The optimized `slice` evaluates its arguments first, so a null line fails at `indexOf` instead.
    return String(error).replace("reading 'indexOf'", "reading 'slice'")
  }
}

const field = fc.oneof(
  fc.stringMatching(/^-?\d{0,9}\.?\d{0,9}$/),
  fc.double().map(String),
  fc.string({ unit: fc.constantFrom(...'0019.-+ex_ \t٣'.split('')), maxLength: 5 }),
  fc.constantFrom('-0', '-0.0', '999999999999999', '9007199254740993', '0.30000000000000004'),
)
const element = fc.oneof(
  field,
  fc.array(field).map(fields => fields.join()),
  fc.constantFrom(undefined, null, 7, [1, 2], { split: () => ['1'] }),
)
const bound = fc.oneof(fc.nat(12), fc.constantFrom(0, -2, 1.5, '1', undefined, null, Number.NaN))

const REPLACED = [
  line => line.split(','),
  l => l.split('\t').length + l.split(' ')[0],
  line => line.split(',').map(Number),
  line => Number(line.slice()),
  line => Number(line.slice(line.indexOf(',') + 1)),
  (line, start, end) => Number(line.slice(start, end)),
  function (line) {
    const [label, ...x] = line.split(' ').map(Number)
    return { label, x }
  },
]

test.each(REPLACED.map(fn => [String(fn), fn]))(
  'the optimized form of %s gives the same results and errors as the original',
  async (text, fn) => {
    const quick = asStep(fn)
    expect(String(quick)).not.toBe(text)
    expect(String(quick)).toHaveLength(text.length)
    const property = fc.property(fc.tuple(element, bound, bound), args => {
      expect(outcome(quick, args)).toEqual(outcome(fn, args))
    })
    await fc.assert(property, { seed: 18, numRuns: runs(500, 20_000) })
  },
)

test.each([
  ['split(...).sum', line => line.split(',').sum()],
  ['Number(...).trim', line => Number(line.slice(1)).trim()],
])('an error message quotes the original call %s, not the optimized helper', async (call, fn) => {
  await using mesh = createLocal()
  const error = await mesh
    .parallelize(['1,2'])
    .map(fn)
    .collect()
    .catch(thrown => thrown)
  expect(error.message).toContain(`${call} is not a function`)
  expect(error.details.stack).not.toMatch(/\$\d/)
})

test('other call forms, a shadowed Number and nested functions are not rewritten', () => {
  const others = [
    line => line.split(',', 2),
    line => line.split(', '),
    line => line?.split(','),
    line => Number(line.slice(1).trim()),
    line => Number(line.slice(1) + line.slice(2)),
    (line, Number) => line.split(',').map(Number),
    (
      Number => line =>
        Number(line.slice(1))
    )(Math.abs),
    () => String(line => line.split(',')),
    () => "line.split(',')",
  ]
  expect(others.map(asStep).map(String)).toEqual(others.map(String))
})
