import { closeSync, openSync, readSync, rmSync, statSync, unlinkSync, writeSync } from 'node:fs'
import { utimes } from 'node:fs/promises'
import { orUndefined } from '../../../base/fallbacks.ts'
import { sleep } from '../../../base/time/deadline.ts'
import { PARQUET_MAGIC } from '../../../rdd/io/formats/parquet/footer/file-tail.ts'
import { tryLink } from './copy-cache.ts'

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

/** Links a shared copy to `path` if it has all these columns. */
export function linkComplete(
  shared: string,
  path: string,
  layout: Omit<CopyLayout, 'tail'>,
  chunks: readonly { column: number }[],
): boolean {
  if (!tryLink(shared, path)) return false
  const copied = copiedColumns(path, layout)
  if (chunks.every(({ column }) => copied.has(column))) return true
  unlinkSync(path)
  return false
}

/**
 * Waits until no other worker of the peer fills this shared copy, so that its bytes cross the network once. Where that fails, both
 * fetch them.
 */
export async function claimCopy(shared: string, signal: AbortSignal): Promise<Disposable | undefined> {
  const path = `${shared}.claim`
  for (let pollMs = 1; ; pollMs = Math.min(pollMs + 1, CLAIM.pollMaxMs)) {
    try {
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
