import { expect, test } from 'vitest'
import { dateWithRemainder, exactIsoText } from '../../../src/base/values/date-remainder.ts'
import { EXTENDED_VERSION } from '../../../src/rows/codec/batch-format.ts'
import { decodeRows, encodeRows } from '../../../src/rows/index.ts'

test.each([
  ['9999-12-31T23:59:59.999Z', '999'],
  ['0001-01-01T00:00:00.000Z', '001'],
  ['2026-01-01T10:00:00.123Z', '456789'],
  ['1969-12-31T23:59:59.999Z', '999999'],
])('%s keeps the digits %s in a batch of a version that 0.8.0 reads', (time, digits) => {
  const date = () => dateWithRemainder(Date.parse(time), Number(digits.padEnd(6, '0')))
  const rows = [date(), Object.assign(date(), { zone: 'UTC' })]
  const bytes = encodeRows(rows)
  expect(bytes[2]).toBe(EXTENDED_VERSION)
  const decoded = decodeRows<Date>(bytes)
  expect(decoded.map(exactIsoText)).toEqual(rows.map(() => time.replace('Z', `${digits}Z`)))
  expect(decoded.map(each => Reflect.ownKeys(each))).toEqual([[], ['zone']])
})
