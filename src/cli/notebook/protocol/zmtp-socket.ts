import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { ShoalError, toWire } from '../../../base/errors.ts'
import { NOTEBOOK } from '../config.ts'
import {
  encodeCommand,
  encodeMessage,
  greeting,
  identityIn,
  ready,
  ZmtpReader,
  type Frames,
  type Received,
} from './zmtp-frames.ts'

export type Endpoint = { host: string; port: number } | { path: string }

/** The connecting side is a DEALER, a SUB or a REQ, respectively. */
type SocketType = 'ROUTER' | 'PUB' | 'REP'

/** Jupyter has a connection for each tab that shows the notebook. More than these are refused. */
const CONNECTIONS_MAX = 256

/** The binding side of a ZeroMQ socket, as far as a kernel needs one. */
export class ZmtpSocket {
  readonly #type: SocketType
  readonly #onMessage: (frames: Frames, from: string) => void
  readonly #connections = new Map<string, Socket>()
  #unnamed = 0

  /** @param onMessage on a PUB socket, receives subscriptions: one frame with the byte 1 and a topic */
  constructor(type: SocketType, onMessage: (frames: Frames, from: string) => void = () => {}) {
    this.#type = type
    this.#onMessage = onMessage
  }

  /** Listens until the process ends. @throws PORT_TAKEN */
  async bind(endpoint: Endpoint): Promise<void> {
    const server = createServer({ noDelay: true }, socket => this.#serve(socket))
    server.maxConnections = CONNECTIONS_MAX
    try {
      await once(server.listen(endpoint), 'listening')
    } catch (error) {
      const address = 'path' in endpoint ? endpoint.path : `${endpoint.host}:${endpoint.port}`
      const message = `the kernel cannot listen at ${address} (${toWire(error).message}): start it again`
      throw new ShoalError('PORT_TAKEN', { address }, message)
    }
  }

  /** Sends to one connection, or to all. Subscribers drop the topics that they do not want by themselves. */
  send(frames: Frames, to?: string): void {
    const bytes = encodeMessage(frames)
    for (const socket of to === undefined ? this.#connections.values() : [this.#connections.get(to)])
      if (socket !== undefined) write(socket, bytes)
  }

  #serve(socket: Socket): void {
    let identity: string | undefined
    const take = (received: Received): void => {
      if (received.type === 'message') {
        if (identity !== undefined) this.#onMessage(received.frames, identity)
      } else if (received.name === 'READY' && identity === undefined) {
        // A client that reconnects with the same identity gets its pending replies.
        identity = (this.#type === 'ROUTER' && identityIn(received.body)) || `\0${++this.#unnamed}`
        this.#connections.set(identity, socket)
        socket.write(ready(this.#type))
      } else if (received.name === 'PING') write(socket, encodeCommand('PONG', received.body.subarray(2)))
    }
    const reader = new ZmtpReader(take)
    socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk)
      } catch {
        socket.destroy()
      }
    })
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      if (identity !== undefined && this.#connections.get(identity) === socket)
        this.#connections.delete(identity)
    })
    socket.write(greeting())
  }
}

function write(socket: Socket, bytes: Buffer): void {
  if (socket.writableLength <= NOTEBOOK.unreadBytesMax) socket.write(bytes)
}
