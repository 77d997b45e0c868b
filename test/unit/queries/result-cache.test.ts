import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { raceAbort } from '../../../src/base/index.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { versionOf } from '../../../src/queries/input-versions.ts'
import { ResultCache } from '../../../src/queries/result-cache.ts'

const TABLE = { kind: 'directory', path: '/tables/t' }

/** A cache whose runs the test drives. */
function setUp() {
  const table = { revision: 'a' }
  const cache = new ResultCache({ of: () => table.revision, catchUp: async () => {} })
  const runs = []
  const start = async (signal, listener) => {
    const { promise, resolve, reject } = Promise.withResolvers<string[]>()
    runs.push({ signal, read: listener?.onInput, end: (...pieces) => resolve(pieces), fail: reject })
    async function* pieces() {
      for (const piece of await raceAbort(promise, signal)) yield Buffer.from(piece)
    }
    return { pieces: pieces(), warnings: [] }
  }
  const ask = async (key = 'key', startMs?: number) => {
    const client = new AbortController()
    const got = cache
      .answer({ key, startMs, signal: client.signal, start, onHit() {} })
      .then(({ pieces }) => text(pieces))
      .catch(error => error.message)
    await setImmediate()
    return { got, leave: () => client.abort(new Error('left')) }
  }
  return { table, cache, runs, ask }
}

const answers = requests => Promise.all(requests.map(({ got }) => got))

test('a request joins a run only while the tables that it has read are unchanged', async () => {
  const { table, runs, ask } = setUp()
  const requests = [await ask()]
  table.revision = 'b'
  requests.push(await ask())
  runs[0].read(TABLE)
  requests.push(await ask())
  table.revision = 'c'
  requests.push(await ask())
  runs[1].read(TABLE)
  runs[1].end('new')
  runs[0].end('o', 'l', 'd')
  expect(await answers(requests)).toEqual(['old', 'old', 'old', 'new'])
  expect(await answers([await ask()])).toEqual(['new'])
  expect(runs).toHaveLength(2)
})

test('a request that joins a run does not get the date of another transaction', async () => {
  const { runs, ask } = setUp()
  const midnightMs = Date.parse('2026-03-02T00:00Z')
  const requests = [
    await ask('key', midnightMs - 1),
    await ask('key', midnightMs - 2),
    await ask('key', midnightMs),
  ]
  runs[0].read({ kind: 'date' })
  runs[0].end('March 1')
  await setImmediate()
  runs[1]?.end('March 2')
  expect(await answers(requests)).toEqual(['March 1', 'March 1', 'March 2'])
})

test.for([0, 1])('a run continues when request %i leaves', async leaver => {
  const { runs, ask } = setUp()
  const requests = [await ask(), await ask(), await ask()]
  requests[leaver].leave()
  await requests[leaver].got
  runs[0].end('rows')
  expect(await answers(requests)).toEqual(['rows', 'rows', 'rows'].with(leaver, 'left'))
})

test('a run is cancelled when all have left, and nobody joins it then', async () => {
  const { runs, ask } = setUp()
  const requests = [await ask(), await ask()]
  for (const { leave } of requests) leave()
  await answers(requests)
  await ask()
  expect(runs.map(({ signal }) => signal.aborted)).toEqual([true, false])
})

test.for([{ kind: 'untracked' }, TABLE])(
  'waiters run at once if an input has no version: $kind',
  async input => {
    const { table, runs, ask } = setUp()
    table.revision = undefined
    const requests = [await ask(), await ask(), await ask()]
    runs[0].read(input)
    await setImmediate()
    for (const [at, run] of runs.entries()) run.end('run ', String(at))
    expect(await answers(requests)).toEqual(['run 0', 'run 1', 'run 2'])
  },
)

test('an error reaches the waiters, and is not cached', async () => {
  const { runs, ask } = setUp()
  const requests = [await ask(), await ask()]
  runs[0].fail(new Error('failed'))
  expect(await answers(requests)).toEqual(['failed', 'failed'])
  await ask()
  expect(runs).toHaveLength(2)
})

test('a large result is streamed whole to its owner alone, and the cache stays within its bound', async () => {
  const limits = { ...SQL_API }
  onTestFinished(() => void Object.assign(SQL_API, limits))
  Object.assign(SQL_API, { cacheBytes: 50_000, cachedResultBytes: 10_000 })
  const { cache, runs, ask } = setUp()
  const largest = 'x'.repeat(SQL_API.cachedResultBytes)
  const [owner] = [await ask(), await ask()]
  runs[0].end(largest, 'y', 'z')
  expect((await owner.got).slice(largest.length - 1)).toBe('xyz')
  expect([runs.length, cache.sizeBytes]).toEqual([2, 0])
  for (let key = 0; key <= SQL_API.cacheBytes / largest.length; key++) {
    const { got } = await ask(String(key))
    runs.at(-1).end(largest)
    await got
  }
  expect(cache.sizeBytes).toBeGreaterThan(SQL_API.cacheBytes / 2)
  expect(cache.sizeBytes).toBeLessThanOrEqual(SQL_API.cacheBytes)
})

test.for(['Z', '+05:45', '-03:30'])('the date has a new version at midnight in %s', offset => {
  const midnightMs = Date.parse(`2026-03-02T00:00${offset}`)
  const at = nowMs => versionOf({ kind: 'date' }, { nowMs, revisionOf: () => undefined })
  expect(at(midnightMs)).not.toBe(at(midnightMs - 1))
  expect(at(midnightMs)).toBe(at(midnightMs + 60_000))
})
