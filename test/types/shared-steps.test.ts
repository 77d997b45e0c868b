import { expectTypeOf, test } from 'vitest'
import { count, createLocal, lit, rowNumber, udf, when } from '../../src/index.ts'
import type { Columns, DataFrame, UntypedRow } from '../../src/index.ts'

const typeOf = <Row extends object>(_frame: DataFrame<Row>) => expectTypeOf<Row>()

type Delayed = { delay: number }
type Leg = { origin: string; delay: number }
type Trip = { id: bigint; origin: string; delay: number }
type Note = { id: bigint; title: string; text: string | null; stars: number | null; tags: string[] }
type Plus<A, B> = { [Name in keyof (Omit<A, keyof B> & B)]: (Omit<A, keyof B> & B)[Name] }

const mesh = createLocal()
const trips = mesh.read.table<Trip>('trips')
const notes = mesh.read.table<Note>('notes')
const airports = mesh.read.table<{ origin: string; city: string }>('airports')

const late = <R extends Delayed>(df: DataFrame<R>, minutes = 15) => df.where(e => e.delay.gt(minutes))
const flagged = <R extends Delayed>(df: DataFrame<R>) => df.withColumns(e => ({ late: e.delay.gt(15) }))

test('a generic step uses old and new columns, and keeps the others', () => {
  const code = udf('VARCHAR', (origin: string) => origin.slice(0, 2))
  const isLate = (e: Columns<Delayed>) => e.delay.gt(15)
  const steps = <R extends Leg>(df: DataFrame<R>) =>
    df
      .where(isLate)
      .withColumns(e => ({ hours: e.delay.div(60), code: code(e.origin) }))
      .where(e => e.hours.lt(e.delay).and(isLate(e)))
      .withColumns(e => ({ place: rowNumber().over({ partitionBy: e.code, orderBy: e.hours.desc() }) }))
      .withColumns(e => ({ delay: when(e.place.eq(1), 'worst').otherwise(e.code) }))
      .rename({ origin: 'from', delay: 'label' })
      .orderBy('from', 'place')
      .drop('hours', 'code')
      .dropDuplicates('from')
      .orderBy(e => e.label.upper())
  typeOf(steps(trips)).toEqualTypeOf<{ id: bigint; from: string; label: string; place: number }>()
})

test('a generic step selects and aggregates', () => {
  const totals = <R extends Leg>(df: DataFrame<R>) =>
    flagged(df)
      .select('origin', 'late', 'delay')
      .groupBy('origin', 'late')
      .agg(e => ({ n: count(), total: e.delay.sum() }))
      .where(e => e.n.gt(1).and(e.origin.ne('OSL')).and(e.late))
  typeOf(totals(trips)).toEqualTypeOf<{ origin: string; late: boolean; n: number; total: number | null }>()
  const hours = <R extends Leg>(df: DataFrame<R>) => df.select(e => ({ hours: e.delay.div(60) }))
  typeOf(hours(trips)).toEqualTypeOf<{ hours: number }>()
  const worst = async <R extends Leg>(df: DataFrame<R>) => (await flagged(df).first()).late
  expectTypeOf(worst).returns.resolves.toEqualTypeOf<boolean>()
})

test('a generic step takes nullable columns and lists', () => {
  const rated = <R extends { stars: number | null; tags: string[] | null }>(df: DataFrame<R>) =>
    df
      .dropNulls('stars')
      .explode('tags')
      .withColumns(e => ({ good: e.stars.gt(3).and(e.tags.ne('spam')) }))
  typeOf(rated(notes)).toEqualTypeOf<Plus<Note, { stars: number; tags: string; good: boolean }>>()
  const known = <R extends { delay: number | null }>(df: DataFrame<R>) => late(df.dropNulls('delay'))
  typeOf(known(trips)).toEqualTypeOf<Trip>()
})

