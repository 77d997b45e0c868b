import { afterAll, afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { CHECKPOINTS, recordName } from '../../../../src/sql/streams/checkpoint-record.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'

const warnings: string[] = []
const mesh = createLocal({
  onWarning: warning => warnings.push(warning),
  workers: async () => new Map([['here', 4]]),
})
const { store } = environmentOf(mesh).files
const APPEND = { mode: 'append' } as const

afterAll(() => mesh[Symbol.asyncDispose]())
afterEach(() => {
  vi.restoreAllMocks()
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

const ids = (count: number) => mesh.parallelize(Array.from({ length: count }, (_, id) => ({ id })))
const upTo = (count: number) => Array.from({ length: count }, (_, id) => id)
const storedIds = async () =>
  (await mesh.sql('select id::int id from t order by id').collect()).map(row => row.id)
const refusal = (message: RegExp) => ({ code: 'PLAN_INVALID', message: expect.stringMatching(message) })
const loop = (source, options = {}) =>
  mesh.newRows<{ id: number }>(source, { key: 'id', missingIn: 't', ...options })

/** Appends the new rows, as a function has returned them. @returns the size of each batch */
async function fill(source, options = {}): Promise<number[]> {
  const sizes: number[] = []
  for await (const { rows, rowCount } of loop(source, options)) {
    await rows.map(row => ({ ...row })).saveAsTable('t', APPEND)
    sizes.push(rowCount)
  }
  return sizes
}

describe('newRows', () => {
  it('yields each row once, in full batches with a partition for each worker', async () => {
    const seen: unknown[] = []
    for await (const { rows, rowCount, remainingCount } of loop(ids(22), { maxRows: 10 })) {
      seen.push([rowCount, remainingCount, (await rows.glom().collect()).map(part => part.length)])
      await rows.saveAsTable('t', APPEND)
    }
    expect(seen).toEqual([
      [10, 12, [3, 3, 2, 2]],
      [10, 2, [3, 3, 2, 2]],
      [2, 0, [1, 1]],
    ])
    expect(await storedIds()).toEqual(upTo(22))
    expect(await fill(ids(22))).toEqual([])
  })

  it('refuses a write that would not keep all batches, and a save before its calls', async () => {
    const called = mesh.accumulator(0)
    for await (const { rows } of loop(ids(4), { maxRows: 2 })) {
      const results = rows.mapAsync(async row => (called.add(1), row))
      for (const write of [
        () => results.saveAsTable('t'),
        () => results.saveAsTable('t', { mode: 'overwrite' }),
        () => results.saveAsTable('t', { mode: 'ignore' }),
        () => mesh.execute('create or replace table t as from input', { tables: { input: rows } }),
      ])
        await expect(write()).rejects.toMatchObject(refusal(/use mode: 'append'/))
      await results.saveAsTable('t', APPEND)
    }
    expect([await storedIds(), called.value]).toEqual([upTo(4), 4])
  })

  it('computes its source once, and calls once for each row in the save of a batch', async () => {
    const [computed, called] = [mesh.accumulator(0), mesh.accumulator(0)]
    const source = ids(30).map(row => (computed.add(1), row))
    for await (const { rows } of loop(source, { maxRows: 10 }))
      await rows.mapAsync(async row => (called.add(1), row)).saveAsTable('t', APPEND)
    expect([computed.value, called.value]).toEqual([30, 30])
  })

  it('continues after an interruption, before or after the write, with other options', async () => {
    for await (const { rows } of loop(ids(30), { maxRows: 10 })) {
      await rows.saveAsTable('t', APPEND)
      break
    }
    for await (const _ of loop(ids(30), { maxRows: 5 })) break
    expect(await mesh.streams()).toMatchObject([
      { name: 'newRows.t', source: '/tables/t', backlog: { count: 20, unit: 'row', isCurrent: false } },
    ])
    expect(await fill(ids(32), { maxRows: 15 })).toEqual([15, 7])
    expect(await storedIds()).toEqual(upTo(32))
  })

  it.each([
    ['delete from t where id < 3', [3]],
    ['truncate t', [8]],
    ['drop table t', [8]],
    ['restore t version as of 0', [4]],
  ])('takes rows again after %s', async (statement, sizes) => {
    await fill(ids(8), { maxRows: 4 })
    await mesh.execute(statement)
    expect(await fill(ids(8))).toEqual(sizes)
    expect(await storedIds()).toEqual(upTo(8))
  })

  it('needs nothing of its checkpoint, and says so if that is damaged', async () => {
    await fill(ids(3))
    await store.put(`${CHECKPOINTS}/newRows.t/${recordName(99)}`, Buffer.from('damaged'))
    await expect(fill(ids(5))).rejects.toThrow('Run `shoal streams remove newRows.t`')
    await mesh.removeStream('newRows.t')
    expect(await fill(ids(5))).toEqual([2])
  })

  it('yields the values and column types of its source', async () => {
    const row = { id: 1, vector: Float32Array.of(0.5), tags: new Set(['a']), nested: { at: new Date(5) } }
    for await (const { rows } of loop(mesh.parallelize([row]))) {
      expect(await rows.collect()).toEqual([row])
      break
    }
    const query = mesh.sql(`select 1::bigint id, date '2025-01-02' as day`, { integers: 'number' })
    for await (const { rows } of loop(query)) {
      expect(await rows.collect()).toEqual([{ id: 1, day: new Date('2025-01-02') }])
      await rows.saveAsTable('t', APPEND)
    }
    expect((await mesh.table('t').columns()).map(({ type }) => type)).toEqual(['BIGINT', 'DATE'])
  })

  it('takes a DataFrame, an empty source, and the path of a table', async () => {
    expect(await fill(mesh.emptyRDD())).toEqual([])
    const frame = mesh.sql('select range::int id from range(6)').toDF()
    for (const expected of [[6], []]) {
      const sizes: number[] = []
      for await (const { rows } of loop(frame, { missingIn: '/lake/my results/' }))
        sizes.push((await rows.saveAsTable('/lake/my results', APPEND)).rowCount)
      expect(sizes).toEqual(expected)
    }
  })

  it('accepts several writes in a batch, also by statements, and a compaction', async () => {
    await mesh.execute('create table t (id int)')
    for await (const { rows } of loop(ids(12), { maxRows: 6 })) {
      await Promise.all([0, 1].map(n => rows.filter(({ id }) => id % 3 === n).saveAsTable('t', APPEND)))
      await mesh.execute(
        'merge into t using (from b where id % 3 = 2) s on t.id = s.id when not matched then insert values (s.id); optimize t',
        { tables: { b: { rows, columns: { id: 'INTEGER' } } } },
      )
    }
    expect(await storedIds()).toEqual(upTo(12))
  })

  it('runs inside the batch of another loop without a warning of a missing txn', async () => {
    await ids(4).saveAsTable('input')
    for await (const { rows } of mesh.tableChanges('input', { checkpoint: 'outer' }))
      expect(await fill(rows.select('id'), { maxRows: 2 })).toEqual([2, 2])
  })

  it('warns of the keys that a batch has not stored, and takes them in the next run', async () => {
    for await (const { rows } of loop(ids(5)))
      await rows.filter(({ id }) => id !== 3).saveAsTable('t', APPEND)
    expect(warnings.splice(0)).toEqual([
      expect.stringContaining('has left 1 of its 5 keys out of /tables/t, such as (id) = (3)'),
    ])
    for await (const { rows } of loop(ids(5))) await rows.saveAsTable('other', APPEND)
    expect(warnings.splice(0)).toEqual([expect.stringContaining('has left 1 of its 1 keys')])
    expect(await fill(ids(5))).toEqual([1])
  })

  it('reads only the new files of the table to check a batch', async () => {
    await fill(ids(4))
    const [old] = (await store.list('/tables/t')).filter(({ name }) => name.startsWith('data-'))
    for await (const { rows } of loop(ids(8), { maxRows: 2 })) {
      await store.remove(`/tables/t/${old!.name}`)
      await rows.saveAsTable('t', APPEND)
    }
    expect(await mesh.streams()).toMatchObject([{ backlog: { count: 0 } }])
  })
})

describe('the keys of newRows', () => {
  const day = new Date('2025-01-02')
  it.each([
    ['BIGINT', '7', 7, 8],
    ['DOUBLE', '7', 7n, 8n],
    ['INTEGER', '0', -0, 1],
    ['BIGINT', '9007199254740993', 9007199254740993n, 9007199254740992n],
    ['DECIMAL(20,0)', '18446744073709551615', 18446744073709551615n, 18446744073709551614n],
    ['VARCHAR', `'a'`, 'a', 'A'],
    ['VARCHAR', `'a\uFFFD'`, 'a\uD83D', ''],
    ['DATE', `'2025-01-02'`, day, new Date('2025-01-03')],
    ['TIMESTAMPTZ', `'2025-01-02 01:00:00+01'`, day, new Date(day.getTime() + 1)],
    ['BOOLEAN', 'true', true, false],
    ['BLOB', `'a'`, Uint8Array.of(97), Uint8Array.of(98)],
  ])('finds a stored %s %s', async (type, literal, stored, missing) => {
    await mesh.execute(
      `create table t ("ID" ${type}); insert into t values (${literal}), (${literal}), (null)`,
    )
    await using batches = loop(mesh.parallelize([{ id: stored }, { id: missing }]))
    expect(await (await batches.next()).value!.rows.collect()).toEqual([{ id: missing }])
  })

  it('compares all columns of a key', async () => {
    const rows = [
      { file: 'a", "b', 'the page': 'c' },
      { file: 'a', 'the page': 'b", "c' },
      { file: 'a', 'the page': 'c' },
    ]
    const key = ['file', 'the page']
    expect(await fill(mesh.parallelize(rows.slice(0, 1)), { key })).toEqual([1])
    expect(await fill(mesh.parallelize(rows), { key })).toEqual([2])
  })

  it.each([
    [[{ id: 1 }, { id: null }], /"id" is NULL/],
    [[{ name: 'a' }], /"id" is missing/],
    [[{ id: 1 }, { id: 2 }, { id: 1n }], /several rows of the source have the key \(id\) = \(1\)/],
    [[{ id: 0.5 }], /"id" is 0.5, which may be rounded/],
    [[{ id: 2 ** 53 }], /may be rounded/],
    [[{ id: [1] }], /"id" is not a string/],
    [[{ id: '1' }], /"id" has text values in the source, but is BIGINT in \/tables\/t/],
    [['a'], /must be objects/],
  ])('refuses %o before the first batch', async (rows, message) => {
    await mesh.execute('create table t as select 1::bigint id')
    await expect(loop(mesh.parallelize<unknown>(rows)).next()).rejects.toMatchObject(refusal(message))
  })

  it.each([
    [({ id }) => ({ number: id }), /\/tables\/t has no column "id"/],
    [({ id }) => ({ id: String(id) }), /"id" has number values in the source, but is VARCHAR/],
  ])('stops after the first batch if that has saved the key wrongly', async (result, message) => {
    const batches = loop(ids(4), { maxRows: 2 })
    await (await batches.next()).value!.rows.map<object>(result).saveAsTable('t', APPEND)
    await expect(batches.next()).rejects.toMatchObject(refusal(message))
  })

  it.each([
    [ids(1), { key: [] }, /key is the name of a column/],
    [ids(1), { missingIn: undefined }, /missingIn is the name/],
    [ids(1), { maxRows: 0 }, /maxRows is a whole number/],
    [ids(10_001), { maxRows: 1 }, /at most 10000 batches: pass maxRows: 2 or more/],
    ['t', {}, /takes an RDD, a DataFrame or a query/],
  ])('refuses wrong arguments', async (source, options, message) => {
    await expect(loop(source, options).next()).rejects.toMatchObject(refusal(message))
  })
})

describe('the fence of newRows', () => {
  /** What the mesh does when a program has been silent for too long. */
  const revokeLease = async () =>
    store.remove((await loadCheckpoint(mesh.files, 'newRows.t', {}))!.head.lease)

  it('lets one loop at a time fill a table', async () => {
    for await (const _ of loop(ids(2))) {
      await expect(fill(ids(2))).rejects.toThrow(/holds the checkpoint newRows.t.*wait until it ends/)
      break
    }
  })

  it('stops the calls of a save once the lease is lost', async () => {
    for await (const { rows } of loop(ids(2_000), { maxRows: 2_000 })) {
      // All calls would take more than half an hour.
      const slow = rows.mapAsync(row => new Promise<object>(done => setTimeout(done, 5_000, row)), {
        concurrency: 1,
      })
      await revokeLease()
      await expect(slow.saveAsTable('t', APPEND)).rejects.toMatchObject({ code: 'CHECKPOINT_HELD' })
      break
    }
  })

  describe.each([
    ['a new table', 0],
    ['an existing table', 2],
  ])('with %s', (_name, before) => {
    /** Starts a batch's save, and stalls it just before the rename that commits it. */
    async function stalledSave() {
      await fill(ids(before))
      const batches = loop(ids(6))
      onTestFinished(async () => void (await batches.return()))
      const { value } = await batches.next()
      const [reached, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const rename = store.rename.bind(store)
      const spy = vi.spyOn(store, 'rename').mockImplementation(async (from, to, options) => {
        if (to === '/tables/t' || to.includes('_delta_log')) {
          spy.mockRestore()
          reached.resolve()
          await resumed.promise
        }
        await rename(from, to, options)
      })
      const saving = value!.rows.saveAsTable('t', APPEND)
      await reached.promise
      await revokeLease()
      return () => (resumed.resolve(), saving)
    }

    it('refuses a stalled commit after a successor has finished', async () => {
      const resume = await stalledSave()
      expect(await fill(ids(6))).toEqual([6 - before])
      await expect(resume()).rejects.toMatchObject({ code: 'CHECKPOINT_HELD' })
      expect(await storedIds()).toEqual(upTo(6))
    })

    it("refuses the successor's commit if the stalled one has followed its anti join", async () => {
      const resume = await stalledSave()
      await mesh.removeStream('newRows.t')
      for await (const { rows } of loop(ids(7))) {
        await resume()
        await expect(rows.saveAsTable('t', APPEND)).rejects.toThrow('Run the program again')
        break
      }
      expect(await fill(ids(7))).toEqual([1])
      expect(await storedIds()).toEqual(upTo(7))
    })
  })

  it.each([
    'insert into t from b',
    'merge into t using b on false when not matched then insert values (b.id)',
  ])('refuses `%s` without the lease', async statement => {
    await mesh.execute('create table t (id int)')
    for await (const { rows } of loop(ids(2))) {
      await revokeLease()
      await expect(mesh.execute(statement, { tables: { b: rows } })).rejects.toThrow('does not hold')
      break
    }
    expect(await storedIds()).toEqual([])
  })
})
