import { createServer, STATUS_CODES, type RequestListener, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { HTTP_SERVER } from './config.ts'

/** What Node's parser says of a request that it does not take. */
interface ParseError extends Error {
  code?: string
  /** The bytes that it has read last. */
  rawPacket?: Buffer
}

const STATUS: Partial<Record<string, number>> = {
  HPE_HEADER_OVERFLOW: 431,
  HPE_CHUNK_EXTENSIONS_OVERFLOW: 413,
  ERR_HTTP_REQUEST_TIMEOUT: 408,
}

/**
 * Answers requests that Node's parser refuses. Most get a status. But Hadoop's client writes letters beyond ASCII into the path as
 * they are, and HDFS takes that: such a request is percent-encoded and parsed again, and is then admitted or not like any other.
 */
export class ClientErrorHandler {
  /** It listens nowhere. */
  readonly #parser: Server
  readonly #handled = new WeakSet<Socket>()

  constructor(onRequest: RequestListener) {
    this.#parser = createServer({ maxHeaderSize: HTTP_SERVER.headerBytes }, (request, response) => {
      // The connection's own parser cannot go on after its error.
      response.shouldKeepAlive = false
      onRequest(request, response)
    })
  }

  /** @param waiting the answers that the connection has not got whole yet */
  handle(error: ParseError, socket: Socket, waiting: readonly { headersSent: boolean }[]): void {
    if (this.#handled.has(socket)) return
    this.#handled.add(socket)
    const head = waiting.length === 0 ? encodedHead(error) : undefined
    if (head !== undefined) {
      this.#parser.emit('connection', replayStream(socket.pause(), head))
      return
    }
    const status = STATUS[error.code ?? ''] ?? 400
    // In the middle of an answer it would be taken for bytes of a file.
    if (socket.writable && !waiting.some(response => response.headersSent))
      socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`)
    socket.destroy()
  }
}

/** Only for exactly one whole request without a body. Hadoop sends bodies to the addresses that the door gave it. */
function encodedHead({ code, rawPacket }: ParseError): Buffer | undefined {
  const head = rawPacket?.toString('latin1') ?? ''
  if (code !== 'HPE_INVALID_URL' || !/^[A-Z]+ \/.*\r\n(?:.+\r\n)+\r\n$/.test(head)) return undefined
  if (/^(?:transfer-encoding:|content-length:(?! *0$))/im.test(head)) return undefined
  const encoded = head.replace(/.*/, line =>
    line.replaceAll(/[\u0080-\u00FF]/g, byte => `%${byte.charCodeAt(0).toString(16)}`),
  )
  return Buffer.from(encoded, 'latin1')
}

/** A connection that has brought this head, and writes to the socket. */
function replayStream(socket: Socket, head: Buffer): Duplex {
  const stream = new Duplex({
    read() {},
    write: (chunk: Buffer, _encoding, done) => void socket.write(chunk, done),
  })
  stream.once('finish', () => socket.destroySoon()).once('close', () => socket.destroy())
  socket.once('close', () => stream.destroy())
  stream.push(head)
  const { remoteAddress, remotePort } = socket
  return Object.assign(stream, { remoteAddress, remotePort }, 'encrypted' in socket && { encrypted: true })
}
