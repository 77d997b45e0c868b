import { orUndefined, pack, unpack } from '../../base/index.ts'
import type { Logger, MeshId, PeerId, Transport } from '../../base/index.ts'
import { LEADER_TOPIC, publishedRaftEnvelope, raftMessageType, VOTE_TOPIC } from '../messages.ts'
import type { DirectRaftMessage } from '../messages.ts'
import type { RaftMessage } from '../raft/raft-types.ts'

export interface RaftMessengerInit {
  transport: Transport
  meshId: MeshId
  logger: Logger
  received: (from: PeerId, message: DirectRaftMessage) => void
  connectionClosed: (peer: PeerId) => void
}

/**
 * Sends and receives Raft messages, except snapshots (see `SnapshotTransfer`). A message that cannot be sent is lost,
 * which Raft tolerates. Invalid messages and those of another mesh are dropped.
 */
export class RaftMessenger {
  readonly #transport: Transport
  readonly #meshId: MeshId
  readonly #logger: Logger
  readonly #received: (from: PeerId, message: DirectRaftMessage) => void

  constructor({ transport, meshId, logger, received, connectionClosed }: RaftMessengerInit) {
    this.#transport = transport
    this.#meshId = meshId
    this.#logger = logger
    this.#received = received
    transport.handle(raftMessageType, ({ from, head }) => {
      if (head.meshId === meshId) this.#received(from, head.message)
    })
    for (const topic of [LEADER_TOPIC, VOTE_TOPIC]) {
      transport.subscribe(topic, (from, data) => this.#onPublished(from, data))
    }
    transport.onConnection((peer, state) => {
      if (state === 'closed') connectionClosed(peer)
    })
  }

  send(to: PeerId, message: RaftMessage): void {
    this.#trySend(message, direct => {
      this.#transport.send(to, raftMessageType, { meshId: this.#meshId, message: direct })
    })
  }

  publish(topic: 'leader' | 'vote', message: RaftMessage): void {
    this.#trySend(message, direct => {
      const envelope = { meshId: this.#meshId, message: direct }
      this.#transport.publish(topic === 'vote' ? VOTE_TOPIC : LEADER_TOPIC, pack(envelope))
    })
  }

  #trySend(message: RaftMessage, send: (message: DirectRaftMessage) => void): void {
    if (message.type === 'snapshot') return
    try {
      send(message)
    } catch (error) {
      this.#logger.debug({ type: message.type, error: String(error) }, 'a message could not be sent')
    }
  }

  /** `from` is the author who signed the message, so a relaying peer cannot impersonate a candidate or leader. */
  #onPublished(from: PeerId, data: Uint8Array): void {
    const parsed = publishedRaftEnvelope.safeParse(orUndefined(() => unpack(data)))
    if (parsed.success && parsed.data.meshId === this.#meshId) this.#received(from, parsed.data.message)
  }
}
