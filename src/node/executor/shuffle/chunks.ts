import { EXECUTOR } from '../../config.ts'

/** Splits a body into chunks, so that other streams of the connection can interleave. */
export async function* inChunks(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.byteLength; at += EXECUTOR.chunkBytes) {
    yield bytes.subarray(at, at + EXECUTOR.chunkBytes)
  }
}
