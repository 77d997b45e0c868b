import { randomUUID } from 'node:crypto'
import { closeSync, createReadStream, existsSync, openSync } from 'node:fs'
import { mkdir, readdir, rm, stat, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freeBytesOf, orUndefined, ShoalError } from '../../../../base/index.ts'
import {
  checkFrame,
  corruptPartition,
  FRAME_HEAD_BYTES,
  framedChunks,
  frameHead,
  readFrameHead,
} from '../../../../rdd/worker.ts'
import { spillFailure } from '../../../disk/spill-failure.ts'
import { readFully } from '../file-part.ts'
import { jobDirectoryOf } from '../worker-protocol.ts'

/**
 * The files of cached partitions, in which each chunk is a frame with a checksum. `CacheManager` writes evicted
 * partitions and received replicas here; workers add theirs as they compute. A starting peer empties the directory.
 */
export class CacheFiles {
  readonly directory: string
  readonly #peer: string
  readonly #reserveBytes: number

  /** @param options.reserveBytes Disk space to leave free. @param options.peer Named in errors. */
  constructor(options: { directory: string; peer: string; reserveBytes: number }) {
    this.directory = options.directory
    this.#peer = options.peer
    this.#reserveBytes = options.reserveBytes
  }

  async open(): Promise<void> {
    await rm(this.directory, { recursive: true, force: true })
    await mkdir(this.directory, { recursive: true })
  }

  /** Leaves no file on failure. @throws DISK_FULL, DISK_FAILED, and the errors of `chunks` */
  async write(
    { partition }: { partition: number },
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ): Promise<{ path: string; sizeBytes: number }> {
    const path = join(this.directory, `${partition}-${randomUUID()}.rows`)
    try {
      const freeBytes = freeBytesOf(await statfs(this.directory))
      if (freeBytes < this.#reserveBytes) throw new ShoalError('DISK_FULL', { peer: this.#peer, freeBytes })
      // Unlike `write` and `writev`, this fails if the disk takes only a part of a chunk.
      await writeFile(path, framed(chunks))
      return { path, sizeBytes: (await stat(path)).size }
    } catch (error) {
      await rm(path, { force: true })
      throw error instanceof ShoalError ? error : spillFailure(this.#peer, 'write', error)
    }
  }

  /** Readers that have the file open are not affected. */
  remove(path: string): void {
    // A worker that ran SQL leaves a directory.
    void rm(path, { force: true, recursive: true }).catch(() => {
      // It is removed when the peer restarts.
    })
  }

  /** Removes the files that the tasks of a job have shared. */
  removeOfJob(jobId: string): void {
    const path = jobDirectoryOf(this.directory, jobId)
    // Most jobs have none, and a removal takes several turns of the thread pool to find that out.
    if (existsSync(path)) this.remove(path)
  }

  /** Removes the orphaned files of a dead worker. @param isKnown True for files that the cache owns. */
  async removeOf(threadPrefix: string, isKnown: (path: string) => boolean): Promise<void> {
    for (const name of await readdir(this.directory).catch(() => [])) {
      const path = join(this.directory, name)
      if (name.startsWith(threadPrefix) && !isKnown(path)) this.remove(path)
    }
  }

  /** Reads the raw bytes of a file. The consumer verifies the frames. */
  frames(path: string): AsyncIterable<Uint8Array> {
    return createReadStream(path, { highWaterMark: READ_BYTES })
  }
}

const READ_BYTES = 256 * 1024

export async function* framed(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const chunk of chunks) {
    yield frameHead(chunk)
    yield chunk
  }
}

/** Parses and verifies frames from arbitrarily split bytes. @throws KEPT_DAMAGED */
export async function* unframed(
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let waiting: Uint8Array[] = []
  let bytes = 0
  let needed = FRAME_HEAD_BYTES
  for await (const piece of pieces) {
    waiting.push(piece)
    bytes += piece.length
    while (bytes >= needed) {
      const all = waiting.length === 1 ? waiting[0]! : Buffer.concat(waiting, bytes)
      waiting = [all]
      const head = readFrameHead(all.subarray(0, FRAME_HEAD_BYTES))
      needed = FRAME_HEAD_BYTES + head.bytes
      if (bytes < needed) break
      yield checkFrame(all.subarray(FRAME_HEAD_BYTES, needed), head.crc)
      waiting = bytes === needed ? [] : [all.subarray(needed)]
      bytes -= needed
      needed = FRAME_HEAD_BYTES
    }
  }
  if (bytes > 0) throw corruptPartition('it is cut off')
}

/** Reads the chunks of a file synchronously, for workers. Returns undefined if it is missing. */
export function readCacheFile(path: string, sizeBytes: number): Iterable<Uint8Array> | undefined {
  const descriptor = orUndefined(() => openSync(path, 'r'))
  if (descriptor === undefined) return undefined
  return chunksOf(descriptor, sizeBytes)
}

function* chunksOf(descriptor: number, sizeBytes: number): Generator<Uint8Array, void, undefined> {
  try {
    yield* framedChunks((start, end) => {
      const bytes = new Uint8Array(end - start)
      if (!readFully(descriptor, bytes, start)) throw corruptPartition('it is cut off')
      return bytes
    }, sizeBytes)
  } finally {
    closeSync(descriptor)
  }
}
