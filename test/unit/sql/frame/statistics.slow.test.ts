import { afterAll, describe, expect, test } from 'vitest'
import {
  array,
  concat,
  createLocal,
  greatest,
  least,
  lit,
  ntile,
  sequence,
  sql,
  struct,
  udf,
  when,
} from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const DISTRIBUTED = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 3 }
const query = (text, options = {}) => mesh.sql(text, options).toDF()
const column = async (frame, pick) => (await frame.select(e => ({ v: pick(e) })).collect()).map(({ v }) => v)
const rowsOf = async frame => (await frame.collect()).map(Object.values)
const close = (value, digits = 9) => expect.closeTo(value, digits)

const points = query(`from (values ('a', 's', 1, 2), ('a', 'm', 2, 1), ('a', 's', 3, 7), ('b', 's', 4, null),
  ('b', 'l', 10, 9), ('b', null, null, 4)) v(g, k, x, y)`)
const none = points.limit(0)

describe('moments', () => {
  const momentsOf = e => ({ variance: e.x.variance(), skewness: e.x.skewness(), kurtosis: e.x.kurtosis() })

  test.each([
    ['1, 2, 3, 4, 10, null', [12.5, close(1.138419958), close(-0.212)]],
    ['1.5, 2.5', [0.5, 0, -2]],
    ['7', [null, null, null]],
    ['null::int', [null, null, null]],
    ['0.1::double, 0.1, 0.1, 0.1', [0, null, null]],
    [`1, 2, 4, 'nan'::double`, [NaN, NaN, NaN]],
    [`1, 2, 4, '-inf'::double`, [NaN, NaN, NaN]],
  ])('of %s', async (values, expected) => {
    expect(await rowsOf(query(`select unnest([${values}]) as x`).agg(momentsOf))).toEqual([expected])
  })

  test.each([{}, DISTRIBUTED])('are right or refused at extreme scales, with the tuning %o', async tuning => {
    const rows = mesh.parallelize([1, 2, 3, 4, 10], 2).map(n => ({ n }))
    await rows.saveAsParquet('/scaled', { mode: 'ignore' })
    const scaled = (factor, name) =>
      rowsOf(mesh.read.parquet('/scaled', { tuning }).agg(e => ({ v: e.n.mul(factor)[name]() })))
    for (const [name, expected] of Object.entries({ skewness: 1.138419958, kurtosis: -0.212 })) {
      for (const factor of [1e-60, 1e59]) expect(await scaled(factor, name)).toEqual([[close(expected)]])
      for (const factor of [1e-200, 1e-90, 1e110])
        await expect(scaled(factor, name)).rejects.toThrow(/multiply them by a constant|out of range/)
    }
  })

  test('are merged from one pass over partitions of any size, also far from zero', async () => {
    const parts = [[1], [2, 2], [0, 3, 90], [5, 5, 5, 5], [1, 4, 9, 16, 25, null]]
    const rows = mesh.parallelize(parts, parts.length).flatMap(part => part.map(n => ({ n })))
    await rows.saveAsParquet('/moments', { columns: { n: 'INTEGER' } })
    const spread = mesh.read.parquet('/moments', { tuning: { ...DISTRIBUTED, parts: parts.length } })
    const far = spread.select(e => ({ x: e.n.add(1e9).cast('DOUBLE') })).agg(momentsOf)
    const [near] = await rowsOf(query(`select n as x from '/moments'`).agg(momentsOf))
    expect(await rowsOf(far)).toEqual([near.map(value => close(value, 5))])
    const steps = await far.rdd.steps({ analyze: true })
    expect(steps.map(({ parts }) => parts > 1)).toEqual([true, false])
    expect(steps[0].rows).toBeLessThanOrEqual(parts.length)

    const text = `select n % 3 as g, skewness(n), kurtosis(n), kurtosis_pop(n) from '/moments' group by all order by g`
    const whole = await rowsOf(mesh.sql(text))
    expect(await rowsOf(mesh.sql(text, { tuning: DISTRIBUTED }))).toEqual(
      whole.map(row => row.map(value => (value === null ? null : close(value)))),
    )
  })
})

