import { afterAll, afterEach, describe, expect, it } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { recorder } from '../../../support/rdd/recorder.ts'

const APPEND = { mode: 'append' } as const
const ROWS = 12
const ODD = 7
const ALL = Array.from({ length: ROWS }, (_, id) => id)
const SOUND = ALL.filter(id => id !== ODD)
const COLUMNS = 'id bigint, score double, error text'

describe.each([1, 4])('a loop of newRows with %i workers', workers => {
  const warnings: string[] = []
  const mesh = createLocal({
    onWarning: warning => warnings.push(warning),
    workers: async () => new Map([['here', workers]]),
  })
  afterAll(() => mesh[Symbol.asyncDispose]())
  afterEach(() => {
    mesh.files.clear()
    warnings.length = 0
  })

  const create = (columns = COLUMNS) => mesh.execute(`create table t (${columns})`)
  const stored = async (where = 'true') =>
    (await mesh.sql(`select id::int id from t where ${where} order by id`).collect()).map(row => row.id)
  const onError = (error, { id }) => ({ id, error: String(error) })

  /**
   * One run of the loop.
   * @param answer Gets the id, and the number of calls so far for it and in all.
   * @returns the ids of the calls, and the loop's error
   */
  async function run(answer, body: (rows: RDD<{ id: number }>, call) => Promise<unknown>) {
    const { events, record } = recorder()
    const call = async ({ id }) => answer(id, record(id), record('call'))
    let error
    try {
      const source = mesh.parallelize(ALL.map(id => ({ id })))
      for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 't' })) await body(rows, call)
    } catch (thrown) {
      error = thrown
    }
    return { calls: events.filter(each => typeof each === 'number').sort((a, b) => a - b), error }
  }
  /** The ids at both ends of a batch. */
  async function firstAndLast() {
    const ids: number[] = []
    mesh.files.clear()
    await run(undefined, async rows => ids.push(...(await rows.collect()).map(row => row.id)))
    return [ids[0]!, ids.at(-1)!]
  }
  const saving =
    (options = {}, saveOptions = {}) =>
    (rows, call) =>
      rows.mapAsync(call, options).saveAsTable('t', { ...APPEND, ...saveOptions })
  const oddly =
    (odd, sound: object = { score: 0.5 }, oddId = ODD) =>
    id => ({ id, ...(id === oddId ? odd : sound) })

  it.each([
    ['a text for a number', 'score double', { score: 0.5 }, { score: 'high' }, /"score".*high/],
    ['a further field', 'score double', { score: 0.5 }, { score: 1, why: 'polite' }, /"why".*'polite'/],
    ['an object among texts', 'label text', { label: 'a' }, { label: [5] }, /"label".*5/],
    ['a fraction', 'n integer', { n: 1 }, { n: 1.5 }, /"n".*1\.5/],
    ['a number out of range', 'n smallint', { n: 1 }, { n: 32_768 }, /"n".*32768/],
    ['too many places', 'n decimal(4,2)', { n: 1.25 }, { n: 1.255 }, /"n".*1\.255/],
    ['a day that does not exist', 'day date', { day: '2026-02-28' }, { day: '2026-02-30' }, /"day".*02-30/],
    ['an invalid Date', 'day timestamp', { day: new Date(0) }, { day: new Date(NaN) }, /"day".*invalid date/],
    ['a text in a list', 'v float[]', { v: [1, 2] }, { v: [1, 'x'] }, /"v\[\]".*x/],
    ['a further nested field', 's struct(a int)', { s: { a: 1 } }, { s: { a: 1, b: 2 } }, /"s".*"b"/],
    ['a scalar for a list', 'v int[]', { v: [1] }, { v: 3 }, /"v".*3/],
    ['another spelling', 'score double', { score: 1 }, { Score: 2 }, /"Score".*2/],
    ['a text for the key', 'score double', { score: 1 }, { id: 'seven' }, /"id".*seven/],
    ['a long value', 'score double', { score: 1 }, { score: 'x'.repeat(1e6) }, /^.{0,900}$/],
  ])('%s costs one row', async (_, column, sound, odd, message) => {
    await create(`id bigint, ${column}, error text`)
    const first = await run(oddly(odd, sound), saving())
    expect(first).toMatchObject({ calls: ALL, error: { code: 'SQL_FAILED' } })
    expect(first.error.message).toContain('(id) = (7): ')
    expect(first.error.message).toMatch(message)
    expect(await stored()).toEqual(SOUND)

    await mesh.execute('delete from t where id < 5')
    const second = await run(oddly(odd, sound), saving({ retries: 1, onError }))
    expect(second).toEqual({ calls: [0, 1, 2, 3, 4, ODD, ODD], error: undefined })
    expect([await stored(`error like 'OddResultError: %'`), await stored()]).toEqual([[ODD], ALL])
  })

  it.each([
    [{ id: ODD, score: null }, /"score" is NOT NULL, and the result has null/],
    [{ id: ODD }, /"score" is NOT NULL, and the result has no value/],
    [undefined, /the result is undefined, and not an object/],
    [[1], /the result is \[ 1 \], and not an object/],
  ])('names the key of the input for the result %o', async (odd, message) => {
    await create('id bigint, score double not null')
    const { error } = await run(id => (id === ODD ? odd : { id, score: 1 }), saving())
    expect(error.message).toMatch(new RegExp(`\\(id\\) = \\(7\\): .*${message.source}`))
    expect(await stored()).toEqual(SOUND)
  })

  it.each([0, ODD])('lets most results decide the types of a new table, if row %i is odd', async oddId => {
    const answer = oddly({ score: 'high' }, { score: 0.5 }, oddId)
    const { calls, error } = await run(answer, saving({ retries: 2, onError }))
    expect([calls, error]).toEqual([[...ALL, oddId, oddId].sort((a, b) => a - b), undefined])
    expect([await stored('error is not null'), await stored('score + 1 = 1.5')]).toEqual([
      [oddId],
      ALL.filter(id => id !== oddId),
    ])
  })

  it.each([
    ['an object', 'praise', { name: 'praise' }, false],
    ['an empty struct', 'praise', {}, true],
    ['a Date', '2026-01-02T03:04:05Z', new Date(0), false],
    ['bytes', 'é', new Uint8Array(1), false],
    ['an empty struct in a struct', { a: 'x' }, { a: {} }, true],
    ['an empty struct in a list', ['x'], [{}], true],
  ])('stores the others unchanged wherever %s stands', async (_, sound, odd, nested) => {
    const text = typeof sound === 'string' ? sound : JSON.stringify(sound)
    for (const hasTable of [false, true])
      for (const oddId of await firstAndLast()) {
        mesh.files.clear()
        if (hasTable) await create('id bigint, v text')
        const { error } = await run(oddly({ v: odd }, { v: sound }, oddId), saving({}, { nested }))
        expect(error?.message).toContain(`(id) = (${oddId}): `)
        const rows = await mesh.sql('select v from t').collect()
        const texts = rows.map(({ v }) => (typeof v === 'string' ? v : JSON.stringify(v)))
        expect(texts).toEqual(SOUND.map(() => text))
      }
  })

  it.each([{ a: 1 }, 7n])('keeps the type of most results in a new table, if the first has %o', async odd => {
    const sound = typeof odd === 'bigint' ? '12' : 0.5
    const [first] = await firstAndLast()
    await run(oddly({ v: odd }, { v: sound }, first), saving())
    expect(await mesh.sql('select v from t').collect()).toEqual(SOUND.map(() => ({ v: sound })))
  })

  it('stores a first list among texts in a BLOB column, as a plain save does', async () => {
    const [first] = await firstAndLast()
    await create('id bigint, v blob')
    const { error } = await run(oddly({ v: [0.5] }, { v: 'high' }, first), saving())
    expect(error).toBeUndefined()
    const rows = await mesh.sql('select decode(v) as v from t order by id').collect()
    expect(rows).toEqual(ALL.map(id => ({ v: id === first ? '[0.5]' : 'high' })))
  })

  it('does not let an empty first list hide the type of the other lists', async () => {
    const [first, last] = await firstAndLast()
    const answer = id => ({ id, v: id === first ? [] : id === last ? [1] : ['a'] })
    await run(answer, saving({}, { nested: true }))
    expect(await stored()).toEqual(ALL.filter(id => id !== last))
  })

  it('stores a text after objects as JSON, like a plain save, and leaves out one before them', async () => {
    const [first, last] = await firstAndLast()
    const stores = async (oddId: number) => {
      mesh.files.clear()
      await create('id bigint, v text')
      const { error } = await run(oddly({ v: 'sorry' }, { v: { a: 1 } }, oddId), saving())
      const rows = await mesh.sql('select distinct v from t order by v').collect()
      return [error?.code, ...rows.map(({ v }) => v)]
    }
    expect(await stores(last)).toEqual([undefined, '"sorry"', '{"a":1}'])
    expect(await stores(first)).toEqual(['SQL_FAILED', '{"a":1}'])
  })

  it('stores numbers beside texts in a text column, as it does each alone', async () => {
    await create('id bigint, v text')
    const { error } = await run(id => ({ id, v: [0.25, 'high', 3, true][id % 4] }), saving())
    expect([error, await stored(`v = ['0.25', 'high', '3', 'true'][id % 4 + 1]`)]).toEqual([undefined, ALL])
    expect(warnings).toEqual([expect.stringContaining('are stored as text')])
  })

  it("prefers the table's own type to that of most results", async () => {
    await create()
    await run(oddly({ score: 0.5 }, { score: '0.25' }), saving())
    expect(await stored()).toEqual([ODD])
  })

  it.each([
    [{ types: { score: 'DOUBLE' } }, { score: 'high' }],
    [{ columns: { id: 'BIGINT', score: 'DOUBLE' } }, { score: 1, why: 'polite' }],
    [{ nested: true }, { score: [1, 'x'] }],
  ])('checks the results for a new table against %o', async (options, odd) => {
    const { error } = await run(oddly(odd), saving({}, options))
    expect([error.message, await stored()]).toEqual([expect.stringContaining('(id) = (7)'), SOUND])
  })

  it.each([
    ['a long partition value', { label: 'I am sorry '.repeat(40) }, /"label" is too long/],
    ['a partition value that is long once escaped', { label: '/'.repeat(90) }, /"label" is too long/],
    ['a NUL in a partition value', { label: 'a\0b' }, /"label".*NUL/],
    ['a field without a name', { '': 2 }, /column "", with the value 2/],
    ['a NUL in a name', { 'a\0b': 2 }, /column "a\\u0000b"/],
    ['half a surrogate pair in a name', { '\ud800': 2 }, /surrogate/],
    ['a nested field without a name', { s: { '': 2 } }, /"s"/],
    ['a NUL in a nested name', { s: [{ 'a\0b': 2 }] }, /"s".*NUL/],
  ])('%s costs one row, in a new table and in an existing one', async (_, odd, message) => {
    for (const partitionBy of ['label', undefined]) {
      const body = saving({}, { partitionBy, nested: true, mergeSchema: true })
      const { error } = await run(oddly(odd, { label: 'x' }), body)
      expect([error.message, await stored()]).toEqual([expect.stringMatching(message), SOUND])
      await mesh.execute('delete from t where id < 5')
    }
  })

  it.each([
    { partitionBy: 'scor', columns: { id: 'BIGINT', score: 'DOUBLE' } },
    { partitionBy: ['score', 'score'] },
  ])('refuses %o before the first call', async options => {
    expect(await run(oddly({}), saving({}, options))).toMatchObject({
      calls: [],
      error: { code: 'SQL_INVALID' },
    })
  })

  it('refuses a declared column that the table lacks before the first call', async () => {
    await create()
    const outcome = await run(oddly({}), saving({ onError }, { types: { why: 'VARCHAR' } }))
    expect(outcome).toMatchObject({ calls: [], error: { code: 'SQL_INVALID' } })
  })

  it.each(['high', '0.5', true, { a: 1 }])(
    'advises no other type of column for the one value %o',
    async score => {
      await create()
      const { error } = await run(oddly({ score }), saving())
      expect(error.message).toMatch(/Convert such a result in the function, or throw.*"score" is DOUBLE/)
      expect(error.message).not.toMatch(/ALTER|types:/)
      const rejected = await run(() => Promise.reject(new Error('no score')), saving({ onError }))
      expect([rejected.error, await stored()]).toEqual([undefined, ALL])
    },
  )

  it.each([
    [3, false, 'under the key (3) for (7)'],
    [undefined, false, 'without a key for (7)'],
    [undefined, true, 'without a key, and'],
  ])('warns of the stray row of a result with the key %s', async (id, isMapped, text) => {
    await create()
    const { error } = await run(oddly({ id }), (rows, call) =>
      (isMapped ? rows.mapAsync(call).map(row => row) : rows.mapAsync(call)).saveAsTable('t', APPEND),
    )
    expect([error, (await stored()).length]).toEqual([undefined, ROWS])
    expect(warnings).toEqual([expect.stringContaining(`A stray row was stored ${text}`)])
  })

  it('says how to go on if the first batch has left the key out of the table', async () => {
    const { error } = await run(() => ({ score: 1 }), saving())
    await mesh.execute(`${/ALTER TABLE .* "id"/.exec(error.message)![0]} bigint`)
    expect(await run(oddly({}), saving())).toEqual({ calls: ALL, error: undefined })
    expect(await stored('id is not null')).toEqual(ALL)
  })

  it('does not split the text that was odd beside lists on the next run', async () => {
    await create('id bigint, tags text[]')
    const answer = oddly({ tags: '[see above, sorry]' }, { tags: ['a'] })
    await run(answer, saving())
    expect([await stored(), warnings]).toEqual([SOUND, []])
    const { error } = await run(answer, saving())
    expect(error.message).toMatch(/"tags".*not JSON/)
    expect(await stored()).toEqual(SOUND)
  })

  it('stores a retry that is sound', async () => {
    await create()
    const answer = (id, tries) => ({ id, score: id === ODD && tries === 1 ? 'high' : 1 })
    expect(await run(answer, saving({ retries: 1 }))).toMatchObject({ error: undefined })
    expect(await stored('score = 1')).toEqual(ALL)
  })

  it('reports an odd result of onError', async () => {
    await create()
    const { error } = await run(
      oddly({ score: 'high' }),
      saving({ onError: (_, { id }) => ({ id, oops: 1 }) }),
    )
    expect(error.message).toMatch(/\(7\): in the result of onError, .*"oops"/)
    expect(await stored()).toEqual(SOUND)
  })

  it('merges and widens with mergeSchema, and still finds what no type holds', async () => {
    await create('id bigint, n integer')
    const answer = id => ({ id, n: id === ODD ? 'many' : id / 2, ...(id === 3 && { why: 'polite' }) })
    const { error } = await run(answer, saving({}, { mergeSchema: true }))
    expect(error.message).toMatch(/1 result does not fit.*\(7\): .*many/)
    expect([await stored('n = id / 2'), await stored('why is not null')]).toEqual([SOUND, [3]])
  })

  const twice = (row, odd) => [{ id: row.id, score: 1 }, odd]
  it.each<[string, (rows: RDD<{ id: number }>, call) => RDD<object>]>([
    ['mapBatches', (rows, call) => rows.mapBatches(some => some.map(call), { batchSize: 5, retries: 1 })],
    ['a later operator', (rows, call) => rows.mapAsync(call, { retries: 1 }).map(row => row)],
    ['a cache', (rows, call) => rows.mapAsync(call).cache()],
    ['flatMapAsync', (rows, call) => rows.flatMapAsync(async row => twice(row, await call(row)))],
    [
      'a shuffle of several rows for a key',
      (rows, call) =>
        rows
          .mapAsync(call)
          .flatMap(row => twice(row, row))
          .repartition(3),
    ],
  ])('stores the other keys after %s, and no row of the odd one', async (_, results) => {
    await create()
    const body = (rows, call) => results(rows, call).saveAsTable('t', APPEND)
    const { calls, error } = await run(oddly({ score: 'high' }), body)
    expect([calls, error.message]).toEqual([ALL, expect.stringMatching(/\(id\) = \(7\): .*"score".*high/)])
    expect([...new Set(await stored())]).toEqual(SOUND)
    expect(await run(oddly({ score: 1 }), body)).toEqual({ calls: [ODD], error: undefined })
  })

  it('replaces all rows of a call of flatMapAsync by those of onError', async () => {
    await create()
    await run(oddly({ score: 'high' }), (rows, call) =>
      rows
        .flatMapAsync(async row => twice(row, await call(row)), {
          onError: (error, row) => [onError(error, row)],
        })
        .saveAsTable('t', APPEND),
    )
    expect([await stored('id = 7'), await stored('error is not null')]).toEqual([[ODD], [ODD]])
  })

  const MERGE = 'merge into t using input s on t.id = s.id when not matched then insert'
  const executing = sql => results => mesh.execute(sql, { tables: { input: results } })
  const REFUSED = [{ score: 'high' }, { score: null }]
  const FURTHER = { score: 1, why: 'polite' }
  it.each([
    ['toDF', [...REFUSED, FURTHER], results => results.toDF().saveAsTable('t', APPEND)],
    ['INSERT', [...REFUSED, FURTHER], executing('insert into t from input')],
    ['INSERT BY NAME', [FURTHER], executing('insert into t by name select * from input')],
    ['INSERT of columns', REFUSED, executing('insert into t (id, score) select id, score from input')],
    ['MERGE', [...REFUSED, FURTHER], executing(`${MERGE} *`)],
    ['MERGE of columns', REFUSED, executing(`${MERGE} (id, score) values (s.id, s.score)`)],
    [
      'a query',
      [{ score: 'high' }],
      executing('insert into t by name select id, 2 * score score from input'),
    ],
    [
      'a DataFrame',
      [{ score: 'high' }],
      results => results.toDF().select('id', 'score').saveAsTable('t', APPEND),
    ],
  ])('stores the other rows through %s', async (_, odds, write) => {
    for (const odd of odds) {
      await mesh.execute('create or replace table t (id bigint, score double not null, error text)')
      const { calls, error } = await run(oddly(odd), (rows, call) => write(rows.mapAsync(call)))
      expect([calls, error?.message, await stored()]).toEqual([
        ALL,
        expect.stringContaining('(id) = (7)'),
        SOUND,
      ])
    }
  })

  it.each([
    `insert into t by name select id, try_cast(score as double) score from input`,
    `insert into t by name select id from input`,
    `${MERGE} (id, score) values (s.id, length(s.score))`,
  ])('leaves it to %s to convert or omit a column', async sql => {
    await create()
    const answer = oddly({ score: 'high', why: 1 }, { score: 'low' })
    const { error } = await run(answer, (rows, call) => executing(sql)(rows.mapAsync(call)))
    expect([error, await stored()]).toEqual([undefined, ALL])
  })

  it('warns before a second action repeats the calls of a save', async () => {
    await run(
      id => new Promise(resolve => setTimeout(resolve, 30, { id })),
      async (rows, call) => {
        const results = rows.mapAsync(call)
        await results.saveAsTable('t', APPEND)
        await results.count()
      },
    )
    expect(warnings).toEqual([expect.stringContaining('about to repeat')])
  })

  describe('whose calls stop', () => {
    /** One call succeeds, and all later ones fail. */
    const failing = (id, _tries, calls) => {
      if (calls > 1) throw Object.assign(new Error('refused'), { status: 401 })
      return { id, score: 1 }
    }
    const options = { concurrency: 1, stopAfterFailures: 2, onError }

    it.each([
      ['mapAsync', saving(options)],
      [
        'a later operator',
        (rows, call) =>
          rows
            .mapAsync(call, options)
            .map(row => row)
            .saveAsTable('t', APPEND),
      ],
      [
        'mapBatches',
        (rows, call) =>
          rows
            .mapBatches(some => some.map(call), { ...options, batchSize: 1, onError: (_, some) => some })
            .saveAsTable('t', APPEND),
      ],
      ['no onError', saving({ concurrency: 1 })],
    ])('stores what it has paid for, and no failure, with %s', async (name, body) => {
      await create()
      const { calls, error } = await run(failing, body)
      expect(error).toMatchObject({ code: 'TASK_FAILED', cause: { status: 401 } })
      if (name !== 'no onError') expect(error.message).toContain('2 calls have failed in a row')
      expect(calls.length).toBeLessThanOrEqual(3 * workers)
      expect((await stored('score = 1')).length).toBeGreaterThan(0)
      expect(await stored('score is null')).toEqual([])
    })

    it('keeps the results of calls that were running at a long Retry-After', async () => {
      await create()
      const answer = async id => {
        await new Promise(resolve => setTimeout(resolve, id === ODD ? 1 : 20))
        if (id === ODD) throw Object.assign(new Error('quota'), { retryAfterMs: 3_600_000 })
        return { id, score: 1 }
      }
      const { calls, error } = await run(answer, saving({ retries: 3, stopAfterFailures: 50, onError }))
      expect([calls, error.message]).toEqual([ALL, expect.stringContaining('Retry-After asks for')])
      expect(await stored()).toEqual(SOUND)
    })

    it('counts odd results as failures', async () => {
      await create()
      const { calls, error } = await run(id => ({ id, score: 'high' }), saving(options))
      expect([calls.length, error.message]).toEqual([2 * workers, expect.stringMatching(/high.*in a row/)])
      expect(await stored()).toEqual([])
    })

    it('stores no part of a key that has several calls', async () => {
      await create()
      const { error } = await run(failing, (rows, call) =>
        saving(options)(
          rows.flatMap(row => [row, row, row]),
          call,
        ),
      )
      expect([error.code, await stored()]).toEqual(['TASK_FAILED', []])
    })
  })
})
