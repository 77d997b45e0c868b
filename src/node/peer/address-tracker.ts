import { toWire, type Logger, type PeerId } from '../../base/index.ts'
import type { MemberCommand, MemberRecord, MembershipDriver } from '../../gossip/index.ts'
import { PEER } from '../config.ts'
import { advertisable, isLoopback } from '../../net/client.ts'
import type { PeerTransport } from '../../net/index.ts'

export interface AddressTrackerPorts {
  transport: Pick<
    PeerTransport,
    'self' | 'addresses' | 'addAddresses' | 'forgetAddresses' | 'forgetPeer' | 'checkConnections'
  >
  membership: Pick<MembershipDriver, 'member' | 'announceAddresses'>
  /** A member in the log. */
  record(peer: PeerId): MemberRecord | undefined
  propose(command: MemberCommand, signal: AbortSignal): Promise<unknown>
  /** True if this peer's addresses do not depend on its interfaces, which then need no polling. */
  isFixed?: boolean
  log: Logger
}

/**
 * Keeps addresses current for `PeerMembership` when machines change networks. It announces this peer's new addresses
 * through gossip and the log, and replaces outdated ones of other members in the transport's address book.
 */
export class AddressTracker implements Disposable {
  readonly #ports: AddressTrackerPorts
  /** What each member advertised last. Addresses from elsewhere, such as `--join`, are not among them, and stay. */
  readonly #advertised = new Map<PeerId, readonly string[]>()
  readonly #stopped = new AbortController()
  #own: readonly string[]
  #timer: NodeJS.Timeout | undefined
  #isAdmitted = false
  #isProposing = false

  constructor(ports: AddressTrackerPorts) {
    this.#ports = ports
    this.#own = advertisable(ports.transport.addresses())
  }

  start(): void {
    if (this.#stopped.signal.aborted) return
    this.#timer ??= setInterval(() => this.#check(), PEER.addressCheckMs).unref()
  }

  /** Call once the mesh has admitted this process. From then on it may update its record in the log. */
  admitted(): void {
    this.#isAdmitted = true
  }

  /** Call when a member has changed in gossip or in the log. */
  refresh(peer: PeerId): void {
    const { transport, membership } = this.#ports
    // An older proposal may have overwritten this peer's record.
    if (peer === transport.self) return this.#isAdmitted ? this.start() : undefined
    const seen = membership.member(peer)
    const record = this.#ports.record(peer)
    if (seen === undefined && record === undefined) {
      if (this.#advertised.delete(peer)) transport.forgetPeer(peer)
      return
    }
    const logged = record?.addresses ?? []
    // Gossip is ahead of the log for a live member. For any other, either may be newer.
    const current = seen?.state === 'alive' ? seen.addresses : [...(seen?.addresses ?? []), ...logged]
    const stale = this.#advertised.get(peer)?.filter(address => !current.includes(address)) ?? []
    transport.addAddresses(peer, current)
    if (stale.length > 0) transport.forgetAddresses(peer, stale)
    if (current.length > 0) this.#advertised.set(peer, current)
    else this.#advertised.delete(peer)
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    this.#stopped.abort()
  }

  #check(): void {
    const { transport, membership, log } = this.#ports
    const addresses = advertisable(transport.addresses())
    if (!areSame(addresses, this.#own)) {
      this.#own = addresses
      log.info({ addresses }, 'the addresses of this peer changed')
      // Connections from a removed address stay open but are dead.
      transport.checkConnections()
      // A machine that is offline has only loopback left. It may well return to the addresses that the others know.
      const isOffline = addresses.every(isLoopback) && !this.#announced().every(isLoopback)
      if (!isOffline) membership.announceAddresses(addresses)
    }
    if (this.#isAdmitted && !this.#isProposing) void this.#correctLog()
  }

  #announced(): string[] {
    const { transport, membership } = this.#ports
    return membership.member(transport.self)?.addresses ?? []
  }

  /** Compares at every check, so a proposal that was lost, or overtaken by an older one, is made again. */
  async #correctLog(): Promise<void> {
    const record = this.#ports.record(this.#ports.transport.self)
    const addresses = this.#announced()
    // Joining again would bring back a member that has left.
    if (record === undefined || record.state === 'left' || areSame(record.addresses, addresses)) {
      if (this.#ports.isFixed !== true) return
      clearInterval(this.#timer)
      this.#timer = undefined
      return
    }
    const { peerId, name, labels, directoryId, temporary } = record
    this.#isProposing = true
    try {
      const command = { type: 'peer-join', peerId, name, addresses, labels, directoryId } as const
      await this.#ports.propose(
        { ...command, ...(temporary === true && { temporary }) },
        this.#stopped.signal,
      )
    } catch (error) {
      this.#ports.log.debug({ error: toWire(error) }, 'the log does not have the new addresses yet')
    } finally {
      this.#isProposing = false
    }
  }
}

function areSame(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every(address => others.includes(address))
}
