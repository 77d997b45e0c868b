import { StreamStateError, type MessageStream } from '@libp2p/interface'

/**
 * Drops writes to a closed connection instead of throwing. The muxer writes from timers and microtasks, where an
 * exception would crash the process. Users of the connection still get its `close` event.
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
