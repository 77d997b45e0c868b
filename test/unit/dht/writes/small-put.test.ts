import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { pack, sleep, unpack } from '../../../../src/base/index.ts'
import { Namespace, type DhtCommand } from '../../../../src/dht/index.ts'
import { bytesOf, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const NAMES = ['ada', 'bob', 'cyd']
const LEASED = ['begin-file', 'add-blocks', 'commit-file']

let mesh: DhtMesh
beforeEach(async () => {
  mesh = await DhtMesh.start(NAMES, { lateReplicaMs: 20_000 })
  mesh.applied.length = 0
})
afterEach(async () => mesh[Symbol.asyncDispose]())

const entries = (): string[] => mesh.applied.map(({ type }) => type)
const text = async (path: string): Promise<string> => String(await bytesOf(mesh.client('bob').get(path)))
const stored = (): number[] => NAMES.map(name => mesh.peer(name).store.list().length)

/** Two sweeps of every peer, an hour apart. */
async function collect(): Promise<void> {
  for (const aheadMs of [0, 3_600_000]) {
    mesh.aheadMs += aheadMs
    for (const { service } of mesh.peers.values()) await service.collectOrphans()
  }
}

/** Does something when ada is about to propose an entry of this type. */
function before(type: DhtCommand['type'], act: () => Promise<void>): void {
  const { ports } = mesh.peer('ada')
  const propose = ports.propose.bind(ports)
  ports.propose = async (command, options) => {
    if (command.type === type) await act()
    return propose(command, options)
  }
}

describe('a small file', () => {
  it.each(['', 'a,b\n1,2\n', 'x'.repeat(65_536)])('takes one log entry (%#)', async content => {
    const put = await mesh.client('ada').put('/d/f.csv', content, { parents: true })
    const partitions = Math.min(content.length, 1)
    expect(put).toMatchObject({ bytes: content.length, partitions })
    expect(entries()).toEqual(['put-file'])
    expect(mesh.namespace.stat('/d/f.csv')).toMatchObject({ format: 'csv', replication: 3 })
    await collect()
    expect(stored()).toEqual([partitions, partitions, partitions])
    expect(await text('/d/f.csv')).toBe(content)
  })

  it('can be written from a source that reuses one buffer', async () => {
    function* source(): Generator<Uint8Array, void> {
      const buffer = Buffer.alloc(1)
      for (const letter of 'abc') yield buffer.fill(letter)
    }
    await mesh.client('ada').put('/f', source())
    expect(await text('/f')).toBe('abc')
  })

  it('is written under a lease when it is split, or arrives slowly', async () => {
    async function* slow(): AsyncGenerator<string, void> {
      yield 'a\n'
      await sleep(200)
      yield 'b\n'
    }
    await mesh.client('ada').put('/cut', 'a\nb\n', { partitionBytes: 2 })
    await mesh.client('ada').put('/slow', slow())
    expect(entries()).toEqual([...LEASED, ...LEASED])
    for (const path of ['/cut', '/slow']) expect(await text(path)).toBe('a\nb\n')
  })

  it('is subject to path and quota checks, and leaves no blocks when rejected', async () => {
    const client = mesh.client('ada')
    await client.put('/q/f', '12345', { parents: true })
    mesh.apply({ type: 'set-quota', path: '/q', bytes: 20 })
    await expect(client.put('/q/g', '12')).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
    await expect(client.put('/q/f', '1')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await expect(client.put('/no/f', '1')).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await expect(client.put('/q', '1', { overwrite: true })).rejects.toMatchObject({ code: 'IS_A_DIRECTORY' })
    await client.put('/q/f', '123456', { overwrite: true })
    await collect()
    expect(stored()).toEqual([1, 1, 1])
    expect(await text('/q/f')).toBe('123456')
  })

  it('is rewritten under a lease when the collector deletes its block before the commit', async () => {
    before('put-file', async () => {
      await collect()
      expect(stored()).toEqual([0, 0, 0])
    })
    await mesh.client('ada').put('/f', 'late')
    expect(entries()).toEqual(['fence-puts', 'put-file', 'abandon-file', ...LEASED])
    expect(await text('/f')).toBe('late')
  })

  it('keeps its block when the fence fails, or when it commits just before the fence', async () => {
    const { store, service } = mesh.peer('ada')
    const entry = Promise.withResolvers<void>()
    const written = Promise.withResolvers<void>()
    before('put-file', async () => {
      written.resolve()
      await entry.promise
    })
    const put = mesh.client('ada').put('/f', 'in time')
    await written.promise
    let fences = 0
    before('fence-puts', async () => {
      if (++fences === 1) throw new Error('no leader')
      entry.resolve()
      await put
    })
    for (let sweeps = 0; sweeps < 3; sweeps++) {
      await service.collectOrphans()
      mesh.aheadMs += 60_000
    }
    expect(entries()).toEqual(['put-file', 'fence-puts'])
    expect(store.list()).toHaveLength(1)
  })

  it('is stored once when its entry is repeated, and stays fenced after a snapshot', async () => {
    await mesh.client('ada').put('/f', 'one', { overwrite: true })
    const [entry] = mesh.applied
    if (entry?.type !== 'put-file') throw new Error('it took no single entry')
    mesh.apply({ type: 'rm', path: '/f' })
    const named = { ...entry, session: { clientId: 'ada', seq: 1 } }
    expect(mesh.apply(named)).toEqual({ ok: true })
    await mesh.client('ada').put('/f', 'two', { overwrite: true })
    expect(mesh.apply(named)).toEqual({ ok: true })
    expect(await text('/f')).toBe('two')
    await collect()
    const restored = new Namespace({ slotCount: mesh.slots.slotCount })
    restored.restore(unpack(pack(mesh.namespace.snapshot())))
    const context = { index: 100, term: 1, timeMs: Date.now() + mesh.aheadMs }
    const { session: _, ...unnamed } = entry
    expect(restored.apply(unnamed, context)).toMatchObject({ error: { code: 'LEASE_LOST' } })
  })
})