test('a generic step joins and unites', () => {
  const located = <R extends Leg>(df: DataFrame<R>) =>
    df.join(airports, 'origin', 'left').where(e => e.city.eq('Oslo').and(e.delay.gt(0)))
  typeOf(located(trips)).toEqualTypeOf<Plus<Trip, { city: string | null }>>()
  const served = <R extends Leg>(df: DataFrame<R>) =>
    airports
      .rename({ origin: 'code' })
      .join(df, (a, e) => a.code.eq(e.origin))
      .drop('code')
  typeOf(served(trips)).toEqualTypeOf<Plus<Trip, { city: string }>>()
  const busy = <R extends Leg>(df: DataFrame<R>) => {
    const counts = df.groupBy('origin').agg(() => ({ n: count() }))
    return df
      .join(counts, ['origin'])
      .where(e => e.n.gt(e.delay))
      .drop('n')
  }
  const often = <R extends Leg>(df: DataFrame<R>) => late(busy(busy(busy(busy(busy(df))))))
  typeOf(often(trips)).toEqualTypeOf<Trip>()
  const twice = <R extends Leg>(df: DataFrame<R>) => late(df.unionByName(df).join(df, 'origin', 'semi'))
  typeOf(twice(trips)).toEqualTypeOf<Trip>()
})

test('a generic step is checked against its constraint', () => {
  const wrong = <R extends Leg & { city: string }>(df: DataFrame<R>) => [
    // @ts-expect-error it has not asked for this column
    df.where(e => e.id.isNull()),
    // @ts-expect-error a number is no text
    flagged(df).where(e => e.delay.eq('long')),
    // @ts-expect-error the column is gone
    late(df.drop('delay')),
    // @ts-expect-error the column is text by now
    late(df.withColumns(e => ({ delay: e.origin }))),
    // @ts-expect-error there is no such column
    df.rename({ orgin: 'from' }),
    // @ts-expect-error both sides have city
    df.join(airports, 'origin'),
    // @ts-expect-error airports have no delay
    df.unionByName(airports),
    // @ts-expect-error it is no list
    df.explode('city'),
  ]
  expectTypeOf(wrong).toBeFunction()
})

test('a generic step can declare its result', () => {
  const added = <R extends Leg>(df: DataFrame<R>): DataFrame<R & { late: boolean; one: number }> =>
    flagged(df).withColumns(() => ({ one: lit(1) }))
  const cleaned = <R extends Leg>(df: DataFrame<R>): DataFrame<R> =>
    df
      .dropNulls('origin')
      .withColumns(e => ({ delay: e.delay.abs() }))
      .mapColumns(['origin'], column => column.trim())
  const fewer = <R extends Leg>(df: DataFrame<R>): DataFrame<Omit<R, 'origin'>> => df.drop('origin')
  const picked = <R extends Leg>(df: DataFrame<R>): DataFrame<Pick<R, 'delay'>> => df.select('delay')
  const located = <R extends Leg>(df: DataFrame<R>): DataFrame<R & { city: string }> =>
    df.join(airports, 'origin')
  const twice = <R extends Leg>(df: DataFrame<R>): DataFrame<R> => df.unionByName(df)
  const all = <R extends Leg>(df: DataFrame<R>) =>
    added(cleaned(twice(df))).where(e => e.late.and(e.delay.gt(e.one)))
  const more = <R extends Leg>(df: DataFrame<R>) => fewer(df).where(e => e.delay.gt(1))
  typeOf(picked(located(all(trips)))).toEqualTypeOf<Delayed>()
  typeOf(more(trips)).toEqualTypeOf<{ id: bigint; delay: number }>()
  const changed = <R extends Leg>(df: DataFrame<R>): DataFrame<R> =>
    // @ts-expect-error delay is text by now
    df.withColumns(e => ({ delay: e.origin }))
  expectTypeOf(changed).toBeFunction()
})

test('a step takes the name of a column', () => {
  const counted = <R extends object, Key extends keyof R & string>(df: DataFrame<R>, key: Key) =>
    df
      .groupBy(key)
      .agg(() => ({ n: count() }))
      .orderBy('n')
  typeOf(counted(trips, 'origin')).toEqualTypeOf<{ origin: string; n: number }>()
  const top = <Key extends keyof Trip>(key: Key) =>
    trips
      .groupBy(key)
      .agg(() => ({ n: count() }))
      .orderBy(e => e.n.desc())
  typeOf(top('origin')).toEqualTypeOf<{ origin: string; n: number }>()
  const sorted = <R extends object, Key extends keyof R & string>(df: DataFrame<R>, key: Key) =>
    df.select(key).orderBy(key)
  typeOf(sorted(trips, 'delay')).toEqualTypeOf<Delayed>()
  typeOf(trips.select<'delay'>('delay')).toEqualTypeOf<Delayed>()
  const present = <R extends object>(df: DataFrame<R>, name: keyof R & string) =>
    df.where(e => e[name].isNotNull())
  typeOf(present(trips, 'id')).toEqualTypeOf<Trip>()
  const trimmed = <Name extends string, R extends Record<Name, string>>(df: DataFrame<R>, name: Name) =>
    df.mapColumns([name], column => column.trim())
  typeOf(trimmed(trips, 'origin')).toEqualTypeOf<Trip>()
})

