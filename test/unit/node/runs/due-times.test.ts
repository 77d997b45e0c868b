import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { dueTimes, nextDueMs, nextStoredDueMs } from '../../../../src/node/jobs/runs/due-times.ts'

function timesAfter(from, cron, timeZone, count) {
  let ms = Date.parse(from)
  return Array.from({ length: count }, () => {
    ms = nextDueMs({ cron, timeZone }, ms)
    return new Date(ms).toISOString().slice(5, 16)
  })
}

test.each([
  [
    'a time skipped by DST is due when the clocks jump',
    '2027-03-27',
    '30 2 * * *',
    'Europe/Berlin',
    '03-27T01:30 03-28T01:00 03-29T00:30',
  ],
  [
    'a time repeated by DST is due once',
    '2027-10-30',
    '30 2 * * *',
    'Europe/Berlin',
    '10-30T00:30 10-31T00:30 11-01T01:30',
  ],
  [
    'a 03:00 schedule stays at local time when DST starts',
    '2027-03-27',
    '0 3 * * *',
    'Europe/Berlin',
    '03-27T02:00 03-28T01:00 03-29T01:00',
  ],
  [
    'a 03:00 schedule stays at local time when DST ends',
    '2027-10-30',
    '0 3 * * *',
    'Europe/Berlin',
    '10-30T01:00 10-31T02:00 11-01T02:00',
  ],
  [
    'an hourly schedule runs in both of the repeated hours',
    '2027-10-30T23:30Z',
    '0 * * * *',
    'Europe/Berlin',
    '10-31T00:00 10-31T01:00 10-31T02:00',
  ],
  [
    'a midnight skipped by DST is still due on that day',
    '2027-09-04',
    '@daily',
    'America/Santiago',
    '09-04T04:00 09-05T04:00 09-06T03:00',
  ],
  [
    'a time repeated by a half-hour DST shift is due once',
    '2027-04-02',
    '45 1 * * *',
    'Australia/Lord_Howe',
    '04-02T14:45 04-03T14:45 04-04T15:15',
  ],
  [
    'a listed time skipped by DST is due when the clocks jump',
    '2027-03-27T23:00Z',
    '30 2,14 * * *',
    'Europe/Berlin',
    '03-28T01:00 03-28T12:30 03-29T00:30',
  ],
  [
    'a listed time repeated by DST is due once',
    '2027-10-30T23:00Z',
    '30 2,14 * * *',
    'Europe/Berlin',
    '10-31T00:30 10-31T13:30 11-01T01:30',
  ],
  [
    'a range of hours is due once in the repeated hour',
    '2027-11-07T04:00Z',
    '0,30 1-2 * * *',
    'America/New_York',
    '11-07T05:00 11-07T05:30 11-07T07:00',
  ],
  [
    'skipped times and a time at the jump are due together',
    '2027-03-27T23:00Z',
    '0,30 2,3 * * *',
    'Europe/Berlin',
    '03-28T01:00 03-28T01:30 03-29T00:00',
  ],
  [
    'a range of all hours runs in both of the repeated hours',
    '2027-10-30T23:30Z',
    '0 0-23 * * *',
    'Europe/Berlin',
    '10-31T00:00 10-31T01:00 10-31T02:00',
  ],
  [
    'a step runs in both of the repeated hours',
    '2027-10-30T23:30Z',
    '0 */2 * * *',
    'Europe/Berlin',
    '10-31T00:00 10-31T01:00 10-31T03:00',
  ],
])('%s', (_, from, cron, timeZone, expected) => {
  // prettier-ignore
  expect(timesAfter(from, cron, timeZone, 3).join(' ')).toBe(expected)
})

