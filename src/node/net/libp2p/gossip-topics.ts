import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { asPeerId } from '../../../base/index.ts'
import type { Logger, PeerId } from '../../../base/index.ts'
import { tooLarge } from '../rpc/refusals.ts'

type Listener = (from: PeerId, data: Uint8Array) => void

/** Gossip by topic over gossipsub, which checks each message's signature. */
export class GossipTopics {
  readonly #pubsub: GossipSub
  readonly #bytesMax: number
  readonly #logger: Logger
  readonly #listeners = new Map<string, Listener[]>()

  constructor(pubsub: GossipSub, bytesMax: number, logger: Logger) {
    this.#pubsub = pubsub
    this.#bytesMax = bytesMax
    this.#logger = logger
    pubsub.addEventListener('message', ({ detail: message }) => {
      if (message.type !== 'signed' || message.data.byteLength > bytesMax) return
      this.#hear(message.topic, asPeerId(message.from.toString()), message.data)
    })
  }

  /** @throws TOO_LARGE */
  publish(topic: string, data: Uint8Array): void {
    if (data.byteLength > this.#bytesMax)
      throw tooLarge(`gossip on ${topic}`, data.byteLength, this.#bytesMax)
    this.#pubsub
      .publish(topic, data)
      .catch((error: unknown) => this.#logger.debug({ topic, error }, 'gossip not sent'))
  }

  subscribe(topic: string, listener: Listener): void {
    const listeners = this.#listeners.get(topic)
    if (listeners !== undefined) {
      listeners.push(listener)
      return
    }
    this.#pubsub.subscribe(topic)
    this.#listeners.set(topic, [listener])
  }

  #hear(topic: string, from: PeerId, data: Uint8Array): void {
    for (const listener of this.#listeners.get(topic) ?? []) {
      try {
        listener(from, data)
      } catch (error) {
        this.#logger.error({ topic, peer: from, error }, 'a gossip listener threw')
      }
    }
  }
}
