import type { Cut } from '../../../rdd/plan/fragment.ts'
import { heldBytes, type Workers } from './locality.ts'
import { bytesOfSplits, type InputSplit } from './relation.ts'
import { evenSplits, type ScanAssignment } from './scan-assignment.ts'
import { PART_BYTES } from './tuning.ts'

/**
 * A shuffle that uses all replicas. Every holder of a split scans it, and writes only some of its buckets: those that it will read
 * itself, and its part of those whose readers have no replica. No row is then sent to a peer that has it on its disk.
 *
 *   a split on the peers A and B, whose three buckets are read on A, B and C
 *
 *   on A: FROM split WHERE hash(k) % 3 IN (0, 2)
 *   on B: FROM split WHERE hash(k) % 3 IN (1)
 *
 * Only bucket 2 crosses the network, whereas a plain shuffle sends two buckets.
 */

export interface ReplicaAssignment extends ScanAssignment {
  /** The stored bytes whose rows cross the network. */
  movedBytes: number
}

/** Each set of holders is one more SELECT in the tasks. Meshes with more of them would save little. */
const HOLDER_SETS_MAX = 256

/**
 * Assigns each row to exactly one task, wherever the tasks run. Undefined if the splits are too scattered.
 * @param readers The peer of each task that reads the exchange. Task `t` reads the buckets whose remainder is `t`.
 * @param fraction The fraction of each split that is read.
 */
export function assignToReplicas(
  splits: readonly InputSplit[],
  { hash, buckets }: Pick<Cut & { by: 'hash' }, 'hash' | 'buckets'>,
  readers: readonly string[],
  workers: Workers,
  fraction: number,
): ReplicaAssignment | undefined {
  const sets = Map.groupBy(splits, split => scannersOf(split, workers).join())
  const hasSplitWithoutHolder = sets.has('')
  if (sets.size > HOLDER_SETS_MAX || hasSplitWithoutHolder) return undefined
  const sent = new Map<string, number>()
  const scanned = new Map<string, InputSplit[]>()
  let movedBytes = 0
  for (const set of sets.values()) {
    const scanners = scannersOf(set[0]!, workers)
    const bytes = bytesOfSplits(set)
    const writerFor = (reader: string): string => {
      if (scanners.includes(reader)) return reader
      const writer = scanners.reduce((least, peer) =>
        (sent.get(peer) ?? 0) < (sent.get(least) ?? 0) ? peer : least,
      )
      sent.set(writer, (sent.get(writer) ?? 0) + bytes)
      movedBytes += bytes / readers.length
      return writer
    }
    const held = heldBytes(set)
    for (const [writer, tasks] of Map.groupBy(readers.keys(), task => writerFor(readers[task]!))) {
      const where = `${hash} % ${buckets} % ${readers.length} IN (${tasks.join(', ')})`
      const ofPeer = tasks.length === readers.length ? set : set.map(split => ({ ...split, where }))
      scanned.set(writer, (scanned.get(writer) ?? []).concat(ofPeer))
      movedBytes += bytes - held.get(writer)!
    }
  }
  const assigned = [...scanned].flatMap(([peer, ofPeer]) => {
    const bytes = fraction * bytesOfSplits(ofPeer)
    const tasks = Math.max(
      1,
      Math.min(workers.get(peer)!, Math.floor(bytes / PART_BYTES.min)),
      Math.ceil(bytes / PART_BYTES.max),
    )
    return evenSplits(ofPeer, tasks).map(run => ({ run, peer }))
  })
  return { splits: assigned.map(({ run }) => run), peers: assigned.map(({ peer }) => peer), movedBytes }
}

/** The peers with workers that hold all of a split, or else the one that holds most of it. */
function scannersOf(split: InputSplit, workers: Workers): string[] {
  const holders = split.holders.filter(peer => workers.has(peer))
  if (holders.length > 0) return holders.sort()
  const partial = [...heldBytes([split])].filter(([peer]) => workers.has(peer))
  return partial
    .sort(([, a], [, b]) => b - a)
    .slice(0, 1)
    .map(([peer]) => peer)
}
