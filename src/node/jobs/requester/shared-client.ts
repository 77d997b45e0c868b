import { bodyOf, ShoalError, toWire, type Logger } from '../../../base/index.ts'
import {
  ACCUMULATOR,
  accumulatorUpdates,
  destroyed,
  dropBroadcast,
  pieceRange,
  type BroadcastRef,
  type SharedAtRequester,
} from '../../../rdd/client.ts'
import { readBroadcast, readRows } from '../../broadcast/messages.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { ProgramRows } from './program-rows.ts'

interface PartialUpdate {
  bytes: Uint8Array
  filled: number
}

/** The most chunked updates being reassembled at once. Above it, the oldest is dropped and must be resent. */
const ASSEMBLED_MAX = 64

/**
 * The program's side of broadcasts and accumulators, as part of `JobClient`. It serves broadcasts and the data of
 * `parallelize` to peers on demand, and reassembles the accumulator updates that map tasks send in chunks.
 */
export class SharedClient {
  readonly rows: ProgramRows
  readonly #access: MeshAccess
  readonly #session: string
  readonly #log: Logger
  #variables: SharedAtRequester | undefined
  /** Broadcasts of which peers may have copies. */
  readonly #sent = new Set<string>()
  readonly #partials = new Map<string, PartialUpdate>()

  constructor(access: MeshAccess, session: string, log: Logger) {
    this.#access = access
    this.#session = session
    this.#log = log
    this.rows = new ProgramRows(session, rowsId => this.#drop(rowsId, 0, false))
  }

  share(variables: SharedAtRequester): void {
    this.#variables = variables
  }

  start(): void {
    this.#access.handle(readBroadcast, async ({ head: { id, piece } }) => {
      const source = this.#variables?.broadcast(id)
      if (source === undefined || source === 'destroyed') throw destroyed(id)
      this.#sent.add(id)
      const { ref, generation, bytes } = source
      return { head: { generation }, body: bodyOf(bytes.subarray(pieceRange(ref, piece)[0])) }
    })
    this.#access.handle(readRows, async ({ head }) => this.rows.read(head.pieces, head.reader))
    this.#access.handle(accumulatorUpdates, ({ head }) => {
      // The update may belong to any job of this session, as map outputs outlive their job.
      if (!head.jobId.startsWith(`${this.#session}/`)) return {}
      const bytes = this.#assembled(head)
      if (bytes === undefined) return {}
      if (head.isCached === true) this.#variables?.cachedUpdates([head.shuffle, head.map], bytes)
      else this.#variables?.mapUpdates(head.shuffle, head.map, bytes)
      return {}
    })
  }

  drop({ id }: BroadcastRef, generation: number, isDestroyed: boolean): void {
    if (!this.#sent.has(id)) return
    if (isDestroyed) this.#sent.delete(id)
    this.#drop(id, generation, isDestroyed)
  }

  #drop(id: string, generation: number, isDestroyed: boolean): void {
    this.#access
      .callLeader(dropBroadcast, { id, generation, destroyed: isDestroyed })
      .catch((error: unknown) => {
        this.#log.debug(
          { error: toWire(error) },
          'copies of a broadcast or of rows stay until their session ends',
        )
      })
  }

  /** Adds a chunk. @returns the whole update after its last chunk. @throws BAD_MESSAGE for chunks that do not fit */
  #assembled(head: {
    shuffle: string
    map: number
    attempt: string
    at: number
    sizeBytes: number
    piece: Uint8Array
  }): Uint8Array | undefined {
    const { at, sizeBytes, piece: chunk } = head
    const limit = ACCUMULATOR.updateBytesMax + 1
    if (at === 0 && chunk.byteLength === sizeBytes) return chunk
    const key = `${head.shuffle} ${head.map} ${head.attempt}`
    if (at === 0 && sizeBytes <= limit) this.#begin(key, sizeBytes)
    const partial = this.#partials.get(key)
    // A chunk may come again when its answer was lost. It must not leave a gap.
    if (partial === undefined || at > partial.filled || at + chunk.byteLength > partial.bytes.byteLength) {
      const reason = `a piece at ${at} of ${sizeBytes} bytes`
      throw new ShoalError('BAD_MESSAGE', { type: accumulatorUpdates.name, reason })
    }
    partial.bytes.set(chunk, at)
    partial.filled = Math.max(partial.filled, at + chunk.byteLength)
    if (partial.filled < sizeBytes) return undefined
    this.#partials.delete(key)
    return partial.bytes
  }

  #begin(key: string, sizeBytes: number): void {
    this.#partials.delete(key)
    this.#partials.set(key, { bytes: new Uint8Array(sizeBytes), filled: 0 })
    const [oldest] = this.#partials.keys()
    if (this.#partials.size > ASSEMBLED_MAX && oldest !== undefined) this.#partials.delete(oldest)
  }
}
