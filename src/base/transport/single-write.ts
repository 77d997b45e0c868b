import type { Writable } from 'node:stream'

/** Bytes of each marked buffer that no stream has written yet. */
const unwritten = new WeakMap<ArrayBuffer, number>()

/**
 * Marks bytes that are on their way to one socket or pipe. Their buffer is freed when `writeAndFree` has written the last of
 * them: buffers that wait in a queue reach V8's old generation, where every 64 MB of them cause a collection of the whole heap.
 * If any of them is copied or dropped instead, the buffer is left to the garbage collector.
 *
 * @param bytes Nothing else in their buffer is in use. Each byte is written at most once, and is not read after that.
 */
export function markSingleWrite({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer) unwritten.set(buffer, byteLength)
}

/** Cancels the mark of bytes that go to a reader in this process, which may retain them or write them several times. */
export function unmarkSingleWrite({ buffer }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer) unwritten.delete(buffer)
}

/** `stream.write` for a socket or pipe, which does not refer to bytes that it has reported as written. */
export function writeAndFree(stream: Writable, bytes: Uint8Array): boolean {
  const { buffer, byteLength } = bytes
  if (!(buffer instanceof ArrayBuffer) || !unwritten.has(buffer)) return stream.write(bytes)
  return stream.write(bytes, error => {
    // A destroyed socket reports success for a write that it has cancelled.
    if (error instanceof Error || stream.destroyed) return
    const leftBytes = unwritten.get(buffer)! - byteLength
    unwritten.set(buffer, leftBytes)
    if (leftBytes === 0 && !buffer.detached) buffer.transfer(0)
  })
}
