import { moduleBeside, raceAbort } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'
import type { Reader } from '../../node/readers.ts'
import { keepWarm, startCachedQuery, type Requester, type SqlParts } from '../../queries/start-query.ts'
import type { AnalyzerQueue } from '../analyzer/analyzer-queue.ts'
import type { CatalogPool } from '../catalog/catalog-pool.ts'
import { POSTGRES, type Dialect } from '../config.ts'
import { failure } from '../errors.ts'
import type { CatalogTable, MeshQuestion, QueryHead, QueryRequest } from '../request.ts'
import { parseScript } from '../statements/parse-script.ts'
import type { Statement } from '../statements/statement.ts'
import { AnswerStream } from './answer-stream.ts'
import { Spool, type SpoolSpace } from './spool.ts'

const ANSWER_MODULE = moduleBeside(import.meta.url, '../mesh/answer').href
/** A longer text could block the peer while it is parsed. */
const PARSED_HERE_CHARS = 8_192
/** A cancelled query process is not reused, so a query whose rows are no longer wanted gets this long to finish. */
const FINISH_MS = 200

export interface BackendParts extends SqlParts {
  revisions: Peer['revisions']
  analyzer: AnalyzerQueue
  catalogs: CatalogPool
  spoolSpace: SpoolSpace
}

/** Starts the processes that a first query would otherwise wait for. It never rejects: that query then meets the same fault. */
export async function warmUp(parts: BackendParts): Promise<void> {
  const request: MeshQuestion = { kind: 'warm-up' }
  await Promise.all([
    keepWarm(parts, { kind: 'module', url: ANSWER_MODULE, request }),
    parts.analyzer.warmUp(),
  ])
}

/** Takes the questions of one connection to the query processes and the catalog. */
export class Backends {
  readonly #parts: BackendParts
  readonly #reader: Reader | undefined
  #listed: { tables: CatalogTable[]; untilMs: number } | undefined

  constructor(parts: BackendParts, reader: Reader | undefined) {
    this.#parts = parts
    this.#reader = reader
  }

  get isOfReader(): boolean {
    return this.#reader !== undefined
  }

  /** A log time that follows all acknowledged commits. @throws NO_QUORUM */
  async logTimeMs(signal: AbortSignal): Promise<number> {
    const { revisions } = this.#parts
    await revisions.catchUp(signal)
    return revisions.timeMs()
  }

  async parse(text: string, dialect: Dialect, signal: AbortSignal): Promise<Statement[]> {
    if (text.length <= PARSED_HERE_CHARS) return parseScript(text, dialect)
    return await onlyHead(await this.#askMesh({ kind: 'parse', text, dialect }, signal), signal)
  }

  async describe(request: Omit<QueryRequest, 'binding' | 'copy'>, signal: AbortSignal): Promise<QueryHead> {
    return await onlyHead(
      await this.start({ ...request, binding: undefined, copy: undefined }, signal),
      signal,
    )
  }

  /**
   * @param signal Covers only the start. Disposing of the result cancels the query.
   * @param startMs What `now()` returns. It is not in the request, because that is the key of a cached result.
   */
  async start(request: QueryRequest, signal: AbortSignal, startMs?: number): Promise<AnswerStream> {
    if (request.query.route === 'mesh')
      return await this.#askMesh({ kind: 'query', request }, signal, startMs)
    const tables = await this.#tables(request.query.dialect, signal)
    return this.streamOf(await this.#parts.catalogs.ask(this.#reader, { request, tables, startMs }, signal))
  }

  /** For an answer that is complete. */
  streamOf(answer: Uint8Array): AnswerStream {
    async function* pieces(): AsyncGenerator<Uint8Array, void> {
      // In parts, so that a suspended cursor holds only a copy of one in memory.
      for (let at = 0; at < answer.length; at += 2 ** 16) yield Buffer.from(answer.subarray(at, at + 2 ** 16))
    }
    return new AnswerStream(new Spool(pieces(), this.#parts.spoolSpace))
  }

  /** @param dialect The same in all calls. */
  async #tables(dialect: Dialect, signal: AbortSignal): Promise<CatalogTable[]> {
    if (this.#listed !== undefined && performance.now() < this.#listed.untilMs) return this.#listed.tables
    const tables = await onlyHead<CatalogTable[]>(
      await this.#askMesh({ kind: 'tables', dialect }, signal),
      signal,
    )
    this.#listed = { tables, untilMs: performance.now() + POSTGRES.tableListMs }
    return tables
  }

  async #askMesh(request: MeshQuestion, signal: AbortSignal, startMs?: number): Promise<AnswerStream> {
    const stop = new AbortController()
    const requester: Requester = {
      isRestricted: true,
      reader: this.#reader,
      startMs,
      signal: stop.signal,
      onAsk: (question, ended) => this.#parts.analyzer.ask(this.#reader?.name, question, ended),
    }
    const starting = startCachedQuery(this.#parts, requester, { kind: 'module', url: ANSWER_MODULE, request })
    const { pieces, warnings } = await raceAbort(starting, signal).catch((error: unknown) => {
      stop.abort(error)
      throw error
    })
    const spool = new Spool(cancelledIfStalled(pieces, stop), this.#parts.spoolSpace)
    return new AnswerStream(spool, () => setTimeout(() => stop.abort(), FINISH_MS), warnings)
  }
}

async function onlyHead<Head>(given: AnswerStream, signal: AbortSignal): Promise<Head> {
  using stream = given
  const head = await stream.head<Head>(signal)
  await stream.read(1, signal)
  return head
}

/** Keeps a client that has stopped reading from holding a slot forever. */
async function* cancelledIfStalled(
  pieces: AsyncIterable<Uint8Array>,
  stop: AbortController,
): AsyncGenerator<Uint8Array, void> {
  let timer: NodeJS.Timeout | undefined
  stop.signal.addEventListener('abort', () => clearTimeout(timer))
  const cancel = (): void =>
    stop.abort(
      failure(
        'cancelled',
        `the query was cancelled, because its client fetched no rows for ${POSTGRES.stalledMs / 1000} s`,
      ),
    )
  try {
    for await (const piece of pieces) {
      timer = setTimeout(cancel, POSTGRES.stalledMs).unref()
      yield piece
      clearTimeout(timer)
    }
  } catch (error) {
    stop.signal.throwIfAborted()
    throw error
  }
}
