import { expectTypeOf, test } from 'vitest'
import * as f from '../../src/index.ts'
import type { Columns, Expr, UntypedRow } from '../../src/index.ts'

interface Row {
  n: number
  maybe: number | null
  big: bigint
  text: string
  kind: 'buy' | 'view' | null
  flag: boolean
  at: Date
  optional?: string
  tags: string[] | null
  place: { city: string; zip?: number }
  prices: Record<string, number>
}

/** The compiler checks these callbacks, and nothing calls them. */
function compiles(callback: (e: Columns<Row>, untyped: Columns<UntypedRow>) => void): void {
  expectTypeOf(callback).toBeFunction()
}
const valueOf = <T>(expr: Expr<T>) => expectTypeOf(expr['~type'])

test('NULL follows the operands', () => {
  compiles(e => {
    valueOf(e.n.gt(1)).toEqualTypeOf<boolean>()
    valueOf(e.n.gt(e.maybe)).toEqualTypeOf<boolean | null>()
    valueOf(e.n.between(1, e.maybe)).toEqualTypeOf<boolean | null>()
    valueOf(e.flag.and(e.kind.eq('buy'))).toEqualTypeOf<boolean | null>()
    valueOf(e.flag.eq(true).not()).toEqualTypeOf<boolean>()
    valueOf(e.maybe.isNull()).toEqualTypeOf<boolean>()
    valueOf(e.optional.upper()).toEqualTypeOf<string | null>()
    valueOf(e.text.substring(1)).toEqualTypeOf<string>()
    valueOf(e.text.substring(1, 2)).toEqualTypeOf<string>()
    valueOf(e.text.substring(1, e.maybe)).toEqualTypeOf<string | null>()
    valueOf(e.at.addDays(e.maybe)).toEqualTypeOf<Date | null>()
    valueOf(f.concat(e.text, 1)).toEqualTypeOf<string>()
    valueOf(f.concat(e.text, e.kind)).toEqualTypeOf<string | null>()
    valueOf(e.n.cast('BIGINT')).toEqualTypeOf<bigint>()
    valueOf(e.place.field('city')).toEqualTypeOf<string>()
    valueOf(e.place.field('zip')).toEqualTypeOf<number | null>()
    valueOf(e.place.last().field('city')).toEqualTypeOf<string | null>()
  })
})

test('some functions add NULL, and others remove it', () => {
  compiles(e => {
    valueOf(e.n.div(100)).toEqualTypeOf<number>()
    valueOf(e.n.div(e.n)).toEqualTypeOf<number | null>()
    valueOf(e.big.mod(0n)).toEqualTypeOf<bigint | null>()
    valueOf(e.tags.at(0)).toEqualTypeOf<string | null>()
    valueOf(e.prices.at('a')).toEqualTypeOf<number | null>()
    valueOf(e.text.tryCast('DATE')).toEqualTypeOf<Date | null>()
    valueOf(e.n.lag().over({ orderBy: e.at })).toEqualTypeOf<number | null>()
    valueOf(e.at.max()).toEqualTypeOf<Date | null>()
    valueOf(f.sql('DOUBLE')`ln(${e.n})`).toEqualTypeOf<number | null>()
    valueOf(f.when(e.flag, 1)).toEqualTypeOf<number | null>()
    valueOf(f.when(e.flag, 'a').when(e.flag, 'b').otherwise('c')).toEqualTypeOf<'a' | 'b' | 'c'>()
    valueOf(f.when(e.flag, null).otherwise(e.text)).toEqualTypeOf<string | null>()
    valueOf(f.when(e.flag, true).otherwise(false)).toEqualTypeOf<boolean>()
    valueOf(e.kind.coalesce('none')).toEqualTypeOf<'buy' | 'view' | 'none'>()
    valueOf(e.maybe.coalesce(e.maybe)).toEqualTypeOf<number | null>()
    valueOf(f.greatest(e.maybe, 0)).toEqualTypeOf<number>()
    valueOf(e.maybe.collectList()).toEqualTypeOf<number[]>()
    valueOf(e.maybe.count()).toEqualTypeOf<number>()
  })
})

test('only bigints give bigints', () => {
  compiles(e => {
    valueOf(e.big.add(1n)).toEqualTypeOf<bigint>()
    valueOf(e.big.add(1)).toEqualTypeOf<number>()
    valueOf(e.big.sum()).toEqualTypeOf<bigint | null>()
    valueOf(e.n.sum()).toEqualTypeOf<number | null>()
    valueOf(e.big.avg()).toEqualTypeOf<number | null>()
    valueOf(e.big.coalesce(0)).toEqualTypeOf<number>()
    valueOf(f.when(e.flag, e.big).otherwise(0n)).toEqualTypeOf<bigint>()
    valueOf(f.array(f.array(1), f.array(e.maybe)).flatten()).toEqualTypeOf<(number | null)[]>()
    valueOf(f.array(e.big, e.maybe)).toEqualTypeOf<(number | null)[]>()
    valueOf(f.struct({ a: e.big, b: 1 })).toEqualTypeOf<{ a: bigint; b: number }>()
    valueOf(f.lit('a')).toEqualTypeOf<string>()
  })
})

