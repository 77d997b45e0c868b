import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { RowCondition } from '../../../../src/closure/index.ts'
import { pack } from '../../../../src/base/transport/wire.ts'
import { CONDITION } from '../../../../src/rdd/config.ts'
import { decodePlan, encodePlan } from '../../../../src/rdd/messages/plan-codec.ts'
import { mayMatch, textKey, type FieldStatistics } from '../../../../src/rdd/plan/inputs/may-match.ts'
import { decodeCondition, encodeCondition } from '../../../../src/rdd/plan/inputs/planned-condition.ts'
import type { Plan, PlannedCondition } from '../../../../src/rdd/plan/plan.ts'
import {
  BIGINTS,
  conditionsOn,
  CONSTANTS,
  DATES,
  isKept,
  NUMBERS,
  STRINGS,
} from '../../../support/rdd/row-conditions.ts'
import { runs } from '../../../support/seeds.ts'

type Range = NonNullable<FieldStatistics['range']>

function columnOf<T>(type: Range['type'], all: readonly T[], keyOf: (value: T) => NonNullable<Range['min']>) {
  const values = fc.array(fc.constantFrom(...all), { minLength: 1, maxLength: 3 })
  return fc.tuple(values, fc.constantFrom('both', 'both', 'min', 'max')).map(([inRange, known]) => {
    const keys = inRange.map(keyOf).sort((a, b) => (a < b ? -1 : 1))
    const range: Range = {
      type,
      ...(known !== 'max' && { min: keys[0] }),
      ...(known !== 'min' && { max: keys.at(-1) }),
    }
    return { inRange, range }
  })
}

test('statistics never rule out a row that JavaScript accepts', async () => {
  const column = fc.oneof(
    columnOf('number', NUMBERS, value => value),
    columnOf('number', BIGINTS, value => value),
    columnOf('date', DATES, Number),
    columnOf('string', STRINGS, textKey),
    fc.constant({ inRange: [], range: undefined }),
  )
  const others = fc.oneof(fc.subarray([null, NaN]), fc.array(fc.constantFrom(...CONSTANTS), { maxLength: 1 }))
  const conditions = conditionsOn('a')
  const property = fc.property(column, others, ({ inRange, range }, values) => {
    const rows = [...inRange, ...values].map(a => ({ a }))
    const skipping = conditions.filter(condition => !mayMatch(condition, () => ({ values, range })))
    expect(skipping.find(condition => rows.some(row => isKept(condition, row)))).toBeUndefined()
  })
  await fc.assert(property, { numRuns: runs(200, 5_000) })
})

const NUMBER: Range = { type: 'number', min: 10, max: 20 }
const TEXT: Range = { type: 'string', min: textKey('b'), max: textKey('😀') }
const DATE: Range = { type: 'date', min: 10, max: 20 }
const field = 'a'

test.for<[RowCondition, FieldStatistics, boolean]>([
  [{ op: '<', field, value: 5 }, { values: [NaN], range: NUMBER }, false],
  [{ op: '<', field, value: 5 }, { values: [null], range: NUMBER }, true],
  [{ op: '>', field, value: '20' }, { values: [null], range: NUMBER }, false],
  [{ op: '===', field, value: 21n }, { values: [null], range: NUMBER }, false],
  [{ op: '==', field, value: null }, { values: [], range: DATE }, false],
  [{ op: '>', field, value: new Date(20) }, { values: [null], range: DATE }, false],
  [{ op: '===', field, value: 9, getsTime: true }, { values: [], range: DATE }, false],
  [{ op: '===', field, value: new Date(9) }, { values: [new Date(9)] }, false],
  [{ op: '<', field, value: 'b' }, { values: [null], range: TEXT }, false],
  [{ op: '>', field, value: '\uFFFD' }, { values: [], range: TEXT }, true],
  [{ op: '===', field, value: 'aé' }, { values: [], range: TEXT }, false],
  [{ op: 'truthy', field }, { values: [null, ''] }, false],
  [{ op: 'or', parts: [] }, { values: [1] }, false],
  [
    {
      op: 'or',
      parts: [
        { op: 'truthy', field },
        { op: 'falsy', field },
      ],
    },
    { values: [1] },
    true,
  ],
  [
    {
      op: 'and',
      parts: [
        { op: 'truthy', field },
        { op: 'falsy', field },
      ],
    },
    { values: [1] },
    false,
  ],
])('%o may match %o: %s', ([condition, statistics, expected]) => {
  expect(mayMatch(condition, () => statistics)).toBe(expected)
})

function planWith(condition: PlannedCondition): Plan {
  const common = { partitions: 0, fingerprint: '', cached: false, label: '', pruning: { condition } }
  return {
    version: 2,
    nodes: [{ op: 'parallelize', slices: [], ...common }],
    closures: [],
    action: { kind: 'count' },
  }
}

function sent(condition: RowCondition): RowCondition {
  return decodeCondition(
    decodePlan(encodePlan(planWith(encodeCondition(condition)))).nodes[0]!.pruning!.condition!,
  )
}

type Nested = { op: 'falsy'; field: string } | { op: 'or'; parts: Nested[] }

function nested(depth: number): Nested {
  return depth === 0 ? { op: 'falsy', field } : { op: 'or', parts: [nested(depth - 1)] }
}

test('a plan keeps the constants of a condition exactly', () => {
  const condition: RowCondition = { op: 'or', parts: CONSTANTS.map(value => ({ op: '<', field, value })) }
  expect(sent(condition)).toStrictEqual(condition)
})

test('parts of a condition that a plan cannot hold become true', () => {
  const mayMatchOne = (condition: RowCondition): boolean => mayMatch(sent(condition), () => ({ values: [1] }))
  expect(mayMatchOne(nested(CONDITION.depthMax))).toBe(false)
  expect(mayMatchOne(nested(CONDITION.depthMax + 1))).toBe(true)
  expect(mayMatchOne({ op: 'or', parts: Array(CONDITION.partsMax + 1).fill(nested(0)) })).toBe(true)
  expect(mayMatchOne({ op: '===', field, value: 'x'.repeat(CONDITION.valueBytesMax) })).toBe(true)
  expect(mayMatchOne({ op: 'falsy', field: '\uD83D' })).toBe(true)
})

test('a received condition that is malformed or beyond the limits is refused', () => {
  const refused = expect.objectContaining({ code: 'BAD_MESSAGE' })
  const large: PlannedCondition = { op: '<', field, value: new Uint8Array(CONDITION.valueBytesMax + 1) }
  expect(() => decodePlan(pack(planWith(large)))).toThrow(refused)
  expect(() => decodePlan(pack(planWith(nested(CONDITION.depthMax + 1))))).toThrow(refused)
  expect(() => decodeCondition({ op: '<', field, value: Uint8Array.of(1, 2, 3) })).toThrow(refused)
})
