import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { collectGarbage } from '../../../../src/base/process/garbage.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { TRY_PREFIX } from '../../../../src/sql/duckdb/sql-text.ts'
import { rowsOf } from '../../../../src/sql/execution/row-values.ts'
import { defineFunctions } from '../../../../src/sql/udf/define-functions.ts'
import type { UdfDefinition } from '../../../../src/sql/udf/definition.ts'
import { stillHeld } from '../../../support/garbage.ts'
import { runs } from '../../../support/seeds.ts'

function udf(returns: string, fn: Function, callsOnNull = false): UdfDefinition {
  return { returns, fn, callsOnNull, site: 'job.ts:12' }
}

async function open(given: Record<string, UdfDefinition>, signal?: AbortSignal): Promise<Database> {
  const functions = new Map(Object.entries(given))
  const database = await Database.open({ functions, signal })
  defineFunctions(database, functions)
  await database.set('TimeZone', 'UTC')
  return database
}

async function query(given: Record<string, UdfDefinition>, sql: string): Promise<unknown[][]> {
  await using database = await open(given)
  return await database.rows(sql)
}

test('a function takes any number of arguments, and a NULL gives NULL without a call', async () => {
  const joined = (...args: unknown[]): string => args.map(String).join()
  const functions = { f: udf('VARCHAR', joined), g: udf('VARCHAR', joined, true) }
  expect(
    await query(
      functions,
      `SELECT f(), f(1, 'a long text, not inlined'), f(1, NULL), g(1, NULL), f([]), f([NULL])`,
    ),
  ).toEqual([['', '1,a long text, not inlined', null, '1,null', '', '']])
})

/** For each type, an expression over the random number `h`. */
const SCALARS: Record<string, string> = {
  BOOLEAN: 'h % 2 = 0',
  TINYINT: '(h % 256)::INT - 128',
  SMALLINT: '(h % 65536)::INT - 32768',
  INTEGER: '(h % 4294967296)::BIGINT - 2147483648',
  BIGINT: 'h::HUGEINT - 9223372036854775808',
  FLOAT: 'h / 7',
  DOUBLE: `['nan', '-inf', '-0.0', h::TEXT || 'e-9'][1 + (h % 4)::INT]`,
  'DECIMAL(4,1)': '((h % 19999)::INT - 9999) * 0.1',
  'DECIMAL(9,2)': '((h % 19999999)::INT - 9999999) * 0.01',
  'DECIMAL(18,3)': '((h % 1999999999999)::BIGINT - 999999999999) * 0.001',
  'DECIMAL(38,10)': '((h % 1999999999999)::BIGINT - 999999999999) * 0.001',
  VARCHAR: `repeat(['a', 'é', '😀', chr(0), chr(65279), 'long text '][1 + (h % 6)::INT], (h % 17)::INT)`,
  BLOB: 'unhex(left(md5(h::TEXT), 2 * (h % 17)::INT))',
  UUID: 'md5(h::TEXT)',
  DATE: `DATE '1900-01-01' + (h % 99999)::INT`,
  TIMESTAMP: 'epoch_ms((h % 9999999999999)::BIGINT - 5000000000000)',
  TIMESTAMPTZ: 'epoch_ms((h % 9999999999999)::BIGINT - 5000000000000)',
}

interface Typed {
  type: string
  /** @param h An expression for a random number. */
  of(h: string): string
}

/** A fifth of the values are NULL, at every depth. */
function typed(type: string, value: (h: string) => string): Typed {
  return { type, of: h => `CASE WHEN hash(${h}, 0) % 5 > 0 THEN (${value(h)})::${type} END` }
}

const scalars = Object.entries(SCALARS).map(([type, sql]) => typed(type, h => sql.replaceAll(/\bh\b/g, h)))
const itemsOf = (item: Typed, h: string): string => {
  const name = `k${item.type.length}`
  return `list_transform(range((${h} % 4)::INT), lambda ${name}: ${item.of(`hash(${h}, ${name})`)})`
}
const listOf = (item: Typed): Typed => typed(`${item.type}[]`, h => itemsOf(item, h))
const mapOf = (item: Typed): Typed =>
  typed(`MAP(INTEGER, ${item.type})`, h => `map(range((${h} % 4)::INT), ${itemsOf(item, h)})`)
const structOf = ([a, b]: [Typed, Typed]): Typed =>
  typed(
    `STRUCT(a ${a.type}, "b c" ${b.type})`,
    h => `{ a: ${a.of(`hash(${h}, 1)`)}, "b c": ${b.of(`hash(${h}, 2)`)} }`,
  )

function nested(depth: number): fc.Arbitrary<Typed> {
  if (depth === 0) return fc.constantFrom(...scalars)
  const inner = fc.oneof(nested(0), nested(depth - 1))
  return fc.oneof(inner.map(listOf), inner.map(mapOf), fc.tuple(inner, inner).map(structOf))
}

