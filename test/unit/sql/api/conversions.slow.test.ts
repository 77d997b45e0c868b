import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { array, createLocal, greatest, lit, sql, when } from '../../../../src/index.ts'

/** Pairs of types under each way of converting. A value stays the same, or the outcome is the one that the manual gives. */

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
afterAll(() => mesh[Symbol.asyncDispose]())
beforeEach(() => void warnings.splice(0))

let tables = 0
const newTable = () => `t${++tables}`
const frameOf = (items: string) => mesh.sql(`select ${items}`).toDF()
const valuesOf = async rows => (await rows.collect()).map(row => Object.values(row)[0])
const textsOf = frame => valuesOf(frame.select(e => ({ v: sql('VARCHAR')`${e.v}::varchar` })))
const stored = (table: string) => valuesOf(mesh.sql(`select v::varchar from ${table} order by 1`))

const REFUSED = 'refused'
const warned = (text: string) => `${text}, with a warning`

async function outcomeOf(convert: Promise<unknown[]>): Promise<string> {
  try {
    const text = (await convert).join()
    return warnings.splice(0).length > 0 ? warned(text) : text
  } catch (error) {
    if (error.code !== 'SQL_FAILED') throw error
    return REFUSED
  }
}

describe('a value that is given a type', () => {
  const WAYS = {
    async append(value: string, type: string) {
      const t = newTable()
      await mesh.execute(`create table ${t} (v ${type}); insert into ${t} select ${value}`)
      return await stored(t)
    },
    async alter(value: string, type: string) {
      const t = newTable()
      await mesh.execute(`create table ${t} as select ${value} v; alter table ${t} alter v type ${type}`)
      return await stored(t)
    },
    cast: (value: string, type: string) =>
      textsOf(frameOf(`${value} v`).select(e => ({ v: e.v.cast(type) }))),
    sql: (value: string, type: string) =>
      valuesOf(mesh.sql(`select v::${type}::varchar from (select ${value} v)`)),
  }
  const STRICT = { append: REFUSED, alter: REFUSED }
  const NEVER = { ...STRICT, cast: REFUSED }
  const OFFSET = `'2026-06-01T00:00:00+02:00'`

  // A value, a type, the result, and the ways that have another outcome.
  test.each([
    [`'2026-01-22'`, 'DATE', '2026-01-22', {}],
    [`'0022-01-26'`, 'DATE', '0022-01-26', {}],
    [`'22/01/26'`, 'DATE', REFUSED, {}],
    [`' 2-1-26 10:00:00'`, 'TIMESTAMP', REFUSED, {}],
    [`'22-01-26'`, 'TIMESTAMPTZ', REFUSED, {}],
    [`[{d: '22/01/26'}]`, 'STRUCT(D DATE)[]', `[{'D': 0022-01-26}]`, NEVER],
    [`'["22/01/26"]'`, 'DATE[]', '[0022-01-26]', NEVER],
    [`map {'22/01/26': 1}`, 'MAP(DATE, INTEGER)', '{0022-01-26=1}', NEVER],
    [`'2026-01-22 10:00:00'`, 'DATE', '2026-01-22', STRICT],
    [`timestamp '2026-01-22 10:00:00'`, 'DATE', '2026-01-22', STRICT],
    [`'2026-01-22 10:00:00.0000001'`, 'TIMESTAMP', '2026-01-22 10:00:00', STRICT],
    [OFFSET, 'TIMESTAMPTZ', '2026-05-31 22:00:00+00', {}],
    [OFFSET, 'TIMESTAMP', '2026-06-01 00:00:00', { ...STRICT, cast: '2026-05-31 22:00:00' }],
    [`[${OFFSET}]`, 'TIMESTAMP[]', `['2026-06-01 00:00:00']`, { ...STRICT, cast: `['2026-05-31 22:00:00']` }],
    [`'+12'`, 'INTEGER', '12', {}],
    [`'1.5e3'`, 'DOUBLE', '1500.0', {}],
    [`'007'`, 'INTEGER', '7', STRICT],
    [`'+15550101'`, 'BIGINT', '15550101', STRICT],
    [`'12E3'`, 'DOUBLE', '12000.0', STRICT],
    [`'2026_01'`, 'INTEGER', '202601', STRICT],
    [`'1.5'`, 'INTEGER', '2', STRICT],
    [`1.234`, 'DECIMAL(9,2)', '1.23', STRICT],
    [`16777217`, 'FLOAT', '16777216.0', STRICT],
    [`1234567.89`, 'FLOAT', '1234567.9', { alter: REFUSED }],
    [`'[0.123456789012345678]'`, 'DECIMAL(38,18)[]', '[0.123456789012345678]', {}],
    [String.raw`'["a\nb", 1.10]'`, 'VARCHAR[]', '[a\nb, 1.10]', { alter: '[a\nb, 1.1]', sql: '[anb, 1.10]' }],
    [`'{"n" : 0.123456789012345678}'`, 'STRUCT(n DECIMAL(38,18))', `{'n': 0.123456789012345678}`, {}],
    [`'[a, 1.10]'`, 'VARCHAR[]', '[a, 1.10]', STRICT],
    [`'[2026-01-22]'`, 'DATE[]', '[2026-01-22]', { alter: REFUSED }],
    [`'{"tea":2}'`, 'MAP(VARCHAR, INTEGER)', '{tea=2}', { sql: REFUSED }],
  ])('%s as %s', async (value, type, result, others) => {
    for (const [way, convert] of Object.entries(WAYS))
      expect.soft(await outcomeOf(convert(value, type)), way).toBe(others[way] ?? result)
  })

  test('no write stores a short year, and the remedies read it', async () => {
    const t = newTable()
    await mesh.execute(`create table ${t} as select '2026-01-01'::date v`)
    const rows = mesh.parallelize([{ v: '22/01/26' }], 1)
    const remedy = /22\/01\/26.*strptime\(text, '%d\/%m\/%y'\)/
    await expect(rows.saveAsTable(t, { mode: 'append' })).rejects.toThrow(remedy)
    for (const statement of [
      `insert into ${t} values ('22/01/26'), (date '2026-01-01')`,
      `update ${t} set v = '22/01/26'`,
      `merge into ${t} t using (select '22/01/26' v) s on true when matched then update set v = s.v`,
    ])
      await expect(mesh.execute(statement), statement).rejects.toThrow(remedy)
    await mesh.execute(`update ${t} set v = strptime('22/01/26', '%d/%m/%y')`)
    expect(await stored(t)).toEqual(['2026-01-22'])

    const converted = convert => textsOf(rows.toDF().select(e => ({ v: convert(e.v) })))
    await expect(converted(v => v.cast('DATE'))).rejects.toThrow(`parseDate('%d/%m/%y')`)
    await expect(converted(() => lit('["22/01/26"]').parseJson('DATE[]'))).rejects.toThrow('four digits')
    expect(await converted(v => v.tryCast('DATE').coalesce(v.parseDate('%d/%m/%y')))).toEqual(['2026-01-22'])
  })

  test('texts in JSON keep every character in a nested column', async () => {
    const texts = ['a\nb', '\t', '\\n', '"1.10"', "it's", 'NULL', '', ' [x, {y: ', '\u0001😀', null]
    const values = texts.map(text => ({ l: [text], s: text }))
    const type = 'STRUCT(l VARCHAR[], s VARCHAR)'
    const rows = values.map((value, id) => ({ id, v: JSON.stringify(value) }))
    const frame = mesh.parallelize(rows, 1).toDF()
    const t = newTable()
    await mesh.execute(`create table ${t} (id int, v ${type})`)
    await frame.saveAsTable(t, { mode: 'append' })
    expect(await valuesOf(mesh.sql(`select v from ${t} order by id`))).toEqual(values)
    expect(await valuesOf(frame.orderBy('id').select(e => ({ v: e.v.cast(type) })))).toEqual(values)
  })

  test('parseJson keeps the digits of long numbers, and the former spelling of short ones', async () => {
    const long = '-0.123456789012345678'
    const json = `{"t":[${long},1.10,"\\"${long}",[${long}]],"j":{"a":${long}},"f":${long},"n":9007199254740993.0}`
    const type = 'STRUCT(t VARCHAR[], j JSON, f DOUBLE, n BIGINT)'
    expect(await valuesOf(frameOf('1').select(() => ({ v: lit(json).parseJson(type) })))).toEqual([
      {
        t: [long, '1.1', `"${long}`, `[${long}]`],
        j: `{"a":${long}}`,
        f: Number(long),
        n: 9007199254740993n,
      },
    ])
  })
})

