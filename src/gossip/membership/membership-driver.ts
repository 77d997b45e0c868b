import {
  asPeerId,
  orUndefined,
  pack,
  ShoalError,
  shortPeer,
  silentLogger,
  slowdown,
  systemClock,
  systemRandom,
  unpack,
} from '../../base/index.ts'
import type { Clock, Logger, PeerId, Random, Transport } from '../../base/index.ts'
import { membershipDefaults, type MembershipOptions } from '../config.ts'
import { INTRODUCED, type Member } from './member-table.ts'
import { Membership } from './membership.machine.ts'
import type { MemberChange, MembershipEffect, MembershipEvent } from './membership-types.ts'
import {
  ADDRESS_MAX,
  ADDRESSES_MAX,
  memberInfo,
  MEMBERS_TOPIC,
  membersBatch,
  membershipMessageType,
  type MemberInfo,
} from '../messages.ts'
import { TickTimer } from '../tick-timer.ts'

export interface MembershipDriverInit {
  transport: Transport
  /** The info that this peer advertises. */
  info: MemberInfo
  /** @default the wall clock, which is higher than in any earlier run unless it was set back */
  incarnation?: number
  options?: Partial<MembershipOptions>
  clock?: Clock
  random?: Random
  logger?: Logger
}

export type MemberListener = (change: MemberChange, member: Member) => void

/**
 * Runs `Membership` over a transport: turns messages, connections and time into its events, and performs its effects in
 * order.
 */
export class MembershipDriver implements AsyncDisposable {
  readonly #transport: Transport
  readonly #machine: Membership
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #listeners = new Set<MemberListener>()
  readonly #self: PeerId
  readonly #timer: TickTimer
  #stopped = false

  /** Throws CONFIG_INVALID if other peers would reject `init.info`. */
  constructor(init: MembershipDriverInit) {
    const { transport } = init
    const info = validatedInfo(init.info)
    const options: MembershipOptions = { ...membershipDefaults, ...init.options }
    this.#transport = transport
    this.#self = transport.self
    this.#clock = init.clock ?? systemClock
    this.#logger = init.logger ?? silentLogger
    this.#timer = new TickTimer(this.#clock, 0, () => this.#step({ type: 'tick', slowdown: slowdown() }))
    const incarnation = init.incarnation ?? Date.now()
    const nowMs = this.#clock.nowMs()
    this.#machine = new Membership(
      { self: transport.self, info, incarnation, nowMs },
      options,
      init.random ?? systemRandom,
    )
    transport.handle(membershipMessageType, ({ from, head }) => {
      this.#step({ type: 'message-received', from, message: head })
    })
    transport.subscribe(MEMBERS_TOPIC, (from, data) => this.#onPublished(from, data))
    transport.onConnection((peer, state) => {
      this.#step({ type: state === 'open' ? 'connection-opened' : 'connection-closed', peer })
    })
    this.#timer.set(this.#machine.tickAtMs)
  }

  /** All known members, including this peer. */
  members(): Member[] {
    return this.#machine.members()
  }

  member(peer: PeerId): Member | undefined {
    return this.#machine.member(peer)
  }

  /** Whether the leader has enough evidence to propose `peer-down`; `probe` gathers its own. */
  mayProposeDown(peer: PeerId): boolean {
    return this.#machine.mayProposeDown(peer)
  }

  /** Whether the member is flapping, and so should get no new replicas, tasks or votes. */
  isQuarantined(peer: PeerId): boolean {
    return this.#machine.isQuarantined(peer)
  }

  /** Probes the peer immediately, out of turn. The leader does so for every suspect. */
  probe(peer: PeerId): void {
    this.#step({ type: 'probe-requested', peer })
  }

  /** The listener is called after every change, in order, and must not throw. */
  onChange(listener: MemberListener): void {
    this.#listeners.add(listener)
  }

  /** Multiaddrs ending in `/p2p/<peer id>` of any peers of the mesh. Returns at once; retries until one is alive. */
  join(addresses: readonly string[]): void {
    const peers = new Set<PeerId>()
    for (const address of addresses) {
      const peer = asPeerId(address.slice(address.lastIndexOf('/') + 1))
      peers.add(peer)
      if (address.includes('/')) this.#transport.addAddresses(peer, [address])
    }
    this.#step({ type: 'join-requested', peers: [...peers] })
  }

  /**
   * Adds a member that is in the log but unknown to gossip, as after a restart of the whole mesh. It is then probed
   * like any other, so its failure is detected.
   */
  introduce(peerId: PeerId, info: MemberInfo): void {
    if (peerId === this.#self || this.#machine.member(peerId) !== undefined) return
    const { name, addresses, labels, temporary } = info
    const update = {
      peerId,
      incarnation: INTRODUCED,
      state: 'alive' as const,
      accusers: [],
      info: { name, addresses, labels, ...(temporary === true && { temporary }) },
    }
    this.#step({ type: 'updates-published', updates: [update] })
  }

  /** Announces this peer's new addresses. */
  announceAddresses(addresses: readonly string[]): void {
    this.#step({ type: 'addresses-changed', addresses: withinLimits(addresses) })
  }

  /** Announces a graceful leave. The peer takes no further part until it restarts. */
  leave(): void {
    this.#step({ type: 'leave-requested' })
  }

  /** Announces a clean stop, so that no failure detection is needed. The peer takes no further part. */
  stop(): void {
    this.#step({ type: 'stop-requested' })
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true
    this.#timer.clear()
    return Promise.resolve()
  }

  #onPublished(from: PeerId, data: Uint8Array): void {
    if (from === this.#self) return
    const value = orUndefined(() => unpack(data))
    const batch = membersBatch.safeParse(value)
    if (batch.success) this.#step({ type: 'updates-published', updates: batch.data.updates })
    else this.#logger.debug({ from: shortPeer(from) }, 'dropped a malformed batch of member updates')
  }

  #step(event: MembershipEvent): void {
    if (this.#stopped) return
    const effects = this.#machine.step(event, this.#clock.nowMs())
    this.#timer.set(this.#machine.tickAtMs)
    for (const effect of effects) this.#perform(effect)
  }

  #perform(effect: MembershipEffect): void {
    switch (effect.type) {
      case 'send':
        this.#transport.send(effect.to, membershipMessageType, effect.message)
        break
      case 'publish':
        this.#transport.publish(MEMBERS_TOPIC, pack({ updates: effect.updates }))
        break
      case 'learn-addresses':
        this.#transport.addAddresses(effect.peer, effect.addresses)
        break
      case 'member-changed': {
        const { peerId, name, incarnation } = effect.member
        this.#logger.info({ peer: shortPeer(peerId), name, incarnation }, `member ${effect.change}`)
        for (const listener of this.#listeners) listener(effect.change, effect.member)
        break
      }
    }
  }
}

/** A host may have more addresses than the wire format allows. */
function withinLimits(addresses: readonly string[]): string[] {
  return addresses.filter(address => address.length <= ADDRESS_MAX).slice(0, ADDRESSES_MAX)
}

/** An overlong name or label is a configuration error. */
function validatedInfo(info: MemberInfo): MemberInfo {
  const checked = memberInfo.safeParse({ ...info, addresses: withinLimits(info.addresses) })
  if (checked.success) return checked.data
  const issue = checked.error.issues[0]
  const option = issue?.path.join('.') ?? 'member info'
  const reason = issue?.message ?? 'not valid'
  throw new ShoalError(
    'CONFIG_INVALID',
    { option, reason },
    `${option} of this peer cannot be announced to other peers: ${reason}`,
  )
}
