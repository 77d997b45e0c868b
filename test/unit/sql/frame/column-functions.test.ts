import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import type { Columns } from '../../../../src/sql/frame/row-types.ts'
import type { Expr } from '../../../../src/sql/frame/columns/expr.ts'
import * as f from '../../../../src/sql/frame/columns/functions.ts'
import { createLocal, udf, type UntypedRow } from '../../../../src/sql/index.ts'

const mesh = createLocal()
const day = (text: string) => new Date(text)

const VALUES = {
  i: '7',
  tiny: '127::TINYINT',
  big: '9007199254740993',
  x: '-2.5::DOUBLE',
  price: '0.07::DECIMAL(15,2)',
  s: `' Añb_c '`,
  yes: 'true',
  d: `DATE '2024-01-31'`,
  ts: `TIMESTAMP '2024-03-10 17:45:00'`,
  list: '[10::BIGINT, 20]',
  pair: `{id: 5::BIGINT, "it's": 'a'}`,
  map: 'MAP {1: 2::BIGINT}',
}
const items = Object.entries(VALUES).map(([name, value]) => `CASE WHEN n = 0 THEN ${value} END AS ${name}`)
/** A row with these values, and a row of NULLs. */
const rows = (options = {}) =>
  mesh.sql<UntypedRow>(`SELECT n, ${items.join(', ')} FROM (VALUES (0), (1)) t(n)`, options).toDF()

type Cases = Record<string, [actual: Expr<unknown>, ...expected: unknown[]]>

/** Computes all cases in one query. Each has a value for each row, which is NULL if it is left out. */
async function check(
  cases: (e: Columns<UntypedRow>) => Cases,
  frame = rows().orderBy('n'),
  isAggregate = false,
) {
  let all: [string, Cases[string]][] = []
  const columns = (e: Columns<UntypedRow>) => {
    all = Object.entries(cases(e))
    return Object.fromEntries(all.map(([name, [actual]]) => [name, actual]))
  }
  const result = await (isAggregate ? frame.agg(columns) : frame.select(columns)).collect()
  expect(result.length).toBeGreaterThan(0)
  expect(result).toEqual(
    result.map((_, at) => Object.fromEntries(all.map(([name, [, ...values]]) => [name, values[at] ?? null]))),
  )
}

