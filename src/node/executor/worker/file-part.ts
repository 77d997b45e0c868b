import { closeSync, openSync, readSync } from 'node:fs'
import { wholeBatchBytes } from '../../../rdd/worker.ts'

/** A part of a file on this machine. */
export interface FilePart {
  path: string
  start: number
  end: number
}

/** The read-ahead past a batch of known size. It covers the next header, or several small batches. */
const AHEAD_BYTES = 16 * 1024

/**
 * Reads a bucket in pieces of whole batches, synchronously because a worker has nothing else to do. If the bucket ends
 * inside a batch, the last piece fails to decode. Throws if the file is too short.
 */
export function* readFilePart({ path, start, end }: FilePart): Generator<Uint8Array, void, undefined> {
  const descriptor = openSync(path, 'r')
  try {
    for (let at = start, neededBytes = 0; at < end;) {
      const piece = Buffer.allocUnsafeSlow(Math.min(neededBytes + AHEAD_BYTES, end - at))
      if (!readFully(descriptor, piece, at)) throw new Error(`${path} ends before byte ${end}`)
      const { whole, nextBytes } = wholeBatchBytes(piece)
      const taken = at + piece.length === end ? piece.length : whole
      at += taken
      neededBytes = nextBytes
      if (taken > 0) yield piece.subarray(0, taken)
    }
  } finally {
    closeSync(descriptor)
  }
}

/** Fills `target` from an offset of a file. @returns false if the file is too short */
export function readFully(descriptor: number, target: Uint8Array, start: number): boolean {
  for (let at = 0; at < target.length;) {
    const read = readSync(descriptor, target, at, target.length - at, start + at)
    if (read === 0) return false
    at += read
  }
  return true
}
