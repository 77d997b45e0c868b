import { randomUUID } from 'node:crypto'
import { open, rm, statfs, type FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { freeBytesOf, ShoalError } from '../../../base/index.ts'
import { temporaryFileError } from '../../../base/process/temporary-folder.ts'

const READ_BYTES = 2 ** 20
/** A program may drop an iterator halfway, and Node treats the collection of an open file as an error. */
const OPEN_FILES = new Set<FileHandle>()

/**
 * A temporary file in which `ResultFetcher` buffers a result that is too large for memory. The result is fetched and
 * verified in full before its first row is used, so it can still be recomputed if its executor dies. The file is
 * unlinked at once, so it disappears with the process at the latest.
 */
export class ResultSpool implements AsyncDisposable {
  readonly #file: FileHandle

  private constructor(file: FileHandle) {
    this.#file = file
    OPEN_FILES.add(file)
  }

  /** @returns undefined if the temporary directory is not writable, or the result exceeds half its free space */
  static async open(sizeBytes: number): Promise<ResultSpool | undefined> {
    const path = join(tmpdir(), `shoal-result-${randomUUID()}`)
    let file: FileHandle | undefined
    try {
      if (sizeBytes > freeBytesOf(await statfs(tmpdir())) / 2) return undefined
      file = await open(path, 'wx+', 0o600)
      await rm(path)
      return new ResultSpool(file)
    } catch {
      await file?.close()
      return undefined
    }
  }

  /** Writes the body from the start of the file. @throws what the body does, TOO_LARGE, LOCAL_FILE */
  async fill(
    body: AsyncIterable<Uint8Array>,
    limitBytes: number,
  ): Promise<{ sizeBytes: number; checksum: number }> {
    let sizeBytes = 0
    let checksum = 0
    for await (const chunk of body) {
      const bytes = sizeBytes + chunk.byteLength
      if (bytes > limitBytes) throw new ShoalError('TOO_LARGE', { what: 'result', bytes, limitBytes })
      checksum = crc32(chunk, checksum)
      for (let at = 0; at < chunk.byteLength;) {
        const writing = this.#file.write(chunk, at, chunk.byteLength - at, sizeBytes + at)
        at += (await writing.catch(rethrow)).bytesWritten
      }
      sizeBytes = bytes
    }
    return { sizeBytes, checksum }
  }

  /** Bytes [start, end), each piece in a buffer of its own. @throws LOCAL_FILE */
  async *read(start: number, end: number): AsyncGenerator<Uint8Array, void> {
    for (let at = start; at < end;) {
      const piece = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, end - at))
      const { bytesRead } = await this.#file.read(piece, 0, piece.byteLength, at).catch(rethrow)
      if (bytesRead === 0) rethrow(`it ends ${end - at} bytes early`)
      at += bytesRead
      yield piece.subarray(0, bytesRead)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    OPEN_FILES.delete(this.#file)
    await this.#file.close()
  }
}

function rethrow(error: unknown): never {
  throw temporaryFileError(error)
}
