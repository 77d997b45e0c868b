import { gunzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { CHECKPOINTS } from '../../../../src/sql/streams/checkpoint-record.ts'
import { loadCheckpoint } from '../../../../src/sql/streams/checkpoint-store.ts'
import { backUp } from '../../../support/sql/back-up.ts'

const ARCHIVE = { cleanSource: 'archive', archiveDirectory: '/old' }
const DELETE = { cleanSource: 'delete' }

const leftIn = mesh => mesh.files.list('/in').filter(path => !path.endsWith('/'))

function inbox(files, options, pattern = '/in') {
  const warnings = []
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  const textOf = path => Buffer.from(mesh.files.read(path)).toString()
  const loop = more => mesh.newFiles(pattern, { checkpoint: 'c', ...options, ...more })
  return {
    mesh,
    warnings,
    loop,
    textOf,
    put: (path, text) => mesh.fs.put(path, text, { parents: true, overwrite: true }),
    drain: more =>
      Array.fromAsync(
        loop(more),
        batch => `${batch.txn.txnVersion}: ${batch.files.map(({ path }) => textOf(path)).join()}`,
      ),
    archived: () =>
      Object.fromEntries(
        mesh.files.list('/old').map(path => [path.replace(/^\/old\/c-\w{8}\/0*(?=\w)/, ''), textOf(path)]),
      ),
  }
}

describe.each([ARCHIVE, DELETE])('$cleanSource', options => {
  test('removes a file only when its batch is done, and then takes its name as new', async () => {
    const { mesh, loop, drain, put } = inbox({ '/in/a': '1' }, options)
    for await (const _ of loop()) break
    expect(await drain()).toEqual(['0: 1'])
    expect([leftIn(mesh), await mesh.streamFiles('c', { all: true })]).toEqual([[], []])
    await put('/in/a', '1')
    expect(await drain()).toEqual(['1: 1'])
  })

  test('leaves a file that has changed during its batch', async () => {
    const { mesh, loop, drain, warnings } = inbox({ '/in/a': '1', '/in/b': '2' }, options)
    for await (const _ of loop()) await mesh.fs.append('/in/a', '3')
    expect(warnings).toEqual([expect.stringMatching(/have changed.*: \/in\/a$/)])
    await expect(drain()).rejects.toMatchObject({ code: 'SOURCE_CHANGED' })
    expect(await drain({ onChange: 'reload' })).toEqual(['1: 13'])
    expect(leftIn(mesh)).toEqual([])
  })

  test('also takes earlier processed files, but no skipped one', async () => {
    const { mesh, drain, put } = inbox({ '/in/a': '1' }, {})
    await drain()
    await put('/in/b', '2')
    await mesh.skipStreamFile('c', '/in/b')
    expect([await drain(options), await drain(options)]).toEqual([[], []])
    expect(leftIn(mesh)).toEqual(['/in/b'])
  })

  test('warns of a skip that comes during the batch of its file', async () => {
    const { mesh, loop, warnings } = inbox({ '/in/a': '1' }, options)
    for await (const _ of loop()) await mesh.skipStreamFile('c', '/in/a')
    expect(warnings).toEqual([expect.stringContaining('before it could skip them: /in/a')])
    expect([leftIn(mesh), await mesh.streamFiles('c', { all: true })]).toEqual([[], []])
  })

  test('takes a name as new after a crash between removing and forgetting its file', async () => {
    const { mesh, drain, put } = inbox({ '/in/a': '1' }, options)
    const { store } = mesh.files
    const rename = store.rename.bind(store)
    store.rename = (...given) =>
      leftIn(mesh).length === 0 ? Promise.reject(new Error('crash')) : rename(...given)
    await expect(drain()).rejects.toThrow('crash')
    store.rename = rename
    await put('/in/a', '2')
    expect(await drain()).toEqual(['1: 2'])
  })

  test('stops at a file that was replaced during its batch, until it is retried', async () => {
    const { mesh, loop, drain, put } = inbox({ '/in/a': '1' }, options)
    for await (const _ of loop()) await put('/in/a', '2')
    await expect(drain()).rejects.toThrow('streams retry --force c PATH')
    await mesh.retryStreamFile('c', '/in/a', { force: true })
    expect(await drain()).toEqual(['1: 2'])
  })

  test('gives each file to one batch, whichever change a crash precedes or follows', async () => {
    for (let crashAt = 0, hasCrashed = true; hasCrashed; crashAt++) {
      const { mesh, loop, archived, textOf } = inbox({ '/in/a': '1', '/in/b': '2', '/in/c': '3' }, options)
      let points = 0
      const passPoint = () => {
        if (points++ === crashAt) throw new Error('crash')
      }
      const interrupt = (object, method) => {
        const original = object[method].bind(object)
        object[method] = async (...given) => {
          passPoint()
          return await original(...given).finally(passPoint)
        }
      }
      const versions = await mesh.files.versionsOf('/in')
      mesh.files.versionsOf = async () => versions
      interrupt(mesh.files.store, 'rename')
      interrupt(versions, 'moveUnchanged')
      interrupt(versions, 'removeUnchanged')
      const batches = new Set()
      const run = async () => {
        for await (const { txn, paths } of loop({ maxFiles: 2 }))
          batches.add(`${txn.txnVersion}: ${paths.map(textOf).join()}`)
      }
      await run().catch(run)
      hasCrashed = points > crashAt
      expect(points).toBeGreaterThan(15)
      expect([...batches]).toEqual(['0: 1,2', '1: 3'])
      expect([leftIn(mesh), await mesh.streamFiles('c', { all: true })]).toEqual([[], []])
      expect(archived()).toEqual(options === ARCHIVE ? { '0/a': '1', '0/b': '2', '1/c': '3' } : {})
    }
  })
})

test('the records of a checkpoint do not grow with the files that it has forgotten', async () => {
  const files = Object.fromEntries(Array.from({ length: 150 }, (_, n) => [`/in/${n}`, '1']))
  const { mesh, loop } = inbox(files, DELETE)
  // Bytes would vary with the durations of the batches.
  const linesOf = (path: string) => String(gunzipSync(mesh.files.read(path))).split('\n').length
  const sizes = []
  for await (const _ of loop({ maxFiles: 1 }))
    sizes.push(mesh.files.list(CHECKPOINTS).reduce((sum, path) => sum + linesOf(path), 0))
  expect(Math.max(...sizes.slice(100))).toBeLessThanOrEqual(Math.max(...sizes.slice(0, 50)))
  const state = await loadCheckpoint(mesh.files, 'c', {})
  state.assertInvariants()
  expect(state.head.recent).toHaveLength(20)
})

describe('an archive', () => {
  test('overwrites nothing', async () => {
    const { mesh, loop, put, archived, warnings } = inbox({ '/in/a': '1' }, ARCHIVE)
    for await (const { txn } of loop()) await put(`/old/${txn.txnAppId.slice(0, 10)}/0000000000/a`, 'other')
    expect([archived(), leftIn(mesh)]).toEqual([{ '0/a': 'other' }, ['/in/a']])
    expect(warnings).toEqual([expect.stringContaining('are taken: /in/a')])
  })

  test('with gaps is replayed with a warning for each', async () => {
    const { mesh, drain, put, warnings } = inbox({}, ARCHIVE)
    await drain()
    const restore = await backUp(mesh.files, CHECKPOINTS)
    for (const name of 'abc') await put(`/in/${name}`, name)
    await drain({ maxFiles: 1 })
    await mesh.fs.rm(mesh.files.list('/old').find(path => path.endsWith('/b')))
    await restore()
    expect(await drain()).toEqual(['0: a', '2: c'])
    expect(warnings.at(-1)).toContain('has no files of the batches 1 to 1')
    await put('/in/b', 'b')
    expect(await drain()).toEqual(['3: b'])
  })

  test.each([
    ['/in', 'k=v/a'],
    ['/in/**/a', 'k=v/a'],
    ['/in/k=v/a', 'a'],
  ])('of %s is replayed after a restore, from the batch that was unfinished', async (pattern, name) => {
    const { mesh, loop, drain, put, archived, warnings } = inbox({}, ARCHIVE, pattern)
    let backup
    for (const text of ['w', 'x', 'y']) {
      await put('/in/k=v/a', text)
      for await (const _ of loop())
        if (text === 'x') backup = mesh.files.list(CHECKPOINTS).map(path => [path, mesh.files.read(path)])
    }
    await mesh.removeStream('c')
    for (const [path, content] of backup) await put(path, content)
    await put('/in/k=v/a', 'z')
    expect(await drain()).toEqual(['1: x', '2: y', '3: z'])
    expect(warnings).toEqual([expect.stringContaining('replays the batches 2 to 2')])
    expect(Object.entries(archived())).toEqual(['w', 'x', 'y', 'z'].map((text, n) => [`${n}/${name}`, text]))
    expect(await drain()).toEqual([])
  })
})