test('corr and cov skip the rows with a NULL, and have a value for any input', async () => {
  const both = async frame => [await frame.corr('x', 'y'), await frame.cov('x', 'y')]
  const aggregated = frame => rowsOf(frame.agg(e => ({ r: e.x.corr(e.y), c: e.x.covarSamp(e.y) })))
  const constant = query('select 1.10 as x, unnest([1, 2]) as y')
  expect(await both(points)).toEqual([close(0.824485619), close(13)])
  expect(await aggregated(points)).toEqual([await both(points)])
  expect(await both(none)).toEqual([NaN, 0])
  expect(await both(constant)).toEqual([NaN, 0])
  expect(await aggregated(constant)).toEqual([[null, 0]])
  await expect(points.corr('x', 'g')).rejects.toThrow('corr() needs numbers, which column "g"')
  await expect(points.corr('x', 'y', 'spearman')).rejects.toThrow('corr(): the options are')
})

test.each([3.3, -3.3])('corr of a line with the slope %d stays within -1 and 1', async slope => {
  const line = query(
    'select range % 200 as g, (range * 0.1 + 0.7)::double as x from range(1400)',
  ).withColumns(e => ({ y: e.x.mul(slope) }))
  const found = await line
    .groupBy('g')
    .agg(e => ({ r: e.x.corr(e.y), plain: sql('DOUBLE')`corr(${e.x}, ${e.y})` }))
    .collect()
  expect(Math.max(...found.map(({ r }) => Math.abs(r)))).toBe(1)
  const { g } = found.find(({ plain }) => Math.abs(plain) > 1)
  expect(await line.where(e => e.g.eq(g)).corr('x', 'y')).toBe(Math.sign(slope))
})

test('summary has values of each column as its quantiles', async () => {
  expect(await rowsOf(points.select('x', 'g').summary())).toEqual([
    ['count', '5', '6'],
    ['mean', '4', null],
    ['stddev', String(Math.sqrt(12.5)), null],
    ['min', '1', 'a'],
    ['25%', '2', null],
    ['50%', '3', null],
    ['75%', '4', null],
    ['max', '10', 'b'],
  ])
  const mixed = query(
    `select 1.50 as "a.b", date '2026-03-01' as day, [1] as list, '7' as text, null as nothing`,
  )
  expect(await rowsOf(mixed.summary('99.9%', 'count_distinct'))).toEqual([
    ['99.9%', '1.50', '2026-03-01', null, '7', null],
    ['count_distinct', '1', '1', '1', '1', '0'],
  ])
  const times = query(`select timestamp '2026-03-01 06:00' as wall, wall::timestamp_ns as fine`)
  expect(await rowsOf(times.summary('50%'))).toEqual([['50%', '2026-03-01 06:00:00', '2026-03-01 06:00:00']])
  expect(await rowsOf(none.select('x').summary('count', '50%'))).toEqual([
    ['count', '0'],
    ['50%', null],
  ])
  expect(() => points.summary('x')).toThrow(`statistics such as '90%'`)
})

test('approxQuantile skips NULL and NaN, also if its selection is distributed', async () => {
  expect(await points.approxQuantile(['x', 'y'], [0, 0.5, 1], 0.1)).toEqual([
    [1, 3, 10],
    [1, 4, 9],
  ])
  expect(await none.approxQuantile('x', [0.5])).toEqual([])
  await mesh
    .range(1, 1001, 1, 4)
    .map(n => ({ x: n > 900 ? NaN : n + 0.5 }))
    .saveAsParquet('/quantiles')
  const spread = mesh.read.parquet('/quantiles', { tuning: DISTRIBUTED })
  expect(await spread.approxQuantile('x', [1 / 300, 0.5, 1])).toEqual([3.5, 450.5, 900.5])
  const selections = (await spread.summary().rdd.steps()).filter(({ what }) => what === 'an inner result')
  expect(selections).toHaveLength(1)
  expect(await rowsOf(spread.summary('50%'))).toEqual([['50%', '500.5']])
  await expect(points.approxQuantile('x', [50])).rejects.toThrow('fractions from 0 to 1')
})

