import { closeSync, linkSync, mkdirSync, openSync, readSync, rmSync, statSync, writeSync } from 'node:fs'
import { readdir, rm, stat, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { sleep } from '../../../base/deadline.ts'
import { PARQUET_MAGIC } from './parquet-footer.ts'

/** A copy has no checksums, so it is gone this long after its last column came. */
const LIFETIME_MS = 600_000
const SWEEP_EVERY_MS = 15_000
/** The unit of `Stats.blocks`. */
const DISK_BLOCK_BYTES = 512
/** A claim that is not renewed in time is that of a dead worker. */
const CLAIM = { renewMs: 500, staleMs: 5_000, pollMs: 10 } as const

interface CopyLayout {
  /** Of the original, and of what is placed behind it. */
  sizeBytes: number
  columns: number
  tail: () => Uint8Array
}

/**
 * Some row groups of a Parquet file, as a file with holes that gets its columns as queries need them. Behind the length of the
 * original it has one byte for each column, set when that is there, and then its footer.
 *
 * The workers of a peer need no lock to share it. Each has a hard link of its own, so the shared name may go at any time, and
 * two that fill the same column write the same bytes.
 */
export class ParquetCopy implements Disposable {
  readonly #descriptor: number
  readonly #marksAt: number
  readonly #marks: Uint8Array

  /** @param shared Its name for all workers, where there are any. */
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

  /** All bytes of the column are written. */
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
  let descriptor: number
  try {
    descriptor = openSync(shared, 'r')
  } catch {
    return new Set()
  }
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
  for (;;) {
    try {
      mkdirSync(dirname(path), { recursive: true })
      closeSync(openSync(path, 'wx'))
      break
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) return undefined
    }
    const renewedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
    if (Math.abs(Date.now() - renewedMs) > CLAIM.staleMs) rmSync(path, { force: true })
    else await sleep(CLAIM.pollMs, { signal })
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

/** Removes the shared copies that would be too old at the next sweep, and the oldest of those beyond `bytesMax`. Never rejects. */
export async function sweepCopies(directory: string, bytesMax: number): Promise<void> {
  const copies: { path: string; ageMs: number; bytes: number }[] = []
  // There may be none yet, and others sweep at the same time.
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