test('a frame with more columns is accepted where fewer are needed', () => {
  const worst = (df: DataFrame<{ delay: number | null }>) => df.agg(e => ({ delay: e.delay.max() }))
  typeOf(trips.transform(worst)).toEqualTypeOf<{ delay: number | null }>()
  trips satisfies DataFrame
  // @ts-expect-error it has no delay
  worst(airports)
  // @ts-expect-error stars may be NULL
  notes satisfies DataFrame<{ stars: number }>
})

test('transform passes the row type and arguments on', () => {
  typeOf(trips.transform(late, 30).transform(late).transform(flagged)).toEqualTypeOf<
    Plus<Trip, { late: boolean }>
  >()
  const both = <R extends Leg>(df: DataFrame<R>) =>
    df
      .transform(flagged)
      .transform(late, 5)
      .where(e => e.late)
  typeOf(trips.transform(both).transform(df => df.drop('late'))).toEqualTypeOf<Trip>()
  // @ts-expect-error minutes are a number
  trips.transform(late, '30')
  // @ts-expect-error it has no delay
  airports.transform(late)
})

test('one expression replaces many columns', () => {
  typeOf(airports.mapColumns(['origin', 'city'], column => column.length())).toEqualTypeOf<{
    origin: number
    city: number
  }>()
  typeOf(notes.mapColumns(['title', 'text'], (column, name) => column.coalesce(name))).toEqualTypeOf<
    Plus<Note, { text: string }>
  >()
  typeOf(
    notes.mapColumns(['text', 'stars'], (column, _, e) => column.lag().over({ orderBy: e.id })),
  ).toEqualTypeOf<Note>()
  typeOf(trips.mapColumns(['id', 'delay'], column => column.abs())).toEqualTypeOf<
    Plus<Trip, { id: number | bigint }>
  >()
  typeOf(mesh.read.table('any').mapColumns(['a'], column => column.trim())).toEqualTypeOf<UntypedRow>()
  const blanked = <R extends Leg>(df: DataFrame<R>) =>
    df.mapColumns(['origin'], column => when(column.ne(''), column)).where(e => e.origin.eq('a'))
  typeOf(blanked(trips)).toEqualTypeOf<Plus<Trip, { origin: string | null }>>()
  const capped = <R extends Leg>(df: DataFrame<R>) =>
    df.mapColumns(['delay'], column => when(column.gt(60), 60).otherwise(column)).where(e => e.delay.gt(1))
  typeOf(capped(trips)).toEqualTypeOf<Trip>()
  // @ts-expect-error stars are no text
  notes.mapColumns(['title', 'stars'], column => column.trim())
})

test('a name that is chosen at run time indexes the result', () => {
  for (const name of ['text', 'stars'] as const) {
    type Chosen = { id: bigint; text: string | null; stars: number | null }
    typeOf(notes.select('id', name)).toEqualTypeOf<Chosen>()
    typeOf(notes.groupBy('id', name).agg(() => ({ n: count() }))).toEqualTypeOf<Plus<Chosen, { n: number }>>()
    typeOf(notes.dropNulls(name)).toEqualTypeOf<Plus<Note, { text: string; stars: number }>>()
  }
  const names: (keyof Leg)[] = ['origin', 'delay']
  typeOf(trips.select(...names)).toEqualTypeOf<Leg>()
})

test('a key of a union type can be read with or without a test for undefined', () => {
  const sales = mesh.read.table<{ city: string; shop: string }>('sales')
  const labels = async (key: 'city' | 'shop') => {
    const rows = await sales
      .groupBy(key)
      .agg(() => ({ n: count() }))
      .collect()
    return rows.flatMap(row => [row[key].toUpperCase(), row[key]?.trim(), row.city ?? row.shop])
  }
  expectTypeOf(labels).returns.resolves.toEqualTypeOf<string[]>()
})

