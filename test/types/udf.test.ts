import { expect, expectTypeOf, test } from 'vitest'
import { createLocal, udf, type Expr } from '../../src/index.ts'

interface Row {
  url: string
  referrer: string | null
  size: number
}

const mesh = createLocal()
const frame = mesh.read.table<Row>('visits')
const host = udf('VARCHAR', (url: string) => new URL(url).host)

test('a call is nullable if an argument or the result of the function is', () => {
  const port = udf('BIGINT', (url: string, _size: number) => Number(new URL(url).port) || undefined)
  const named = udf('VARCHAR', (url: string | null) => url ?? 'none', { callsOnNull: true })
  frame.withColumns(e => {
    expectTypeOf(host(e.url)).toEqualTypeOf<Expr<string>>()
    expectTypeOf(host('http://a')).toEqualTypeOf<Expr<string>>()
    expectTypeOf(host(e.referrer)).toEqualTypeOf<Expr<string | null>>()
    expectTypeOf(port(e.url, e.size)).toEqualTypeOf<Expr<bigint | null>>()
    expectTypeOf(named(e.referrer)).toEqualTypeOf<Expr<string>>()
    return { host: host(e.url) }
  })
  mesh.sql('select 1', { functions: { host, port, named } })
})

test('arguments must fit the function, and its result the SQL type', () => {
  const strict = udf('VARCHAR', (url: string) => url, { callsOnNull: true })
  frame.withColumns(e => ({
    // @ts-expect-error size is a number
    a: host(e.size),
    // @ts-expect-error an argument is missing
    b: host(),
    // @ts-expect-error there is one argument too many
    c: host(e.url, e.url),
    // @ts-expect-error the function would get null
    d: strict(e.referrer),
  }))
  // @ts-expect-error the result is no text
  udf('VARCHAR', (url: string) => url.length)
  // @ts-expect-error the function is asynchronous
  expect(() => udf('JSON', async (url: string) => url)).toThrow('mapAsync')
  // @ts-expect-error a plain function has no SQL type
  expect(() => mesh.registerFunction('f', (url: string) => url)).toThrow('udf(')
})