describe('values of two types in one column', () => {
  const only = (frame, name: string) => frame.select(name).rename({ [name]: 'v' })
  /** Each gives the value of `a`, in a column that may also get `b`. */
  const WAYS = {
    union: frame => only(frame, 'b').limit(0).unionByName(only(frame, 'a')),
    join: frame => only(frame, 'a').join(only(frame, 'b').limit(0), 'v', 'full'),
    unpivot: frame => frame.unpivot([], ['a', 'b'], 'name', 'v').where(e => e.name.eq('a')),
    when: frame => frame.select(e => ({ v: when(e.a.isNull(), e.b).otherwise(e.a) })),
    coalesce: frame => frame.select(e => ({ v: e.a.coalesce(e.b) })),
    greatest: frame => frame.select(e => ({ v: greatest(e.a, e.b) })),
    array: frame => frame.select(e => ({ v: array(e.a, e.b).at(0) })),
    lag: frame => frame.select(e => ({ v: e.b.lag(1, e.a).over({ orderBy: e.a }) })),
  }

  test.each([
    ['0.0049::decimal(38,4)', '0::decimal(38,2)', '0.0049'],
    ['0.0049', '0::decimal(38,0)', '0.0049'],
    ['1234567.89', '1::float', '1234567.89'],
    ['16777217', '1::float', '16777217.0'],
    ['[{n: 0.0049, s: 1}, null]', '[{n: 0::decimal(38,2), s: 1}]', `[{'n': 0.0049, 's': 1}, NULL]`],
    [`map {'k': 16777217}`, `map {'k': 1::float}`, '{k=16777217.0}'],
  ])('%s beside %s', async (a, b, result) => {
    for (const [way, combine] of Object.entries(WAYS))
      expect.soft(await outcomeOf(textsOf(combine(frameOf(`${a} a, ${b} b`)))), way).toBe(result)
  })

  test('decimals that no type holds together are refused', async () => {
    const frame = frameOf(`${10n ** 30n}::decimal(38,0) a, 0.5::decimal(38,18) b`)
    await expect(WAYS.union(frame).collect()).rejects.toThrow(/no room for 18 places: cast column "v"/)
    const rounded = frame.withColumns(e => ({ b: e.b.cast('DECIMAL(38,2)') }))
    expect(await textsOf(WAYS.union(rounded))).toEqual([`${10n ** 30n}.00`])
  })

  test('arithmetic with a FLOAT keeps the digits of the other operand', async () => {
    const frame = frameOf('1234567.89 price, 16777217 n, 1::float f').select(e => ({
      all: array(e.price.mul(e.f), e.f.mul(e.n), e.n.sub(e.f), e.f.mul(16777217), e.n.mod(e.f.add(1))),
      type: sql('VARCHAR')`typeof(${e.f.mul(2).coalesce(0)})`,
    }))
    expect(await frame.first()).toEqual({ all: [1234567.89, 16777217, 16777216, 16777217, 1], type: 'FLOAT' })
  })

  test('intersect still finds a decimal among FLOATs', async () => {
    expect(await frameOf('0.1 v').intersect(frameOf('0.1::float v')).count()).toBe(1)
  })

  test('the wider results go into tables of the former types, or name the remedy', async () => {
    const append = (t: string, items: string) => WAYS.union(frameOf(items)).saveAsTable(t, { mode: 'append' })
    await mesh.execute('create table shares (v float); create table sums (v decimal(38,2))')
    await append('shares', '0.1 a, 1::float b')
    expect(await stored('shares')).toEqual(['0.1'])
    await append('sums', '0.5000 a, 1::decimal(38,2) b')
    await expect(append('sums', '0.0049 a, 1::decimal(38,2) b')).rejects.toThrow('change the type')
    await mesh.execute('alter table sums alter v type decimal(38,4)')
    await append('sums', '0.0049 a, 1::decimal(38,2) b')
    expect(await stored('sums')).toEqual(['0.0049', '0.5000'])
  })
})

