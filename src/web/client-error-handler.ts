import { createServer, STATUS_CODES, type RequestListener, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { HTTP_SERVER } from './config.ts'

/** The error of a `clientError` event. */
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
 * Handles requests that Node's parser rejects. Most get an error status. But Hadoop's client sends non-ASCII paths
 * unescaped, which HDFS accepts: such a request is percent-encoded, parsed again, and authorized like any other.
 */
export class ClientErrorHandler {
  /** Used only for parsing; it never listens. */
  readonly #parser: Server
  readonly #handled = new WeakSet<Socket>()

  constructor(onRequest: RequestListener) {
    this.#parser = createServer({ maxHeaderSize: HTTP_SERVER.headerBytes }, (request, response) => {
      // The connection's own parser is unusable after its error.
      response.shouldKeepAlive = false
      onRequest(request, response)
    })
  }

  /** @param waiting the connection's unfinished responses */
  handle(error: ParseError, socket: Socket, waiting: readonly { headersSent: boolean }[]): void {
    if (this.#handled.has(socket)) return
    this.#handled.add(socket)
    const head = waiting.length === 0 ? encodedHead(error) : undefined
    if (head !== undefined) {
      this.#parser.emit('connection', replayStream(socket.pause(), head))
      return
    }
    const status = STATUS[error.code ?? ''] ?? 400
    // In the middle of a response, the status line would be read as file content.
    if (socket.writable && !waiting.some(response => response.headersSent))
      socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`)
    socket.destroy()
  }
}

/**
 * Handles only a single complete request without a body. Hadoop sends bodies to our redirect URLs, which are already
 * encoded.
 */
function encodedHead({ code, rawPacket }: ParseError): Buffer | undefined {
  const head = rawPacket?.toString('latin1') ?? ''
  if (code !== 'HPE_INVALID_URL' || !/^[A-Z]+ \/.*\r\n(?:.+\r\n)+\r\n$/.test(head)) return undefined
  if (/^(?:transfer-encoding:|content-length:(?! *0$))/im.test(head)) return undefined
  const encoded = head.replace(/.*/, line =>
    line.replaceAll(/[\u0080-\u00FF]/g, byte => `%${byte.charCodeAt(0).toString(16)}`),
  )
  return Buffer.from(encoded, 'latin1')
}

/** A fake connection that reads `head` and writes to the real socket. */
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
