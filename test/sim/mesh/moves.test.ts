import { describe, expect, it } from 'vitest'
import type { PeerId } from '../../../src/base/index.ts'
import { raftDefaults } from '../../../src/gossip/config.ts'
import { SimMesh } from './sim-mesh.ts'
import { SimWriter } from './sim-writer.ts'
import { run } from './task.ts'
import { runs } from '../../support/seeds.ts'

const PEERS = 5
const FILES = 200
const BLOCK_BYTES = 100
const SETTLE_MS = 120_000
/** Allowed data movement after a membership change, as a multiple of the minimum. */
const MOVES_MAX = 1.3

/** A healthy mesh with files of one block each, three copies of every block. */
function filledMesh(seed: number): SimMesh {
  const mesh = new SimMesh({ seed, raft: raftDefaults, flushMs: 1, peersPerHost: 1 })
  for (let index = 0; index < PEERS; index++) mesh.add()
  settle(mesh)
  putFiles(mesh, '/files')
  settle(mesh)
  return mesh
}

function putFiles(mesh: SimMesh, directory: string): void {
  const peers = mesh.world.running()
  let open = FILES
  for (let file = 0; file < FILES; file++) {
    const writer = new SimWriter(mesh.peer(peers[file % PEERS]!), mesh.checker)
    run(writer.put(`${directory}/${file}`, [new Uint8Array(BLOCK_BYTES).fill(file)], false), outcome => {
      expect(outcome).toEqual({ ok: null })
      open--
    })
  }
  expect(mesh.world.time.runUntilTrue(() => open === 0, SETTLE_MS, 100)).toBe(true)
}

/** Runs until all steady-state invariants hold and no repair is in progress. */
function settle(mesh: SimMesh): void {
  let why: string | undefined
  const settled = (): boolean => {
    mesh.checker.assertPromises(mesh.world.time.nowMs)
    return (why = mesh.unhealed()) === undefined
  }
  // First the change must have begun.
  mesh.world.time.runUntil(mesh.world.time.nowMs + 15_000)
  expect(mesh.world.time.runUntilTrue(settled, SETTLE_MS, 500), why).toBe(true)
}

function heldBytes(mesh: SimMesh, peer: PeerId): number {
  return mesh.stores.get(peer)!.list().length * BLOCK_BYTES
}

/** Bytes that repair copied because of the change. */
function movedBy(mesh: SimMesh, change: () => void): number {
  const before = mesh.checker.copiedBytes
  change()
  settle(mesh)
  return mesh.checker.copiedBytes - before
}

describe('a full disk', () => {
  for (let seed = 1; seed <= runs(1, 6); seed++) {
    it(`does not stop the drain of another peer, and gets its share once it has room (seed ${seed})`, () => {
      const mesh = new SimMesh({ seed, raft: raftDefaults, flushMs: 1, peersPerHost: 1 })
      for (let index = 0; index < PEERS; index++) mesh.add()
      settle(mesh)
      const [leader] = mesh.leaders()
      const full = mesh.stores.get(leader!)!
      full.fault = 'DISK_FULL'
      putFiles(mesh, '/files')
      const drained = mesh.drain(leader!, leader)!
      expect(mesh.world.time.runUntilTrue(() => !mesh.stores.has(drained), SETTLE_MS, 500)).toBe(true)
      mesh.checker.assertPromises(mesh.world.time.nowMs)
      expect([...mesh.stores.values()].flatMap(store => store.list())).toHaveLength(3 * FILES)
      full.fault = undefined
      settle(mesh)
      expect(full.list().length).toBeGreaterThan(FILES / 2)
    })
  }
})

describe('a membership change moves at most 1.3 times the minimum number of bytes', () => {
  for (let seed = 1; seed <= runs(1, 6); seed++) {
    it(`when a peer joins, another is drained, and a third is lost (seed ${seed})`, () => {
      const mesh = filledMesh(seed)
      const total = 3 * FILES * BLOCK_BYTES
      expect([...mesh.stores.keys()].reduce((sum, peer) => sum + heldBytes(mesh, peer), 0)).toBe(total)

      const joined = movedBy(mesh, () => mesh.add())
      const share = total / (PEERS + 1)
      expect(joined).toBeGreaterThan(share / MOVES_MAX)
      expect(joined).toBeLessThanOrEqual(share * MOVES_MAX)

      const [at] = mesh.leaders()
      let drained: PeerId | undefined
      let ideal = 0
      const left = movedBy(mesh, () => {
        drained = mesh.drain(at!)
        ideal = heldBytes(mesh, drained!)
      })
      expect(mesh.stores.has(drained!), 'it has left').toBe(false)
      expect(left).toBeGreaterThanOrEqual(ideal)
      expect(left).toBeLessThanOrEqual(ideal * MOVES_MAX)

      const victim = mesh.world.running().find(peer => !mesh.leaders().includes(peer))!
      const lost = movedBy(mesh, () => {
        ideal = heldBytes(mesh, victim)
        mesh.losePeer(victim)
      })
      expect(lost).toBeGreaterThanOrEqual(ideal)
      expect(lost).toBeLessThanOrEqual(ideal * MOVES_MAX)
    })
  }
})