test('approxQuantile refuses a value that a number would round', async () => {
  const ids = query(`select unnest([1, 9007199254740991, 9007199254740993]) as id, id::decimal(38, 0) as long,
    2.50 as price, null as nothing`)
  expect(await ids.approxQuantile(['id', 'long', 'price', 'nothing'], [0])).toEqual([[1], [1], [2.5], []])
  expect(await ids.approxQuantile('id', [0.5])).toEqual([Number.MAX_SAFE_INTEGER])
  await expect(ids.approxQuantile('id', [1])).rejects.toThrow('9007199254740993 in column "id"')
  await expect(ids.approxQuantile('long', [1])).rejects.toThrow('9007199254740993')
  expect(await ids.agg(e => ({ v: e.id.approxPercentile(1) })).first()).toEqual({ v: 9007199254740993n })
})

describe('crosstab', () => {
  test(`keeps NULL and the text 'null' apart`, async () => {
    const texts = query(`select unnest([null, 'null', 'null', 'z']) as a, a as b`)
    expect(await (await texts.crosstab('a', 'b')).orderBy('a_b').collect()).toEqual([
      { a_b: null, null: 0, null_1: 1, z: 0 },
      { a_b: 'null', null: 2, null_1: 0, z: 0 },
      { a_b: 'z', null: 0, null_1: 0, z: 1 },
    ])
  })

  test('counts each pair', async () => {
    expect(await (await points.crosstab('g', 'k')).orderBy('g_k').collect()).toEqual([
      { g_k: 'a', l: 0, m: 1, null: 0, s: 2 },
      { g_k: 'b', l: 1, m: 0, null: 1, s: 1 },
    ])
    expect(await (await none.crosstab('g', 'g')).columns()).toEqual([{ name: 'g_g', type: 'VARCHAR' }])
  })

  test('gives each value a column, even one that cannot name it', async () => {
    const values = ['', 'A', 'a', 'a', 'a_1', '__proto__', 'row_n', `"'); --`]
    const odd = query('select null as "row", unnest($values) as n', { values: { values } })
    expect(await (await odd.crosstab('row', 'n')).collect()).toEqual([
      { row_n: null, _1: 1, [`"'); --`]: 1, A: 1, __proto___1: 1, a_2: 2, a_1: 1, row_n_1: 1 },
    ])
  })

  test('counts the rows whose values it has found, and refuses too many', async () => {
    const drawn = query('from range(20)').select(e => ({ a: e.range, b: sql('VARCHAR')`uuid()` }))
    const counts = (await rowsOf(await drawn.crosstab('a', 'b'))).flatMap(row => row.slice(1))
    expect(counts.filter(n => n === 1)).toHaveLength(20)
    await expect(query('from range(1001) t(n)').crosstab('n', 'n')).rejects.toThrow('at most 1000 columns')
  })
})

