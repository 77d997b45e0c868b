import { setImmediate } from 'node:timers/promises'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/index.ts'
import { namespaceWatch } from '../../../../src/dht/client.ts'
import { Namespace } from '../../../../src/dht/index.ts'
import { MeshStore } from '../../../../src/node/client/files/mesh-store.ts'
import { meshVersions } from '../../../../src/node/client/files/mesh-versions.ts'
import { createLocal } from '../../../../src/node/local/create-local.ts'
import { DhtMesh, SLOTS } from '../../../support/dht/dht-mesh.ts'

afterEach(() => void vi.useRealTimers())

async function onMesh() {
  const mesh = await DhtMesh.start(['alice'])
  const [fs, port] = [mesh.client('alice'), mesh.port('alice')]
  const call = port.call.bind(port)
  const store = new MeshStore(fs, { callAttached: call }, 'own')
  const close = async () => store.closed.abort(new Error('the mesh was closed'))
  return {
    mesh,
    call,
    fs,
    store,
    close,
    [Symbol.asyncDispose]: () => close().then(() => mesh[Symbol.asyncDispose]()),
  }
}

async function inMemory() {
  const local = createLocal()
  const close = () => local.close()
  return { fs: local.fs, store: local.files.store, close, [Symbol.asyncDispose]: close }
}

/** Lets the messages of the in-memory network arrive. */
async function isPending(promise: Promise<unknown>): Promise<boolean> {
  let pending = true
  void promise.catch(() => {}).then(() => (pending = false))
  for (let turn = 0; turn < 20; turn++) await setImmediate()
  return pending
}

describe.each([
  ['the mesh', onMesh],
  ['a local context', inMemory],
])('a watch of %s', (_name, open) => {
  test('wakes for each change below its directory', async () => {
    await using context = await open()
    const { fs, store } = context
    const changes = [
      () => fs.put('/a/in/deep/f', 'one\n', { parents: true }),
      () => fs.append('/a/in/deep/f', 'two\n'),
      () => fs.put('/a/in/deep/f', 'ONE\nTWO\n', { overwrite: true }),
      () => fs.rename('/a/in/deep/f', '/a/in/deep/g'),
      () => fs.rename('/a', '/b'),
      () => fs.rename('/b', '/a'),
      () => fs.rm('/a', { recursive: true }),
    ]
    for (const [at, change] of changes.entries()) {
      const before = await store.watch('/a/in', undefined)
      const waiting = store.watch('/a/in', before)
      expect(await isPending(waiting), `before change ${at}`).toBe(true)
      await change()
      expect((await waiting).id).not.toBe(before.id)
    }
  })

  test('returns at once if an ancestor was moved away and back since the token', async () => {
    await using context = await open()
    const { fs, store } = context
    await fs.put('/a/in/f', '', { parents: true })
    const before = await store.watch('/a/in', undefined)
    await fs.rename('/a', '/b')
    await fs.rename('/b', '/a')
    expect((await store.watch('/a/in', before)).id).not.toBe(before.id)
  })

  test('wakes when the path is a file that grows', async () => {
    await using context = await open()
    const { fs, store } = context
    await fs.put('/f', 'one\n')
    const before = await store.watch('/f', undefined)
    const waiting = store.watch('/f', before)
    await fs.append('/f', 'two\n')
    expect((await waiting).id).not.toBe(before.id)
  })

  test('ends with its signal, and when the context is closed', async () => {
    await using context = await open()
    const { store } = context
    const [since, controller] = [await store.watch('/in', undefined), new AbortController()]
    const [aborted, closed] = [store.watch('/in', since, controller), store.watch('/in', since)]
    expect(await isPending(aborted)).toBe(true)
    controller.abort(new Error('enough'))
    await expect(aborted).rejects.toThrow('enough')
    await Promise.all([expect(closed).rejects.toThrow('mesh was closed'), context.close()])
  })
})