describe('functions of one row', () => {
  test('comparisons and logic have three values', () =>
    check(e => ({
      eq: [e.i.eq(7), true],
      ne: [e.i.ne(7n), false],
      gt: [e.i.gt(7), false],
      ge: [e.i.ge(7), true],
      lt: [e.i.lt(7.5), true],
      le: [e.big.le(9007199254740992n), false],
      nullSafe: [e.i.eqNullSafe(null), false, true],
      between: [e.price.between(0.05, 0.07), true],
      finer: [e.price.gt(0.0699), true],
      isIn: [e.i.isIn([1, 7]), true],
      inNone: [e.i.isIn([]), false],
      inMany: [e.i.isIn(Array.from({ length: 100 }, (_, at) => at * 2 ** 40 + 7)), true],
      inTexts: [e.s.isIn(Array.from({ length: 100 }, (_, at) => `${at}`)), false],
      inDays: [e.d.isIn([day('2024-01-31')]), true],
      isNull: [e.i.isNull(), false, true],
      isNotNull: [e.i.isNotNull(), true, false],
      and: [e.yes.and(false), false, false],
      or: [e.yes.or(e.i.lt(0)), true],
      not: [e.yes.not(), false],
    })))

  test('arithmetic gives bigints only for bigints, and does not overflow small integers', () =>
    check(e => ({
      add: [e.tiny.add(e.tiny), 254],
      sub: [e.big.sub(1n), 9007199254740992n],
      mul: [e.i.mul(2 ** 30), 7 * 2 ** 30],
      mixed: [e.pair.field('id').add(1), 6],
      large: [e.i.add(2 ** 40), 7 + 2 ** 40],
      div: [e.i.div(2), 3.5],
      divZero: [e.x.div(0)],
      mod: [e.i.neg().mod(4), -3],
      modZero: [e.x.mod(0)],
      abs: [e.x.abs(), 2.5],
      round: [e.x.round(), -3],
      roundTens: [e.tiny.round(-1), 130],
      roundDecimal: [e.price.round(1), 0.1],
      floor: [e.x.floor(), -3],
      floorBig: [e.big.floor(), 9007199254740993n],
      ceil: [e.x.ceil(), -2],
      ceilInteger: [e.i.ceil(), 7],
      sqrt: [e.i.add(2).sqrt(), 3],
      sqrtNegative: [e.x.sqrt(), NaN],
      pow: [e.i.pow(2), 49],
    })))

  test('text functions follow Spark', () =>
    check(e => ({
      upper: [e.s.upper(), ' AÑB_C '],
      lower: [e.s.lower(), ' añb_c '],
      trim: [e.s.trim(), 'Añb_c'],
      length: [e.s.length(), 7],
      substring: [e.s.substring(2, 2), 'Añ'],
      fromZero: [e.s.substring(0, 2), ' A'],
      fromEnd: [e.s.substring(-2), 'c '],
      negativeLength: [e.s.substring(3, -1), ''],
      startsWith: [e.s.startsWith(' A'), true],
      endsWith: [e.s.endsWith('%'), false],
      contains: [e.s.contains('b_'), true],
      like: [e.s.like('%A_b%'), true],
      escaped: [e.s.like('%b\\_c%').and(e.s.like('%A\\_b%').not()), true],
      matches: [e.s.matches(/a.B/i), true],
      extract: [e.s.extract('_(\\w)'), 'c'],
      noMatch: [e.s.extract(/\d+/, 0), ''],
      replace: [e.s.replace(' ', '$1'), '$1Añb_c$1'],
      replaceGroups: [e.s.replace(/([bc])/, '$1$$\\'), ' Añb$\\_c$\\ '],
      split: [e.s.split('.'), [' Añb_c ']],
      splitEmpty: [e.s.substring(1, 0).split(''), ['']],
      splitPattern: [e.s.trim().split(/[ñ_]/), ['A', 'b', 'c']],
      concat: [f.concat('#', e.i, e.yes), '#7true'],
    })))

  test.each(['UTC', 'America/New_York'])('days stay days in %s', timeZone =>
    check(
      e => ({
        year: [e.d.year(), 2024],
        month: [e.d.month(), 1],
        day: [e.d.day(), 31],
        hour: [e.ts.hour(), 17],
        sunday: [e.ts.dayOfWeek(), 1],
        truncate: [e.d.truncate('month').cast('VARCHAR'), '2024-01-01'],
        truncateTime: [e.ts.truncate('hour'), day('2024-03-10T17:00Z')],
        addDays: [e.d.addDays(e.i).cast('VARCHAR'), '2024-02-07'],
        addMonths: [e.d.addMonths(1).cast('VARCHAR'), '2024-02-29'],
        diffDays: [e.ts.diffDays(e.d), 39],
        since: [e.d.diffDays(day('2024-01-01')), 30],
        format: [e.ts.format("%d'%m"), "10'03"],
        sameDay: [e.d.eq(day('2024-01-31')), true],
        beforeNoon: [e.d.lt(day('2024-01-31T12:00Z')), true],
        orDay: [e.d.coalesce(day('2020-02-02')), day('2024-01-31'), day('2020-02-02')],
      }),
      rows({ timeZone }).orderBy('n'),
    ),
  )

  test('alternatives, casts, lists and structs keep their declared types', () =>
    check(e => ({
      coalesce: [e.list.at(0).coalesce(0), 10, 0],
      bigints: [e.big.coalesce(null, 0n), 9007199254740993n, 0n],
      nullIf: [e.i.nullIf(7)],
      cast: [e.i.cast('BIGINT'), 7n],
      tryCast: [e.s.tryCast('INTEGER')],
      when: [f.when(e.i.lt(0), 1n).when(e.yes, 2n), 2n],
      otherwise: [f.when(e.yes, 1n).otherwise(0), 1, 0],
      greatest: [f.greatest(e.i, 3n), 7, 3],
      least: [f.least(e.i, e.x), -2.5],
      last: [e.list.at(-1), 20n],
      beyond: [e.list.at(2)],
      mapValue: [e.map.at(1), 2n],
      size: [e.list.length(), 2],
      has: [e.list.contains(20), true],
      emptyHasNull: [e.list.filter(x => x.lt(0)).contains(e.list.at(2))],
      field: [e.pair.field("it's"), 'a'],
      struct: [f.struct({ 'a"b': e.i.add(1), c: 1n }), { 'a"b': 8, c: 1n }, { 'a"b': null, c: 1n }],
      array: [f.array(e.i, 1n), [7, 1], [null, 1]],
      fractions: [f.array(e.x.add(1n), 1e300, NaN), [-1.5, 1e300, NaN], [null, 1e300, NaN]],
      lit: [f.lit([[2 ** 40]]), [[2 ** 40]], [[2 ** 40]]],
      sql: [f.sql('BIGINT')`len(regexp_extract(${e.s}, '\w')) + ${1} -- a comment`, 2n],
    })))

  test('a function gets and gives values of the declared types', () => {
    const [kindOf, twice] = [udf('VARCHAR', (x: number) => typeof x), udf('int64', (x: number) => x * 2)]
    return check(e => ({ kind: [kindOf(e.i.add(1)), 'number'], sum: [twice(e.i).add(1), 15] }))
  })

  test('an integer beyond 2^53 fails instead of losing digits in a list', async () => {
    const lists = rows().select(e => ({ list: f.array(e.big.add(0)) }))
    await expect(lists.collect()).rejects.toThrow('9007199254740993 is beyond 2^53')
  })

  test('later changes to a Date or an array do not reach the query', async () => {
    const [date, list] = [day('2024-01-31'), [7]]
    const frame = rows().where(e => e.d.eq(date).and(f.lit(list).contains(e.i)))
    date.setTime(0)
    list.pop()
    expect(await frame.count()).toBe(1)
  })

  test('any name is a column', async () => {
    const frame = mesh.sql<UntypedRow>('SELECT 1 AS then, 2 AS length, 3 AS constructor, 4 AS "a""$0"').toDF()
    await check(e => ({ sum: [e.then.add(e.length).add(e.constructor).add(e['a"$0']), 10] }), frame)
  })
})

