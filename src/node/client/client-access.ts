import {
  adaptiveTimeout,
  Backoff,
  bodyOf,
  FAILOVER_BACKOFF,
  hasCode,
  raceAbort,
  ShoalError,
  silentLogger,
  timerMs,
  type AbortOptions,
  type Logger,
  type PeerId,
} from '../../base/index.ts'
import { currentWriter } from '../run-identity.ts'
import { Attachment } from './attachment.ts'
import { dialAny } from './dial-any.ts'
import type { LeaderWaitOptions } from './leader-retry.ts'
import { leaderChanged } from '../messages/log-messages.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { ClientTransport } from '../../net/client.ts'
import { peerStopping, relayToLeader, relayToPeer } from '../messages/relay-messages.ts'

export interface ClientOptions {
  /** Multiaddrs of peers, tried in order; the first that answers is attached to. */
  peers: readonly string[]
  /** The mesh's secret. */
  meshKey: Uint8Array
  /** The path of the key file. The client rereads it when it reattaches, and so survives `shoal key rotate`. */
  keyFile?: string
  /** The name in the peer's list of clients. @default 'client' */
  name?: string
  /**
   * How long one peer may take to answer. The next is tried in parallel after 1.5 s. Overload stretches both: use
   * `signal` for a hard limit.
   * @default 5_000, and longer while further peers are tried
   */
  timeoutMs?: number
  /** Receives the client's diagnostic log. A pino logger fits. @default no log */
  log?: Logger
  /** Aborts connecting. */
  signal?: AbortSignal
}

/**
 * Connects to a mesh as a client, which stores nothing and is not a member; every kind of client starts here. One peer,
 * the *attached* peer, relays its requests. If that peer is gone or cut off from the leader, another one takes over.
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
    transport.handle(peerStopping, ({ from, head }) => {
      attachment.onStopping(from, head.alternatives)
      return {}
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
  const { peers, timeoutMs, signal = new AbortController().signal } = options
  const dial = async (
    address: string,
    limits: { signal: AbortSignal; timeoutMs: number },
  ): Promise<Answered> => ({
    address,
    peer: await transport.dialAddress(address, {
      ...limits,
      timeoutMs: timerMs(timeoutMs ?? limits.timeoutMs),
    }),
  })
  let last: unknown
  try {
    return await dialAny(peers, dial, signal)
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
  const leaveIfLeaderless = async (
    peer: PeerId,
    error: unknown,
    signal: AbortSignal | undefined,
  ): Promise<void> => {
    if (!hasCode(error, 'NO_QUORUM') && !hasCode(error, 'UNKNOWN_OUTCOME') && !isDiskFull(peer, error)) return
    const search = attachment.findLeader(isDiskFull(peer, error) ? peer : undefined)
    await (signal === undefined ? search : raceAbort(search, signal))
  }
  /** Sends an idempotent request through the attached peer, and retries through another one if that peer is lost. */
  const relayed = async <T>(
    { signal }: AbortOptions,
    ask: (peer: PeerId, signal: AbortSignal) => Promise<T>,
  ): Promise<T> => {
    const backoff = new Backoff(FAILOVER_BACKOFF)
    for (let tries = 1; ; tries++) {
      const waiting = attachment.peer()
      const peer = await (signal === undefined ? waiting : raceAbort(waiting, signal))
      const lost = new AbortController()
      const probe = adaptiveTimeout(() => {
        attachment.probe(peer).catch((error: unknown) => lost.abort(error))
      }, PROBE_AFTER_MS)
      try {
        return await ask(peer, AbortSignal.any([lost.signal, ...(signal === undefined ? [] : [signal])]))
      } catch (error) {
        await leaveIfLeaderless(peer, error, signal)
        const isLost = attachment.onError(peer, error)
        // A caller that retries must know that this attempt may have taken effect.
        if (hasCode(error, 'UNKNOWN_OUTCOME')) throw error
        // Unless the caller has aborted, this comes from a leader that stops.
        const isRetryable = isLost || hasCode(error, 'CANCELLED')
        if (!isRetryable || tries === RELAY_TRIES_MAX || signal?.aborted === true) throw error
        if (!isLost) await backoff.wait({ signal })
      } finally {
        probe.clear()
      }
    }
  }
  return {
    writer: currentWriter(transport.meshId),
    requester: () => {
      const { peer, epoch } = attachment.current()
      return { client: transport.self, relay: peer, epoch }
    },
    async callLeader(type, head, { body, ...options } = {}) {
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
        await leaveIfLeaderless(asked, error, options?.signal)
        if (!isDiskFull(asked, error) || attachment.current().peer === asked) throw error
        // The client has left the peer whose disk is full. This code makes callers retry through the new one.
        throw new ShoalError('CONNECTION_LOST', { peer: asked }, error.message, { cause: error })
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

function isDiskFull(peer: PeerId, error: unknown): error is ShoalError<'DISK_FULL'> {
  return hasCode(error, 'DISK_FULL') && error.details.peer === peer
}

/** The timeout for the relaying peer, which normally gives up by itself after `LEADER_CALL.quorumWaitMs`. */
const RELAY_TIMEOUT_MS = 30_000
/** When to probe the relaying peer, to distinguish a hung peer from a slow leader. */
const PROBE_AFTER_MS = 3_000
/** The most peers that one request tries. If all of them are lost, the mesh is considered down. */
const RELAY_TRIES_MAX = 5
