import { StreamStateError, type MessageStream } from '@libp2p/interface'

/**
 * Drops writes to a connection that has ended, instead of throwing. The muxer writes from timers and microtasks (a
 * new stream, a ping, a good-bye), where nobody can catch an error, and it would end the process. Users of the
 * connection learn of its end from its `close` event.
 */
export function lenientWrites(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = data => {
    try {
      return send(data)
    } catch (error) {
      if (error instanceof StreamStateError) return true
      throw error
    }
  }
}