describe('aggregates and windows', () => {
  const values = '(1, 1, 3, 0.01), (2, 1, 3, 0.02), (3, 1, NULL, NULL), (4, 2, 6, NULL)'
  const numbers = mesh.sql<UntypedRow>(`FROM (VALUES ${values}) t(n, k, v, price)`).toDF()

  test('aggregates skip NULLs, and follow the order of the rows', () =>
    check(
      e => ({
        rows: [f.count(), 4],
        sum: [e.v.sum(), 12],
        bigSum: [e.v.cast('BIGINT').sum(), 12n],
        bigSumType: [f.sql('VARCHAR')`typeof(${e.v.cast('BIGINT').sum()})`, 'BIGINT'],
        avg: [e.v.cast('BIGINT').avg(), 4],
        min: [e.v.min(), 3],
        max: [e.v.add(1).max(), 7],
        count: [e.v.count(), 3],
        countDistinct: [e.v.countDistinct(), 2],
        median: [e.price.median(), 0.015],
        quantile: [e.v.quantile(0.75), 4.5],
        stddev: [e.v.stddev().pow(2).round(6), 3],
        first: [e.v.first(), 6],
        last: [e.n.last(), 1],
        firstNull: [e.price.first()],
        list: [e.v.add(1).collectList(), [7, 4, 4]],
        set: [e.v.nullIf(6).collectSet(), [3]],
      }),
      numbers.orderBy(e => e.n.desc()),
      true,
    ))

  test('without rows, counts are zero, lists are empty and the rest is NULL', () =>
    check(
      e => ({
        n: [f.count(), 0],
        sum: [e.v.sum()],
        list: [e.v.collectList(), []],
        set: [e.v.collectSet(), []],
      }),
      numbers.where(e => e.n.lt(0)),
      true,
    ))

  test('windows have partitions, an order and a frame', () =>
    check(
      e => ({
        rowNumber: [f.rowNumber().over({ partitionBy: e.k, orderBy: e.n.desc() }), 3, 2, 1, 1],
        rank: [f.rank().over({ orderBy: e.v }), 2, 2, 1, 4],
        denseRank: [f.denseRank().over({ orderBy: [e.v.desc()] }), 2, 2, 3, 1],
        lag: [e.n.lag().over({ orderBy: e.n.asc() }), null, 1, 2, 3],
        lead: [e.n.lead(2).over({ orderBy: e.n }), 3, 4],
        all: [f.count().over(), 4, 4, 4, 4],
        ties: [e.n.sum().over({ orderBy: e.k }), 6, 6, 6, 10],
        moving: [e.n.sum().over({ orderBy: e.n, rows: [-1, 0] }), 1, 3, 5, 7],
        last: [e.n.last().over({ partitionBy: [e.k], orderBy: e.n, rows: [1, Infinity] }), 3, 3],
        first: [e.n.first().over({ partitionBy: e.k, orderBy: e.n }), 1, 1, 1, 4],
        list: [e.v.collectList().over({ orderBy: e.n, rows: [0, 0] }), [3], [3], [], [6]],
        set: [e.v.collectSet().over({ partitionBy: e.k }), [3], [3], [3], [6]],
      }),
      numbers.orderBy('n'),
    ))
})