/** Compares text, in which 0 and -0 differ. The filter and the join give the function vectors that are not flat. */
async function expectRoundTrips(columns: Typed[], seed: number): Promise<void> {
  await using database = await open(
    Object.fromEntries(columns.map(({ type }, at) => [`f${at}`, udf(type, (x: unknown) => x)])),
  )
  for (const [at, column] of columns.entries()) {
    const differing = await database.rows(
      `WITH t AS MATERIALIZED (SELECT i, ${column.of('h')} AS x FROM (SELECT i, hash(i, ${seed}) AS h FROM range(800) r(i)))
       SELECT x::TEXT, y::TEXT FROM (SELECT x, f${at}(x) AS y FROM range(3000) r(n) JOIN t ON i = n % 800 WHERE hash(n, i) % 9 > 0)
       WHERE x::TEXT IS DISTINCT FROM y::TEXT OR x IS DISTINCT FROM y OR typeof(x) <> typeof(y) LIMIT 3`,
    )
    expect(differing, column.type).toEqual([])
  }
}

test('the identity function returns a column of each scalar type unchanged', async () => {
  await expectRoundTrips(scalars, 1)
})

test('the identity function returns random lists, structs and maps unchanged', async () => {
  const columns = fc.array(nested(3), { minLength: 4, maxLength: 4 })
  await fc.assert(fc.property(columns, fc.nat(), expectRoundTrips), {
    numRuns: runs(2, 40),
    endOnFailure: true,
  })
})

test('arguments are converted like the values of rows', async () => {
  const values = [
    `1::UTINYINT, 2::BIGINT, 3::HUGEINT, 1.25, true, '\\xFF'::BLOB, DATE '2025-01-02', TIMESTAMPTZ '2025-01-02 03:04:05+02'`,
    `'{"a": 1}'::JSON, md5('a')::UUID, TIME '01:02:03.5', INTERVAL '1 year 2 days 3.5 seconds', 'b'::ENUM('a', 'b'), '101'::BIT`,
    `[1, NULL]::INT[2], { a: ['x'], b: NULL::INT }, MAP { 1: DATE '2025-01-02' }, union_value(n := 1), TIMETZ '01:02:03+02'`,
  ].join()
  let given: unknown[] = []
  await using database = await open({ f: udf('BOOLEAN', (...args: unknown[]) => void (given = args)) })
  await database.run(`SELECT f(${values}) FROM range(3)`)
  const columns = (await database.describe(`SELECT ${values}`)).map(({ type }, at) => ({
    name: `c${at}`,
    type,
  }))
  const [[row] = []] = await Array.fromAsync(rowsOf(database, `SELECT ${values}`, columns, {}, {}))
  expect(given).toEqual(Object.values(row ?? {}))
})

test('results are accepted in the forms that rows may have', async () => {
  const functions = {
    a: udf('BIGINT', () => 7),
    b: udf('DECIMAL(9,2)', () => 0.1 + 0.2),
    c: udf('DATE', () => '2025-01-02'),
    d: udf('TIMESTAMP_NTZ', () => '2025-01-02 03:04:05.123456'),
    e: udf('JSON', () => ({ n: 1n })),
    f: udf('STRUCT(a INT[], b TEXT)', () => ({ a: new Set([1, undefined]) })),
    g: udf('VARCHAR', () => 'a lone surrogate: \ud800'),
    h: udf('DOUBLE', () => undefined),
  }
  expect(
    await query(
      functions,
      `SELECT concat_ws('|', a(), b(), c(), d(), e() ->> 'n', typeof(e()), f(), g(), h())`,
    ),
  ).toEqual([
    [
      `7|0.30|2025-01-02|2025-01-02 03:04:05.123456|1|JSON|{'a': [1, NULL], 'b': NULL}|a lone surrogate: \ufffd`,
    ],
  ])
})

test('a function may return the same array each time, with other items', async () => {
  const reused = [0]
  const f = udf('INTEGER[]', (n: number) => reused.fill(n))
  expect(await query({ f }, 'SELECT f(i::INT) FROM range(3) t(i)')).toEqual([[[0]], [[1]], [[2]]])
})

