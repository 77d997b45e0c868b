import { rm } from 'node:fs/promises'
import { posix } from 'node:path'
import { getOrInsert, hasCode, ShoalError } from '../../../base/index.ts'
import type { DraftAppend, FileFormat, FileService } from '../../../dht/index.ts'
import { decodeSinkChunks, type SinkChunk } from '../../../rdd/index.ts'
import { PEER } from '../../config.ts'
import { bytesOfChunk, type PartChunk } from '../worker/worker-protocol.ts'

/** A durably stored part file. `file` identifies it for the commit, unless it has committed itself. */
export interface StoredPart {
  file: string
  bytes: number
}

/** Where and how an attempt stores its part file. */
export interface PartTarget {
  path: string
  format: FileFormat
  /** The replication factor. @default the mesh's */
  replication?: number | undefined
  /** The part is committed as soon as it is complete. The first attempt wins, and others are discarded. */
  commitsItself: boolean
  /** The bytes are encoded `SinkChunk`s, and the part is a directory of their files. It commits itself. */
  isNamed?: boolean
  /** Its worker writes the blocks to this peer's disk itself, as drafts that the peer adopts. */
  isLarge?: boolean
}

/** Stores a part file of a saved dataset, durably but not visible before the whole is committed. */
export type PutPart = (target: PartTarget, source: AsyncIterable<PartChunk>) => Promise<StoredPart>

interface Part {
  push(chunk: PartChunk): Promise<void>
  end(): void
  fail(error: Error): void
  done: Promise<StoredPart>
}

/**
 * Streams the part files of running tasks into the mesh for `TaskParts`; a save has one for each partition. A write
 * waits until the upload has taken its bytes, so nothing queues up here. A part is durable once `close` resolves.
 */
export class PartFiles {
  readonly #putPart: PutPart
  readonly #open = new Map<string, Part>()

  constructor(putPart: PutPart) {
    this.#putPart = putPart
  }

  /** Resolves when the next piece may be written. */
  async write(key: string, target: PartTarget, piece: PartChunk): Promise<void> {
    const part = getOrInsert(this.#open, key, () => openPart(source => this.#putPart(target, source)))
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

/** An unbuffered channel from `push` to the file writer. */
function openPart(put: (source: AsyncIterable<PartChunk>) => Promise<StoredPart>): Part {
  let chunk: PartChunk | undefined
  let ended = false
  let failure: Error | undefined
  let taken = Promise.withResolvers<void>()
  let offered = Promise.withResolvers<void>()
  async function* source(): AsyncGenerator<PartChunk> {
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
  // Propagate the failure, so that no push waits for a consumer that has stopped.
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
 * Stores a task's part file. Normally it stays invisible until the program commits all parts. A part that commits
 * itself becomes a file in the job's directory, unless another attempt was first. That directory is not created here:
 * if it is missing, the job has ended.
 */
export async function storePart(
  files: Pick<FileService, 'put' | 'writeOpen' | 'writeStaged'>,
  { path, format, replication, commitsItself, isNamed = false, isLarge }: PartTarget,
  source: AsyncIterable<PartChunk>,
): Promise<StoredPart> {
  if (isNamed) {
    let bytes = 0
    const pieces = async function* (): AsyncGenerator<SinkChunk | DraftAppend, void> {
      for await (const chunk of source) {
        for (const piece of chunk instanceof Uint8Array ? decodeSinkChunks(chunk) : [chunk]) {
          if (!('file' in piece)) bytes += bytesOfChunk(piece)
          yield piece
        }
      }
    }
    const place = { directory: posix.dirname(path), part: posix.basename(path) }
    await files.writeStaged({ ...place, format, replication, leaseMs: PEER.partLeaseMs }, pieces())
    return { file: '', bytes }
  }
  if (!commitsItself) {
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
    // Drain the source, so that the task can run until it ends or is cancelled.
    let bytes = 0
    for await (const piece of source) {
      bytes += bytesOfChunk(piece)
      if ('end' in piece) await rm(piece.draft, { force: true })
    }
    return { file: '', bytes }
  }
}