test('after downtime, the latest missed time is due, even across a DST change', async () => {
  const crons = fc.constantFrom(
    '30 2 * * *',
    '*/20 * * * *',
    '0 3 * * MON',
    '15 1-3 * * *',
    '0,30 2,14 * * *',
  )
  const nights = fc.constantFrom(Date.parse('2027-03-26'), Date.parse('2027-10-29'))
  await fc.assert(
    fc.property(crons, nights, fc.nat(4 * 86_400_000), (cron, fromMs, downMs) => {
      const timetable = { cron, timeZone: 'Europe/Berlin' }
      const times = [nextDueMs(timetable, fromMs)]
      const nowMs = times[0] + downMs
      while (times.at(-1) <= nowMs) times.push(nextDueMs(timetable, times.at(-1)))
      expect(dueTimes(timetable, times[0], nowMs)).toEqual({
        dueMs: times.at(-2),
        missed: Math.min(times.length - 2, 100),
        nextMs: times.at(-1),
      })
    }),
    { numRuns: 20 },
  )
})

test('the count of missed times is capped after years of downtime on a per-second schedule', () => {
  const nowMs = Date.parse('2030-01-01T00:00:00.500Z')
  expect(dueTimes({ cron: '* * * * * *', timeZone: 'UTC' }, 0, nowMs)).toEqual({
    dueMs: nowMs - 500,
    missed: 100,
    nextMs: nowMs + 500,
  })
})

test.each([
  ['0 3 * *', 'UTC', 'it needs five fields'],
  ['2027-01-04T03:00:00', 'UTC', 'it needs five fields'],
  ['0 0 3 * * * 2027', 'UTC', 'it needs five fields'],
  ['61 * * * *', 'UTC', 'Invalid value for minute'],
  ['0 0 30 2 *', 'UTC', 'is never due'],
  ['0 3 * * *', 'Europe/Berln', '--time-zone: "Europe/Berln" is not a time zone'],
])('%s in %s is refused', (cron, timeZone, message) => {
  expect(() => nextDueMs({ cron, timeZone }, 0)).toThrow(message)
})

test.each([
  ['0 3 * * ? *', 'UTC', 'remove a year as in EventBridge', '2027-01-01T00:03'],
  ['0 3 ? * 1 *', 'UTC', 'remove a year as in EventBridge', '2027-01-01T00:03'],
  ['0 0 3 ? * 2-6', 'UTC', 'write names', '2027-01-01T03:00'],
  ['0 3 ? * 6#3', 'UTC', 'write names', '2027-01-16T03:00'],
  ['0 3 */2 * MON', 'UTC', 'put + before the day of the week', '2027-01-01T03:00'],
  ['0 3 1-7 * */7', 'UTC', 'put + before the day of the week', '2027-01-01T03:00'],
  ['0 3 * * *', 'BST', 'name a place', '2027-01-01T21:00'],
  ['0 3 * * *', 'EST', 'name a place', '2027-01-01T08:00'],
  ['0 3 * * *', '+02:00', 'name a place', '2027-01-01T01:00'],
  ['0 3 * * *', 'EUROPE/BERLIN', 'write Europe/Berlin', '2027-01-01T02:00'],
  ['0 3 * * *', 'us/eastern', 'write America/New_York', '2027-01-01T08:00'],
])(
  '%s in %s is refused for a new schedule, and a stored one keeps its times',
  (cron, timeZone, remedy, next) => {
    const [timetable, fromMs, nextMs] = [{ cron, timeZone }, Date.parse('2027-01-01'), Date.parse(`${next}Z`)]
    expect(() => nextDueMs(timetable, fromMs)).toThrow(remedy)
    expect(nextStoredDueMs(timetable, fromMs)).toBe(nextMs)
    expect(dueTimes(timetable, fromMs, fromMs).nextMs).toBe(nextMs)
  },
)

test.each([
  ['0 0 3 * * ?', 'utc'],
  ['0 0 3 ? * MON#2', 'CET'],
  ['0 0 3 ? * 0-4', 'Etc/GMT+2'],
  ['0 3 * * 1-5', 'Asia/Kolkata'],
  ['0 3 */2 * *', 'EST5EDT'],
  ['0 3 */2 * +MON', 'America/Port-au-Prince'],
  ['0 3 1-31/2 * MON', 'Etc/GMT-2'],
])('%s in %s is accepted', (cron, timeZone) => {
  expect(nextDueMs({ cron, timeZone }, 0)).toBeGreaterThan(0)
})
