import type { PeerId } from '../../base/index.ts'

export interface Read {
  id: string
  /** The peer that asked; undefined when it is this one. */
  from?: PeerId | undefined
  /** That peer was in the leader's term after the read began, which is all that its answer to a heartbeat would prove. */
  confirms?: boolean
}

interface Round {
  round: number
  /** The commit index when the read arrived; the reader must apply up to it. */
  index: number
  read: Read
  /** Peers that answered a heartbeat sent after the read came. */
  acks: Set<PeerId>
}

/**
 * Reads that the leader has not answered yet (ReadIndex, thesis §6.4). A read waits first for an entry of the
 * leader's own term to be committed, then for a majority to answer a heartbeat round that began after it. The peer that
 * asked is one of that majority, so with three voters a follower's read takes one round trip.
 */
export class RaftReads {
  #waiting: Read[] = []
  #rounds: Round[] = []

  get size(): number {
    return this.#waiting.length + this.#rounds.length
  }

  wait(read: Read): void {
    this.#waiting.push(read)
  }

  takeWaiting(): Read[] {
    const waiting = this.#waiting
    this.#waiting = []
    return waiting
  }

  begin(read: Read, index: number, round: number, acks: readonly PeerId[]): void {
    this.#rounds.push({ read, index, round, acks: new Set(acks) })
  }

  acknowledged(from: PeerId, round: number): void {
    for (const pending of this.#rounds) if (pending.round <= round) pending.acks.add(from)
  }

  takeConfirmed(mayAnswer: (acks: ReadonlySet<PeerId>) => boolean): { read: Read; index: number }[] {
    const confirmed = new Set(this.#rounds.filter(pending => mayAnswer(pending.acks)))
    if (confirmed.size > 0) this.#rounds = this.#rounds.filter(pending => !confirmed.has(pending))
    return [...confirmed]
  }

  /** Removes and returns all pending reads. */
  takeAll(): Read[] {
    const all = [...this.#waiting, ...this.#rounds.map(pending => pending.read)]
    this.#waiting = []
    this.#rounds = []
    return all
  }
}
