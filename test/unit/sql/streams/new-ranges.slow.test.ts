import { gunzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { afterAll, afterEach, expect, test } from 'vitest'
import { createLocal, type OffsetRange } from '../../../../src/sql/index.ts'
import { CHECKPOINTS } from '../../../../src/sql/streams/checkpoint-record.ts'
import { runs } from '../../../support/seeds.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterAll(() => mesh[Symbol.asyncDispose]())
afterEach(() => {
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

/** The start and end of each key. */
type Log = Record<string, [number | bigint, number | bigint]>

const boundsOf = (log: Log) =>
  Object.entries(log).map(([key, [start, end]]) => ({ key, start: BigInt(start), end: BigInt(end) }))
const loop = (log: Log, options = {}) =>
  mesh.newRanges('log', { checkpoint: 'c', bounds: () => boundsOf(log), ...options })
const shown = (ranges: OffsetRange[]) => ranges.map(({ key, start, end }) => `${key} ${start}-${end}`).join()
const run = (log: Log, options = {}) => Array.fromAsync(loop(log, options), ({ ranges }) => shown(ranges))
const changed = (text: string) => ({ code: 'SOURCE_CHANGED', message: expect.stringContaining(text) })
const offsetsIn = (ranges: OffsetRange[]) =>
  ranges.flatMap(({ key, start, end }) =>
    Array.from({ length: Number(end - start) }, (_, at) => `${key} ${start + BigInt(at)}`),
  )
const SKIP = { skipMissing: true }

test('batches are full, and shared equally among the keys that have enough', async () => {
  expect(await run({ a: [0, 9], b: [5, 6], empty: [3, 3], c: [10, 17] }, { maxOffsets: 7 })).toEqual([
    'a 0-3,b 5-6,c 10-13',
    'a 3-7,c 13-16',
    'a 7-9,c 16-17',
  ])
  expect(await run({ a: [4, 10], b: [6, 6], empty: [3, 4], c: [10, 17], d: [7, 8] })).toEqual([
    'a 9-10,empty 3-4,d 7-8',
  ])
})

test('any history of growth, limits and interruptions gives each offset one txn', async () => {
  const round = fc.record({
    growth: fc.array(fc.nat(6), { maxLength: 4 }),
    maxOffsets: fc.integer({ min: 1, max: 9 }),
    finished: fc.nat(3),
  })
  const property = fc.property(fc.array(round, { maxLength: 6 }), async rounds => {
    mesh.files.clear()
    const log: Record<string, [number, number]> = {}
    const batches: string[][] = []
    for (const { growth, maxOffsets, finished } of [...rounds, { growth: [], maxOffsets: 9, finished: -1 }]) {
      for (const [key, count] of growth.entries()) (log[key] ??= [key, key])[1] += count
      let count = 0
      for await (const { ranges, txn } of loop(log, { maxOffsets })) {
        const offsets = offsetsIn(ranges)
        if (txn.txnVersion === batches.length) expect(offsets.length).toBeLessThanOrEqual(maxOffsets)
        expect(offsets).toEqual((batches[txn.txnVersion] ??= offsets))
        if (count++ === finished) break
      }
    }
    expect(batches.flat().sort()).toEqual(offsetsIn(boundsOf(log)).sort())
  })
  await fc.assert(property, { numRuns: runs(20, 300) })
})

test('a table takes a repeated batch once', async () => {
  const save = ({ ranges, txn }) =>
    mesh.parallelize(offsetsIn(ranges).map(at => ({ at }))).saveAsTable('t', { mode: 'append', ...txn })
  for await (const batch of loop({ a: [0, 2] })) {
    await save(batch)
    break
  }
  for await (const batch of loop({ a: [0, 3] })) await save(batch)
  expect(await mesh.sql('from t order by all').collect()).toEqual([
    { at: 'a 0' },
    { at: 'a 1' },
    { at: 'a 2' },
  ])
})

test('offsets beyond 2^53 are exact, and any text is a key', async () => {
  const [log, start] = [{ ['__proto__']: [2n ** 63n + 1n, 2n ** 64n] } satisfies Log, 2n ** 63n + 3n]
  for await (const { txn } of loop(log, { maxOffsets: 2 })) if (txn.txnVersion === 1) break
  for await (const { ranges } of loop(log)) {
    expect(ranges).toEqual([{ key: '__proto__', start, end: start + 2n }])
    break
  }
  expect(await mesh.streams()).toMatchObject([{ offsets: [{ key: '__proto__', offset: String(start) }] }])
})

test('a loop ends with what was there at its start, and counts the rest as its backlog', async () => {
  const log: Log = { a: [0, 4] }
  const seen: string[] = []
  for await (const { ranges } of loop(log, { maxOffsets: 3 })) {
    seen.push(shown(ranges))
    Object.assign(log, { a: [0, 10], b: [0, 5] })
  }
  expect(seen).toEqual(['a 0-3', 'a 3-4'])
  expect(await mesh.streams()).toMatchObject([
    {
      source: 'log',
      backlog: { count: 11, unit: 'offset', isCurrent: false },
      recentBatches: [{ size: 3 }, { size: 1 }],
    },
  ])
})

test('a following loop takes new offsets, and ends with the reason of its signal', async () => {
  const [log, stop, seen] = [{ a: [0, 1] } as Log, new AbortController(), [] as string[]]
  const following = async () => {
    for await (const { ranges } of loop(log, { follow: true, signal: stop.signal })) {
      if (seen.push(shown(ranges)) === 2) stop.abort(new Error('enough'))
      log['b'] = [0, 2]
    }
  }
  await expect(following()).rejects.toThrow('enough')
  expect(seen).toEqual(['a 0-1', 'b 0-2'])
  expect(await run(log)).toEqual([])
})

test('a signal ends the wait for bounds', async () => {
  const stop = new AbortController()
  const bounds = () => new Promise(() => stop.abort(new Error('enough')))
  await expect(run({}, { bounds, signal: stop.signal })).rejects.toThrow('enough')
})

test('only these records have version 3, and an idle run adds none but that of its lease', async () => {
  const records = () => mesh.files.list(`${CHECKPOINTS}/c`)
  await run({ a: [0, 1], b: [0, 0] })
  const before = records()
  await run({ b: [0, 0], a: [0, 1] })
  expect(records()).toHaveLength(before.length + 1)
  const content = await mesh.files.store.read(before[0]!, {})
  expect(JSON.parse(gunzipSync(content!).toString())).toMatchObject({ version: 3 })
})

test.each<[Log, string, string[]]>([
  [{ a: [7, 9], b: [0, 0] }, `'a' has the offsets [7, 9), but the loop is at 5`, ['a 7-9']],
  [{ a: [0, 3], b: [0, 0] }, `'a' has the offsets [0, 3), but the loop is at 5`, []],
  [{ a: [0, 5], b: [2, 3] }, `'b' has the offsets [2, 3), but the loop is at 0`, ['b 2-3']],
  [{ b: [0, 1] }, `'a' is gone`, ['b 0-1']],
])('a source that has become %j stops the loop, until one run skips the loss', async (log, text, batches) => {
  await run({ a: [0, 5], b: [0, 0] })
  await expect(run(log)).rejects.toMatchObject(changed(text))
  expect(await run(log, SKIP)).toEqual(batches)
  expect(warnings.splice(0)).toEqual([expect.stringContaining(text)])
  expect(await run(log)).toEqual([])
})

test('a key that was skipped and returns is not read again', async () => {
  await run({ a: [0, 5] })
  await run({}, SKIP)
  expect(warnings.splice(0)).toHaveLength(1)
  expect(await run({ a: [0, 6] })).toEqual(['a 5-6'])
})

test('offsets that expire between two batches stop the loop', async () => {
  const log: Log = { a: [0, 9] }
  const expiring = Array.fromAsync(loop(log, { maxOffsets: 2 }), () => (log['a'] = [3, 9]))
  await expect(expiring).rejects.toMatchObject(changed('but the loop is at 2'))
})

test.each<[Log, string[]]>([
  [{ a: [2, 6] }, ['a 2-5', 'a 5-6']],
  [{ a: [0, 3] }, ['a 0-3']],
  [{ a: [8, 9] }, ['a 8-9']],
  [{}, []],
])('an unfinished batch outside %j stops the loop, or is cut with skipMissing', async (log, batches) => {
  for await (const _ of loop({ a: [0, 5] })) break
  await expect(run(log)).rejects.toMatchObject(changed('the unfinished batch needs [0, 5)'))
  expect(await run(log, SKIP)).toEqual(batches)
  expect(warnings.splice(0)[0]).toContain('The loop goes on without them')
  expect(await run(log)).toEqual([])
})

test.each([
  [{ bounds: undefined }, 'bounds is a function'],
  [{ maxOffsets: 0 }, 'maxOffsets is a whole number'],
  [{ skipMissing: 'yes' }, 'skipMissing is true or false'],
  [{ checkpoint: undefined }, 'checkpoint is a name'],
  [{ bounds: () => undefined }, 'has returned undefined'],
  [{ bounds: () => [null] }, 'has returned null'],
  [{ bounds: () => [{ key: 'a', start: 0, end: 1 }] }, `has returned { key: 'a', start: 0, end: 1 }`],
  [{ bounds: () => boundsOf({ a: [2, 1] }) }, 'start <= end'],
  [{ bounds: () => boundsOf({ ['k'.repeat(201)]: [0, 1] }) }, 'over 200 characters'],
  [{ bounds: () => [0, 1].flatMap(() => boundsOf({ a: [0, 1] })) }, `the key 'a' twice`],
  [{ bounds: () => Array.from({ length: 10_001 }) }, 'the limit is 10000'],
])('%o is refused, and leaves no checkpoint', async (options, text) => {
  await expect(run({}, options)).rejects.toMatchObject({
    code: 'PLAN_INVALID',
    message: expect.stringContaining(text),
  })
  expect(await mesh.streams()).toEqual([])
})

test('a checkpoint belongs to its source, whose name is no path', async () => {
  await Array.fromAsync(mesh.newRanges('/log', { checkpoint: 'c', bounds: () => [] }))
  await expect(run({})).rejects.toMatchObject({ code: 'CHECKPOINT_INVALID' })
  expect(await mesh.streams()).toMatchObject([{ source: '/log', backlog: { count: 0, isCurrent: false } }])
  await expect(mesh.streamFiles('c')).rejects.toThrow('does not belong to newFiles()')
  await mesh.removeStream('c')
  expect(await run({ a: [0, 1] })).toEqual(['a 0-1'])
})
