import {
  bodyOf,
  hasCode,
  raceAbort,
  ShoalError,
  silentLogger,
  timerMs,
  type AbortOptions,
  type Logger,
  type PeerId,
} from '../../base/index.ts'
import { Attachment, NEXT_PEER_MS } from './attachment.ts'
import type { LeaderWaitOptions } from './leader-retry.ts'
import { leaderChanged } from '../messages/log-messages.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { ClientTransport, dialFirst } from '../../net/client.ts'
import { relayToLeader, relayToPeer } from '../messages/relay-messages.ts'

export interface ClientOptions {
  /** Multiaddrs of peers, tried in order; the first that answers is attached to. */
  peers: readonly string[]
  /** The mesh's secret. */
  meshKey: Uint8Array
  /** The key file. The client rereads it when it reattaches, and so survives `shoal key rotate`. */
  keyFile?: string
  /** Shown in the peer's list of clients. @default 'client' */
  name?: string
  /** How long one peer may take to answer. The next is tried in parallel after 1.5 s. @default 5_000 */
  timeoutMs?: number
  log?: Logger
  signal?: AbortSignal
}

/**
 * Attaches to a mesh as a client. A client stores nothing and is no member. The peer that it is attached to relays
 * for it, and when that peer is gone or cut off from the leader, another one does.
 * @throws UNREACHABLE when none of the peers answers, NOT_ADMITTED when the secret is wrong
 */
export async function openAccess(
  options: ClientOptions & Pick<LeaderWaitOptions, 'waitMs'>,
): Promise<{ access: MeshAccess; close: () => Promise<void> }> {
  const { meshKey: secret, keyFile, name = 'client', log: logger = silentLogger } = options
  const transport = new ClientTransport({ secret, keyFile, name, logger })
  try {
    const { peer, address } = await firstThatAnswers(transport, options)
    const attachment = new Attachment({
      transport,
      peer,
      address,
      addresses: options.peers,
      staysWithoutLeader: options.waitMs === 0,
    })
    return {
      access: attachedAccess(transport, attachment),
      close: async () => {
        attachment[Symbol.dispose]()
        await transport.close()
      },
    }
  } catch (error) {
    await transport.close()
    throw error
  }
}

interface Answered {
  address: string
  peer: PeerId
}

async function firstThatAnswers(transport: ClientTransport, options: ClientOptions): Promise<Answered> {
  const { peers, timeoutMs = 5_000, signal = new AbortController().signal } = options
  const dial = async (address: string, ends: AbortSignal): Promise<Answered> => ({
    address,
    peer: await transport.dialAddress(address, { signal: ends, timeoutMs: timerMs(timeoutMs) }),
  })
  let last: unknown
  try {
    return await dialFirst(peers, dial, { signal, nextAfterMs: NEXT_PEER_MS })
  } catch (error) {
    signal.throwIfAborted()
    const errors: unknown[] = error instanceof AggregateError ? error.errors : [error]
    // A rejection is more informative than an unreachable address.
    last = errors.find(each => hasCode(each, 'NOT_ADMITTED') || hasCode(each, 'TOO_OLD')) ?? errors.at(-1)
  }
  if (last instanceof ShoalError && last.code !== 'UNREACHABLE' && last.code !== 'TIMEOUT') throw last
  throw new ShoalError(
    'UNREACHABLE',
    { peer: peers[0] ?? '', addresses: [...peers] },
    peers.length === 0
      ? 'no peer to attach to is known: start one with `shoal up`, or name one with --peer ADDRESS'
      : `none of these peers answers: ${peers.join(', ')}; is the mesh up (\`shoal up\`), and is its key the right one?`,
    { cause: last },
  )
}

function attachedAccess(transport: ClientTransport, attachment: Attachment): MeshAccess {
  /** Fails over, so that the retry goes to a peer with a leader, if there is one. */
  const leaveIfLeaderless = async (error: unknown, signal: AbortSignal | undefined): Promise<void> => {
    if (!hasCode(error, 'NO_QUORUM') && !hasCode(error, 'UNKNOWN_OUTCOME')) return
    const search = attachment.findLeader()
    await (signal === undefined ? search : raceAbort(search, signal))
  }
  /** Sends an idempotent request through the attached peer, and retries through another one if that peer is lost. */
  const relayed = async <T>(
    { signal }: AbortOptions,
    ask: (peer: PeerId, signal: AbortSignal) => Promise<T>,
  ): Promise<T> => {
    for (let tries = 1; ; tries++) {
      const waiting = attachment.peer()
      const peer = await (signal === undefined ? waiting : raceAbort(waiting, signal))
      const lost = new AbortController()
      const probe = setTimeout(() => {
        attachment.probe(peer).catch((error: unknown) => lost.abort(error))
      }, PROBE_AFTER_MS)
      try {
        return await ask(peer, AbortSignal.any([lost.signal, ...(signal === undefined ? [] : [signal])]))
      } catch (error) {
        await leaveIfLeaderless(error, signal)
        const isLost = attachment.onError(peer, error)
        // A caller that retries must know that this attempt may have taken effect.
        if (hasCode(error, 'UNKNOWN_OUTCOME')) throw error
        if (!isLost || tries === RELAY_TRIES_MAX || signal?.aborted === true) throw error
      } finally {
        clearTimeout(probe)
      }
    }
  }
  return {
    requester: () => {
      const { peer, epoch } = attachment.current()
      return { client: transport.self, relay: peer, epoch }
    },
    async callLeader(type, head, { body, ...options } = {}) {
      attachment.prepare()
      const reply = await relayed(options, (peer, signal) =>
        transport.call(
          peer,
          relayToLeader,
          { type: type.name, head },
          {
            signal,
            timeoutMs: RELAY_TIMEOUT_MS,
            ...(body === undefined ? {} : { body: bodyOf(body) }),
          },
        ),
      )
      return type.reply.parse(reply.head.head)
    },
    async callPeer(to, type, head, options = {}) {
      const reply = await relayed(options, peer =>
        // The reply's body outlives this call, so the probe's signal must not abort it.
        transport.call(peer, relayToPeer, { peer: to, type: type.name, head }, options),
      )
      return { head: type.reply.parse(reply.head.head), body: reply.body }
    },
    async callAttached(type, head, options) {
      const waiting = attachment.checkedPeer()
      const asked = await (options?.signal === undefined ? waiting : raceAbort(waiting, options.signal))
      try {
        return await transport.call(asked, type, head, options)
      } catch (error) {
        attachment.onError(asked, error)
        await leaveIfLeaderless(error, options?.signal)
        throw error
      }
    },
    handle: (type, handler) => transport.handle(type, handler),
    onLeaderChange(listener) {
      transport.handle(leaderChanged, listener)
    },
    onReattached(listener) {
      attachment.onMoved(listener)
    },
  }
}

/** The timeout for the relaying peer, which normally gives up by itself after `LEADER_CALL.quorumWaitMs`. */
const RELAY_TIMEOUT_MS = 30_000
/** When to probe the relaying peer, to distinguish a hung peer from a slow leader. */
const PROBE_AFTER_MS = 3_000
/** The most peers that one request tries. If all of them are lost, the mesh is considered down. */
const RELAY_TRIES_MAX = 5
