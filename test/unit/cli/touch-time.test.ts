import { afterAll, beforeAll, expect, test } from 'vitest'
import { touchTime } from '../../../src/cli/files/touch-time.ts'

const zoneBefore = process.env['TZ']

beforeAll(() => {
  process.env['TZ'] = 'America/St_Johns' // 3:30 behind Greenwich
})

afterAll(() => {
  if (zoneBefore === undefined) delete process.env['TZ']
  else process.env['TZ'] = zoneBefore
})

test.each([
  ['2026-03-01', '2026-03-01T03:30:00.000Z'],
  ['2026-03-01T00:00', '2026-03-01T03:30:00.000Z'],
  ['2026-03-01 00:00:05', '2026-03-01T03:30:05.000Z'],
  ['2026-11-22T19:04:05.25Z', '2026-11-22T19:04:05.250Z'],
  ['2026-11-22 19:04:05 +0100', '2026-11-22T18:04:05.000Z'],
  ['20260301:000005', '2026-03-01T03:30:05.000Z'],
  ['202603010000', '2026-03-01T03:30:00.000Z'],
  ['202603010000.05', '2026-03-01T03:30:05.000Z'],
  ['Sun, 22 Nov 2026 19:04:05 +0100', '2026-11-22T18:04:05.000Z'],
  ['2024-02-29', '2024-02-29T03:30:00.000Z'],
  ['@0', '1970-01-01T00:00:00.000Z'],
  ['@1795374245.5', '2026-11-22T19:04:05.500Z'],
])('the time %s is parsed as %s', (text, iso) => {
  expect(new Date(touchTime(text)).toISOString()).toBe(iso)
})

test.each([
  '2026-02-30',
  '2026-02-30T10:00',
  '2026-13-01',
  '2026-03-01T25:00',
  '30 Feb 2026 10:00',
  '',
  'soon',
  '-1',
])('%j is rejected as an invalid time', text => {
  expect(() => touchTime(text)).toThrow(/^--time: it is a time such as/)
})
