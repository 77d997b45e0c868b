import { linkSync, mkdirSync } from 'node:fs'
import { readdir, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { orUndefined } from '../../../base/fallbacks.ts'
import { freeBytesOf } from '../../../base/process/disk-stats.ts'
import type { NativePorts } from '../../../rdd/plan/task.ts'

/**
 * The cache of staged Parquet: a directory of copies, which the workers and query processes of a peer share. A program
 * has its own. It lies outside DuckDB's sandboxes, and a query links just its own inputs into its sandbox. A copy may
 * therefore be evicted at any time. Blocks that are read in place never enter it, so it keeps no deleted block alive.
 */

/** A copy has no checksums, so it expires this long after its last write. */
const LIFETIME_MS = 600_000
const SWEEP_EVERY_MS = 15_000
/** A sweep lists and inspects every copy, which costs more than a small task. */
const SWEEP_PAUSE_MS = 1_000
/** A fraction of the free disk space, and an absolute cap. */
const LIMITS = { diskShare: 1 / 4, bytesMax: 8 * 2 ** 30 } as const
/** The unit of `Stats.blocks`. */
const DISK_BLOCK_BYTES = 512

/** The directories that have grown since their last sweep. */
const grown = new Set<string>()

/** Where the workers of a peer share copies, given the directory of its cached partitions. */
export function copiesDirectoryIn(cacheDirectory: string): string {
  return join(cacheDirectory, 'copies')
}

/** Creates the directory, and removes old copies until the signal aborts. In a mesh the peer does so, because idle workers exit. */
export function expireCopies(directory: string, signal: AbortSignal): void {
  const create = (): unknown => orUndefined(() => mkdirSync(directory, { recursive: true, mode: 0o700 }))
  create()
  const timer = setInterval(() => {
    // A cleaner of the temporary directory may have removed it.
    create()
    void sweepCopies(directory, Infinity)
  }, SWEEP_EVERY_MS).unref()
  signal.addEventListener('abort', () => clearInterval(timer))
}

/** False when there is no such file, when the name is taken, or on a disk without hard links. */
export function tryLink(existing: string, path: string): boolean {
  try {
    linkSync(existing, path)
    return true
  } catch {
    return false
  }
}

/** Enforces the size limits, once for all that is written to the cache within the next moment. */
export function sweepSoon({
  copiesDirectory: directory,
  copiesBytesMax,
  diskReserveBytes,
}: NativePorts): void {
  if (directory === undefined || grown.has(directory)) return
  grown.add(directory)
  const sweep = async (): Promise<void> => {
    grown.delete(directory)
    const disk = await statfs(directory).catch(() => undefined)
    const spareBytes = Math.max(0, (disk ? freeBytesOf(disk) : 0) - diskReserveBytes)
    await sweepCopies(directory, Math.min(LIMITS.diskShare * spareBytes, copiesBytesMax ?? LIMITS.bytesMax))
  }
  setTimeout(() => void sweep(), SWEEP_PAUSE_MS).unref()
}

/** Evicts the copies that would expire before the next sweep, and the oldest ones beyond `bytesMax`. Never rejects. */
export async function sweepCopies(directory: string, bytesMax: number): Promise<void> {
  const copies: { path: string; ageMs: number; bytes: number }[] = []
  // The directory may not exist yet, and other processes sweep it concurrently.
  for (const name of await readdir(directory).catch(() => [])) {
    const path = join(directory, name)
    const stats = await stat(path).catch(() => undefined)
    if (stats !== undefined)
      copies.push({ path, ageMs: Date.now() - stats.mtimeMs, bytes: stats.blocks * DISK_BLOCK_BYTES })
  }
  let totalBytes = 0
  for (const { path, ageMs, bytes } of copies.sort((a, b) => a.ageMs - b.ageMs)) {
    totalBytes += bytes
    if (ageMs + SWEEP_EVERY_MS > LIFETIME_MS || totalBytes > bytesMax) await rm(path).catch(() => undefined)
  }
}
