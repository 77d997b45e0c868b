import {
  asPeerId,
  raceAbort,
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
  isPieceGood,
  isProgramBlock,
  CACHED_BLOCK,
  parseProgramBlock,
  ROWS,
  type Requester,
} from '../../rdd/index.ts'
import type { BroadcastStore } from './broadcast-store.ts'
import { fetchRows, readRows, rowsGone, type RowChunkId } from './messages.ts'

export interface RowFetcherPorts {
  transport: Transport
  /** The live peers, including this one. */
  peers(): readonly PeerId[]
  /** Where the requester of a session is; undefined when no job of it runs here. */
  requesterOf(session: string): Requester | undefined
  log: Logger
}

interface Request {
  session: string
  stop: AbortController
}

/**
 * Reads the rows of `parallelize` that were not sent inside the plan, for tasks that ask for them by a block id. It
 * tries the broadcast store, then holders (peers that got them for an earlier job), then the requester (the program).
 * Each chunk is verified against its checksum, and stored for later jobs.
 */
export class RowFetcher {
  readonly #ports: RowFetcherPorts
  readonly #store: BroadcastStore
  /** By the id of the chunk. */
  readonly #inFlight = new Map<string, Promise<Uint8Array>>()
  readonly #requests = new Set<Request>()

  constructor(ports: RowFetcherPorts, store: BroadcastStore) {
    this.#ports = ports
    this.#store = store
  }