describe('randomSplit', () => {
  const ids = query('from range(3000) r(id)')
  const idsOf = async parts => (await Array.fromAsync(parts, part => column(part, e => e.id))).flat()
  const isStored = async part => (await part.explain()).includes('stored')
  const expectEachOnce = (all, count = 3000) =>
    expect([all.length, new Set(all).size]).toEqual([count, count])

  test('draws as sample does, by the weights, and equal rows one by one', async () => {
    const [training, nothing, rest] = ids.randomSplit([4, 0, 1], 7)
    expectEachOnce(await idsOf([training, nothing, rest]))
    expect(new Set(await idsOf([training]))).toEqual(new Set(await idsOf([ids.sample(0.8, 7)])))
    expect(await isStored(training)).toBe(false)
    const [some, others] = query('select 1 as one from range(3000)').randomSplit([1, 1])
    expect(await some.count()).toEqual(close(1500, -2.7))
    expect((await some.count()) + (await others.count())).toBe(3000)
  })

  test.each(['[]::int[], null', '0::hugeint, -1'])(
    'tells %s apart, which have one hash, in any order',
    async values => {
      const partOf = order =>
        query(`select if(range % 2 = 0, ${values}) as tags from range(200) order by range ${order}`)
          .randomSplit([1, 1], 7)[0]
          .groupBy('tags')
          .count()
          .orderBy('tags')
          .collect()
      expect(await partOf('desc')).toEqual(await partOf('asc'))
    },
  )

  let calls = 0
  const changing = udf('DOUBLE', () => calls)
  test.each([
    ['random()', all => all.withColumns(() => ({ r: sql('DOUBLE')`random()` }))],
    ['the clock', all => all.withColumns(() => ({ at: sql('VARCHAR')`now()` }))],
    ['a udf', all => all.withColumns(e => ({ n: changing(e.id) }))],
    ['a limit', all => all.limit(3000)],
    ['a query with a udf', () => query(`select id, changing(id) from '/ids'`, { functions: { changing } })],
    ['a random query', () => query(`select id, random() from '/ids'`)],
  ])('stores an input with %s once', async (_, inputOf) => {
    await ids.saveAsParquet('/ids', { mode: 'ignore' })
    const [first, rest] = inputOf(ids).randomSplit([1, 2], 7)
    const found = await idsOf([first])
    calls++
    expectEachOnce([...found, ...(await idsOf(rest.randomSplit([1, 1], 7)))])
    expect(await isStored(first)).toBe(true)
  })

  test.each([
    ['DataFrame', () => ids.withColumns(() => ({ r: sql('DOUBLE')`random()` }))],
    ['query', () => mesh.sql('select range as id, random() from range(3000)')],
  ])('keeps the rows of a cached %s after unpersist()', async (kind, make) => {
    const cached = make().cache()
    await cached.count()
    const [first, rest] = (kind === 'query' ? cached.toDF() : cached).randomSplit([1, 1], 7)
    const found = await idsOf([first])
    cached.unpersist()
    expectEachOnce([...found, ...(await idsOf([rest]))])
  })

  test.each([[[]], [[0, 0]], [[1, -1]], [[1, NaN]], [[1, Infinity]], [0.8]])(
    'refuses the weights %j',
    weights => {
      expect(() => ids.randomSplit(weights)).toThrow('a list of weights')
    },
  )
})

test('sampleBy finds the values of any type, and draws as sample does', async () => {
  const rows =
    query(`select range as id, range % 3 as n, range % 3 = 0 as flag, (range % 3 / 2)::decimal(3, 2) as half,
    nullif('abc'[1 + range % 3], 'c') as kind from range(900)`)
  const size = (name, fractions) => rows.sampleBy(name, fractions, 7).count()
  expect(await size('n', { 0: 1, 1: 0 })).toBe(300)
  expect(await size('flag', { false: 1 })).toBe(600)
  expect(await size('half', { 0.5: 1, 1: 1 })).toBe(600)
  expect(await size('kind', new Map([[null, 1]]))).toBe(300)
  expect(await size('kind', {})).toBe(0)
  const ofA = frame => rowsOf(frame.where(e => e.kind.eq('a')).orderBy('id'))
  expect(await ofA(rows.sampleBy('kind', { a: 0.3, b: 1 }, 7))).toEqual(await ofA(rows.sample(0.3, 7)))
  await expect(size('n', { null: 1 })).rejects.toThrow('pass a Map with the key null')
  expect(() => rows.sampleBy('n', { 0: 2 })).toThrow('a fraction from 0 to 1')
})

