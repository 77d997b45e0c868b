import { createHash } from 'node:crypto'
import { afterAll, describe, expect, test } from 'vitest'
import { concat, concatWs, createLocal, lit, sql } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const query = text => mesh.sql(text).toDF()
const oneRow = query('select 1 as a, 2 as b')

/** Computes all cases in one query. A case is an expression, followed by its value in each row. */
async function check(frame, cases) {
  let all
  const rows = await frame
    .select(e => {
      all = Object.entries(cases(e))
      return Object.fromEntries(all.map(([name, [expression]]) => [name, expression]))
    })
    .collect()
  const actual = Object.fromEntries(all.map(([name]) => [name, rows.map(row => row[name])]))
  expect(actual).toEqual(Object.fromEntries(all.map(([name, [, ...values]]) => [name, values])))
}

test('a substring that starts before its text is shorter, with or without non-ASCII characters', () =>
  check(query(`from (values ('abcd', 'añcd', -5), ('', '', -1), ('ab', 'ñb', null)) t(s, u, i)`), e => ({
    ascii: [e.s.substring(e.i, 3), 'ab', '', null],
    constant: [lit('abcd').substring(-9, 2), '', '', ''],
    unicode: [e.u.substring(-5, 4), 'añc', '', 'ñ'],
    bigint: [e.s.substring(e.i.cast('BIGINT'), 2n), 'a', '', null],
    noText: [lit(null).substring(e.i, 3), null, null, null],
  })))

test('the standard deviation of NaN or an infinity is NaN', async () => {
  const frame = query(
    `from (values (1, 1::double), (2, 3), (3, 5), (4, 'inf'), (5, 'nan'), (6, null)) t(id, x)`,
  )
  await check(frame.orderBy('id'), e => ({
    moving: [e.x.stddev().over({ orderBy: e.id, rows: [0, 2] }), 2, NaN, NaN, NaN, null, null],
  }))
  expect(await frame.describe('x').collect()).toContainEqual({ summary: 'stddev', x: 'nan' })
})

test('a word such as epoch fits no format, and Z is an offset', async () => {
  const frame = query(`from unnest(['epoch', ' -Infinity', 'inf', '2024-02-29 23Z']) t(s)`)
  await check(frame, e => ({
    day: [e.s.parseDate('%Y-%m-%d %HZ', { orNull: true }), null, null, null, new Date('2024-02-29')],
    time: [
      e.s.parseTimestamp('%Y-%m-%d %H%z', { orNull: true }),
      null,
      null,
      null,
      new Date('2024-02-29T23:00Z'),
    ],
  }))
  await expect(frame.select(e => ({ day: e.s.parseDate('%Y') })).collect()).rejects.toThrow(
    /not parse.*epoch/,
  )
})

