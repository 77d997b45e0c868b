import { pack, pick } from '../../src/base/index.ts'
import type { PeerId, Random } from '../../src/base/index.ts'
import { BODY_WINDOW_BYTES } from '../../src/net/config.ts'
import { FakeAddresses } from './fake-addresses.ts'
import { Uplink } from './uplink.ts'
import type { VirtualTime } from './virtual-time.ts'

export interface LinkFaults {
  /** Shares of messages, 0 to 1. */
  loss: number
  duplication: number
  /** Messages that are this much later than others: reordering and the retransmissions of TCP. */
  slow: number
  /** Uniform delay of ordinary messages. */
  minMs: number
  maxMs: number
  /** Longest delay of a slow one. */
  slowMs: number
}

export const CLEAN_LINK: Readonly<LinkFaults> = {
  loss: 0,
  duplication: 0,
  slow: 0,
  minMs: 0.2,
  maxMs: 2,
  slowMs: 0,
}

/** What TCP, TLS and the frame add to a message. */
const OVERHEAD_BYTES = 100
/** A gigabyte a second. */
const HEALED_BYTES_PER_SECOND = 1e9

/** Datagrams between peers with the faults of each link; harsher than the real channels, which keep the order. */
export class FakeNetwork {
  faults: LinkFaults = { ...CLEAN_LINK }
  /** False: as in 0.2.0, bodies share one connection, and so one queue, with all other messages. */
  hasBulkConnections = true
  readonly addresses: FakeAddresses
  readonly #time: VirtualTime
  readonly #random: Random
  /** Faults of single directed links, before the common ones. */
  readonly #links = new Map<string, LinkFaults>()
  readonly #cut = new Set<string>()
  /** Of the hosts whose bandwidth is limited. */
  readonly #uplinks = new Map<PeerId, Uplink>()
  delivered = 0

  constructor(time: VirtualTime, random: Random) {
    this.#time = time
    this.#random = random
    this.addresses = new FakeAddresses(time, (a, b) => !this.#cut.has(key(a, b)) && !this.#cut.has(key(b, a)))
  }

  /** @param payload takes time by its size, where the sender's bandwidth is limited */
  send(from: PeerId, to: PeerId, deliver: () => void, payload: unknown = null): void {
    this.addresses.use(from, to)
    const uplink = this.#uplinks.get(from)
    if (uplink === undefined) return this.#travel(from, to, deliver)
    uplink.send(to, pack(payload).byteLength + OVERHEAD_BYTES, () => this.#travel(from, to, deliver))
  }

  /** A body that nobody looks at leaves the host, one window of credit ahead of its reader. */
  transfer(from: PeerId, to: PeerId, bytes: number, onSent: () => void = () => {}): void {
    const uplink = this.#uplinks.get(from)
    if (uplink === undefined || bytes <= 0) return onSent()
    uplink.send(this.hasBulkConnections ? `${to} bulk` : to, Math.min(bytes, BODY_WINDOW_BYTES), () =>
      this.transfer(from, to, bytes - BODY_WINDOW_BYTES, onSent),
    )
  }

  /** Limits what the host sends, to all others together. */
  setBandwidth(peer: PeerId, bytesPerSecond: number): void {
    const uplink = this.#uplinks.get(peer)
    if (uplink === undefined) this.#uplinks.set(peer, new Uplink(this.#time, bytesPerSecond))
    else uplink.setRate(bytesPerSecond)
  }

  #travel(from: PeerId, to: PeerId, deliver: () => void): void {
    const faults = this.#links.get(key(from, to)) ?? this.faults
    const copies = this.#random.next() < faults.duplication ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      if (this.#random.next() < faults.loss) continue
      const slowest = this.#random.next() < faults.slow ? faults.slowMs : faults.maxMs
      this.#time.after(faults.minMs + this.#random.next() * (slowest - faults.minMs), () => {
        // A partition also holds what is under way: the connection's buffers never get through.
        if (this.isCut(from, to)) return
        this.delivered++
        deliver()
      })
    }
  }

  /** The way gossip takes: direct, or over one other peer when the direct link is cut. */
  gossip(from: PeerId, to: PeerId, relays: readonly PeerId[], deliver: () => void, payload?: unknown): void {
    if (!this.isCut(from, to)) return this.send(from, to, deliver, payload)
    const open = relays.filter(relay => !this.isCut(from, relay) && !this.isCut(relay, to))
    const relay = pick(this.#random, open)
    if (relay !== undefined) this.send(from, relay, () => this.send(relay, to, deliver, payload), payload)
  }

  isCut(from: PeerId, to: PeerId): boolean {
    return this.#cut.has(key(from, to)) || this.addresses.isDead(from, to)
  }

  /** One direction only. */
  cut(from: PeerId, to: PeerId): void {
    this.#cut.add(key(from, to))
  }

  cutBoth(a: PeerId, b: PeerId): void {
    this.cut(a, b)
    this.cut(b, a)
  }

  reconnect(from: PeerId, to: PeerId): void {
    this.#cut.delete(key(from, to))
  }

  /** Nobody of one side reaches anybody of the other. */
  partition(left: readonly PeerId[], right: readonly PeerId[]): void {
    for (const a of left) for (const b of right) this.cutBoth(a, b)
  }

  setLink(from: PeerId, to: PeerId, faults: LinkFaults): void {
    this.#links.set(key(from, to), faults)
  }

  healPartitions(): void {
    this.#cut.clear()
  }

  /** All links clean, open and fast. Peers stay at the addresses that they have. */
  heal(): void {
    this.#cut.clear()
    this.#links.clear()
    for (const uplink of this.#uplinks.values()) uplink.setRate(HEALED_BYTES_PER_SECOND)
    this.faults = { ...CLEAN_LINK }
  }
}

function key(from: PeerId, to: PeerId): string {
  return `${from}>${to}`
}