test.each([
  ['true', { True: 1 }, 5],
  ['0.1::float', { 0.1: 1 }, 5],
  ['0.1::float', new Map([[Math.fround(0.1), 1]]), 5],
  [`date '2020-01-02'`, { '2020-01-02': 1 }, 5],
  [`timestamptz '2020-01-02 03:00Z'`, { '2020-01-02T03:00:00.000Z': 1 }, 5],
  ['true', { ture: 1 }, `'ture'`],
  ['true', new Map([[2, 1]]), 'has no numbers'],
  [`date '2020-01-02'`, { Monday: 1 }, 'Monday'],
  [`date '2020-01-02'`, new Map([[new Date('2020-01-02T03:00Z'), 1]]), 'has days'],
  [`timestamp '2020-01-02'`, { null: 1 }, 'null'],
  ['uuid()', { first: 1 }, 'first'],
  ['1', { 0.5: 1 }, 'has whole numbers'],
  ['1', new Map([[true, 1]]), 'has numbers'],
  [`'a'`, new Map([[true, 1]]), 'has texts'],
])('sampleBy of %s matches or refuses %o', async (value, fractions, expected) => {
  const size = query(`select ${value} as x from range(5)`).sampleBy('x', fractions, 7).count()
  if (typeof expected === 'number') expect(await size).toBe(expected)
  else await expect(size).rejects.toThrow(expected)
})

describe('a Date beside wall-clock times', () => {
  const timeZone = 'America/New_York'
  const noon = new Date('2020-01-01T12:00Z')
  const plainNoon = Temporal.PlainDateTime.from('2020-01-01T12:00')
  const withNull = (value, options) => query(`select unnest([${value}, null]) as x`, options).orderBy('x')
  const local = withNull(`timestamp '2020-01-01 12:00'`, { timeZone })

  test('fills a column in UTC, which keeps its type', async () => {
    const filled = withNull(`timestamp '2020-01-01 12:00'`, {}).fillNulls({ x: noon })
    expect(await filled.columns()).toEqual([{ name: 'x', type: 'TIMESTAMP' }])
    expect(await rowsOf(filled)).toEqual([[noon], [noon]])
  })

  test('is refused by fillNulls elsewhere, like any instant that would shift the other rows', async () => {
    for (const x of [noon, noon.toTemporalInstant()])
      await expect(local.fillNulls({ x }).collect()).rejects.toThrow('pass a Temporal.PlainDateTime,')
    expect(await rowsOf(local.fillNulls({ x: plainNoon }))).toEqual([[noon], [noon]])
    const instants = local.select(e => ({ x: e.x.cast('TIMESTAMPTZ') }))
    expect(await rowsOf(instants.fillNulls({ x: noon }))).toEqual([[noon], [new Date('2020-01-01T17:00Z')]])

    const days = withNull(`date '2020-01-01'`, { timeZone })
    const day = new Date('2020-01-01')
    await expect(days.fillNulls({ x: noon }).collect()).rejects.toThrow('pass a Temporal.PlainDate,')
    for (const x of [day, plainNoon.toPlainDate()])
      expect(await rowsOf(days.fillNulls({ x }))).toEqual([[day], [day]])
  })

  test.each([
    ['coalesce', (x, time) => x.coalesce(time)],
    ['coalesce', (x, time) => x.max().over().truncate('hour').coalesce(time)],
    ['coalesce', (x, time) => x.format('%Y %j %H').parseTimestamp('%Y %j %H').coalesce(time)],
    ['when', (x, time) => when(x.isNull(), time).otherwise(x)],
    ['greatest', (x, time) => greatest(x, time)],
    ['least', (x, time) => least(time, x)],
    ['lead', (x, time) => x.lead(1, time).over({ orderBy: x })],
    ['array', (x, time) => array(time, x).at(0)],
    ['concat', (x, time) => concat([time], array(x)).at(0)],
    ['union', (x, time) => array(x).union([time]).at(-1)],
  ])('is refused by %s outside UTC', async (name, call) => {
    await expect(column(local, e => call(e.x, noon))).rejects.toThrow(`${name}() cannot combine wall-clock`)
    expect(await column(local, e => call(e.x, plainNoon))).toEqual([noon, noon])
  })

  test('is an instant in comparisons, as in SQL', async () => {
    const matches = time => column(local, e => array(e.x.eq(time), e.x.isIn([time]), e.x.le(time)))
    expect((await matches(noon))[1]).toEqual([false, false, false])
    for (const time of [new Date('2020-01-01T17:00Z'), plainNoon])
      expect((await matches(time))[1]).toEqual([true, true, true])
  })

  test.each(['timestamp', 'timestamp_ns', 'timestamptz', 'date'])(
    'finds the %s that it was read from, as a key of sampleBy',
    async type => {
      const times = withNull(`'2020-01-01 12:00:00.123456789'::${type}`, { timeZone })
      const [, x] = await column(times, e => e.x)
      expect(await times.sampleBy('x', new Map([[x, 1]]), 7).count()).toBe(1)
    },
  )

  test('keeps its microseconds as a constant', async () => {
    const times = withNull(`timestamp '2020-01-01 12:00:00.123456'`, {})
    const [, x] = await column(times, e => e.x)
    expect(await column(times.fillNulls({ x }), e => e.x.format('%f'))).toEqual(['123456', '123456'])
    expect(await column(times, e => e.x.eq(x))).toEqual([null, true])
  })
})

