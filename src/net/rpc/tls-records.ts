import type { Readable, Writable } from 'node:stream'
import { writeAndFree } from '../../base/index.ts'

/** TLS cuts what is written into records of this size, and a shorter last one. */
const RECORD_BYTES = 16 * 1024
/** Records are passed on when they have more bytes than two frames of a body. */
const GATHERED_BYTES = 512 * 1024

/**
 * Reads an encrypted socket in large pieces. Each piece passes the muxer, two event targets and the parser of frames, which costs
 * more than to copy a record. A short record ends a write of the remote and is passed on at once, so messages do not wait.
 * Nobody else may read the socket: the memory of joined records is given back without the garbage collector.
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
 * Writes bytes together with those that follow at once. A header would else have a record and a system call of its own, and wake
 * the remote for nothing.
 * @returns false when the socket is full
 */
export function writeTogether(socket: Writable, bytes: Uint8Array): boolean {
  if (socket.writableCorked === 0) {
    socket.cork()
    queueMicrotask(() => socket.uncork())
  }
  return writeAndFree(socket, bytes)
}

/** Destroys a socket, but first sends what `writeTogether` holds back: the last frame may tell the remote why. */
export function cutOff(socket: Writable, error?: Error): void {
  socket.uncork()
  socket.destroy(error)
}

/** The bytes, or a copy where they are a small part of a large piece, all of which they would keep in memory. */
export function keepable(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > Math.max(RECORD_BYTES, 4 * bytes.byteLength) ? Buffer.from(bytes) : bytes
}