test('a function gets only the values that WHERE and CASE let through, and repeated short text shares calls', async () => {
  const seen: string[] = []
  const f = udf('STRUCT(s VARCHAR[])', (text: string) => ({ s: [text, String(seen.push(text) > 0)] }))
  await using database = await open({ f })
  const path = database.newPath()
  await database.run(
    `COPY (SELECT i, ['a', 'a text that is not inlined', NULL, 'bad'][i % 4 + 1] AS s FROM range(8000) t(i)) TO '${path}' (FORMAT parquet)`,
  )
  const from = `FROM read_parquet('${path}')`
  expect(await database.rows(`SELECT count_if(f(s).s[1] = s)::INT ${from} WHERE i % 4 < 3`)).toEqual([[4000]])
  expect(await database.rows(`SELECT count(CASE WHEN s <> 'bad' THEN f(s) END)::INT ${from}`)).toEqual([
    [4000],
  ])
  expect(new Set(seen)).toEqual(new Set(['a', 'a text that is not inlined']))
  expect(seen.filter(text => text === 'a').length).toBeLessThan(100)
})

test('long strings from the pages of a Parquet file arrive whole', async () => {
  await using database = await open({ f: udf('VARCHAR', (text: string) => text) })
  const path = database.newPath()
  const text = `CASE WHEN i % 7 > 0 THEN repeat(if(i < 3000, 'a', 'é'), i % if(i < 2048, 100, 300)) || i END`
  await database.run(`COPY (SELECT i, ${text} AS s FROM range(5000) t(i)) TO '${path}' (FORMAT parquet)`)
  expect(
    await database.rows(`FROM read_parquet('${path}') WHERE hash(i) % 3 > 0 AND f(s) IS DISTINCT FROM s`),
  ).toEqual([])
})

test.each([
  ['INTEGER', 1.5, '1.5: it does not fit INTEGER'],
  ['TINYINT', 128, '128: it does not fit TINYINT'],
  ['VARCHAR', 1, '1: it does not fit VARCHAR'],
  ['DATE[]', [new Date(NaN)], 'Invalid Date at 0: it does not fit DATE'],
  ['STRUCT(a INTEGER)', { b: 1 }, '{ b: 1 }: the struct has no field "b"'],
])('a result that does not fit %s is an error that names the function', async (returns, result, text) => {
  await expect(query({ f: udf(returns, () => result) }, 'SELECT f()')).rejects.toMatchObject({
    code: 'SQL_FAILED',
    message: `the function f() must return ${returns}, but returned ${text}`,
  })
})

test.each([
  ['DATE', new Date(0), new Date(0)],
  ['BIGINT', 1, 1n],
  ['FLOAT', 1, 1 + 1e-12],
  ['BLOB', Uint8Array.of(1), Uint8Array.of(1)],
])('a map with two keys that are the same %s is an error', async (type, first, second) => {
  const f = udf(`MAP(${type}, INTEGER)[]`, () => [new Map<unknown, number>().set(first, 1).set(second, 2)])
  await expect(query({ f }, 'SELECT f()')).rejects.toThrow(`at 0: two keys of the map are the same ${type}`)
})

test('equal texts share no call of a volatile function, nor of one whose results differ', async () => {
  let calls = 0
  const clock = { ...udf('INTEGER', () => Math.floor(calls++ / 10)), isVolatile: true }
  const id = udf('VARCHAR', (prefix: string) => (prefix === '' ? null : prefix + calls++))
  expect(await query({ clock }, `SELECT count(DISTINCT clock('a'))::INT FROM range(6000)`)).toEqual([[600]])
  expect(
    await query({ id }, `SELECT count(DISTINCT id(if(i < 3000, '', 'o-')))::INT FROM range(6000) t(i)`),
  ).toEqual([[3000]])
})

test('a function with a generated name is named as in JavaScript, or by its site', async () => {
  const half = (): number => 0.5
  await expect(query({ __udf1: udf('INTEGER', half) }, 'SELECT __udf1()')).rejects.toThrow(
    'the function half() must',
  )
  await expect(query({ __udf1: udf('INTEGER', () => 0.5) }, 'SELECT __udf1()')).rejects.toThrow(
    'the function at job.ts:12 must',
  )
})

test('a promise is refused with a pointer to mapAsync, even a rejected one', async () => {
  const f = udf('JSON', () => Promise.reject(new Error('late')))
  await expect(query({ f }, 'SELECT f()')).rejects.toThrow(/the function f\(\) does not wait.*mapAsync/)
})

test('an argument that JavaScript cannot hold is an error', async () => {
  const f = udf('BOOLEAN', () => true)
  for (const value of [`DATE 'infinity'`, '12345678901234567890.123', '(1, 2)', 'map()', 'MAP { now(): 1 }'])
    await expect(query({ f }, `SELECT f(${value})`)).rejects.toThrow(
      /^the function f\(\) gets .*: cast the argument to VARCHAR$/,
    )
})