test('groups have a count, and dropNulls tests all columns without names', async () => {
  expect(await points.groupBy('g').count().orderBy('g').collect()).toEqual([
    { g: 'a', count: 3 },
    { g: 'b', count: 3 },
  ])
  expect(await points.groupBy().pivot('k', ['s', 'x']).count().first()).toEqual({ s: 3, x: 0 })
  expect(await points.dropNulls().count()).toBe(4)
})

test('a collected struct keeps its NULLs, for a udf', async () => {
  const gaps = udf('INTEGER', rows => rows.findIndex(({ x, y }) => x === 4 && y === null))
  const found = points.orderBy('x').agg(e => ({ at: gaps(struct({ x: e.x, y: e.y }).collectList()) }))
  expect(await found.first()).toEqual({ at: 4 })
})

test('logarithms are NULL where they have no value, and ntile numbers from 1', async () => {
  const numbers = query('select unnest([-1, 0, 1e-20, 1]) as x').orderBy('x')
  expect(await column(numbers, e => e.x.log())).toEqual([null, null, Math.log(1e-20), 0])
  expect(await column(numbers, e => e.x.log1p())).toEqual([null, 0, 1e-20, Math.LN2])
  expect(await column(numbers, e => ntile(3).over({ orderBy: e.x }))).toEqual([1, 1, 2, 3])
  expect(() => ntile(0)).toThrow('a whole number from 1 on')
})

test('unixTimestamp takes dates and wall-clock times to be in the zone of the query', async () => {
  const text = `select date '1970-01-02' as d, timestamp '1970-01-01 00:59:58.5' as w, timestamptz '1970-01-01 00:01:00Z' as i`
  const seconds = query(text, { timeZone: 'Europe/Oslo' }).mapColumns(['d', 'w', 'i'], time =>
    time.unixTimestamp(),
  )
  expect(await seconds.first()).toEqual({ d: 82_800, w: -1, i: 60 })
})

test('unixTimestamp is exact in far years', async () => {
  const ends = query(
    `select unnest(['9999-12-31 23:59:59.999999', '0001-01-01 00:00:00.000001', 'infinity'])::timestamp as t`,
  )
  expect(await column(ends.orderBy('t'), e => e.t.unixTimestamp())).toEqual([
    -62_135_596_799,
    253_402_300_799,
    null,
  ])
})

test.each(['2024-11-03T01:30', '2024-03-10T02:30'])(
  'unixTimestamp of %s, as clocks change, agrees with a cast',
  async time => {
    const timeZone = 'America/New_York'
    const { epochMilliseconds } = Temporal.PlainDateTime.from(time).toZonedDateTime(timeZone, {
      disambiguation: 'later',
    })
    const row = query(`select '${time}'::timestamp as t, t::timestamptz as instant`, { timeZone })
    const instant = new Date(epochMilliseconds)
    expect(
      await rowsOf(
        row.select(e => ({ s: e.t.unixTimestamp(), cast: e.t.cast('TIMESTAMPTZ'), sql: e.instant })),
      ),
    ).toEqual([[epochMilliseconds / 1000, instant, instant]])
  },
)

