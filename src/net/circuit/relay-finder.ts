import type { Connection } from '@libp2p/interface'
import {
  asPeerId,
  raceAbort,
  ShoalError,
  shortPeer,
  shuffled,
  systemRandom,
  slowdown,
  withDeadline,
} from '../../base/index.ts'
import type { Logger, PeerId, Transport } from '../../base/index.ts'
import type { CircuitComponents, Circuits } from './circuits.ts'
import type { TransportLimits } from '../config.ts'
import { askRelay, expectCircuit } from './messages.ts'
import { rankRelays, type RelayOffer } from './relay-choice.ts'

export interface RelayFinderInit {
  transport: Pick<Transport, 'self' | 'call' | 'handle' | 'linkTo' | 'isUnreachable'>
  components(): CircuitComponents
  /** The working direct connections with peers that take part in relaying. */
  direct(): ReadonlyMap<PeerId, Connection>
  /** The peers that `peer` keeps connected. */
  neighboursOf(peer: PeerId): ReadonlySet<PeerId>
  /** Dials without a relay, and ignores a failure. */
  dialDirect(peer: PeerId): Promise<void>
  isMember(peer: PeerId): boolean
  limits: TransportLimits
  logger: Logger
}

/** The dial for which a relay is sought. */
export interface RelaySearch {
  signal: AbortSignal
  /** False once the peer is connected otherwise, or is about to be. */
  isNeeded(): boolean
  /** Called when the peer reports through a member that it lacks processor time. */
  onOverloaded(): void
}

/** Members asked in one search. The next search asks others. */
const CANDIDATES_MAX = 4
/** The stream of a circuit from its relay to its target. */
const STOP_PROTOCOL = '/libp2p/circuit/relay/0.2.0/stop'

/** The member through which a connection goes; undefined for a direct one. */
export function relayOf({ remoteAddr }: Connection): PeerId | undefined {
  const [, relay] = /\/p2p\/(\w+)\/p2p-circuit/.exec(remoteAddr.toString()) ?? []
  return relay === undefined ? undefined : asPeerId(relay)
}

/** Finds a member that reaches a peer which this one cannot, and answers the searches of others. */
export class RelayFinder {
  readonly #init: RelayFinderInit
  /** Backoff after failed searches. Most are for dead peers, which are dialled repeatedly. */
  readonly #pauses = new Map<PeerId, { pauseMs: number; untilMs: number }>()
  #circuits: Promise<Circuits> | undefined
  #isClosed = false

