import { afterEach, expect, it, vi } from 'vitest'
import { asFileId, asPeerId, pack, type PeerId } from '../../../../src/base/index.ts'
import { blockIdOf, fileCheck, type CheckedFile } from '../../../../src/dht/index.ts'
import { CHANNEL_LIMITS } from '../../../../src/net/config.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'

/** Enough to need more than two replies when blocks are listed. */
const BLOCKS = 2_100
const PER_ENTRY = 60
const FILE = asFileId('f'.repeat(32))
const context = () => ({ index: 1_000, term: 1, timeMs: Date.now() })

let mesh: DhtMesh | undefined

afterEach(async () => {
  await mesh?.[Symbol.asyncDispose]()
  mesh = undefined
})

/** Starts a mesh with a file whose blocks exist only in the log, not on disk. */
async function started(others: readonly PeerId[] = []): Promise<DhtMesh> {
  const made = (mesh = await DhtMesh.start(['ada', 'bob', 'cyd']))
  const holders: PeerId[] = [...made.peers.values()].map(({ id }) => id).concat(others)
  made.apply({ type: 'begin-file', path: '/large', fileId: FILE, leaseMs: 60_000 })
  for (let at = 0; at < BLOCKS; at += PER_ENTRY) {
    const blocks = Array.from({ length: Math.min(PER_ENTRY, BLOCKS - at) }, (_, i) => ({
      index: at + i,
      blockId: blockIdOf(FILE, at + i, '0badcafe'),
      sizeBytes: 10,
      sha256: '0'.repeat(64),
      holders,
    }))
    made.apply({ type: 'add-blocks', fileId: FILE, blocks })
  }
  expect(made.apply({ type: 'commit-file', fileId: FILE, blockCount: BLOCKS })).toMatchObject({ ok: true })
  return made
}

it('fsck pages the blocks of a large file so that each reply fits the message size limit', async () => {
  // The maximum number of holders, with ids of maximum length.
  const made = await started(Array.from({ length: 13 }, (_, i) => asPeerId(`${i}`.padStart(52, 'x'))))
  const request = { path: '/', blocks: true }
  const { head } = await made.peer('ada').transport.call(made.peer('bob').id, fileCheck, request)
  expect(pack(head).byteLength).toBeLessThan(CHANNEL_LIMITS.headBytesMax)
  expect(head.files[0]!.blocks!.length).toBeLessThan(BLOCKS)

  const found: CheckedFile[] = []
  for await (const file of made.client('ada').fsck('/', { blocks: true })) found.push(file)
  expect(found).toHaveLength(1)
  expect(found[0]!.blocks!.map(({ index }) => index)).toEqual(Array.from({ length: BLOCKS }, (_, i) => i))
})

it('fsck counts blocks that are on every live peer as `short`, not as under-replicated', async () => {
  const made = await started()
  made.kill('cyd')
  const found: CheckedFile[] = []
  for await (const file of made.client('ada').fsck('/large')) found.push(file)
  expect(found).toMatchObject([{ partitions: BLOCKS, short: BLOCKS, underReplicated: 0, missing: 0 }])
  expect(found[0]!.blocks).toBeUndefined()
})

it('fsck marks the replicas of an unreachable peer as in doubt until it is declared dead', async () => {
  const made = await started()
  const look = async (): Promise<CheckedFile | undefined> => {
    for await (const file of made.client('ada').fsck('/large', { blocks: true })) return file
    return undefined
  }
  expect(await look()).toMatchObject({ underReplicated: 0, inDoubt: 0 })
  made.kill('cyd', { noticed: false })
  const soon = await look()
  expect(soon).toMatchObject({ underReplicated: BLOCKS, missing: 0, inDoubt: BLOCKS })
  const cyd = { name: 'cyd', state: 'dead', inDoubt: true }
  expect(soon!.blocks![0]!.holders).toMatchObject([{ state: 'good' }, { state: 'good' }, cyd])
  made.kill('cyd')
  const later = await look()
  expect(later).toMatchObject({ short: BLOCKS, underReplicated: 0, inDoubt: 0 })
  expect(later!.blocks![0]!.holders[2]).not.toHaveProperty('inDoubt')
})

it('fsck pages through thousands of empty directories without skipping a file', async () => {
  const made = await started()
  // Each answer looks at some 4,000 entries.
  for (let i = 0; i < 9_000; i++) made.namespace.apply({ type: 'mkdir', path: `/d${i}` }, context())
  made.namespace.apply({ type: 'mkdir', path: '/e/deep', parents: true }, context())
  for (const [i, path] of ['/d8999/in', '/e/deep/er'].entries()) {
    const fileId = asFileId(`${i}`.padStart(32, '0'))
    expect(made.namespace.apply({ type: 'touch', path, fileId, create: true }, context())).toMatchObject({
      ok: true,
    })
  }
  const request = { path: '/' }
  const { head } = await made.peer('ada').transport.call(made.peer('bob').id, fileCheck, request)
  expect(head).toMatchObject({ files: [], more: true, next: expect.stringMatching(/^\/d\d+$/) })
  const found: string[] = []
  for await (const { path } of made.client('ada').fsck('/')) found.push(path)
  expect(found).toEqual(['/d8999/in', '/e/deep/er', '/large'])
})

it.each([
  ['polls again', 'a new check after a slow poll that all answered', { tookMs: 500 }],
  ['polls again', 'a new check after a quick poll that one missed', { tookMs: 499, isSilent: true }],
  ['reuses a poll', 'a new check after a silent holder delayed the poll', { tookMs: 500, isSilent: true }],
  ['polls again', 'a new check long after such a delay', { tookMs: 500, isSilent: true, ageMs: 500 }],
  ['reuses a poll', 'the next page of files', { next: { startAfter: '/a' }, tookMs: 500, ageMs: 499 }],
  ['reuses a poll', 'the next page of blocks', { next: { startBlock: 1 } }],
  ['polls again', 'a page that comes late', { next: { startAfter: '/a' }, ageMs: 500 }],
])('fsck %s for %s', async (action, _, { tookMs = 0, ageMs = 0, isSilent = false, next = {} }) => {
  mesh = await DhtMesh.start(['ada', 'bob', 'cyd'])
  const [ada, bob] = [mesh.peer('ada'), mesh.peer('bob')]
  if (isSilent) mesh.kill('cyd', { noticed: false })
  let nowMs = 0
  using _clock = vi.spyOn(ada.ports.clock, 'nowMs').mockImplementation(() => nowMs)
  // A peer measures its disk for each report.
  using reports = vi.spyOn(bob.store, 'usage').mockImplementation(() => {
    nowMs += tookMs
    return bob.store.disk.usage()
  })
  await bob.transport.call(ada.id, fileCheck, { path: '/' })
  nowMs += ageMs
  await bob.transport.call(ada.id, fileCheck, { path: '/', ...next })
  expect(reports).toHaveBeenCalledTimes(action === 'polls again' ? 2 : 1)
})