test('sequence counts numbers, bigints and days, and fails for a step that leads away', async () => {
  const ends = query(`select 3 as n, 3::bigint as big, date '2024-02-28' as day, null::int as unknown`)
  const first = async pick => (await column(ends, pick))[0]
  expect(await first(e => sequence(e.n, 1))).toEqual([3, 2, 1])
  expect(await first(e => sequence(0n, e.big, 2))).toEqual([0n, 2n])
  expect(await first(e => sequence(e.n, e.n, 0))).toEqual([3])
  expect(await first(e => sequence(1, e.unknown))).toBeNull()
  expect(await first(e => sequence(e.day, e.day.addDays(3), 2))).toEqual([
    new Date('2024-02-28'),
    new Date('2024-03-01'),
  ])
  await expect(first(e => sequence(1, e.n, -1))).rejects.toThrow('does not lead from its start')
  await expect(first(e => sequence(1, e.day))).rejects.toThrow('two whole numbers or two dates')
  const date = new Date('2024-01-01')
  await expect(first(() => sequence(date, date))).rejects.toThrow('a Date is a time: pass Temporal.PlainDate')
  expect(await first(() => sequence(Temporal.PlainDate.from('2024-01-01'), lit(date).cast('DATE')))).toEqual([
    date,
  ])
})

test.each([
  ['addDays', (e, n) => e.day.addDays(n)],
  ['addMonths', (e, n) => e.day.addMonths(n)],
  ['substring', (e, n) => e.text.substring(n)],
  ['substring', (e, n) => e.text.substring(1, n)],
  ['at', (e, n) => e.list.at(n)],
  ['sequence', (_, n) => sequence(0, 3, n)],
])('%s refuses a fraction instead of rounding it', async (name, call) => {
  const row = query(`select date '2026-03-01' as day, 'tea' as text, [1, 2] as list, 0.5 as half, 1e0 as one`)
  const refusal = new RegExp(`${name}\\(\\) takes,? a whole number`)
  await expect(column(row, e => call(e, 0.5))).rejects.toThrow(refusal)
  await expect(column(row, e => call(e, e.half))).rejects.toThrow(refusal)
  expect(await column(row, e => call(e, e.one))).toEqual(await column(row, e => call(e, 1)))
})

test('a template names the remedy for an operand in place of a literal', async () => {
  const row = query(`select timestamp '2026-03-01 06:00' as t, 5 as n`)
  const time = sql('TIMESTAMP')
  expect(() => row.select(e => ({ v: time`${e.t} + INTERVAL ${15} minute` }))).toThrow('to_minutes(${15})')
  expect(() => time`date ${'2026-03-01'}`).toThrow('${value}::date')
  const later = [new Date('2026-03-01T06:15Z')]
  expect(await column(row, e => time`${e.t} + to_minutes(${15})`)).toEqual(later)
  expect(await column(row, e => time`${e.t} + interval ${e.n.mul(3)} minute`)).toEqual(later)
  expect(await column(row, () => time`${'2026-03-01'}::date`)).toEqual([new Date('2026-03-01')])
})

test('toDF names the remedy for arrays', async () => {
  const tuples = mesh.parallelize([[1, 2.5]], 1)
  const advice = 'map(([user, rating]) => ({ user, rating })).toDF()'
  expect(() => tuples.toDF(['user', 'rating'])).toThrow(advice)
  expect(() => tuples.toDF('user', 'rating')).toThrow(advice)
  await expect(tuples.toDF().collect()).rejects.toThrow('map(([id, name]) => ({ id, name }))')
  expect(
    await tuples
      .map(([user, rating]) => ({ user, rating }))
      .toDF()
      .collect(),
  ).toEqual([{ user: 1, rating: 2.5 }])
})
