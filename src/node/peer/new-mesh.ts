import { silentLogger, sleep } from '../../base/index.ts'
import { ClientTransport } from '../../net/client.ts'
import { peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { foundersOf } from './joining/founders.ts'
import type { PeerCore } from './peer-core.ts'

/** The fewest voters of which one may fail. */
const FIRST_VOTERS = 3
/** A peer that joins usually has the log well before this. */
const ASK_EVERY_MS = 5_000

/** Tells how far a mesh of `--founders` is from its first quorum that survives a failure. */
export class NewMesh {
  readonly #core: PeerCore
  readonly #founders: readonly string[]
  #isFormed: boolean
  #foundersLackLog = false

  constructor(core: PeerCore) {
    this.#core = core
    this.#founders = foundersOf(core.options)
    this.#isFormed = this.#founders.length < FIRST_VOTERS
  }

  /** Undefined from the time that the mesh has had enough voters, whatever happens to them later. */
  get state(): PeerStatus['forming'] {
    const { log, state } = this.#core.meshLog
    const { voters, votersCommitted } = log.status()
    if (voters.length === 0 && this.#foundersLackLog) return 'no-log'
    this.#isFormed ||=
      (votersCommitted && voters.length >= FIRST_VOTERS) ||
      // After a restart, this tells a mesh that has shrunk from one that has not yet grown.
      state.members.members().some(member => member.state === 'left' && member.temporary !== true)
    return this.#isFormed ? undefined : 'voters'
  }

  /** The voters that it needs before it counts as ready. */
  get votersMin(): number {
    return this.state === undefined ? 0 : FIRST_VOTERS
  }

  /** Finds out if the first founder has lost the log before any other had it. It ends once this peer has the log. */
  async watch(signal: AbortSignal): Promise<void> {
    while (this.#founders.length > 0) {
      await sleep(ASK_EVERY_MS, { signal }).catch(() => {})
      if (signal.aborted || this.#core.meshLog.log.status().voters.length > 0) return
      const answers = await Promise.all(this.#founders.map(address => this.#lacksLog(address, signal)))
      const wasKnown = this.#foundersLackLog
      this.#foundersLackLog = answers.every(Boolean)
      if (this.#foundersLackLog && !wasKnown)
        this.#core.log.error({}, 'no founder has the log of this mesh; `shoal status` gives the remedy')
    }
  }

  /** False unless it is certain. A founder that is silent may have the log, and one whose log was damaged may have data. */
  async #lacksLog(address: string, signal: AbortSignal): Promise<boolean> {
    const secret = this.#core.base.keys.ring.current
    await using client = new ClientTransport({ secret, name: 'a starting peer', logger: silentLogger })
    try {
      const { head } = await client.call(
        await client.dialAddress(address, { signal }),
        peerStatus,
        {},
        { signal },
      )
      return head.voters.length === 0 && !head.forgot && head.damagedLogs.length === 0
    } catch {
      return false
    }
  }
}
