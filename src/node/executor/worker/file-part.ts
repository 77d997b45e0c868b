import { closeSync, openSync, readSync } from 'node:fs'
import { wholeBatchBytes } from '../../../rdd/worker.ts'

/** A part of a file on this machine. */
export interface FilePart {
  path: string
  start: number
  end: number
}

/** Read beyond the batch whose size is known: the head of the next one, or several small ones. */
const AHEAD_BYTES = 16 * 1024

/**
 * Reads a bucket in pieces of whole batches, without waiting: a worker has nothing else to do meanwhile. A bucket that ends inside
 * a batch ends with a piece that does not decode. Throws when the file is too short.
 */
export function* readFilePart({ path, start, end }: FilePart): Generator<Uint8Array, void, undefined> {
  const descriptor = openSync(path, 'r')
  try {
    for (let at = start, neededBytes = 0; at < end;) {
      const piece = Buffer.allocUnsafeSlow(Math.min(neededBytes + AHEAD_BYTES, end - at))
      for (let filled = 0; filled < piece.length;) {
        const read = readSync(descriptor, piece, filled, piece.length - filled, at + filled)
        if (read === 0) throw new Error(`${path} ends before byte ${end}`)
        filled += read
      }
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
