import { Duplex } from 'node:stream'
import type { MessageStream } from '@libp2p/interface'
import { asError } from './abort-connection.ts'

/**
 * A relayed connection as a stream of Node, for TLS. It is never paused: the muxer inside bounds what arrives. Whoever closes
 * TLS closes the connection.
 */
export function streamDuplex(connection: MessageStream): Duplex {
  const duplex = new Duplex({
    read() {},
    write(bytes: Uint8Array, _, done) {
      try {
        if (connection.send(bytes)) done()
        else connection.addEventListener('drain', () => done(), { once: true })
      } catch (error) {
        done(asError(error))
      }
    },
  })
  connection.addEventListener('message', ({ data }) => void duplex.push(data.subarray()))
  connection.addEventListener('close', () => void duplex.destroy())
  return duplex
}
