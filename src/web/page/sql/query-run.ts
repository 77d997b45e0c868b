import { ApiError, send } from '../data/api-client.ts'
import { randomId } from '../data/random-id.ts'
import { ResultReader, type QueryFailure } from '../model/result-rows.ts'
import { lastStatement, mayWrite } from '../model/sql-text.ts'

/** The tab holds this much of a result. The rest is not fetched. */
const ROWS_MAX = 2_000_000
const CHARS_MAX = 2 ** 28
export const BROKEN = 'The connection to the peer broke.'

export const DOWNLOADS = {
  CSV: 'text/csv',
  Parquet: 'application/vnd.apache.parquet',
} as const

/** One request to `POST /api/v1/sql`. */
export class SqlRequest {
  /** Its job group, which finds its entry in the list of jobs. */
  readonly id = randomId()
  readonly sql: string
  status: 'running' | 'done' | 'failed' | 'cancelled' = 'running'
  failure: QueryFailure | undefined
  readonly #aborter = new AbortController()
  readonly #startedMs = performance.now()
  #endedMs: number | undefined
  #isInterrupted = false
  #hasResponse = false

  constructor(sql: string) {
    this.sql = sql
  }

  get elapsedMs(): number {
    return (this.#endedMs ?? performance.now()) - this.#startedMs
  }

  /**
   * To disconnect cancels a query, but loses its error, which lists the writes that a script has committed. So the peer is
   * asked to cancel such a script, until its response shows that it has reached its last statement. A second call disconnects.
   */
  cancel(): void {
    if (!mayWrite(this.sql) || this.#hasResponse || this.#isInterrupted) return this.#aborter.abort()
    this.#isInterrupted = true
    send('POST', `/api/v1/sql/cancel?id=${this.id}`).catch(() => this.#aborter.abort())
  }

  /** Never rejects: `status` has the outcome. */
  protected async perform(
    accept: string,
    read: (response: Response) => Promise<QueryFailure | undefined>,
  ): Promise<void> {
    const { signal } = this.#aborter
    try {
      // A downloaded CSV file usually opens in a spreadsheet. Other formats ignore the option.
      const json = { sql: this.sql, jobGroup: this.id, escapeFormulas: true }
      // An id would keep a plain query from the result cache.
      const href = mayWrite(this.sql) ? `/api/v1/sql?id=${this.id}` : '/api/v1/sql'
      const response = await send('POST', href, { json, accept, signal })
      this.#hasResponse = true
      this.failure = await read(response)
    } catch (error) {
      this.failure = error instanceof ApiError ? error : { message: BROKEN }
    }
    this.#endedMs = performance.now()
    if (this.failure === undefined) this.status = 'done'
    else this.status = signal.aborted || this.#isInterrupted ? 'cancelled' : 'failed'
  }
}

/** Runs a script, and collects its rows as they arrive. */
export class QueryRun extends SqlRequest {
  readonly result = new ResultReader()
  isTruncated = false

  async run(): Promise<void> {
    await this.perform('application/json', async ({ body }) => {
      const { result } = this
      const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
      while (result.end === undefined) {
        const { value } = await reader.read()
        if (value === undefined) return { message: BROKEN }
        result.add(value)
        this.isTruncated =
          result.end === undefined && (result.lines.length > ROWS_MAX || result.chars > CHARS_MAX)
        if (!this.isTruncated) continue
        await reader.cancel()
        break
      }
      return result.end?.error
    })
  }
}

/** Runs the last query of a script again, and saves all its rows. The writes before it are not repeated. */
export class Download extends SqlRequest {
  readonly format: keyof typeof DOWNLOADS

  constructor(script: string, format: keyof typeof DOWNLOADS) {
    super(lastStatement(script))
    this.format = format
  }

  async run(): Promise<void> {
    await this.perform(DOWNLOADS[this.format], async response => {
      // A broken response rejects here, so no partial file is saved.
      const file = await response.blob()
      // Without a byte-order mark, Excel does not read CSV as UTF-8.
      const parts = this.format === 'CSV' ? ['\ufeff', file] : [file]
      const href = URL.createObjectURL(new Blob(parts, { type: file.type }))
      Object.assign(document.createElement('a'), {
        href,
        download: `result.${this.format.toLowerCase()}`,
      }).click()
      setTimeout(() => URL.revokeObjectURL(href), 60_000)
      return undefined
    })
  }
}