test('a statement fails with what its function threw, also in COPY and after the first rows of a stream', async () => {
  const thrown = new Error('Out of Memory Error: not really')
  let calls = 0
  const f = udf('BIGINT', (n: bigint) => {
    calls++
    if (n === 300_000n) throw thrown
    return n
  })
  const sql = 'SELECT f(i) FROM range(400000) t(i)'
  {
    await using database = await open({ f })
    await expect(database.run(`COPY (SELECT f(300000::BIGINT)) TO '${database.newPath()}'`)).rejects.toBe(
      thrown,
    )
  }
  await using database = await open({ f })
  await database.run(`SET streaming_buffer_size = '1MB'`)
  const chunks = database.chunks(sql, chunk => [chunk.rowCount])
  await chunks.next()
  await expect(Array.fromAsync(chunks)).rejects.toBe(thrown)
  expect(calls).toBe(1 + 300_001)
  await expect(database.run(`SELECT 'a'::INT`)).rejects.toThrow('Could not convert')
})

test('TRY refuses a function, and turns the errors of its twin into NULL', async () => {
  const f = udf('VARCHAR', (n: bigint) => [null, 'a text that is not inlined', 1][Number(n % 3n)])
  await using database = await open({ f, [`${TRY_PREFIX}f`]: f })
  await expect(database.run('SELECT TRY(f(1))')).rejects.toThrow('volatile')
  expect(await database.rows(`SELECT count(TRY(${TRY_PREFIX}f(i)))::INT FROM range(30) t(i)`)).toEqual([[10]])
  await expect(database.run(`SELECT 'a'::INT`)).rejects.toThrow('Could not convert')
})

test('an instance is reused for the same signatures, with the new functions, and is hidden from other queries', async () => {
  const use = async (functions: Record<string, UdfDefinition>): Promise<unknown[]> => {
    await using database = await open(functions)
    return [database.directory(), await database.rows('SELECT f()').catch(String)]
  }
  const [directory] = await use({ f: udf('INTEGER', () => 'wrong') })
  expect(await use({ f: udf('INTEGER', () => 2) })).toEqual([directory, [[2]]])
  expect((await use({}))[1]).toContain('f does not exist')
  expect((await use({ f: udf('VARCHAR', () => 'text') }))[1]).toEqual([['text']])
})

test('an idle instance does not keep a function alive, even after an abandoned stream', async () => {
  const use = async (f: UdfDefinition): Promise<WeakRef<Function>> => {
    await using database = await open({ kept: f })
    const part = 'SELECT kept(i) FROM range(1000000) t(i)'
    await database.chunks(`${part} UNION ALL ${part}`, chunk => [chunk.rowCount]).next()
    return new WeakRef(f.fn)
  }
  const reference = await use(udf('DOUBLE', (n: bigint) => Number(n)))
  // V8 holds a hot function until its background thread has optimized it, which takes long on a busy machine.
  await expect.poll(() => stillHeld([reference]), { timeout: 10_000 }).toBe(0)
})

test('a database with functions has no background threads, which would call them after it is closed', async () => {
  await using database = await open({ f: udf('INTEGER', () => 1) })
  await database.set('threads', '4')
  expect(await database.rows(`SELECT current_setting('threads')::INT`)).toEqual([[1]])
})

test('a signal stops a statement between two calls', async () => {
  const controller = new AbortController()
  await using database = await open(
    { f: udf('INTEGER', () => controller.abort('stopped')) },
    controller.signal,
  )
  await expect(database.run('SELECT sum(f()) FROM range(1000000000000)')).rejects.toBe('stopped')
})

test.for([
  ['VARCHAR', 's'],
  ['BLOB', 'encode(s)'],
  ['STRUCT(n BIGINT, l VARCHAR[])', `{n: i, l: list_resize([s, NULL], 30, 'a')}`],
  ['MAP(VARCHAR, VARCHAR)', `MAP {'a': s}`],
] as const)(
  'long arguments and results of the type %s keep their values across batches',
  async ([type, value]) => {
    const rows = `SELECT i, if(i % 5 = 0, NULL, repeat(i || ' long text', 4000)) AS s FROM range(250) r(i)`
    const sql = `SELECT count(*) FROM (${rows}) WHERE f(${value}) IS NOT DISTINCT FROM ${value}`
    expect(await query({ f: udf(type, (each: unknown) => each) }, sql)).toEqual([[250n]])
  },
)

test('JavaScript holds only a batch of the long arguments and results of a vector', async () => {
  const heldBytes = (): number => {
    collectGarbage('all')
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  }
  const before = heldBytes()
  let atLastCall = Infinity
  const f = udf('VARCHAR', (text: string) => {
    if (text.startsWith('1999')) atLastCall = heldBytes()
    return text
  })
  const sql = 'SELECT sum(strlen(f(repeat(i::VARCHAR, 16000)))) FROM range(1000, 2000) r(i)'
  expect(await query({ f }, sql)).toEqual([[64_000_000n]])
  expect(atLastCall - before).toBeLessThan(40_000_000)
})