test('texts are padded, hashed, joined and searched', () => {
  const hash = name => createHash(name).update('añ 12').digest('hex')
  return check(query(`from (values ('añ 12', 7::double), (null, null)) t(s, n)`), e => ({
    start: [e.s.padStart(8, 'xy'), 'xyxañ 12', null],
    end: [e.s.padEnd(6), 'añ 12 ', null],
    longer: [e.s.padStart(2), 'añ 12', null],
    number: [e.n.padStart(3, '0'), '007', null],
    md5: [e.s.md5(), hash('md5'), null],
    sha1: [e.s.sha1(), hash('sha1'), null],
    sha256: [e.s.sha256(), hash('sha256'), null],
    joined: [concatWs('-', e.s.split(' '), null, e.n), 'añ-12-7', ''],
    noGroup: [e.s.extract(/[(]?\(?(?:\d+)/), '12', null],
    match: [e.s.replace(/\d+/g, '<$&>'), 'añ <12>', null],
    named: [e.s.replace(/(?<tens>\d)(\d)/, '$20$<tens>'), 'añ 201', null],
  }))
})

test('dates and times are parsed with a format', () =>
  check(oneRow, () => ({
    day: [lit('29.02.2024').parseDate('%d.%m.%Y').cast('VARCHAR'), '2024-02-29'],
    number: [lit(20240131).parseDate('%Y%m%d'), new Date('2024-01-31')],
    shortYear: [lit('01.02.24').parseDate('%d.%m.%Y', { orNull: true }), null],
    twoDigits: [lit('01.02.24').parseDate('%d.%m.%y'), new Date('2024-02-01')],
    firstYear: [lit('01.01.0001').parseDate('%d.%m.%Y').year(), 1],
    gmt: [lit('Jul 1 09 GMT 2024').parseTimestamp('%b %d %H %z %Y'), new Date('2024-07-01T09:00Z')],
    invalid: [lit('30.02.2024').parseDate('%d.%m.%Y', { orNull: true }), null],
    time: [lit('1/2/2024 5:07 PM').parseTimestamp('%m/%d/%Y %I:%M %p'), new Date('2024-01-02T17:07Z')],
    offset: [lit('2024-06-01 01 +02:00').parseTimestamp('%Y-%m-%d %H %z'), new Date('2024-05-31T23:00Z')],
  })))

describe('lists', () => {
  test('keep their order and their NULLs', () =>
    check(query('from (values ([3, null, 1, 3], [1, 4], 2), ([], [], 2), (null, [1], 2)) t(a, b, n)'), e => ({
      map: [e.a.map(x => x.mul(e.n)), [6, null, 2, 6], [], null],
      nested: [e.b.map(x => e.b.map(y => x.sub(y))).flatten(), [0, -3, 3, 0], [], [0]],
      filter: [e.a.filter(x => x.gt(e.n)), [3, 3], [], null],
      sort: [e.a.sort(), [null, 1, 3, 3], [], null],
      descending: [e.a.sort({ descending: true }), [3, 3, 1, null], [], null],
      distinct: [e.a.distinct(), [3, null, 1], [], null],
      concat: [concat(e.a, e.b), [3, null, 1, 3, 1, 4], [], null],
      union: [e.a.union(e.b), [3, null, 1, 4], [], null],
      intersect: [e.a.intersect([null, 3]), [3, null], [], null],
      except: [e.a.except(e.b), [3, null], [], null],
      join: [e.a.join('+'), '3+1+3', '', null],
    })))

  test('may be null or empty in all rows', () =>
    check(mesh.parallelize([{ none: null, empty: [], some: [1] }]).toDF(), e => ({
      map: [e.none.map(x => x.add(1)), null],
      filter: [e.empty.filter(x => x.gt(1)), []],
      concat: [concat(e.empty, e.some), [1]],
      union: [e.some.union(e.empty), [1]],
      except: [e.some.except(e.none), null],
      flatten: [e.empty.flatten(), []],
      join: [e.none.sort().join(','), null],
    })))

  test('of aggregates can be combined', async () => {
    const lists = oneRow.agg(e => ({
      all: e.a
        .collectList()
        .union(e.b.collectSet())
        .map(x => x.neg()),
    }))
    expect(await lists.first()).toEqual({ all: [-1, -2] })
  })
})

test('JSON text keeps its digits and offsets', () => {
  const json = lit('{"id":9007199254740993,"at":"2024-06-01T01:00:00+02:00","tags":["a",null],"m":{"x":1.5}}')
  return check(oneRow, () => ({
    value: [json.jsonValue('$.tags[0]'), 'a'],
    missing: [json.jsonValue('$.tags[1]'), null],
    broken: [lit('{').jsonValue('$.a', { orNull: true }), null],
    parsed: [
      json.parseJson(
        'STRUCT(id BIGINT, "at" TIMESTAMP, tags VARCHAR[], m MAP(VARCHAR, DOUBLE), gone INTEGER[])',
      ),
      {
        id: 9007199254740993n,
        at: new Date('2024-05-31T23:00Z'),
        tags: ['a', null],
        m: { x: 1.5 },
        gone: null,
      },
    ],
    price: [lit('19.99').parseJson('DECIMAL(38,18)'), 19.99],
    digits: [
      lit('[12345678901234567.89]')
        .extract(/[\d.]+/)
        .cast('DECIMAL(20,2)')
        .mod(10),
      7.89,
    ],
    long: [lit('[12345678901234567.89]').parseJson('DECIMAL(20,2)[]').at(0).mod(10), 7.89],
    misfits: [lit('[1.5, 2.0, "x", {}]').parseJson('INTEGER[]', { orNull: true }), [null, 2, null, null]],
  }))
})

describe('windows', () => {
  const readings = query(
    `select *, date '2024-01-01' + n as day from (values (2, 5), (9, null), (1, null), (4, 7)) t(n, v)`,
  ).orderBy('n')

  test('skip NULLs, have defaults and ranges, and inherit the order', () =>
    check(readings, e => ({
      filled: [e.v.last({ ignoreNulls: true }).over({ orderBy: e.n }), null, 5, 7, 7],
      first: [e.n.first().over(), 1, 1, 1, 1],
      last: [e.n.last().over({ partitionBy: e.n.mod(2) }), 9, 4, 4, 9],
      list: [e.n.collectList().over().join(''), '1249', '1249', '1249', '1249'],
      lag: [e.v.lag(1, 0.5).over({ orderBy: e.n }), 0.5, null, 5, 7],
      lead: [e.v.lead(2, e.n).over({ orderBy: e.n }), 7, null, 4, 9],
      range: [e.n.sum().over({ orderBy: e.n, range: [-2, 0] }), 1, 3, 6, 9],
      days: [e.n.sum().over({ orderBy: e.day, range: [-2, 0] }), 1, 3, 6, 9],
      week: [e.n.sum().over({ orderBy: e.day, range: [-1, 0], unit: 'week' }), 1, 3, 7, 15],
      tile: [sql('INTEGER')`ntile(2)`.over({ orderBy: sql('INTEGER')`abs(n)`.desc() }), 2, 2, 1, 1],
    })))

  test('a group skips NULLs too', async () => {
    const ends = readings.agg(e => ({
      a: e.v.first({ ignoreNulls: true }),
      z: e.v.last({ ignoreNulls: true }),
    }))
    expect(await ends.first()).toEqual({ a: 5, z: 7 })
  })

  test('a template filters and sorts', async () => {
    const half = readings.where(e => sql('INTEGER')`ntile(2)`.over({ orderBy: e.n }).eq(1))
    const sorted = half.orderBy(e => sql('DOUBLE')`ln(${e.n})`.desc()).select('n')
    expect(await sorted.collect()).toEqual([{ n: 2 }, { n: 1 }])
  })
})

test("a template's comments and quotes do not affect other columns", () =>
  check(oneRow, e => ({
    x: [sql('DOUBLE')`${e.a} -- today's price, not ${99}`, 1],
    y: [e.b.add(3), 5],
    z: [sql('VARCHAR')`'$p7 __udf1('`, '$p7 __udf1('],
    advised: [sql('BOOLEAN')`'teapot' ilike '%' || ${'tea'} || '%'`, true],
  })))

test.each([
  [() => sql('BOOLEAN')`'teapot' ilike '%${'tea'}%'`, 'inside quotes: remove the quotes'],
  [() => sql('INTEGER')`"${'a'}"`, 'write ${e[name]}'],
  [() => sql('VARCHAR')`'open`, 'without its end'],
  [() => sql('INTEGER')`$p1`, 'cannot have the parameter'],
  [() => lit('a').extract(/(a)/, 2), 'group 2'],
  [() => lit('a').replace(/a/, '$1'), 'group 1'],
  [() => lit('a').replace(/a/, '$<name>'), 'cannot insert'],
  [() => lit('30.02.2024').parseDate('%d.%m.%Y'), /30|2024/],
  [() => lit('2024').parseDate('yyyy'), "a format like '%Y-%m-%d'"],
  [() => lit('01.02.24').parseDate('%d.%m.%Y'), '%y reads two'],
  [() => lit('12 BST').parseTimestamp('%H %Z'), 'cannot take %Z'],
  [() => lit('{').jsonValue('$.a'), '{ orNull: true }'],
  [() => lit('1.5').parseJson('INTEGER'), '1.5 is no integer'],
  [() => lit('{}').parseJson('INTEGER[]'), 'Expected ARRAY'],
  [() => lit('[]').jsonValue('$[*]'), 'the path of one value'],
  [() => lit([1]).map(() => 2), 'to a column expression'],
  [e => e.a.first(true), '{ ignoreNulls: true }'],
  [e => e.a.sum().over({ orderBy: [e.a, e.b], range: [-1, 0] }), 'exactly one orderBy'],
])('%s is refused', async (make, message) => {
  await expect(Promise.try(() => oneRow.select(e => ({ x: make(e) })).collect())).rejects.toThrow(message)
})