describe('a text beside a value of another type', () => {
  const seen = new Date('2026-05-31T23:30:00Z')
  const SAME = '2026-06-01T01:30:00+02:00'
  const EARLIER = '2026-06-01T00:00:00+02:00'
  const types = { wall: 'TIMESTAMP_NTZ', day: 'DATE', n: 'INTEGER', price: 'DECIMAL(38,2)' }
  const row = { seen, wall: seen, day: '2026-05-31', n: 2, price: 1.23, note: SAME }
  const METHODS = { '=': 'eq', '<': 'lt', '<=': 'le', '>': 'gt', '>=': 'ge' }
  const save = (name: string) => mesh.parallelize([row], 1).saveAsTable(name, { types })
  beforeAll(() => save('events'))

  // The last item is the warning, which comes once.
  test.each([
    ['seen', '<', EARLIER, 0],
    ['seen', '=', SAME, 1],
    ['wall', '=', '2026-05-31T23:30:00Z', 1],
    ['wall', '=', SAME, 0, 'loses its offset'],
    ['wall', '<=', '2026-05-31 23:30:00.0000001', 1],
    ['day', '<=', '2026-05-31 23:59:59', 1],
    ['day', '>=', '2026-05-31 10:00:00', 1, 'time of day'],
    ['n', '>', '1.5', 1],
    ['n', '=', '15e-1', 0],
    ['price', '=', '1.234', 0],
    ['price', '=', '1.230', 1],
    ['note', '=', SAME, 1],
  ])('%s %s %s', async (column, operator, text, count, warning?: string) => {
    const where = (condition: string, options = {}) =>
      mesh.sql(`from events where ${column} ${condition}`, options)
    const frame = mesh.read.table('events')
    const ways = {
      constant: where(`${operator} '${text}'`),
      parameter: where(`${operator} $1`, { values: [text] }),
      zoned: where(`${operator} $1`, { values: [text], timeZone: 'Asia/Tokyo' }),
      frame: frame.where(e => e[column][METHODS[operator]](text)),
      ...(operator === '=' && {
        between: where('between $1 and $1', { values: [text] }),
        listed: where('in ($1, null)', { values: [text] }),
        list: where('in $1', { values: [[text]] }),
        any: where('= any($1)', { values: [[text]] }),
        isIn: frame.where(e => e[column].isIn(Array(100).fill(text))),
      }),
    }
    for (const [way, rows] of Object.entries(ways)) expect.soft(await rows.count(), way).toBe(count)
    expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)])
  })

  test.each([
    `with e as (select {t: [seen]} s from events) select s.t[1] = $1 from e`,
    `select max(seen) + interval 1 minute > $1 from events`,
    `select date_trunc('minute', seen) = $1 from events group by date_trunc('minute', seen) = $1`,
    `select greatest(seen, $1) = seen and nullif(seen, $1) is null from events`,
    `select case seen when $1 then true end from events`,
    `select list_contains(list(seen), $1) from events`,
    `select seen = note and note = $1 from events`,
    `select seen < $1::timestamp and n = '1.5'::int from events`,
    `select wall = $1::timestamptz and day < '2026-05-31 11:00:00'::timestamp from events`,
  ])('%s', async text => {
    expect(await outcomeOf(valuesOf(mesh.sql(text, { values: [SAME] })))).toBe('true')
  })

  test('a DataFrame applies the offset to declared instants and to fillers', async () => {
    await mesh.fs.put('/seen.csv', `id,seen\n1,${seen.toISOString()}\n2,\n`)
    const frame = mesh.read.csv('/seen.csv', { schema: { seen: 'TIMESTAMP' } })
    expect(await frame.where(e => e.seen.eq(SAME)).count()).toBe(1)
    expect(await valuesOf(frame.fillNulls({ seen: SAME }))).toEqual([seen, seen])
    expect(warnings).toEqual([])
  })

  test('DELETE, UPDATE and MERGE change the rows that the instant selects', async () => {
    await save('changed')
    const run = (text: string, value: string) => mesh.execute(text, { values: [value] })
    await run('delete from changed where seen < $1', EARLIER)
    await run('update changed set n = n + 1 where seen = $1', SAME)
    const merge = 'merge into changed t using (select $1 as slot) s on t.seen = s.slot'
    await run(`${merge} when matched and t.seen >= $1 then update set n = n * 10`, SAME)
    expect(await outcomeOf(valuesOf(mesh.sql('select n from changed')))).toBe('30')
  })

  test('coalesce keeps its type, and refuses a text with a fraction', async () => {
    const filled = (text: string) =>
      outcomeOf(valuesOf(mesh.sql(`select coalesce(nullif(n, 2), ${text}) from events`)))
    await expect(filled(`'2.5'`)).rejects.toThrow('give it as a number')
    expect(await filled('2.5')).toBe('2.5')
  })
})

