import type { ListedTable } from '../../../queries/stored-tables.ts'
import { currentAddress, setQueryParam } from '../data/address.ts'
import { send } from '../data/api-client.ts'
import { mayWrite } from '../model/sql-text.ts'
import { Editor } from './editor.ts'
import { Download, QueryRun, type SqlRequest } from './query-run.ts'

/** Longer text is not stored in the URL, because peers refuse more than 16 KiB of headers. */
const ADDRESS_CHARS_MAX = 8_000
const URL_DEBOUNCE_MS = 300

/** The state of the SQL view. It outlives the view, so a query keeps running while the user views its job. */
export class Workbench {
  readonly editor = new Editor({
    tables: () => this.tables.answer ?? [],
    onRun: () => void this.run(),
    onChange: () => this.#saveTextInUrl(),
  })
  tables: { answer?: ListedTable[]; error?: Error } = {}
  query: QueryRun | undefined
  download: Download | undefined
  onChange = (): void => {}
  #saveTimer: number | undefined
  #tableLoads = 0

  get running(): SqlRequest | undefined {
    return [this.query, this.download].find(each => each?.status === 'running')
  }

  /** Takes the text of a link. It is never run, and undo restores what it replaced. */
  open(text: string | null): void {
    if (text === null || text === this.editor.text) return this.#saveTextInUrl()
    this.editor.text = text
    if (this.running === undefined) this.query = this.download = undefined
  }

  async run(): Promise<void> {
    const { editor } = this
    const { text } = editor
    const { sql, offset } = editor.chosen
    if (this.running !== undefined || sql.trim() === '') return
    const query = (this.query = new QueryRun(sql))
    this.download = undefined
    editor.markFault()
    await this.#watch(query.run())
    if (mayWrite(sql)) void this.loadTables()
    const position = query.failure?.details?.['position']
    if (typeof position === 'number' && editor.text === text) editor.markFault(offset + position)
  }

  async loadTables(): Promise<void> {
    const load = ++this.#tableLoads
    const tables = await send('POST', '/api/v1/tables')
      .then(async response => ({ answer: await response.json() }))
      .catch((error: Error) => ({ ...this.tables, error }))
    if (load === this.#tableLoads) this.tables = tables
    this.onChange()
  }

  async save(format: Download['format']): Promise<void> {
    if (this.query === undefined || this.running !== undefined) return
    this.download = new Download(this.query.sql, format)
    await this.#watch(this.download.run())
  }

  async #watch(request: Promise<void>): Promise<void> {
    const timer = setInterval(() => this.onChange(), 200)
    this.onChange()
    await request
    clearInterval(timer)
    this.onChange()
  }

  /** In the URL, the text survives a reload and a failover. */
  #saveTextInUrl(): void {
    clearTimeout(this.#saveTimer)
    this.#saveTimer = window.setTimeout(() => {
      const q = this.editor.text
      const fits = q !== '' && new URLSearchParams({ q }).toString().length <= ADDRESS_CHARS_MAX
      if (currentAddress().view === 'sql') setQueryParam('q', fits ? q : undefined)
    }, URL_DEBOUNCE_MS)
  }
}
