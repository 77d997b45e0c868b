import { Readable } from 'node:stream'
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib'
import { ShoalError } from '../../../base/index.ts'

/**
 * Compresses a body between hosts as one zstd stream. Level 1 keeps up with a network of several gigabits, and shrinks
 * encoded rows two to four times. It does not pay within one host.
 */
export async function* compress(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  // Without the checksum, corrupt data could decode to wrong rows.
  const params = { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 }
  yield* through(chunks, createZstdCompress({ params }))
}

/** @throws BAD_MESSAGE if the stream is invalid or truncated */
export async function* decompress(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* through(chunks, createZstdDecompress(), error => {
    const reason = `a compressed body cannot be read: ${error.message}`
    return new ShoalError('BAD_MESSAGE', { type: 'rdd.shuffle.fetch', reason }, reason)
  })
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
    for await (const chunk of input.pipe(codec)) yield new Uint8Array(chunk as Buffer)
  } catch (error) {
    throw failure.error ?? explained(error instanceof Error ? error : new Error(String(error)))
  } finally {
    input.destroy()
    codec.destroy()
  }
}
