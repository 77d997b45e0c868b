import type { Logger, PeerId } from '../../base/index.ts'
import type { PeerChannels } from './peer-channels.ts'

interface WaitingNote {
  type: string
  head: Uint8Array
}

/** Sends one-way messages in order, and holds the newest ones while their peer is dialled. */
export class NoteSender {
  readonly #channels: PeerChannels
  readonly #waitingMax: number
  readonly #logger: Logger
  readonly #notesWaiting = new Map<PeerId, WaitingNote[]>()

  constructor(channels: PeerChannels, waitingMax: number, logger: Logger) {
    this.#channels = channels
    this.#waitingMax = waitingMax
    this.#logger = logger
  }

  send(to: PeerId, type: string, head: Uint8Array): void {
    // Notes that wait for a dial go first, also when the channel has just opened.
    const waiting = this.#notesWaiting.get(to)
    if (waiting !== undefined) {
      waiting.push({ type, head })
      if (waiting.length > this.#waitingMax) waiting.shift()
      return
    }
    const live = this.#channels.live(to)
    if (live !== undefined) {
      live.note(type, head)
      return
    }
    this.#notesWaiting.set(to, [{ type, head }])
    this.#channels.dialler.connect(to, { backsOff: true }).then(
      channel => {
        for (const note of this.#takeNotes(to)) channel.note(note.type, note.head)
      },
      (error: unknown) => {
        this.#takeNotes(to)
        this.#logger.debug({ peer: to, type, error }, 'one-way message dropped: no connection')
      },
    )
  }

  #takeNotes(peer: PeerId): WaitingNote[] {
    const notes = this.#notesWaiting.get(peer) ?? []
    this.#notesWaiting.delete(peer)
    return notes
  }
}
