import { NAMESPACE_DEFAULTS } from '../config.ts'
import type { SessionSeq } from '../namespace/namespace-commands.ts'

interface Session {
  clientId: string
  seq: number
  /** Sequence numbers in flight, oldest first. */
  open: Set<number>
}

/**
 * Numbers a client's mutations. The mesh caches only the latest results of a session, so each session is a sliding window
 * that does not pass its oldest open mutation. More mutations in flight use further sessions.
 */
export class ClientSessions {
  readonly #clientId: string
  readonly #sessions: Session[] = []

  constructor(clientId: string) {
    this.#clientId = clientId
  }

  /** The mesh retains the result for this number until it is disposed of. */
  open(): { session: SessionSeq } & Disposable {
    const session = this.#sessions.find(hasRoom) ?? this.#add()
    const seq = ++session.seq
    session.open.add(seq)
    return {
      session: { clientId: session.clientId, seq },
      [Symbol.dispose]: () => void session.open.delete(seq),
    }
  }

  #add(): Session {
    const { length } = this.#sessions
    const clientId = length === 0 ? this.#clientId : `${this.#clientId}.${length}`
    const session = { clientId, seq: 0, open: new Set<number>() }
    this.#sessions.push(session)
    return session
  }
}

function hasRoom({ seq, open }: Session): boolean {
  const [oldest = seq] = open
  return seq + 1 - oldest < NAMESPACE_DEFAULTS.resultsPerSessionMax
}
