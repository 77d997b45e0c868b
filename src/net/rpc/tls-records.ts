import type { Readable, Writable } from 'node:stream'
import { writeAndFree } from '../../base/index.ts'

/** TLS cuts what is written into records of this size, and a shorter last one. */
const RECORD_BYTES = 16 * 1024
/** Records are passed on when they have more bytes than two frames of a body. */
const GATHERED_BYTES = 512 * 1024

/**
 * Coalesces the records of a TLS socket. Each chunk passes the muxer, two event targets and the frame parser, which
 * costs more than copying a record. A short record ends a remote write and flushes at once, so messages are not
 * delayed. This must be the socket's only reader, because it frees the records' buffers.
 */
export function readRecords(socket: Readable, onBytes: (bytes: Uint8Array) => void): void {
  let records: Uint8Array[] = []
  let bytes = 0
  let turn: NodeJS.Immediate | undefined
  const flush = (): void => {
    clearImmediate(turn)
    turn = undefined
    const piece = records.length > 1 ? joined(records, bytes) : records[0]
    records = []
    bytes = 0
    if (piece !== undefined) onBytes(piece)
  }
  socket.on('data', (record: Uint8Array) => {
    records.push(record)
    bytes += record.byteLength
    if (record.byteLength < RECORD_BYTES || bytes > GATHERED_BYTES) flush()
    else turn ??= setImmediate(flush)
  })
  for (const event of ['end', 'error', 'close']) socket.prependListener(event, flush)
}

function joined(records: readonly Uint8Array[], bytes: number): Uint8Array {
  const whole = Buffer.concat(records, bytes)
  for (const { buffer, byteLength } of records) {
    const isOwn = byteLength === RECORD_BYTES && buffer.byteLength === RECORD_BYTES
    if (isOwn && buffer instanceof ArrayBuffer) buffer.transfer(0)
  }
  return whole
}

/**
 * Corks the socket until the next microtask, so that a header does not cost its own record, system call and remote
 * wake-up.
 * @returns false when the socket is full
 */
export function writeCorked(socket: Writable, bytes: Uint8Array): boolean {
  if (socket.writableCorked === 0) {
    socket.cork()
    queueMicrotask(() => socket.uncork())
  }
  return writeAndFree(socket, bytes)
}

/** Uncorks and destroys a socket. The last frame may carry the reason. */
export function flushAndDestroy(socket: Writable, error?: Error): void {
  socket.uncork()
  socket.destroy(error)
}

/** Copies the bytes if they are a small view that would pin a large buffer. */
export function compacted(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > Math.max(RECORD_BYTES, 4 * bytes.byteLength) ? Buffer.from(bytes) : bytes
}
