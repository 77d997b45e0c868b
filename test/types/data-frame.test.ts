import { expect, expectTypeOf, test } from 'vitest'
import { count, createLocal, sequence, udf, type DataFrame, type UntypedRow } from '../../src/index.ts'

type RowOf<Frame> = Frame extends DataFrame<infer Row> ? Row : never
const typeOf = <Frame>(_frame: Frame) => expectTypeOf<RowOf<Frame>>()

const mesh = createLocal()
const events = mesh.read.parquet<{ user: string; kind: 'buy' | 'view'; url: string; cents: number }>(
  '/events',
)
const users = mesh.read.parquet<{ user: string | null; plan: string; tags: string[] | null }>('/users')

test('types follow a chain of steps', () => {
  const host = udf('VARCHAR', (url: string) => URL.parse(url)?.host)
  const revenue = events
    .where(e => e.kind.eq('buy'))
    .join(users, 'user', 'left')
    .withColumns(e => ({ host: host(e.url), euros: e.cents.div(100) }))
    .groupBy('plan', 'host')
    .agg(e => ({ orders: count(), euros: e.euros.sum() }))
  typeOf(revenue).toEqualTypeOf<{
    plan: string | null
    host: string | null
    orders: number
    euros: number | null
  }>()
  // @ts-expect-error there is no such column
  revenue.orderBy('cents')
  // @ts-expect-error there is no such column
  expect(() => events.where(e => e.knid.eq('buy'))).not.toThrow()
  // @ts-expect-error text has no sum
  events.agg(e => ({ total: e.url.sum() }))
  // @ts-expect-error a number is no condition
  events.where(e => e.cents)
})

test('statistics and splits keep their types', () => {
  const ids = mesh.read.parquet<{ id: bigint | null; day: Date; n: number }>('/ids')
  const [training] = events.select('kind').randomSplit([4, 1])
  typeOf(training).toEqualTypeOf<{ kind: 'buy' | 'view' }>()
  typeOf(training.groupBy('kind').count()).toEqualTypeOf<{ kind: 'buy' | 'view'; count: number }>()
  typeOf(users.dropNulls()).toEqualTypeOf<{ user: string; plan: string; tags: string[] }>()
  typeOf(ids.select('id').fillNulls({ id: 0 })).toEqualTypeOf<{ id: bigint }>()
  typeOf(ids.select('id').fillNulls({ id: 0.5 })).toEqualTypeOf<{ id: number }>()
  typeOf(ids.select('id').fillNulls({ id: Number('1') })).toEqualTypeOf<{ id: number | bigint }>()
  const lists = ids.select(e => ({
    a: sequence(0n, e.id),
    b: sequence(1, e.n),
    c: sequence(e.day, e.day),
    d: e.n.log(),
  }))
  typeOf(lists).toEqualTypeOf<{ a: bigint[] | null; b: number[]; c: Date[]; d: number | null }>()
  events.sampleBy('cents', { 0: 1 }).sampleBy('kind', new Map([['buy', 0.5]]))
  // @ts-expect-error text has no correlation
  events.agg(e => ({ r: e.cents.corr(e.url) }))
})

test('columns are selected, replaced, dropped and renamed', () => {
  const small = events.select('user', 'cents')
  typeOf(small).toEqualTypeOf<{ user: string; cents: number }>()
  typeOf(small.select(e => ({ big: e.cents.gt(5) }))).toEqualTypeOf<{ big: boolean }>()
  typeOf(small.withColumns(e => ({ cents: e.user }))).toEqualTypeOf<{ user: string; cents: string }>()
  typeOf(small.drop('user')).toEqualTypeOf<{ cents: number }>()
  typeOf(small.rename({ user: 'cents', cents: 'user' })).toEqualTypeOf<{ cents: string; user: number }>()
  typeOf(users.dropNulls('user').drop('tags')).toEqualTypeOf<{ user: string; plan: string }>()
  typeOf(users.select('tags').explode('tags')).toEqualTypeOf<{ tags: string }>()
  typeOf(users.select('tags').explode('tags', { outer: true })).toEqualTypeOf<{ tags: string | null }>()
  // @ts-expect-error there is no such column
  small.rename({ user: 'name', cent: 'price' })
  // @ts-expect-error it is no list
  users.explode('plan')
})

test('a join makes the sides nullable that may have no match', () => {
  const [left, right] = [events.select('user', 'cents'), users.select('user', 'plan')]
  typeOf(left.join(right, 'user')).toEqualTypeOf<{ user: string; cents: number; plan: string }>()
  typeOf(left.join(right, ['user'], 'left')).toEqualTypeOf<{
    user: string
    cents: number
    plan: string | null
  }>()
  typeOf(left.join(right, 'user', 'right')).toEqualTypeOf<{
    user: string | null
    cents: number | null
    plan: string
  }>()
  typeOf(left.join(right, 'user', 'full')).toEqualTypeOf<{
    user: string | null
    cents: number | null
    plan: string | null
  }>()
  typeOf(left.join(left, (a, b) => a.cents.lt(b.cents), 'anti')).toEqualTypeOf<{
    user: string
    cents: number
  }>()
  typeOf(left.crossJoin(right.drop('user'))).toEqualTypeOf<{ user: string; cents: number; plan: string }>()
  // @ts-expect-error both sides have cents
  left.join(left, 'user')
  // @ts-expect-error both sides have user
  left.join(right, (a, b) => a.user.eq(b.user))
  // @ts-expect-error the right side has no such key
  left.join(right, 'cents')
  // @ts-expect-error the keys are text and numbers
  left.join(left.rename({ user: 'name', cents: 'user' }), 'user')
})

test('a join takes explicit type arguments', () => {
  const left = events.select('user')
  const plans = left.join<{ plan: string }, 'left'>(users.select('plan'), (a, b) => a.user.eq(b.plan), 'left')
  typeOf(plans).toEqualTypeOf<{ user: string; plan: string | null }>()
  typeOf(left.join<{ user: string }, 'user'>(left, ['user'])).toEqualTypeOf<{ user: string }>()
})

test('a union needs the same columns, unless they may be missing', () => {
  const [a, b] = [events.select('user', 'cents'), users.select('user', 'plan')]
  typeOf(a.drop('cents').unionByName(b.drop('plan'))).toEqualTypeOf<{ user: string | null }>()
  typeOf(a.unionByName(b, { allowMissingColumns: true })).toEqualTypeOf<{
    user: string | null
    cents: number | null
    plan: string | null
  }>()
  // @ts-expect-error each side lacks a column
  a.unionByName(b)
  // @ts-expect-error cents is text on one side
  a.unionByName(b.rename({ plan: 'cents' }))
})

test('without types, every name compiles', () => {
  const revenue = mesh.read
    .table('events')
    .where(e => e.kind.eq('buy'))
    .join(users, 'user', 'left')
    .join(mesh.read.table('shops'), (e, s) => e.shop.eq(s.id))
    .withColumns(e => ({ euros: e.cents.div(100) }))
    .rename({ a: 'b' })
    .explode('tags')
  typeOf(revenue).toEqualTypeOf<UntypedRow>()
  typeOf(revenue.groupBy('plan').agg(() => ({ orders: count() })))
    .toHaveProperty('orders')
    .toEqualTypeOf<number>()
})