describe('mistakes', () => {
  type Callback = (e: Columns<UntypedRow>) => Columns<UntypedRow>
  const both: (a: unknown, b: unknown) => unknown = (a, b) => a && b
  let captured: unknown
  rows().where(e => (captured = e.yes))

  test.each<[Callback, string]>([
    [e => e.i > 5, 'i is a column expression, not a value: write a.gt(b)'],
    [e => e.i + 1, 'write a.add(b)'],
    [e => `${e.i.abs()}`, 'abs(i) is a column expression, not a value: write concat'],
    [e => e.i.gt(1) && e.x.gt(2), 'cannot compute `e.i.gt(1) && e.x.gt(2)`: write a.and(b)'],
    [({ yes, i: j }) => j.gt(1) || yes, 'a.or(b)'],
    [e => e.i ?? 0, 'a.coalesce(b)'],
    [e => !e.yes, 'cannot compute `!e.yes`'],
    [e => (e.yes ? e.i : e.x), 'when(a, x)'],
    [e => f.lit(1 === e['i']), 'a.eq(b)'],
    [
      e => {
        const isBig = e.i.gt(1)
        if (isBig) return e.yes
        return e.yes.not()
      },
      'cannot compute `if (isBig)',
    ],
    [e => both(e.i.gt(1), e.yes), 'cannot compute `a && b`'],
    [e => ({ ...e }), 'cannot be listed or spread'],
    [async e => await e.yes, 'takes a synchronous function'],
    [e => e.yes.eq(captured), 'got yes from another callback'],
    [e => e.i.eq(null), 'use isNull()'],
    [e => e.i.isIn([1, null]), 'isNull() finds'],
    [e => e.i.isIn(1, 2), 'takes an array'],
    [e => e.i.eq(undefined), 'got undefined: write null for NULL'],
    [e => e.d.eq(new Date('never')), 'got Invalid Date'],
    [e => e.yes.and(e.yes, e.yes), 'and() takes 1 argument, not'],
    [e => e.i.sum(e.x), 'sum() takes no arguments'],
    [e => e.i.cast('INT); DROP TABLE t'), 'cannot have the type'],
    [e => e.d.truncate("day'"), 'takes one of year'],
    [e => e.d.format('yyyy-MM-dd'), "a format like '%Y-%m-%d'"],
    [e => e.i.round('1)'), 'round() takes an integer'],
    [e => e.i.quantile(50), 'a number from 0 to 1'],
    [e => e.i.lag(), 'lag(i) needs a window'],
    [e => f.rank().over({ partitionBy: e.i }), 'give over() an orderBy'],
    [e => e.i.sum().abs().over(), 'must directly follow an aggregate'],
    [e => e.i.sum().over({ partitionBy: 'n' }), "column expressions such as e.day, not 'n'"],
    [e => e.i.sum().over({ partition: e.n }), 'takes { partitionBy, orderBy, rows }'],
    [e => e.i.sum().over({ orderBy: e.n, rows: [1, 0] }), 'takes rows such as'],
  ])('%s is refused', (callback, message) => {
    expect(() => rows().where(callback)).toThrow(message)
  })

  const options = { isOn: true, name: 'iny' }
  const outside = f.lit(1).gt(0)
  test.each<Callback>([
    e => options.isOn && e.i.gt(1),
    e => (options.isOn ? e.yes : e.i.gt(1)),
    e => e['t' + options.name].gt(1).and(outside),
    e => e.i.isIn([1, 2].filter(e => e !== 2)),
    e => {
      const [big, small] = [e.i.gt(1), e.i.lt(1)]
      let chosen = options.isOn ? big : small
      chosen = chosen ? chosen.and(e.yes) : e.yes
      return chosen
    },
  ])('%s is allowed', callback => {
    expect(() => rows().where(callback)).not.toThrow()
  })

  test('a missing field names the others', async () => {
    const frame = rows().select(e => ({ id: e.pair.field('ID') }))
    await expect(frame.collect()).rejects.toThrow(`no field "ID", only id, it's`)
  })

  test('an expression prints as its calls', () => {
    expect(inspect(f.lit('a').upper().eq('A'))).toBe("Expr(eq(upper('a'), 'A'))")
  })
})
