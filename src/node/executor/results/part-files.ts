import { rm } from 'node:fs/promises'
import { posix } from 'node:path'
import { hasCode, ShoalError } from '../../../base/index.ts'
import type { DraftPiece, FileFormat, FileService } from '../../../dht/index.ts'
import { decodePieces, type FilePiece } from '../../../rdd/index.ts'
import { PEER } from '../../config.ts'
import { bytesOfPiece, type PartPiece } from '../worker/worker-protocol.ts'

/** A part file that is stored durably; `file` is what commits it, unless it counts already (`PartTarget.kept`). */
export interface StoredPart {
  file: string
  bytes: number
}

/** The name of an attempt's part file, and where it may be cut. */
export interface PartTarget {
  path: string
  format: FileFormat
  /** Copies wanted. @default the mesh's */
  replication?: number | undefined
  /** It counts as soon as it is complete: the first attempt's stays, another's is thrown away. */
  kept: boolean
  /** The bytes are encoded `FilePiece`s, and the part is a directory of their files. It counts as a kept one does. */
  isNamed?: boolean
  /** Its worker writes drafts. */
  isLarge?: boolean
}

/** Stores a part file of a saved dataset, durably but not visible before the whole is committed. */
export type PutPart = (target: PartTarget, source: AsyncIterable<PartPiece>) => Promise<StoredPart>

interface Part {
  push(chunk: PartPiece): Promise<void>
  end(): void
  fail(error: Error): void
  done: Promise<StoredPart>
}

/** The part files that running tasks write into the mesh: streamed while the task runs, durable when it ends. */
export class PartFiles {
  readonly #putPart: PutPart
  readonly #open = new Map<string, Part>()

  constructor(putPart: PutPart) {
    this.#putPart = putPart
  }

  /** Resolves when the next bytes may come. */
  async write(key: string, target: PartTarget, piece: PartPiece): Promise<void> {
    let part = this.#open.get(key)
    if (part === undefined) this.#open.set(key, (part = openPart(source => this.#putPart(target, source))))
    await part.push(piece)
  }

  /** Ends the file; an empty partition has an empty file. */
  async close(key: string, target: PartTarget): Promise<StoredPart> {
    const part = this.#open.get(key) ?? openPart(source => this.#putPart(target, source))
    this.#open.delete(key)
    part.end()
    return await part.done
  }

  async abandon(key: string): Promise<void> {
    const part = this.#open.get(key)
    if (part === undefined) return
    this.#open.delete(key)
    part.fail(new ShoalError('CANCELLED', { what: 'a part file of a failed task' }))
    await part.done.catch(() => {})
  }
}

/** A hand-over of one chunk at a time from `push` to the file's reader. */
function openPart(put: (source: AsyncIterable<PartPiece>) => Promise<StoredPart>): Part {
  let chunk: PartPiece | undefined
  let ended = false
  let failure: Error | undefined
  let taken = Promise.withResolvers<void>()
  let offered = Promise.withResolvers<void>()
  async function* source(): AsyncGenerator<PartPiece> {
    for (;;) {
      if (failure !== undefined) throw failure
      if (chunk !== undefined) {
        const bytes = chunk
        chunk = undefined
        yield bytes
        taken.resolve()
        continue
      }
      if (ended) return
      await offered.promise
      offered = Promise.withResolvers()
    }
  }
  const done = put(source())
  // Its failure is the writer's too: no push may wait for a reader that is gone.
  done.catch((error: unknown) => {
    failure ??= error instanceof Error ? error : new Error(String(error))
    taken.reject(failure)
  })
  taken.promise.catch(() => {})
  return {
    async push(bytes) {
      if (failure !== undefined) throw failure
      taken = Promise.withResolvers()
      chunk = bytes
      offered.resolve()
      await taken.promise
    },
    end() {
      ended = true
      offered.resolve()
    },
    fail(error) {
      failure = error
      offered.resolve()
    },
    done,
  }
}

/**
 * Stores the part file that a task writes. One of a dataset that somebody gathers waits, invisible, to be committed with the
 * others; one that counts by itself becomes a file of its job's directory, unless another attempt's is there already. That
 * directory is not made here: when it is gone the job is over.
 */
export async function storePart(
  files: Pick<FileService, 'put' | 'writeOpen' | 'writeStaged'>,
  { path, format, replication, kept, isNamed = false, isLarge }: PartTarget,
  source: AsyncIterable<PartPiece>,
): Promise<StoredPart> {
  if (isNamed) {
    let bytes = 0
    const pieces = async function* (): AsyncGenerator<FilePiece | DraftPiece, void> {
      for await (const chunk of source) {
        for (const piece of chunk instanceof Uint8Array ? decodePieces(chunk) : [chunk]) {
          if (!('file' in piece)) bytes += bytesOfPiece(piece)
          yield piece
        }
      }
    }
    const place = { directory: posix.dirname(path), part: posix.basename(path) }
    await files.writeStaged({ ...place, format, replication, leaseMs: PEER.partLeaseMs }, pieces())
    return { file: '', bytes }
  }
  if (!kept) {
    const options = { format, replication, near: true, isLarge, parents: true, leaseMs: PEER.partLeaseMs }
    const { fileId, blockCount, bytes } = await files.writeOpen(path, source, options)
    return { file: `${fileId} ${blockCount}`, bytes }
  }
  try {
    const { fileId, partitions, bytes } = await files.put(path, source, {
      format,
      replication,
      near: true,
      isLarge,
    })
    return { file: `${fileId} ${partitions}`, bytes }
  } catch (error) {
    if (!hasCode(error, 'ALREADY_EXISTS')) throw error
    // The task may still be writing: it is let go on to its end, or until it is called off.
    let bytes = 0
    for await (const piece of source) {
      bytes += bytesOfPiece(piece)
      if ('end' in piece) await rm(piece.draft, { force: true })
    }
    return { file: '', bytes }
  }
}
