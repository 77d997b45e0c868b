import type { Socket } from 'node:net'
import type { DuplexPort } from '../rpc/frame-writer.ts'
import { cutOff, readRecords, writeTogether } from '../rpc/tls-records.ts'

/** How long writing the rest may take when a port closes. Then it is cut. */
const CLOSE_TIMEOUT_MS = 1_000

/** Makes a socket the port of a channel. The socket is never paused, as the channel's credit bounds what arrives. */
export function socketPort(socket: Socket): DuplexPort {
  let failure: Error | undefined
  socket.on('error', error => {
    failure = error
  })
  return {
    send: bytes => writeTogether(socket, bytes),
    get queuedBytes() {
      return socket.writableLength
    },
    onBytes: listener => readRecords(socket, listener),
    onDrain: listener => void socket.on('drain', listener),
    onClose: listener => void socket.once('close', () => listener(failure)),
    close() {
      socket.end()
      const cut = setTimeout(() => socket.destroy(), CLOSE_TIMEOUT_MS).unref()
      socket.once('close', () => clearTimeout(cut))
    },
    abort: error => cutOff(socket, error),
  }
}
