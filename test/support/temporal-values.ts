import { inspect } from 'node:util'

const {
  Duration,
  Instant,
  PlainDate,
  PlainDateTime,
  PlainMonthDay,
  PlainTime,
  PlainYearMonth,
  ZonedDateTime,
} = Temporal

/** Values of all eight types in their default order, with those that are easy to lose. No two are equal. */
export const ASCENDING = [
  new Instant(-8_640_000_000_000_000_000_000n),
  new Instant(-1n),
  new Instant(0n),
  new Instant(1n),
  new Instant(8_640_000_000_000_000_000_000n),
  // Its offset has seconds, which ISO text rounds.
  ZonedDateTime.from('1880-01-01T00:00[Africa/Monrovia]'),
  ZonedDateTime.from('2025-10-26T02:30+02:00[Europe/Berlin]'),
  ZonedDateTime.from('2025-10-26T00:30Z[UTC]'),
  ZonedDateTime.from('2025-10-26T02:10:00.000000001+01:00[Europe/Berlin][u-ca=japanese]'),
  new PlainDate(-271_821, 4, 19),
  new PlainDate(-2, 12, 31),
  new PlainDate(-1, 1, 1),
  new PlainDate(2025, 1, 2),
  new PlainDate(2025, 1, 2, 'hebrew'),
  new PlainDate(2025, 1, 3),
  new PlainDate(10_000, 1, 1),
  PlainDateTime.from('2025-01-02T10:00'),
  PlainDateTime.from('2025-01-02T10:00[u-ca=hebrew]'),
  PlainDateTime.from('2025-01-02T10:00:00.000000001'),
  PlainDateTime.from('2025-01-02T10:00:00.5'),
  PlainTime.from('09:00'),
  PlainTime.from('09:00:00.000000001'),
  PlainTime.from('10:00'),
  new PlainYearMonth(2024, 2),
  new PlainYearMonth(2024, 2, 'iso8601', 15),
  new PlainDate(2024, 6, 20, 'hebrew').toPlainYearMonth(),
  new PlainMonthDay(2, 29),
  new PlainMonthDay(12, 1),
  Duration.from('-P1Y'),
  Duration.from('-PT1S'),
  Duration.from({ milliseconds: 1_500 }),
  Duration.from('P30D'),
  Duration.from('P1M'),
  Duration.from('P31D'),
  Duration.from('P12M'),
  Duration.from('P1Y'),
]

/** All that can be observed of the `Temporal` values in some data. Node's own deep equality sees none of it. */
export function contentOf(data: unknown): unknown {
  if (data instanceof Duration) return `Duration ${data.toJSON()} ${data.minutes} ${data.milliseconds}`
  if (data instanceof ZonedDateTime) return `ZonedDateTime ${data.toJSON()} ${data.epochNanoseconds}`
  if (data instanceof Instant || data instanceof PlainTime) return `${data.constructor.name} ${data.toJSON()}`
  for (const type of [PlainDate, PlainDateTime, PlainYearMonth, PlainMonthDay])
    if (data instanceof type) return `${type.name} ${data.toString({ calendarName: 'always' })}`
  if (typeof data !== 'object' || data === null || data instanceof Date) return inspect(data)
  const parts =
    Array.isArray(data) || data instanceof Map || data instanceof Set ? [...data] : Object.entries(data)
  return [data.constructor.name, ...parts.map(contentOf)]
}
