import { Readable } from 'node:stream'
import {
  constants,
  createZstdCompress,
  createZstdDecompress,
  zstdCompressSync,
  zstdDecompressSync,
} from 'node:zlib'
import { EXECUTOR } from '../../config.ts'
import { badReply } from './bucket-stream.ts'

/** Without the checksum, corrupt data could decode to wrong rows. */
const params = { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 }
/** The codec runs in the thread pool, and returns to the main thread for each chunk of its output. */
const chunkSize = EXECUTOR.chunkBytes

/**
 * Compresses a body as one zstd stream. This file serves only fetches from and by peers of 0.7.0, which do not know the
 * format of `packed-pieces.ts`.
 */
export async function* compress(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* through(chunks, createZstdCompress({ params, chunkSize }))
}

/** @throws BAD_MESSAGE if the stream is invalid or truncated */
export async function* decompress(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* through(chunks, createZstdDecompress({ chunkSize }), unreadable)
}

/** For an inline body, which takes less time to compress than a stream takes to set up. */
export function compressWhole(bytes: Uint8Array): Uint8Array {
  return zstdCompressSync(bytes, { params })
}

/** @throws BAD_MESSAGE if the bytes are invalid, or longer than `bytesMax` when decompressed */
export function decompressWhole(bytes: Uint8Array, bytesMax: number): Uint8Array {
  try {
    return zstdDecompressSync(bytes, { maxOutputLength: bytesMax })
  } catch (error) {
    throw unreadable(error)
  }
}

function unreadable(error: unknown): Error {
  return badReply(
    `a compressed body cannot be read: ${error instanceof Error ? error.message : String(error)}`,
  )
}

/** Errors of the source propagate unchanged. Stopping early closes the source. */
async function* through(
  chunks: AsyncIterable<Uint8Array>,
  codec: ReturnType<typeof createZstdCompress> | ReturnType<typeof createZstdDecompress>,
  explained: (error: Error) => Error = error => error,
): AsyncGenerator<Uint8Array, void, undefined> {
  const input = Readable.from(chunks, { objectMode: false })
  const failure: { error?: Error } = {}
  input.on('error', error => {
    failure.error = error
    codec.destroy(error)
  })
  try {
    for await (const chunk of input.pipe(codec)) yield chunk as Buffer
  } catch (error) {
    throw failure.error ?? explained(error instanceof Error ? error : new Error(String(error)))
  } finally {
    input.destroy()
    codec.destroy()
  }
}
