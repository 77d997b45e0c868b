import { isPeerGone, ShoalError } from '../../base/index.ts'
import type { MeshAccess } from './mesh-access.ts'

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
        throw this.#isClosed && isPeerGone(error) ? closedTooEarly() : error
      }
    }
    this.access = {
      ...given,
      callLeader: (type, head, options) => open(() => given.callLeader(type, head, options)),
      callPeer: (peer, type, head, options) => open(() => given.callPeer(peer, type, head, options)),
      callAttached: (type, head, options) => open(() => given.callAttached(type, head, options)),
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
