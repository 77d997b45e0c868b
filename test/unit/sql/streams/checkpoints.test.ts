import { setImmediate } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { batchLoop } from '../../../../src/sql/streams/batch-loop.ts'
import { CHECKPOINTS, recordName } from '../../../../src/sql/streams/checkpoint-record.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { CheckpointState } from '../../../../src/sql/streams/checkpoint.machine.ts'
import { gather } from '../../../support/gather.ts'
import { runs } from '../../../support/seeds.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

const fileOf = (path, stamp = '') => ({ path, sizeBytes: 1, stamp, digest: '' })
const namesOf = count => Array.from({ length: count }, (_, at) => `f${at}`)

/** A source of names, whose batches have `size()` of them. */
function sourceOf(names, size = () => 1, name = '/in') {
  async function* steps({ files }) {
    for (;;) {
      const waiting = names.filter(each => !files.has(each))
      const taken = waiting.slice(0, size()).map(each => fileOf(each))
      if (taken.length === 0) return
      yield { isBatch: true, files: taken, size: taken.length, remaining: waiting.length - taken.length }
    }
  }
  return {
    origin: { kind: 'files', name },
    scan: async progress => steps(progress),
    open: async step => ({ content: { names: step.files.map(({ path }) => path) }, [Symbol.dispose]() {} }),
    changed: async () => {},
  }
}

const connection = newConnection()
const loopOf = (files, source, options = {}) =>
  batchLoop({ files, connection, warn() {} }, source, { checkpoint: 'load', ...options })

/** A program's view of shared files. It takes every holder for dead, and calls `around` for each request. */
function viewOf(files, around = request => request()) {
  const store = { hasSessionEnded: async () => true }
  for (const method of ['list', 'read', 'put', 'rename', 'remove'])
    store[method] = (...given) => around(() => files.store[method](...given), method)
  return { store, newResultPath: () => files.newResultPath() }
}

describe('a loop', () => {
  it('yields a batch again with its txn after a break or an error, and never once it is done', async () => {
    await using local = createLocal()
    const names = namesOf(2)
    const source = sourceOf(names, () => 10)
    const seen = []
    for await (const batch of loopOf(local.files, source)) {
      seen.push(batch)
      break
    }
    names.push('late')
    const failing = async () => {
      for await (const batch of loopOf(local.files, source)) {
        seen.push(batch)
        throw new Error('the body failed')
      }
    }
    await expect(failing()).rejects.toThrow('the body failed')
    const [third, last] = await gather(loopOf(local.files, source))
    expect([seen[1], third]).toEqual([seen[0], seen[0]])
    expect(third).toMatchObject({ names: ['f0', 'f1'], txn: { txnVersion: 0 } })
    expect(last).toEqual({ names: ['late'], txn: { txnAppId: third.txn.txnAppId, txnVersion: 1 } })
    expect(await gather(loopOf(local.files, source))).toEqual([])
  })

  it('finishes the batch in which its signal aborts, and begins no other', async () => {
    await using local = createLocal()
    const stop = new AbortController()
    const loop = loopOf(local.files, sourceOf(namesOf(2)), { signal: stop.signal })
    await loop.next()
    stop.abort(new Error('stopped'))
    await expect(loop.next()).rejects.toThrow('stopped')
    const { head } = await loadCheckpoint(local.files, 'load', {})
    expect([head.batch, head.unfinished]).toEqual([1, undefined])
  })

  it('gets another txnAppId from a new checkpoint under an old name', async () => {
    await using local = createLocal()
    const [first] = await gather(loopOf(local.files, sourceOf(['a'])))
    await local.files.store.remove(`${CHECKPOINTS}/load`)
    const [second] = await gather(loopOf(local.files, sourceOf(['a'])))
    expect(second.txn.txnAppId).not.toBe(first.txn.txnAppId)
  })

  it.each([undefined, '', '../x', 'a/b', '.hidden', 'x'.repeat(101), 7])(
    'refuses the name %j',
    async checkpoint => {
      await using local = createLocal()
      await expect(loopOf(local.files, sourceOf([]), { checkpoint }).next()).rejects.toThrow(
        /checkpoint is a name/,
      )
    },
  )

  it('refuses the checkpoint of another source', async () => {
    await using local = createLocal()
    await gather(loopOf(local.files, sourceOf([])))
    await expect(loopOf(local.files, sourceOf([], undefined, '/other')).next()).rejects.toThrow(
      /belongs to .*\/in, not to .*\/other/,
    )
  })

  it.each([
    ['a missing record', (store, path) => store.remove(path), /000002\.jsonl\.gz is missing/],
    [
      'a truncated record',
      (store, path) => store.put(path, new Uint8Array(3), { overwrite: true }),
      /cannot be read/,
    ],
    [
      'a later format',
      (store, path) => store.put(path, gzipSync('{"version":4}\n'), { overwrite: true }),
      /a newer release/,
    ],
  ])('names %s', async (_, damage, message) => {
    await using local = createLocal()
    await gather(loopOf(local.files, sourceOf(namesOf(2))))
    await damage(local.files.store, `${CHECKPOINTS}/load/${recordName(2)}`)
    await expect(loopOf(local.files, sourceOf([])).next()).rejects.toMatchObject({
      code: 'CHECKPOINT_INVALID',
      message: expect.stringMatching(message),
    })
  })
})