test('operands of the wrong type do not compile', () => {
  compiles(e => [
    // @ts-expect-error NULL equals nothing
    e.maybe.eq(null),
    // @ts-expect-error text has no sum
    e.text.sum(),
    // @ts-expect-error a number has no case
    e.n.upper(),
    // @ts-expect-error text is no number
    e.text.gt(e.n),
    // @ts-expect-error there is no such kind
    e.kind.eq('bye'),
    // @ts-expect-error there is no such kind
    e.kind.isIn(['buy', 'bye']),
    // @ts-expect-error a number is no condition
    e.flag.and(e.n),
    // @ts-expect-error the alternatives differ
    e.maybe.coalesce('none'),
    // @ts-expect-error the alternatives differ
    f.when(e.flag, 1).otherwise('none'),
    // @ts-expect-error there is no such field
    e.place.field('town'),
    // @ts-expect-error the list holds text
    e.tags.contains(1),
    // @ts-expect-error it needs a window
    f.rank().add(1),
  ])
})

test('untyped columns fit everywhere', () => {
  compiles((e, untyped) => {
    expectTypeOf(untyped.anything).toBeAny()
    valueOf(e.n.add(untyped.x)).toBeAny()
    valueOf(e.text.eq(untyped.x)).toEqualTypeOf<boolean | null>()
    f.when(untyped.x, untyped.y).otherwise(0).sum().gt(1)
    f.greatest(untyped.x, 'a').upper().contains('A')
    f.greatest(untyped.x, 1).at('a').field('b').year()
  })
})

test('parsing, padding and hashing keep NULL', () => {
  compiles(e => {
    valueOf(e.text.parseDate('%Y')).toEqualTypeOf<Date>()
    valueOf(e.text.parseDate('%Y', { orNull: true })).toEqualTypeOf<Date | null>()
    valueOf(e.optional.parseTimestamp('%Y')).toEqualTypeOf<Date | null>()
    valueOf(e.text.parseJson('INTEGER[]')).toEqualTypeOf<(number | null)[] | null>()
    valueOf(e.text.jsonValue('$.a')).toEqualTypeOf<string | null>()
    valueOf(e.n.padStart(3, '0').padEnd(5).md5()).toEqualTypeOf<string>()
    valueOf(e.kind.sha1().sha256()).toEqualTypeOf<string | null>()
    valueOf(f.concatWs('-', e.kind, e.tags)).toEqualTypeOf<string>()
    // @ts-expect-error a number has no hash
    e.n.md5()
  })
})

test('lists keep the types of their elements', () => {
  compiles((e, untyped) => {
    const words = e.text.split(' ')
    valueOf(e.tags.map(tag => tag.length())).toEqualTypeOf<number[] | null>()
    valueOf(
      words
        .filter(word => word.ne(e.kind))
        .distinct()
        .sort(),
    ).toEqualTypeOf<string[]>()
    valueOf(words.union(['a', null])).toEqualTypeOf<(string | null)[]>()
    valueOf(words.intersect(e.tags)).toEqualTypeOf<string[] | null>()
    valueOf(words.except(['a']).join(' ')).toEqualTypeOf<string>()
    valueOf(words.map(word => word.split('-')).flatten()).toEqualTypeOf<string[]>()
    valueOf(words.map(() => e.tags).flatten()).toEqualTypeOf<string[] | null>()
    valueOf(f.concat(words, e.tags)).toEqualTypeOf<string[] | null>()
    words.union(untyped.x)
    // @ts-expect-error the list holds text
    words.except([1])
    // @ts-expect-error text is no condition
    words.filter(word => word)
  })
})

test('a default removes the NULL at the edge of a window', () => {
  compiles(e => {
    valueOf(e.n.lag(1, 0).over({ orderBy: e.at })).toEqualTypeOf<number>()
    valueOf(e.maybe.lead(1, e.n).over({ orderBy: e.at })).toEqualTypeOf<number | null>()
    valueOf(e.n.first({ ignoreNulls: true })).toEqualTypeOf<number | null>()
    // @ts-expect-error the alternatives differ
    e.n.lag(1, 'none')
  })
})
