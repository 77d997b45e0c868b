import { hasCode, ShoalError } from '../../base/index.ts'
import type { MeshAccess } from './mesh-access.ts'

/** The errors that calls get once the connection is closed. */
const DISCONNECT_CODES = ['UNREACHABLE', 'CONNECTION_LOST', 'CANCELLED'] as const

/**
 * Wraps the access of a `Mesh`, so that calls after `close()` fail with a clear error instead of "peer unreachable".
 * Closing too early is a common mistake: an `await` is missing, and the `await using` block ends.
 */
export class ClosableAccess {
  #isClosed = false
  readonly access: MeshAccess

  constructor(given: MeshAccess) {
    const open = async <T>(call: () => Promise<T>): Promise<T> => {
      if (this.#isClosed) throw closedTooEarly()
      try {
        return await call()
      } catch (error) {
        throw this.#isClosed && DISCONNECT_CODES.some(code => hasCode(error, code)) ? closedTooEarly() : error
      }
    }
    this.access = {
      writer: given.writer,
      requester: () => given.requester(),
      callLeader: (type, head, options) => open(() => given.callLeader(type, head, options)),
      callPeer: (peer, type, head, options) => open(() => given.callPeer(peer, type, head, options)),
      callAttached: (type, head, options) => open(() => given.callAttached(type, head, options)),
      handle: (type, handler) => given.handle(type, handler),
      onLeaderChange: listener => given.onLeaderChange(listener),
      onReattached: listener => given.onReattached(listener),
    }
  }

  close(): void {
    this.#isClosed = true
  }
}

export const CLOSED_TOO_EARLY =
  'the mesh was closed too early: await what you ask of it before close() is called, or the block of `await using` ends'

function closedTooEarly(): ShoalError<'UNREACHABLE'> {
  return new ShoalError('UNREACHABLE', { peer: '', reason: 'the mesh was closed' }, CLOSED_TOO_EARLY)
}
