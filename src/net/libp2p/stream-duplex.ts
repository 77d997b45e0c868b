import { Duplex } from 'node:stream'
import type { MessageStream } from '@libp2p/interface'
import { asError } from './abort-connection.ts'

/**
 * Adapts a relayed connection to a Node stream for TLS. It is never paused, because the inner muxer bounds what
 * arrives. The owner of the TLS socket closes the connection.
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
