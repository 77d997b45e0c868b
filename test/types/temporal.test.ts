import { expectTypeOf, test } from 'vitest'
import { createLocal, lit, udf } from '../../src/index.ts'

test('Temporal values go into queries, and come out as Dates or text', () => {
  const day = Temporal.PlainDate.from('2025-01-02')
  const span = Temporal.Duration.from('P1D')
  const mesh = createLocal()
  const frame = mesh.parallelize([{ day, span, days: [day] }]).toDF()
  expectTypeOf<Awaited<ReturnType<typeof frame.first>>>().toEqualTypeOf<{
    day: Date
    span: string
    days: Date[]
  }>()
  const selected = frame
    .where(e =>
      e.day
        .gt(day)
        .and(e.day.isIn([day]))
        .and(e.day.eq(day)),
    )
    .select(e => ({
      since: lit(day),
      age: e.day.diffDays(day),
      later: udf('DATE', (_day: Date) => day)(e.day),
    }))
  type Row = Awaited<ReturnType<typeof selected.first>>
  expectTypeOf<Row['since']>().toEqualTypeOf<Date>()
  expectTypeOf<Row['age']>().toEqualTypeOf<number>()
  expectTypeOf<NonNullable<Row['later']>>().toEqualTypeOf<Date>()
  // @ts-expect-error A duration is no date.
  frame.where(e => e.day.gt(span))
  mesh.sql('select $1, $2', { values: [[day], span] })
})
