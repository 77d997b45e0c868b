import {
  asPeerId,
  hasCode,
  ShoalError,
  sleep,
  systemClock,
  toWire,
  type Logger,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import {
  BROADCAST,
  chunkCount,
  destroyed,
  isChunkGood,
  type BroadcastRef,
  type Requester,
} from '../../rdd/index.ts'
import type { Deliver } from '../access/mesh-access.ts'
import { BroadcastSources } from './broadcast-sources.ts'
import type { BroadcastStore, SharedMemory } from './broadcast-store.ts'
import { fetchBroadcast, haveBroadcast, wantBroadcast } from './messages.ts'

export interface BroadcastFetcherParts {
  transport: Transport
  store: BroadcastStore
  deliver: Deliver
  /** The living peers, this one included. */
  peers(): readonly PeerId[]
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

/** A broadcast that is being fetched. Pieces [0, next) are in place and verified. */
interface Fetch {
  ref: BroadcastRef
  /** The requester, and the peer that relays for it now. */
  requester: () => Requester
  bytes: SharedMemory
  next: number
  generation: number
  session: string
  sources: BroadcastSources
  tried: Set<string>
  done: Promise<void>
}

/**
 * Fetches broadcasts that this peer lacks: from the peer that their requester is attached to, or from a peer that
 * this one names. When a source dies or sends wrong bytes, the next one continues with the next piece. When no source
 * is left, it asks living peers, and at last the requester sends the broadcast again.
 */
export class BroadcastFetcher {
  readonly #parts: BroadcastFetcherParts
  readonly #fetches = new Map<string, Fetch>()

  constructor(parts: BroadcastFetcherParts) {
    this.#parts = parts
  }

  /** Resolves when the store has the broadcast. @throws BROADCAST_DESTROYED, BROADCAST_LOST, CANCELLED */
  async fetch(ref: BroadcastRef, session: string, requester: () => Requester): Promise<void> {
    const known = this.#fetches.get(ref.id)
    if (known !== undefined) {
      // The latest job knows where its requester is now.
      known.requester = requester
      return await known.done
    }
    const fetch: Fetch = {
      ref,
      requester,
      bytes: new Uint8Array(new SharedArrayBuffer(ref.sizeBytes)),
      next: 0,
      generation: 0,
      session,
      sources: new BroadcastSources(this.#parts.transport.self),
      tried: new Set(),
      done: Promise.resolve(),
    }
    fetch.done = this.#run(fetch).finally(() => this.#fetches.delete(ref.id))
    this.#fetches.set(ref.id, fetch)
    await fetch.done
  }

  async #run(fetch: Fetch): Promise<void> {
    const { store, signal } = this.#parts
    const { ref, sources } = fetch
    const count = chunkCount(ref)
    sources.add(asPeerId(fetch.requester().relay))
    // The requester may be sending it to this very peer now.
    if (fetch.requester().relay === this.#parts.transport.self) {
      await store.arrival(ref.id, BROADCAST.arrivalWaitMs, signal)
    }
    let heardMs = systemClock.nowMs()
    while (fetch.next < count) {
      signal.throwIfAborted()
      if (store.state(ref.id) === 'destroyed') throw destroyed(ref.id)
      if (store.state(ref.id) === 'here') return
      if (systemClock.nowMs() - heardMs > BROADCAST.patienceMs) throw lost(fetch)
      const before = fetch.next
      const source = sources.next()
      if (source === undefined) await this.#findSources(fetch)
      else await this.#askAt(fetch, source)
      if (fetch.next > before) heardMs = systemClock.nowMs()
    }
    const { session, generation } = fetch
    await store.keep({ ref, session, generation }, fetch.bytes)
  }

  async #askAt(fetch: Fetch, { peer, notBeforeMs }: { peer: PeerId; notBeforeMs: number }): Promise<void> {
    const { transport, store, signal, log } = this.#parts
    const { ref, sources } = fetch
    const { id } = ref
    const pauseMs = notBeforeMs - systemClock.nowMs()
    if (pauseMs > 0) await sleep(pauseMs, { signal })
    fetch.tried.add(peer)
    // Only at the requester's own peer may it be about to arrive.
    const waitMs = peer === fetch.requester().relay ? BROADCAST.arrivalWaitMs : 0
    try {
      const request = { id, chunk: fetch.next, waitMs, isQuestion: false }
      const timeoutMs = waitMs + ANSWER_TIMEOUT_MS
      const { head, body } = await transport.call(peer, fetchBroadcast, request, { signal, timeoutMs })
      for (const other of head.sources) sources.add(asPeerId(other))
      switch (head.state) {
        case 'here':
          fetch.generation = head.generation
          fetch.session = head.session
          await this.#take(fetch, peer, body)
          // An early end means that the source has dropped the broadcast. It may get it again, and be asked again.
          if (fetch.next === chunkCount(ref)) this.#tellHave(peer, id)
          else sources.drop(peer)
          break
        case 'busy':
          sources.later(peer, systemClock.nowMs() + BROADCAST.againMs * (0.5 + Math.random()))
          break
        case 'unknown':
          sources.drop(peer)
          break
        case 'destroyed':
          store.destroyed(id)
      }
    } catch (error) {
      if (signal.aborted) throw error
      sources.drop(peer)
      log.debug({ broadcast: id, peer, error: toWire(error) }, 'a source of a broadcast is given up')
    }
  }

  /** Copies a source's bytes into place, and counts each piece that is whole and right. */
  async #take(fetch: Fetch, peer: PeerId, body: AsyncIterable<Uint8Array>): Promise<void> {
    const { ref, bytes } = fetch
    let at = fetch.next * BROADCAST.chunkBytes
    for await (const part of body) {
      if (at + part.byteLength > bytes.byteLength) {
        fetch.sources.ban(peer)
        return
      }
      bytes.set(part, at)
      at += part.byteLength
      while (at >= Math.min((fetch.next + 1) * BROADCAST.chunkBytes, bytes.byteLength)) {
        if (!isChunkGood(ref, bytes, fetch.next)) {
          this.#parts.log.warn({ broadcast: ref.id, peer }, 'a peer gave wrong bytes of a broadcast')
          fetch.sources.ban(peer)
          return
        }
        fetch.next += 1
        if (fetch.next === chunkCount(ref)) return
      }
    }
  }

  /** Asks living peers for the broadcast. When none has it, the requester sends it again. */
  async #findSources(fetch: Fetch): Promise<void> {
    const { transport, store, deliver, signal, log } = this.#parts
    const { id } = fetch.ref
    const others = this.#parts
      .peers()
      .filter(peer => peer !== transport.self && !fetch.sources.isBanned(peer))
    for (let i = others.length - 1; i > 0; i--) {
      const j = Math.floor(Math.random() * (i + 1))
      ;[others[i], others[j]] = [others[j]!, others[i]!]
    }
    const request = { id, chunk: 0, waitMs: 0, isQuestion: true }
    await Promise.all(
      others.slice(0, BROADCAST.askedMax).map(async peer => {
        try {
          const { head } = await transport.call(peer, fetchBroadcast, request, {
            signal,
            timeoutMs: QUESTION_TIMEOUT_MS,
          })
          if (head.state === 'destroyed') store.destroyed(id)
          if (head.state === 'here' || head.state === 'busy') fetch.sources.add(peer)
        } catch {
          // A peer that does not answer counts as one without the broadcast.
        }
      }),
    )
    if (fetch.sources.next() !== undefined || store.state(id) !== undefined) return
    try {
      const requester = fetch.requester()
      const { state } = await deliver(requester, wantBroadcast, { id })
      if (state === 'destroyed') store.destroyed(id)
      else if (state === 'unknown') throw lost(fetch)
      else if (requester.relay === transport.self) await store.arrival(id, BROADCAST.arrivalWaitMs, signal)
      else fetch.sources.add(asPeerId(requester.relay))
    } catch (error) {
      if (hasCode(error, 'BROADCAST_LOST')) throw error
      log.debug({ broadcast: id, error: toWire(error) }, 'the requester of a broadcast does not answer')
      await sleep(REQUESTER_AGAIN_MS, { signal })
    }
  }

  #tellHave(source: PeerId, id: string): void {
    this.#parts.transport.call(source, haveBroadcast, { id }).catch(() => {
      // The source only loses a hint.
    })
  }
}

/** Longest wait for an answer that depends on nothing else. */
const ANSWER_TIMEOUT_MS = 5_000
/** Longest wait for a peer to say whether it has the broadcast. */
const QUESTION_TIMEOUT_MS = 1_000
/** Pause before a requester that has lost its peer is asked again. */
const REQUESTER_AGAIN_MS = 250

function lost({ ref, tried }: Fetch): ShoalError<'BROADCAST_LOST'> {
  return new ShoalError(
    'BROADCAST_LOST',
    { broadcast: ref.id, tried: [...tried] },
    `broadcast ${ref.id} (${ref.sizeBytes} bytes) is not to be had: neither from ${tried.size} peers that were asked nor from ` +
      'the program that made it',
  )
}