describe('a watch of the mesh', () => {
  test('is not woken by a repair or a change elsewhere, but by the installation of a snapshot', async () => {
    await using context = await onMesh()
    const { mesh, fs, store } = context
    await fs.put('/in/f', 'one', { parents: true })
    const waiting = store.watch('/in', await store.watch('/in', undefined))
    await fs.put('/inbox/f', 'one', { parents: true })
    const [{ blockId }] = mesh.namespace.blocksOf('/in/f')
    const { id } = await mesh.join('bob')
    expect(mesh.apply({ type: 'report-holders', blocks: [{ blockId, add: [id] }] })).toMatchObject({
      changed: 1,
    })
    expect(await isPending(waiting)).toBe(true)
    const snapshot = mesh.namespace.snapshot()
    mesh.namespace = new Namespace({ slotCount: SLOTS })
    mesh.namespace.restore(snapshot)
    for (const listener of mesh.listeners) listener()
    expect(await isPending(waiting)).toBe(false)
  })

  test.each(['/in', '/in/', '//in/**/*.txt', '/in/*/*', '/in/{a,b,c}/**'])(
    'names what has changed, so that a listing of %s finds each new version and little else',
    async pattern => {
      await using context = await onMesh()
      const { fs, store } = context
      const put = (path: string) => fs.put(path, 'one\n', { parents: true, overwrite: true })
      const list = async (changed?: string[]) =>
        (await meshVersions(fs).list(pattern, { changed })).map(file => JSON.stringify(file))
      for (const path of ['/in/a/old.txt', '/out/deep/x.txt', '/in/_tmp/y.txt']) await put(path)
      let revision = await store.watch('/in', undefined)
      for (const change of [
        () => put('/in/a/new.txt'),
        () => put('/in/a/new.txt'),
        () => fs.append('/in/a/new.txt', 'two\n'),
        () => fs.rename('/out', '/in/b'),
        () => fs.rename('/in/_tmp', '/in/c'),
        () => put('/in/ab/z.txt').then(() => fs.rename('/in/ab', '/in/a/moved')),
        () => put('/in/a/.hidden.txt'),
        () => fs.rm('/in/b', { recursive: true }),
      ]) {
        const before = await list()
        await change()
        revision = await store.watch('/in', revision)
        expect(await list(revision.changed)).toEqual((await list()).filter(file => !before.includes(file)))
      }
    },
  )

  test.each([65, 500])('names no paths after %i changes', async count => {
    await using context = await onMesh()
    const { mesh, fs, store } = context
    await fs.mkdir('/in')
    const before = await store.watch('/in', undefined)
    mesh.apply({ type: 'mkdir', path: `/in${'/d'.repeat(count)}`, parents: true })
    expect((await store.watch('/in', before)).changed).toBeUndefined()
  })

  test('is refused as BUSY beyond the bound, while other requests are served', async () => {
    await using context = await onMesh()
    const { call, fs, store } = context
    const head = { path: '/in', since: (await store.watch('/in', undefined)).id }
    const polls = Array.from({ length: 256 }, () => call(namespaceWatch, head))
    await expect(call(namespaceWatch, head)).rejects.toMatchObject({ code: 'BUSY' })
    await fs.mkdir('/in')
    await Promise.all(polls)
  })

  test('outlasts elections and restarts', async () => {
    vi.useFakeTimers()
    const failures = ['NO_QUORUM', 'CONNECTION_LOST', ...Array(50).fill('UNREACHABLE')]
    const callAttached = async () => {
      if (failures.length > 0) throw new ShoalError(failures.shift(), {}, '')
      return { head: { id: 'new' } }
    }
    const revision = new MeshStore({}, { callAttached }, 'own').watch('/in', { id: 'old' })
    await vi.runAllTimersAsync()
    expect(await revision).toEqual({ id: 'new' })
  })
})

describe('whether a session has ended', () => {
  /** The leader gives the answers in turn, and then repeats the last. */
  async function ask(answers: object[], { session = 'other', sweptAtMs = Infinity } = {}) {
    vi.useFakeTimers()
    const startMs = Date.now()
    const callLeader = async () => (answers.length > 1 ? answers.shift() : answers[0])
    const stat = async path => {
      if (Date.now() - startMs >= sweptAtMs) throw new ShoalError('NOT_FOUND', { path })
      return {}
    }
    const result = new MeshStore({ stat }, { callLeader }, 'own').hasSessionEnded(
      `/.sessions/${session}/result-0`,
    )
    await vi.runAllTimersAsync()
    return [await result, Date.now() - startMs]
  }

  test('is known at once for the own session, and for one that the leader has ended', async () => {
    expect(await ask([], { session: 'own' })).toEqual([false, 0])
    expect(await ask([{ hasEnded: true }])).toEqual([true, 0])
  })

  test('counts only a renewal after the question as a sign of life', async () => {
    const earlier = { hasEnded: false, renewedMs: 1 }
    expect(await ask([earlier, earlier, { hasEnded: false }, { hasEnded: true }])).toEqual([true, 750])
    expect(await ask([earlier, { hasEnded: false, renewedMs: 2 }])).toEqual([false, 250])
  })

  test('is decided by its directory, or by a deadline, while the leader cannot tell', async () => {
    const unknown = { hasEnded: false }
    expect(await ask([unknown], { sweptAtMs: 100_000 })).toEqual([true, 100_000])
    expect(await ask([unknown])).toEqual([false, 120_000])
  })
})
