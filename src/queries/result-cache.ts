import { LRUCache } from 'lru-cache'
import { withDeadline } from '../base/index.ts'
import type { Peer } from '../node/index.ts'
import { SQL_API } from './config.ts'
import { areCurrent, type Present } from './input-versions.ts'
import type { Answer } from './query-process.ts'
import { SharedRun, type StartRun, type WholeResult } from './shared-run.ts'

/** An estimate for the key and the objects of an entry. */
const ENTRY_BYTES = 1_024

type Revisions = Pick<Peer['revisions'], 'of' | 'catchUp'>

export interface CacheRequest {
  /** Covers all that decides the answer, except for the query's inputs. */
  key: string
  /** The start of its transaction, which decides the date that it reads. @default it reads the clock */
  startMs?: number | undefined
  /** It must abort when the answer is no longer read. */
  signal: AbortSignal
  start: StartRun
  /** Called before the result of another request is served, with that one's lines for the log. It may throw to refuse. */
  onHit: (notes: readonly string[]) => void
}

/** The results of a peer's queries, finished or running. It serves one only while none of its inputs has changed. */
export class ResultCache {
  /** Requests that got the result of another, and requests that ran. */
  readonly counts = { hit: 0, miss: 0 }
  readonly #revisions: Revisions
  readonly #results = new LRUCache<string, WholeResult>({
    maxSize: SQL_API.cacheBytes,
    sizeCalculation: sizeOf,
  })
  /** The latest unfinished run of each key. */
  readonly #runs = new Map<string, SharedRun>()

  constructor(revisions: Revisions) {
    this.#revisions = revisions
  }

  get sizeBytes(): number {
    return this.#results.calculatedSize
  }

  async answer(request: CacheRequest): Promise<Answer> {
    const { key, signal } = request
    const hasCaughtUp = await this.#catchUp(signal)
    signal.throwIfAborted()
    if (!hasCaughtUp) return await this.#runAlone(request)
    const present = this.#present(request)
    const cached = this.#results.get(key)
    if (cached !== undefined && areCurrent(cached.versions, present)) return this.#serve(cached, request)
    this.#results.delete(key)
    const run = this.#runs.get(key)
    if (run === undefined || run.isFull || !areCurrent(run.versions, present))
      return await this.#runShared(request)
    const shared = await run.wait(signal)
    if (shared === undefined || hasOtherDate(shared, present)) return await this.#runAlone(request)
    return this.#serve(shared, request)
  }

  /** A peer that is cut off would not know of a commit. Its query process may still reach the leader through another. */
  async #catchUp(signal: AbortSignal): Promise<boolean> {
    using deadline = withDeadline('validating the result cache', SQL_API.validationMs, signal)
    return await this.#revisions.catchUp(deadline).then(
      () => true,
      () => false,
    )
  }

  #present({ startMs }: CacheRequest): Present {
    return { nowMs: startMs ?? Date.now(), revisionOf: path => this.#revisions.of(path) }
  }

  #serve({ bytes, warnings, notes }: WholeResult, { onHit }: CacheRequest): Answer {
    onHit(notes)
    this.counts.hit++
    return { pieces: inPieces(bytes), warnings }
  }

  #runAlone({ start, signal }: CacheRequest): Promise<Answer> {
    this.counts.miss++
    return start(signal)
  }

  #runShared(request: CacheRequest): Promise<Answer> {
    const { key, start, signal } = request
    this.counts.miss++
    const run = new SharedRun(start, signal, () => this.#present(request))
    this.#runs.set(key, run)
    const settle = (result?: WholeResult): void => {
      if (this.#runs.get(key) !== run) return
      this.#runs.delete(key)
      if (result !== undefined) this.#results.set(key, result)
    }
    run.result.then(settle, () => settle())
    return run.answer()
  }
}

/** A run may turn out to need the date after a request of another transaction has joined it. */
function hasOtherDate({ versions }: WholeResult, present: Present): boolean {
  const dates = versions.filter(({ input }) => input.kind === 'date')
  return !areCurrent(dates, present)
}

function sizeOf({ bytes, ...texts }: WholeResult): number {
  return ENTRY_BYTES + bytes.byteLength + 2 * JSON.stringify(texts).length
}

async function* inPieces(bytes: Uint8Array): Answer['pieces'] {
  for (let at = 0; at < bytes.byteLength; at += SQL_API.pieceBytes)
    yield bytes.subarray(at, at + SQL_API.pieceBytes)
}
