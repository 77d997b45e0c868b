import { closeSync, linkSync, mkdirSync, openSync, readSync, rmSync, statSync, writeSync } from 'node:fs'
import { readdir, rm, stat, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { orUndefined } from '../../../base/fallbacks.ts'
import { sleep } from '../../../base/time/deadline.ts'
import { PARQUET_MAGIC } from '../../../rdd/io/formats/parquet/footer/file-tail.ts'

/** A copy has no checksums, so it expires this long after its last write. */
const LIFETIME_MS = 600_000
const SWEEP_EVERY_MS = 15_000
/** The unit of `Stats.blocks`. */
const DISK_BLOCK_BYTES = 512
/** A claim is a lease. It is taken over if its worker stops renewing it. */
const CLAIM = { renewMs: 500, staleMs: 5_000, pollMaxMs: 10 } as const

interface CopyLayout {
  /** The size of the original file, plus any chunks appended to it. */
  sizeBytes: number
  columns: number
  tail: () => Uint8Array
}

/**
 * A sparse local copy of some row groups of a Parquet file, filled column by column on demand. The data is followed by
 * one presence byte per column, and then by the footer.
 *
 * A peer's workers share it without locks. Each holds its own hard link, so the shared path may be removed at any time,
 * and concurrent writers of a column write identical bytes.
 */
export class ParquetCopy implements Disposable {
  readonly #descriptor: number
  readonly #marksAt: number
  readonly #marks: Uint8Array

  /** @param shared The path under which workers share the copy, if they do. */
  constructor(path: string, shared: string | undefined, { sizeBytes, columns, tail }: CopyLayout) {
    const isKnown = shared !== undefined && tryLink(shared, path)
    this.#descriptor = openSync(path, isKnown ? 'r+' : 'wx+')
    this.#marksAt = sizeBytes
    this.#marks = new Uint8Array(columns)
    try {
      if (isKnown) readSync(this.#descriptor, this.#marks, 0, columns, sizeBytes)
      else {
        this.write(PARQUET_MAGIC, 0)
        this.write(tail(), sizeBytes + columns)
        if (shared !== undefined) tryLink(path, shared)
      }
    } catch (error) {
      closeSync(this.#descriptor)
      throw error
    }
  }

  has(column: number): boolean {
    return this.#marks[column] === 1
  }

  /** Marks a column as completely written. */
  mark(column: number): void {
    this.write(Uint8Array.of(1), this.#marksAt + column)
  }

  write(bytes: Uint8Array, at: number): void {
    for (let done = 0; done < bytes.length;)
      done += writeSync(this.#descriptor, bytes, done, bytes.length - done, at + done)
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor)
  }
}

/** The columns that a shared copy has. None if there is no such copy. */
export function copiedColumns(shared: string, { sizeBytes, columns }: Omit<CopyLayout, 'tail'>): Set<number> {
  const marks = new Uint8Array(columns)
  const descriptor = orUndefined(() => openSync(shared, 'r'))
  if (descriptor === undefined) return new Set()
  try {
    readSync(descriptor, marks, 0, columns, sizeBytes)
  } finally {
    closeSync(descriptor)
  }
  return new Set(marks.keys().filter(column => marks[column] === 1))
}

/** False when there is no such file, when the name is taken, or on a disk without hard links. */
function tryLink(existing: string, path: string): boolean {
  try {
    mkdirSync(dirname(path), { recursive: true })
    linkSync(existing, path)
    return true
  } catch {
    return false
  }
}

/**
 * Waits until no other worker of the peer fills this shared copy, so that its bytes cross the network once. Where that fails, both
 * fetch them.
 */
export async function claimCopy(shared: string, signal: AbortSignal): Promise<Disposable | undefined> {
  const path = `${shared}.claim`
  for (let pollMs = 1; ; pollMs = Math.min(pollMs + 1, CLAIM.pollMaxMs)) {
    try {
      mkdirSync(dirname(path), { recursive: true })
      closeSync(openSync(path, 'wx'))
      break
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) return undefined
    }
    const renewedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
    if (Math.abs(Date.now() - renewedMs) > CLAIM.staleMs) rmSync(path, { force: true })
    else await sleep(pollMs, { signal })
  }
  const renew = (): void => void utimes(path, new Date(), new Date()).catch(() => undefined)
  const timer = setInterval(renew, CLAIM.renewMs)
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer)
      rmSync(path, { force: true })
    },
  }
}

/** Where the workers of a peer share copies, given the directory of its cached partitions. */
export function copiesDirectoryIn(cacheDirectory: string): string {
  return join(cacheDirectory, 'copies')
}

/** Removes old copies until the signal aborts. This is the peer's job, because idle workers exit. */
export function expireCopies(directory: string, signal: AbortSignal): void {
  const timer = setInterval(() => void sweepCopies(directory, Infinity), SWEEP_EVERY_MS).unref()
  signal.addEventListener('abort', () => clearInterval(timer))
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