describe('the holder of a checkpoint', () => {
  it('excludes another loop while it lives', async () => {
    await using local = createLocal()
    const first = loopOf(local.files, sourceOf(['a']))
    await first.next()
    await expect(loopOf(local.files, sourceOf(['a'])).next()).rejects.toMatchObject({
      code: 'CHECKPOINT_HELD',
      message: expect.stringContaining(`process ${process.pid} on`),
    })
    expect(await gather(first)).toEqual([])
  })

  it('cannot finish its batch once a successor has begun', async () => {
    await using local = createLocal()
    const [first, second] = [1, 2].map(() => loopOf(viewOf(local.files), sourceOf(namesOf(2))))
    const { value } = await first.next()
    expect((await second.next()).value).toEqual(value)
    await expect(first.next()).rejects.toMatchObject({ code: 'CHECKPOINT_HELD' })
    expect((await gather(second)).map(batch => batch.names)).toEqual([['f1']])
  })

  it.each(Array.from({ length: runs(4, 60) }, (_, seed) => seed))(
    'agrees with all others on every batch, through pauses, takeovers and lost replies (seed %i)',
    async seed => {
      await using local = createLocal()
      const random = seededRandom(seed)
      const source = sourceOf(namesOf(120), () => 1 + Math.floor(random.next() * 3))
      const batches = new Map()
      const pause = async turns => {
        for (let turn = 0; turn < turns; turn++) await setImmediate()
      }
      const unreliable = async (request, method) => {
        await pause(random.next() < (method === 'rename' ? 0.05 : 0.003) ? 2_000 : random.next() * 2)
        const result = await request()
        if (random.next() < 0.005) throw new Error('the reply was lost')
        return result
      }
      const program = async () => {
        for (;;) {
          try {
            for await (const { names, txn } of loopOf(viewOf(local.files, unreliable), source)) {
              const key = JSON.stringify(txn)
              expect(names).toEqual(batches.get(key) ?? names)
              batches.set(key, names)
            }
            return
          } catch (error) {
            if (error.code !== 'CHECKPOINT_HELD' && error.message !== 'the reply was lost') throw error
            await pause(random.next() * 1_500)
          }
        }
      }
      await Promise.all([program(), program(), program()])
      const processed = [...batches.values()].flat()
      expect([processed.length, new Set(processed)]).toEqual([120, new Set(namesOf(120))])
    },
  )
})

it('stores a bounded chain, and rewrites each file a logarithmic number of times', () => {
  const state = new CheckpointState({ batch: 0, tables: [] })
  const random = seededRandom(1)
  let [addedCount, writtenCount] = [0, 0]
  for (let sequence = 1; sequence <= 10_000; sequence++) {
    const size = sequence % 2_500 === 0 ? 1_000 : sequence % 2
    const files = Array.from({ length: size }, () =>
      fileOf(`f${Math.floor(random.next() * 1e5)}`, `${sequence}`),
    )
    const record = state.next({}, files)
    state.apply(sequence, record)
    addedCount += size
    writtenCount += record.files.length
    if (sequence % 997 === 0) state.assertInvariants()
  }
  expect(writtenCount / addedCount).toBeLessThan(Math.log2(addedCount))
})