test('rows of a union type go through steps', () => {
  const mixed = mesh.read.table<{ kind: 'a'; n: number } | { kind: 'b'; n: null }>('mixed')
  const sums = mixed
    .select('kind', 'n')
    .where(e => e.kind.eq('a').and(e.n.gt(1)))
    .unionByName(mixed)
    .dropNulls('n')
  typeOf(sums.select(e => ({ n: e.n.add(1) }))).toEqualTypeOf<{ n: number }>()
})

test('NULLs are filled with values of their columns', () => {
  const filled = <R extends { text: string | null; stars: number | null }>(df: DataFrame<R>) =>
    df.fillNulls({ text: '', stars: 0 }).withColumns(e => ({ good: e.stars.gt(3) }))
  typeOf(filled(notes)).toEqualTypeOf<Plus<Note, { text: string; stars: number; good: boolean }>>()
  const events = mesh.read.table<{ kind: 'buy' | null; n: bigint | null; tags?: string[] }>('events')
  typeOf(events.fillNulls({ kind: 'none', n: 0, tags: [] })).toEqualTypeOf<{
    kind: 'buy' | 'none'
    n: bigint
    tags: string[]
  }>()
  const some: { stars?: number } = {}
  typeOf(notes.fillNulls(some)).toEqualTypeOf<Note>()
  typeOf(mesh.read.table('any').fillNulls({ a: 1 })).toEqualTypeOf<UntypedRow>()
  // @ts-expect-error stars are numbers
  notes.fillNulls({ stars: 'none' })
})

test('a generic step samples, compares and describes', () => {
  const rest = <R extends Leg>(df: DataFrame<R>) => df.except(df.sample(0.1, 7)).intersect(late(df))
  typeOf(rest(trips)).toEqualTypeOf<Trip>()
  type Summary<Names extends string> = Plus<
    { summary: 'count' | 'mean' | 'stddev' | 'min' | 'max' },
    Record<Names, string | null>
  >
  const means = <R extends Leg>(df: DataFrame<R>) =>
    df.describe().where(e => e.summary.eq('mean').and(e.delay.ne('0')))
  typeOf(means(trips)).toEqualTypeOf<Summary<keyof Trip>>()
  typeOf(trips.describe('delay')).toEqualTypeOf<Summary<'delay'>>()
  // @ts-expect-error the columns differ
  trips.except(airports)
})

test('a generic step pivots and unpivots', () => {
  const wide = <R extends Leg>(df: DataFrame<R>) =>
    flagged(df)
      .groupBy('late')
      .pivot('origin', ['OSL', 'FCO'])
      .agg(() => ({ n: count() }))
  typeOf(wide(trips)).toEqualTypeOf<{ late: boolean; OSL: number; FCO: number }>()
  const long = <R extends Leg>(df: DataFrame<R>) =>
    wide(df)
      .unpivot(['late'], ['OSL', 'FCO'], 'origin', 'n')
      .where(e => e.n.gt(0).and(e.origin.eq('OSL')))
  typeOf(long(trips)).toEqualTypeOf<{ late: boolean; origin: 'OSL' | 'FCO'; n: number }>()
  const several = trips
    .groupBy()
    .pivot('delay', [0])
    .agg(e => ({ n: count(), id: e.id.max() }))
  typeOf(several).toEqualTypeOf<{ '0_n': number; '0_id': bigint | null }>()
  typeOf(mesh.read.table('any').unpivot([], ['a'], 'name', 'value'))
    .toHaveProperty('value')
    .toBeAny()
})

test('a generic step works on lists', () => {
  const tagged = <R extends { title: string; tags: string[] }>(df: DataFrame<R>) =>
    df.withColumns(e => ({
      tags: e.tags
        .filter(tag => tag.ne(e.title))
        .map(tag => tag.length())
        .union([0]),
    }))
  typeOf(tagged(notes)).toEqualTypeOf<Plus<Note, { tags: number[] }>>()
})

test('a shared join condition has no keys', () => {
  const same = (a: Columns<{ origin: string }>, b: Columns<{ origin: string }>) => a.origin.eq(b.origin)
  typeOf(trips.join(airports, same, 'anti')).toEqualTypeOf<Trip>()
  // @ts-expect-error both sides have origin
  trips.join(airports, same)
})