  start(): void {
    const { transport } = this.#ports
    transport.handle(fetchRows, async ({ from, head: { pieces: chunks, client }, signal, onProgress }) => {
      if (client !== undefined)
        return await transport.call(
          asPeerId(client),
          readRows,
          { pieces: chunks, reader: from },
          { signal, onProgress },
        )
      const hashes = chunks.map(chunk => {
        const stored = this.#store.stored(idOf(chunk))
        if (stored === undefined) throw rowsGone(chunk.blockId)
        return stored.ref.chunks
      })
      return { head: { hashes }, body: this.#serve(chunks) }
    })
  }

  /** The verified bytes of a block. @throws UNREACHABLE if no source sends them, the signal's reason */
  async *read(blockId: string, holders: readonly string[], signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const count = Math.ceil(parseProgramBlock(blockId).sizeBytes / ROWS.pieceBytes)
    const untried = new Set(this.#liveHolders(holders))
    const ahead: Promise<Uint8Array>[] = []
    for (let next = 0; next < count || ahead.length > 0;) {
      while (next < count && ahead.length < ROWS.piecesAtOnce) {
        const chunk = this.#chunk({ blockId, piece: next++ }, untried, signal)
        // The task may end before it reads this chunk.
        chunk.catch(() => {})
        ahead.push(chunk)
      }
      yield await ahead.shift()!
    }
  }

  /** Prefetches the small partitions of new tasks, in one request per source. That saves each task a round trip. */
  readAhead(tasks: readonly { holders: Readonly<Record<string, string[]>> }[]): void {
    const wanted = new Map<string, { chunk: RowChunkId; holder: PeerId | undefined }>()
    let leftBytes: number = ROWS.readAheadBytes
    for (const { holders } of tasks) {
      const blockIds = Object.keys(holders)
      // A task that finds its partition cached reads no rows.
      if (blockIds.some(id => id.startsWith(CACHED_BLOCK))) continue
      for (const blockId of blockIds.filter(isProgramBlock)) {
        const chunk = { blockId, piece: 0 }
        const id = idOf(chunk)
        if (wanted.has(id) || this.#inFlight.has(id) || this.#store.state(id) === 'here') continue
        leftBytes -= parseProgramBlock(blockId).sizeBytes
        if (leftBytes >= 0 && wanted.size < ROWS.requestPiecesMax)
          wanted.set(id, { chunk, holder: this.#liveHolders(holders[blockId] ?? [])[0] })
      }
    }
    for (const [holder, group] of Map.groupBy(wanted.values(), each => each.holder))
      this.#request(
        group.map(({ chunk }) => chunk),
        holder,
      )
  }

  /** Ends the requests of a session, or of all. */
  stop(session?: string): void {
    for (const request of this.#requests)
      if (session === undefined || request.session === session)
        request.stop.abort(new ShoalError('CANCELLED', { what: `the rows of session ${request.session}` }))
  }

  #liveHolders(holders: readonly string[]): PeerId[] {
    const { transport } = this.#ports
    if (holders.length === 0) return []
    return this.#ports.peers().filter(peer => peer !== transport.self && holders.includes(peer))
  }

  async #chunk(chunk: RowChunkId, holders: Set<PeerId>, signal: AbortSignal): Promise<Uint8Array> {
    const id = idOf(chunk)
    for (let failedMs: number | undefined; ;) {
      const stored = await this.#store.piece(id, 0)
      if (stored !== undefined) return stored
      signal.throwIfAborted()
      const [holder] = holders
      if (!this.#inFlight.has(id)) {
        // It may have arrived just now.
        if (this.#store.state(id) === 'here') continue
        this.#request([chunk], holder)
      }
      try {
        return await raceAbort(this.#inFlight.get(id)!, signal)
      } catch (error) {
        failedMs ??= systemClock.nowMs()
        if (systemClock.nowMs() - failedMs > BROADCAST.stallTimeoutMs) throw unreachable(error)
        if (holder === undefined) await sleep(BROADCAST.retryMs, { signal })
        else holders.delete(holder)
      }
    }
  }

  /** Asks a holder, or else the requester. */
  #request(chunks: readonly RowChunkId[], holder: PeerId | undefined): void {
    const { session } = parseProgramBlock(chunks[0]!.blockId)
    const request = { session, stop: new AbortController() }
    const received = this.#receive(chunks, holder, request)
    this.#requests.add(request)
    for (const [i, chunk] of chunks.entries()) {
      const arriving = received.then(all => all[i]!)
      arriving.catch(() => {})
      this.#inFlight.set(idOf(chunk), arriving)
    }
  }

  async #receive(
    chunks: readonly RowChunkId[],
    holder: PeerId | undefined,
    request: Request,
  ): Promise<Uint8Array[]> {
    const { session } = request
    const { signal } = request.stop
    try {
      const { head, body } = await this.#call([...chunks], holder, request)
      const all = await cut(body, chunks.map(sizeOf))
      for (const [i, bytes] of all.entries()) {
        const [id, hash] = [idOf(chunks[i]!), new Uint8Array(head.hashes[i] ?? [])]
        const ref = { id, sizeBytes: bytes.byteLength, chunks: hash, pieceBytes: ROWS.pieceBytes }
        if (!isPieceGood(ref, 0, [bytes])) throw badMessage('rows that differ from their checksum')
        signal.throwIfAborted()
        // With a full disk the task still gets the chunk, and a later one fetches it again.
        await this.#store
          .put({ ref, session, generation: 0 }, bytes)
          .catch(() => this.#store.forget(ref.id, 0, false))
      }
      return all
    } catch (error) {
      this.#ports.log.debug(
        { session, holder, error: toWire(error) },
        'rows of parallelize could not be fetched',
      )
      throw error
    } finally {
      this.#requests.delete(request)
      for (const chunk of chunks) this.#inFlight.delete(idOf(chunk))
    }
  }

  async #call(
    chunks: RowChunkId[],
    holder: PeerId | undefined,
    { session, stop: { signal } }: Request,
  ): Promise<{ head: { hashes: Uint8Array[] }; body: AsyncIterable<Uint8Array> }> {
    const { transport } = this.#ports
    if (holder !== undefined) return await transport.call(holder, fetchRows, { pieces: chunks }, { signal })
    const requester = this.#ports.requesterOf(session)
    if (requester === undefined) throw new ShoalError('CANCELLED', { what: `the jobs of session ${session}` })
    const { client, relay } = requester
    return relay === transport.self
      ? await transport.call(asPeerId(client), readRows, { pieces: chunks, reader: relay }, { signal })
      : await transport.call(asPeerId(relay), fetchRows, { pieces: chunks, client }, { signal })
  }

  async *#serve(chunks: readonly RowChunkId[]): AsyncGenerator<Uint8Array, void, undefined> {
    for (const chunk of chunks) {
      const bytes = await this.#store.piece(idOf(chunk), 0)
      if (bytes === undefined) throw rowsGone(chunk.blockId)
      yield bytes
    }
  }
}

function idOf({ blockId, piece }: RowChunkId): string {
  return `${blockId}/${piece}`
}

function sizeOf({ blockId, piece }: RowChunkId): number {
  return Math.min(ROWS.pieceBytes, parseProgramBlock(blockId).sizeBytes - piece * ROWS.pieceBytes)
}

/** Reads a body into arrays of these sizes. @throws BAD_MESSAGE when it is longer */
async function cut(body: AsyncIterable<Uint8Array>, sizes: readonly number[]): Promise<Uint8Array[]> {
  const all = sizes.map(size => new Uint8Array(size))
  let [index, at] = [0, 0]
  for await (let rest of body) {
    while (rest.byteLength > 0) {
      const bytes = all[index]
      if (bytes === undefined) throw badMessage('more rows than were asked for')
      const part = rest.subarray(0, bytes.byteLength - at)
      bytes.set(part, at)
      rest = rest.subarray(part.byteLength)
      at += part.byteLength
      if (at === bytes.byteLength) [index, at] = [index + 1, 0]
    }
  }
  return all
}

function badMessage(reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError('BAD_MESSAGE', { type: fetchRows.name, reason }, `received ${reason}`)
}

function unreachable(cause: unknown): ShoalError<'UNREACHABLE'> {
  const { message: reason } = toWire(cause)
  const text = `the rows of parallelize() could not be fetched from the program that has them: ${reason}`
  return new ShoalError('UNREACHABLE', { peer: '', reason }, text, { cause })
}