test('a tiny number with an exponent becomes the decimal 0', async () => {
  const type = 'DECIMAL(9,2)'
  const texts = ['5e-05', '5.551115123125783e-17', '-9E-7', '50e-5', '5e-3', '-1.25']
  const expected = [0, 0, 0, 0, 0.01, -1.25]
  const frame = frameOf(`unnest(['${texts.join("', '")}']) v`)
  for (const convert of [
    v => v.cast(type),
    v => v.tryCast(type),
    v => v.parseJson(type),
    v => v.cast('DOUBLE').cast(type),
  ])
    expect(await valuesOf(frame.select(e => ({ v: convert(e.v) })))).toEqual(expected)
  const list = frameOf(`'[${texts.join()}]' v`).select(e => ({ v: e.v.cast(`${type}[]`) }))
  expect(await valuesOf(list)).toEqual([expected])
  await mesh.fs.put('/tiny.jsonl', texts.map(v => JSON.stringify({ v })).join('\n'))
  expect(await valuesOf(mesh.read.json('/tiny.jsonl', { schema: { v: type } }))).toEqual(expected)
  for (const before of [0, 100_000]) {
    const path = `/tiny${before}.csv`
    await mesh.fs.put(path, `v\n${'1234567.25\n'.repeat(before)}${texts.join('\n')}\n`)
    expect(await valuesOf(mesh.sql(`from read_csv('${path}', types = {v: '${type}'}) where v < 1`))).toEqual(
      expected,
    )
    for (const options of [{}, { mode: 'dropMalformed' }] as const)
      expect(
        await valuesOf(mesh.read.csv(path, { schema: { v: type }, ...options }).where(e => e.v.lt(1))),
      ).toEqual(expected)
  }
  expect(warnings).toEqual([])
})

test('the refusal of a short year gives only its reason, and a format that reads it', async () => {
  await mesh.fs.put('/short.csv', 'd,id\n12-AUG-20,1\n')
  const read = (option: string) => valuesOf(mesh.sql(`from read_csv('/short.csv', ${option})`))
  const remedy = `dateformat = '%d-%b-%y'`
  await expect(read(`dateformat = '%d-%b-%Y'`)).rejects.toThrow(remedy)
  expect(await read(remedy)).toEqual([new Date('2020-08-12')])
  const parsed = frameOf(`'12-AUG-20' v`).select(e => ({ v: e.v.parseDate('%d-%b-%Y') }))
  await expect(parsed.collect()).rejects.toThrow(/^12-AUG-20 has no year of four digits: %y reads two$/)
})
