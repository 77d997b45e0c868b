import { chmod, lstat, readdir, stat, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { KeyStore } from '../../../../src/node/disk/key-store.ts'
import {
  afterStep,
  readMeshKey,
  replaceMeshKeyFile,
  writeMeshKey,
  type KeyState,
} from '../../../../src/net/client.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const STEPS = ['offer', 'use', 'retire'] as const
const keyOf = (byte: number): Buffer => Buffer.alloc(32, byte)

test.for([
  [1, 1, 1],
  [1, 1, 2],
  [1, 2, 3],
])("peers accept each other's keys in every interleaving of rotations with rounds %i, %i and %i", rounds => {
  const seen = new Set<string>()
  let finished = 0
  /** `done[rotation][peer]` counts the steps taken. A step that was taken may arrive again. */
  const explore = (peers: KeyState[], done: number[][]): void => {
    const name = JSON.stringify([peers, done])
    if (seen.has(name)) return
    seen.add(name)
    if (!peers.every(({ current }) => peers.every(({ accepted }) => accepted.includes(current))))
      expect.fail(name)
    if (peers.every(({ accepted }) => accepted.join() === 'key 2')) finished++
    done.forEach((counts, rotation) => {
      STEPS.slice(0, Math.min(...counts) + 1).forEach((step, at) => {
        peers.forEach((state, peer) => {
          const next = afterStep(state, { step, round: rounds[rotation]!, key: `key ${rotation}` })
          if ('refusal' in next) return
          explore(
            peers.with(peer, next),
            done.with(rotation, counts.with(peer, Math.max(counts[peer]!, at + 1))),
          )
        })
      })
    })
  }
  const start = { round: 0, current: 'old', accepted: ['old'] }
  explore(
    [start, start],
    rounds.map(() => [0, 0]),
  )
  expect(finished).toBeGreaterThan(0)
})

test('each rotation step survives a restart, and a manually replaced mesh.key supersedes all other keys', async () => {
  await using folder = await tempFolder('keys')
  const after = async (step: (typeof STEPS)[number]) => {
    await (await KeyStore.open(folder.path)).take({ step, round: 1, key: keyOf(2).toString('hex') })
    return (await KeyStore.open(folder.path)).ring
  }
  await writeMeshKey(folder.path, keyOf(1))
  expect(await after('offer')).toMatchObject({ current: keyOf(1), accepted: [keyOf(1), keyOf(2)] })
  expect(await after('use')).toMatchObject({ current: keyOf(2), accepted: [keyOf(1), keyOf(2)] })
  expect(await after('retire')).toMatchObject({ current: keyOf(2), accepted: [keyOf(2)] })
  for (const name of await readdir(folder.path))
    expect((await stat(join(folder.path, name))).mode & 0o777).toBe(0o600)
  await writeFile(join(folder.path, 'mesh.key'), keyOf(3).toString('hex'))
  expect((await KeyStore.open(folder.path)).ring.accepted).toEqual([keyOf(3)])
})

test('the error about a damaged rotation.key does not quote it', async () => {
  await using folder = await tempFolder('keys')
  await writeMeshKey(folder.path, keyOf(1))
  await writeFile(join(folder.path, 'rotation.key'), 'abababababab"]}')
  const error = await KeyStore.open(folder.path).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'DATA_DIR_INVALID' })
  expect(inspect(error)).not.toContain('abababab')
})

test('replacing a key file preserves its mode and symlinks, and skips a file with an unexpected key', async () => {
  await using folder = await tempFolder('keys')
  const link = join(folder.path, 'link')
  await writeMeshKey(folder.path, keyOf(1))
  await symlink('mesh.key', link)
  await chmod(link, 0o640)
  expect(await replaceMeshKeyFile(link, [keyOf(1)], keyOf(2))).toBe(true)
  expect(await replaceMeshKeyFile(link, [keyOf(1)], keyOf(3))).toBe(false)
  expect(await readMeshKey(folder.path)).toEqual(keyOf(2))
  expect((await lstat(link)).isSymbolicLink()).toBe(true)
  expect((await stat(link)).mode & 0o777).toBe(0o640)
})
