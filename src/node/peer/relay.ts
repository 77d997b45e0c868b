import {
  asPeerId,
  ShoalError,
  WholeBody,
  type MessageType,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import {
  acceptResult,
  accumulatorUpdates,
  cancelJob,
  checkProgram,
  checkSession,
  closeJob,
  dropBroadcast,
  detachJob,
  fetchResult,
  filePiece,
  jobEvents,
  JOBS,
  jobUpdate,
  listCached,
  renewLease,
  resultLost,
  resumeJob,
  resultReady,
  submitJob,
  taskOutput,
  takeResult,
  unpersist,
} from '../../rdd/client.ts'
import type { LeaderCaller } from '../log/leader-caller.ts'
import type { Deliver } from '../access/mesh-access.ts'
import { keyRound, keyStep } from '../messages/key-messages.ts'
import { meshVersion, peerStatus } from '../messages/log-messages.ts'
import { relayToClient, relayToLeader, relayToPeer } from '../messages/relay-messages.ts'
import { fetchProfiles } from '../messages/profile-messages.ts'
import { peerHistory } from '../messages/history-messages.ts'
import { reportSmallQueries } from '../messages/small-query-messages.ts'

/** The messages that a client may send through its peer, to the leader or to an executor. */
const TO_LEADER = table(
  submitJob,
  cancelJob,
  closeJob,
  renewLease,
  checkSession,
  resultLost,
  unpersist,
  listCached,
  dropBroadcast,
  detachJob,
  resumeJob,
  takeResult,
  checkProgram,
  meshVersion,
  reportSmallQueries,
)
const TO_PEER = table(
  fetchResult,
  acceptResult,
  jobEvents,
  peerStatus,
  peerHistory,
  keyRound,
  keyStep,
  fetchProfiles,
)
/** The messages that peers may send to a client. */
const TO_CLIENT = table(jobUpdate, resultReady, filePiece, accumulatorUpdates, taskOutput)

function table(...types: { name: string }[]): ReadonlyMap<string, MessageType<unknown, unknown>> {
  return new Map(types.map(type => [type.name, type as MessageType<unknown, unknown>]))
}

/**
 * Forwards messages between the clients attached to this peer and the rest of the mesh, because a client has only that
 * one connection. Executors and the leader reach a client through `deliver`. Only the listed message types pass, and
 * the relay keeps no state of a client's jobs, so the client can fail over to any peer.
 */
export class Relay {
  readonly #transport: Transport
  readonly #leader: LeaderCaller

  constructor(options: { transport: Transport; leader: LeaderCaller }) {
    this.#transport = options.transport
    this.#leader = options.leader
  }

  start(): void {
    this.#transport.handle(relayToLeader, async ({ head, body, signal, onProgress }) => {
      const type = lookUp(TO_LEADER, head.type)
      const options = { signal, onProgress, body: replayable(body, JOBS.planBytesMax) }
      return { head: await this.#leader.call(type, head.head, options) }
    })
    this.#transport.handle(relayToPeer, async ({ head, signal, onProgress }) => {
      const type = lookUp(TO_PEER, head.type)
      const reply = await this.#transport.call(asPeerId(head.peer), type, head.head, { signal, onProgress })
      return { head: { head: reply.head }, body: reply.body }
    })
    this.#transport.handle(relayToClient, async ({ head, signal, onProgress }) => {
      const type = lookUp(TO_CLIENT, head.type)
      const reply = await this.#transport.call(asPeerId(head.client), type, head.head, { signal, onProgress })
      return { head: reply.head }
    })
  }

  readonly deliver: Deliver = async (to, type, head) => {
    const { self } = this.#transport
    if (to.relay === self) return (await this.#transport.call(to.client as PeerId, type, head)).head
    const reply = await this.#transport.call(asPeerId(to.relay), relayToClient, {
      client: to.client,
      type: type.name,
      head,
    })
    return type.reply.parse(reply.head.head)
  }
}

/**
 * Streams a body and buffers it, so that a retry can replay it to the next leader. Reading throws TOO_LARGE past the
 * limit.
 */
function replayable(body: AsyncIterable<Uint8Array>, limitBytes: number): AsyncIterable<Uint8Array> {
  if (body instanceof WholeBody) return body
  const source = body[Symbol.asyncIterator]()
  const steps: Promise<IteratorResult<Uint8Array>>[] = []
  return {
    async *[Symbol.asyncIterator]() {
      for (let at = 0, bytes = 0; ; at++) {
        const step = await (steps[at] ??= source.next())
        if (step.done === true) return
        bytes += step.value.byteLength
        if (bytes > limitBytes) throw new ShoalError('TOO_LARGE', { what: 'request body', bytes, limitBytes })
        yield step.value
      }
    },
  }
}

function lookUp(
  types: ReadonlyMap<string, MessageType<unknown, unknown>>,
  name: string,
): MessageType<unknown, unknown> {
  const type = types.get(name)
  if (type === undefined) throw new ShoalError('UNKNOWN_MESSAGE', { type: name }, `${name} is not relayed`)
  return type
}
