import { expect, test } from 'vitest'
import { pastDueTimes } from '../../../../src/node/jobs/runs/due-times.ts'

const NOW_MS = Date.parse('2026-12-30T13:00Z')

function timesOf(from: string, to = from, cron = '30 2,23 * * *'): string[] {
  const times = pastDueTimes({ cron, timeZone: 'Europe/Berlin' }, from, to, NOW_MS)
  return times.map(dueMs => new Date(dueMs).toISOString().slice(5, 16))
}

test.each([
  ['2026-12-01', undefined, ['12-01T01:30', '12-01T22:30']],
  ['2026-12-01 02:30', undefined, ['12-01T01:30']],
  ['2026-11-30T20:30-05:00', undefined, ['12-01T01:30']],
  ['2026-12-01T23:30', '2026-12-02T02:30', ['12-01T22:30', '12-02T01:30']],
  // The clocks skip 02:30 in March, and repeat it in October.
  ['2026-03-29', undefined, ['03-29T01:00', '03-29T21:30']],
  ['2026-10-25', undefined, ['10-25T00:30', '10-25T22:30']],
  // Today's second time has not come.
  ['2026-12-30', undefined, ['12-30T01:30']],
])('the past due times from %s to %s', (from, to, expected) => {
  expect(timesOf(from, to)).toEqual(expected)
})

test.each([
  ['2026-12-01T04:00', undefined, 'are 2026-12-01 02:30:00 and 2026-12-01 23:30:00 in Europe/Berlin'],
  ['2026-12-01T01:30:00.500Z', undefined, 'no run was due then'],
  ['2026-12-01', '2026-12-31', 'in the future'],
  ['2026-12-02', '2026-12-01', 'later than --to'],
  ['2020-01-01', '2026-01-01', 'at most 1000 due times'],
  ['2026-02-30', undefined, 'write a date or a time'],
  ['yesterday', undefined, 'write a date or a time'],
])('a backfill from %s to %s is refused', (from, to, message) => {
  expect(() => timesOf(from, to)).toThrow(message)
})
