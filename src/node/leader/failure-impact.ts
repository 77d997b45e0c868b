import type { PeerId } from '../../base/index.ts'
import {
  FILE_DEFAULTS,
  planSteps,
  REPAIR_DEFAULTS,
  REPLICATION,
  type FileServicePorts,
  type RingPeer,
} from '../../dht/index.ts'
import type { FailureImpact } from '../messages/placement-messages.ts'
import { runSlices, scanBlocksOf } from './drain.ts'

export interface FailureImpactParts {
  files: Pick<FileServicePorts, 'namespace' | 'slots' | 'isAlive' | 'nameOf'>
  /** Members that may own slots. */
  peers(): readonly RingPeer[]
  /** The grace period before re-replication; undefined for the default. */
  graceMs?: number | undefined
  bytesPerSecond?: number | undefined
}

const PATHS_MAX = 100

/**
 * Simulates the repair after a member's failure: the slots that would move, the blocks to copy, and the files at risk.
 * It answers `planIfPeerDies`, and keeps `forget` from dropping a last replica. It changes nothing.
 */
export async function failureImpact(
  parts: FailureImpactParts,
  peer: PeerId,
  signal?: AbortSignal,
): Promise<FailureImpact> {
  const { files } = parts
  const survivors = parts.peers().filter(each => each.peerId !== peer && files.isAlive(each.peerId))
  const { moves } = await runSlices(planSteps(targetOwners(files), survivors, REPLICATION), signal)
  const newOwners = new Map(moves.map(move => [move.slot, move.owners]))
  const alive = (holder: PeerId): boolean => holder !== peer && files.isAlive(holder)
  const pairs = new Map<string, FailureImpact['copies'][number]>()
  const into = new Map<PeerId, number>()
  const lost = new Map<string, number>()
  const single = new Map<string, number>()
  let [blocks, bytes, copyBlocks, copyBytes, unplaced] = [0, 0, 0, 0, 0]
  const scan = scanBlocksOf(files, peer, (block, slot) => {
    const owners = newOwners.get(slot) ?? files.slots().row(slot).owners
    blocks++
    bytes += block.sizeBytes
    const sources = block.holders.filter(alive)
    if (sources.length < 2) {
      const path = files.namespace().pathOfBlock(block.blockId) ?? '(a file being written)'
      const counts = sources.length === 0 ? lost : single
      counts.set(path, (counts.get(path) ?? 0) + 1)
    }
    const source = sources[slot % Math.max(1, sources.length)]
    const wanted = Math.max(0, block.replication - sources.length)
    const targets = owners.filter(owner => alive(owner) && !sources.includes(owner)).slice(0, wanted)
    unplaced += wanted - targets.length
    if (source === undefined) return
    for (const target of targets) {
      const key = `${source}>${target}`
      const pair = pairs.get(key) ?? {
        from: files.nameOf(source),
        to: files.nameOf(target),
        blocks: 0,
        bytes: 0,
      }
      pair.blocks++
      pair.bytes += block.sizeBytes
      pairs.set(key, pair)
      into.set(target, (into.get(target) ?? 0) + block.sizeBytes)
      copyBlocks++
      copyBytes += block.sizeBytes
    }
  })
  await runSlices(scan, signal)
  const bytesPerSecond = parts.bytesPerSecond ?? FILE_DEFAULTS.copyBytesPerSecond
  const worst = (counts: ReadonlyMap<string, number>): { path: string; blocks: number }[] =>
    [...counts]
      .map(([path, count]) => ({ path, blocks: count }))
      .sort((a, b) => b.blocks - a.blocks || (a.path < b.path ? -1 : 1))
      .slice(0, PATHS_MAX)
  const sum = (counts: ReadonlyMap<string, number>): number => [...counts.values()].reduce((a, b) => a + b, 0)
  return {
    peerId: peer,
    name: files.nameOf(peer),
    blocks,
    bytes,
    copies: [...pairs.values()].sort((a, b) => b.bytes - a.bytes),
    copyBlocks,
    copyBytes,
    graceMs: parts.graceMs ?? REPAIR_DEFAULTS.graceMs,
    copyMs: (Math.max(0, ...into.values()) * 1_000) / bytesPerSecond,
    bytesPerSecond,
    unplaced,
    lost: worst(lost),
    lostBlocks: sum(lost),
    single: worst(single),
    singleBlocks: sum(single),
  }
}

/** The owners of each slot once the moves in progress have ended. */
function targetOwners(files: FailureImpactParts['files']): (readonly PeerId[])[] {
  const slots = files.slots()
  return Array.from({ length: slots.slotCount }, (_, slot) => {
    const { owners, pending } = slots.row(slot)
    return pending.length > 0 ? pending : owners
  })
}
