import type { Connection } from '@libp2p/interface'
import { asError } from '../../base/caught-value.ts'

/**
 * Ends a connection at once. libp2p's own `abort` first writes to the remote, and throws when the socket is closed or
 * closing. The connection ends all the same, but an error out of a timer would end the process.
 */
export function abortConnection(connection: Pick<Connection, 'abort'>, error: Error): void {
  try {
    connection.abort(error)
  } catch {
    // The connection is closing already.
  }
}

/** Closes a connection gracefully, and aborts it if that fails. */
export function closeConnection(connection: Connection): void {
  connection.close().catch((error: unknown) => abortConnection(connection, asError(error)))
}
