import { expect, test } from 'vitest'
import { abortConnection } from '../../../../src/net/libp2p/abort-connection.ts'

test("abortConnection does not throw when libp2p's abort throws on a closing socket", () => {
  // As in libp2p, whose muxer writes a final frame to the socket that is already closing.
  const connection = {
    abort(): void {
      throw new Error('Cannot write to a stream that is closed')
    },
  }
  expect(() => connection.abort()).toThrow('closed')
  expect(() => abortConnection(connection, new Error('silent'))).not.toThrow()
})
