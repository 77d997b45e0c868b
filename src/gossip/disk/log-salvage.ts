import { readdir, readFile } from 'node:fs/promises'
import path from 'node:path'
import { z } from 'zod'
import { ignoring, unpack, type PeerId } from '../../base/index.ts'
import { DiskLogStore } from './disk-log-store.ts'
import { readLife, readChecksummed, setAside } from './log-damage.ts'
import { scanSegment, segmentFirstIndex } from './log-segment.ts'
import { peerId } from '../messages.ts'
import type { HardState, RaftEntry, Snapshot } from '../raft/raft-types.ts'
import { readSnapshotFile, snapshotIndex } from './snapshot-file.ts'

/** The readable part of a possibly corrupt log. */
export interface SalvagedLog {
  /** Undefined when it is unreadable, or was never written. */
  hardState: HardState | undefined
  snapshot: Snapshot | undefined
  /** After the snapshot, without a gap, up to the first damage. */
  entries: RaftEntry[]
  lastIndex: number
  lastTerm: number
  voters: readonly PeerId[]
  /** Part of the log is unreadable. */
  isDamaged: boolean
  /** The peer lost its log earlier, and that loss is not settled yet (see `LogLife`). */
  forgot: boolean
}

const hardStateSchema = z.object({ term: z.number(), votedFor: peerId.optional() })

/** Reads a log without modifying it. If the peer is running, the result is soon stale. */
export async function salvageLog(directory: string): Promise<SalvagedLog> {
  const names = (await readdir(directory)).sort()
  let isDamaged = false
  const hardState = await readHardState(directory).catch(() => {
    isDamaged = true
    return undefined
  })
  const snapshots = names.filter(name => snapshotIndex(name) !== undefined).toReversed()
  let snapshot: Snapshot | undefined
  for (const name of snapshots) {
    snapshot = await readSnapshotFile(path.join(directory, name)).catch(() => undefined)
    if (snapshot !== undefined) break
    isDamaged = true
  }
  const entries: RaftEntry[] = []
  for (const name of names) {
    const firstIndex = segmentFirstIndex(name)
    if (firstIndex === undefined) continue
    const file = path.join(directory, name)
    const bytes = await readFile(file)
    const found = scanSegment(file, bytes, firstIndex)
    for (const entry of found.entries) {
      const expected = (entries.at(-1)?.index ?? snapshot?.index ?? 0) + 1
      if (entry.index === expected) entries.push(entry)
      else if (entry.index > expected) isDamaged = true
    }
    if (found.end === 0 || found.end < bytes.byteLength) isDamaged = true
  }
  const life = await readLife(directory).catch(() => undefined)
  return {
    hardState,
    snapshot,
    entries,
    lastIndex: entries.at(-1)?.index ?? snapshot?.index ?? 0,
    lastTerm: entries.at(-1)?.term ?? snapshot?.term ?? 0,
    voters: entries.findLast(entry => entry.kind === 'config')?.voters ?? snapshot?.voters ?? [],
    isDamaged,
    forgot: life?.forgot === true,
  }
}

async function readHardState(directory: string): Promise<HardState | undefined> {
  const bytes = await readChecksummed(path.join(directory, 'hard'))
  return bytes === undefined ? undefined : hardStateSchema.parse(unpack(bytes))
}

/**
 * Makes `self` the only voter, keeping all readable entries, like etcd's `--force-new-cluster`. This recovers from a
 * permanent loss of quorum: uncommitted entries may become committed, and entries that only other peers had are lost.
 * The peer must be stopped.
 * @returns the term and index of the new last entry
 */
export async function forceSoleVoter(
  directory: string,
  self: PeerId,
  wallMs: number,
): Promise<{ term: number; lastIndex: number }> {
  const salvaged = await bestOf(directory)
  let store = new DiskLogStore(directory)
  let stored = await store.load().catch(ignoring('LOG_CORRUPT'))
  const lastIndex = stored?.state.entries.at(-1)?.index ?? stored?.state.snapshot?.index ?? 0
  if (stored === undefined || lastIndex < salvaged.lastIndex) {
    // Preserve the old log, in case this turns out to be the wrong directory.
    if (stored !== undefined) await store.close()
    await setAside(directory, 'recovered by the operator', wallMs)
    store = new DiskLogStore(directory)
    stored = await store.load()
    const { snapshot, entries } = salvaged
    const hardState = { term: Math.max(salvaged.hardState?.term ?? 0, salvaged.lastTerm) }
    if (snapshot !== undefined)
      await store.write([{ type: 'persist', seq: 0, hardState, snapshot, log: 'reset' }])
    await store.write([{ type: 'persist', seq: 0, hardState, entries }])
  }
  const known = stored.state.hardState.term
  const term = Math.max(known, salvaged.hardState?.term ?? 0, salvaged.lastTerm) + 1
  const index = Math.max(lastIndex, salvaged.lastIndex) + 1
  const timeMs = salvaged.entries.at(-1)?.timeMs ?? salvaged.snapshot?.timeMs ?? wallMs
  const config: RaftEntry = { kind: 'config', term, index, timeMs, voters: [self] }
  const { life } = stored.state
  await store.write([
    {
      type: 'persist',
      seq: 0,
      hardState: { term, votedFor: self },
      entries: [config],
      ...(life?.forgot === true && { life: { ...life, forgot: false } }),
    },
  ])
  await store.close()
  return { term, lastIndex: index }
}

/** The more up-to-date of the current log and the one last moved aside, which an interrupted recovery leaves behind. */
async function bestOf(directory: string): Promise<SalvagedLog> {
  const here = await salvageLog(directory)
  const aside = (await readLife(directory).catch(() => undefined))?.damages.at(-1)?.folder
  if (aside === undefined) return here
  const before = await salvageLog(path.join(directory, aside)).catch(() => here)
  const isBetter =
    before.lastTerm > here.lastTerm ||
    (before.lastTerm === here.lastTerm && before.lastIndex > here.lastIndex)
  return isBetter ? before : here
}