  constructor(init: RelayFinderInit) {
    this.#init = init
    const { transport, limits } = init
    transport.handle(askRelay, async ({ from, head: { to, open }, signal }) => {
      this.#check([from, to], [from, to])
      if (open) await this.#started()
      const timeoutMs = open ? limits.dialTimeoutMs : limits.relayAskMs / 2
      const { head } = await transport.call(to, expectCircuit, { from, open }, { signal, timeoutMs })
      const { rttMs, bytesPerSecond } = transport.linkTo(to) ?? {}
      return { rttMs, bytesPerSecond, circuits: this.#carried(), isOverloaded: head.isOverloaded }
    })
    transport.handle(expectCircuit, async ({ from: relay, head: { from, open } }) => {
      this.#check([relay, from], [relay])
      if (open) await (await this.#started()).reserve(relay)
      return { isOverloaded: slowdown() > 1 }
    })
  }

  /** False during backoff, or unless both ends are members. */
  isDue(peer: PeerId): boolean {
    const isPaused = performance.now() < (this.#pauses.get(peer)?.untilMs ?? 0)
    return !isPaused && this.#init.isMember(peer) && this.#init.isMember(this.#init.transport.self)
  }

  /** Resets the backoff when the peer connects. */
  onOpen(peer: PeerId): void {
    this.#pauses.delete(peer)
  }

  /** Connects to a peer through the best member that offers it. */
  async dial(peer: PeerId, search: RelaySearch): Promise<Connection> {
    const { signal } = search
    const { transport, limits, logger } = this.#init
    const pauseMs = Math.min(
      2 * (this.#pauses.get(peer)?.pauseMs ?? limits.redialIntervalMs / 2),
      limits.relayPauseMaxMs,
    )
    this.#pauses.set(peer, { pauseMs, untilMs: performance.now() + pauseMs * slowdown() })
    for (const relay of rankRelays(await this.#offers(peer, search))) {
      if (signal.aborted || !search.isNeeded()) break
      try {
        const asked = transport.call(relay, askRelay, { to: peer, open: true }, { signal })
        const [circuits] = await Promise.all([this.#started(), asked])
        return await raceAbort(circuits.dial(relay, peer, signal), signal)
      } catch (error) {
        logger.debug({ peer, relay, error }, 'a relay did not work')
      }
    }
    throw new Error('no member relays to it')
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await (await this.#circuits?.catch(() => undefined))?.stop()
  }

  /** In a large mesh few members are connected with the target, so one of its neighbours is dialled if necessary. */
  async #candidates(peer: PeerId, signal: AbortSignal): Promise<PeerId[]> {
    const { transport, limits } = this.#init
    const neighbours = shuffled(systemRandom, [...this.#init.neighboursOf(peer)]).filter(
      each => each !== transport.self && transport.isUnreachable?.(each) !== true,
    )
    const unconnected = neighbours.filter(each => transport.linkTo(each) === undefined)
    if (unconnected[0] !== undefined && neighbours.length - unconnected.length < CANDIDATES_MAX / 2) {
      using deadline = withDeadline('dial of a relay', limits.relayAskMs / 2, signal)
      await raceAbort(this.#init.dialDirect(unconnected[0]), deadline).catch(() => undefined)
    }
    const direct = this.#init.direct()
    const likely = neighbours.filter(each => direct.has(each)).slice(0, CANDIDATES_MAX / 2)
    return [...new Set([...likely, ...shuffled(systemRandom, [...direct.keys()])])]
      .filter(each => each !== peer && this.#init.isMember(each))
      .slice(0, CANDIDATES_MAX)
  }

  async #offers(peer: PeerId, search: RelaySearch): Promise<RelayOffer[]> {
    const { signal } = search
    const { transport, limits } = this.#init
    const candidates = await this.#candidates(peer, signal)
    const answers = await Promise.allSettled(
      candidates.map(async (relay): Promise<RelayOffer> => {
        const options = { signal, timeoutMs: limits.relayAskMs }
        const { head } = await transport.call(relay, askRelay, { to: peer, open: false }, options)
        if (head.isOverloaded) search.onOverloaded()
        return { relay, legs: [transport.linkTo(relay) ?? {}, head], circuits: head.circuits }
      }),
    )
    return answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []))
  }

  /** @throws NOT_ADMITTED unless all are members, UNREACHABLE unless the neighbours are connected directly */
  #check(members: readonly PeerId[], neighbours: readonly PeerId[]): void {
    const stranger = [this.#init.transport.self, ...members].find(peer => !this.#init.isMember(peer))
    if (stranger !== undefined) {
      const reason = 'only members relay and are relayed'
      const text = `${shortPeer(stranger)} is not a member of the mesh: ${reason}`
      throw new ShoalError('NOT_ADMITTED', { peer: stranger, reason }, text)
    }
    const direct = this.#init.direct()
    const far = neighbours.find(peer => !direct.has(peer))
    if (far === undefined) return
    const reason = 'a relay needs a direct connection with it'
    throw new ShoalError('UNREACHABLE', { peer: far, reason }, `cannot reach ${shortPeer(far)}: ${reason}`)
  }

  #carried(): number {
    return [...this.#init.direct().values()]
      .flatMap(({ streams }) => streams)
      .filter(({ protocol, direction }) => protocol === STOP_PROTOCOL && direction === 'outbound').length
  }

  #started(): Promise<Circuits> {
    if (this.#isClosed) return Promise.reject(new ShoalError('CANCELLED', { what: 'relay' }))
    this.#circuits ??= import('./circuits.ts').then(async ({ Circuits }) => {
      const circuits = new Circuits({
        components: this.#init.components(),
        direct: peer => this.#init.direct().get(peer),
        isMember: peer => this.#init.isMember(peer),
      })
      await circuits.start()
      return circuits
    })
    return this.#circuits
  }
}
