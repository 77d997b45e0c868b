import type { Readable, Writable } from 'node:stream'
import { writeAndFree } from '../../base/transport/single-write.ts'
import { warnOfMissingInterface } from '../../base/process/private-interfaces.ts'

/** TLS cuts what is written into records of this size, and a shorter last one. */
const RECORD_BYTES = 16 * 1024
/** Records are passed on when they have more bytes than the largest frame of a body. */
const GATHERED_BYTES = 2 ** 20
/** Gathering buffers that are kept for reuse. A socket holds one only until its next flush. */
const SPARE_MAX = 4

const spare: Buffer[] = []
/** All sockets of this thread read into this, so a record is copied before anything else runs. */
const recordBuffer = Buffer.allocUnsafeSlow(RECORD_BYTES)

/**
 * Coalesces the records of a TLS socket. Each chunk passes the muxer, two event targets and the frame parser, which
 * costs more than copying a record. A short record ends a remote write and flushes at once, so messages are not
 * delayed. This must be the socket's only reader. `onBytes` owns what it gets.
 * @param lingerMs How long full records wait for more. @default until the end of the event loop's turn
 */
export function readRecords(socket: Readable, onBytes: (bytes: Uint8Array) => void, lingerMs?: number): void {
  let gathered: Buffer | undefined
  let bytes = 0
  let turn: Disposable | undefined
  const flush = (): void => {
    if (gathered === undefined) return
    turn?.[Symbol.dispose]()
    turn = undefined
    const piece = copyOf(gathered, bytes)
    if (spare.length < SPARE_MAX) spare.push(gathered)
    gathered = undefined
    bytes = 0
    onBytes(piece)
  }
  const gather = (record: Uint8Array): void => {
    gathered ??= spare.pop() ?? Buffer.allocUnsafeSlow(GATHERED_BYTES + RECORD_BYTES)
    gathered.set(record, bytes)
    bytes += record.byteLength
    if (record.byteLength < RECORD_BYTES || bytes > GATHERED_BYTES) flush()
    else turn ??= lingerMs === undefined ? setImmediate(flush) : setTimeout(flush, lingerMs)
  }
  socket.on('data', (chunk: Uint8Array) => {
    if (chunk.byteLength > RECORD_BYTES) flush()
    if (chunk.byteLength !== RECORD_BYTES && gathered === undefined) return onBytes(chunk)
    gather(chunk)
    if (socket.readableLength === 0) reuseReadBuffer(socket, gather)
  })
  for (const event of ['end', 'error', 'close']) socket.prependListener(event, flush)
}

function copyOf(source: Buffer, bytes: number): Uint8Array {
  const copy = Buffer.allocUnsafeSlow(bytes)
  source.copy(copy, 0, 0, bytes)
  return copy
}

/**
 * Turns on Node's `onread` mode, which saves an allocation and a stream event for each record. Node ignores that option
 * where TLS wraps an open socket, so this sets its private fields. Without them, `data` events go on.
 */
function reuseReadBuffer(socket: Readable, onRecord: (record: Uint8Array) => void): void {
  const handle: { useUserBuffer?(buffer: Buffer): void } | null | undefined = Reflect.get(socket, '_handle')
  if (handle === undefined || handle === null) return
  const fields = Object.getOwnPropertySymbols(socket)
  const [buffer, callback] = ['kBuffer', 'kBufferCb'].map(name =>
    fields.find(({ description }) => description === name),
  )
  if (handle.useUserBuffer === undefined || buffer === undefined || callback === undefined)
    return warnOfMissingInterface('useUserBuffer', 'transfers are slower')
  Reflect.set(socket, buffer, recordBuffer)
  Reflect.set(socket, callback, (bytes: number) =>
    onRecord(bytes === RECORD_BYTES ? recordBuffer : recordBuffer.subarray(0, bytes)),
  )
  handle.useUserBuffer(recordBuffer)
}

/**
 * Corks the socket until all pending microtasks have run, so that neither a header nor the end of a body costs its own
 * record, system call and remote wake-up.
 * @returns false when the socket is full
 */
export function writeCorked(socket: Writable, bytes: Uint8Array): boolean {
  if (socket.writableCorked === 0) {
    socket.cork()
    queueMicrotask(() => process.nextTick(() => socket.uncork()))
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
  return bytes.buffer.byteLength > Math.max(RECORD_BYTES, 5 * bytes.byteLength) ? Buffer.from(bytes) : bytes
}
