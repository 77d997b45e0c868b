import type { ListedTable } from '../../../queries/stored-tables.ts'
import { send } from '../data/api-client.ts'
import { mayWrite } from '../model/sql-text.ts'
import { Draft } from './draft.ts'
import { Editor } from './editor.ts'
import { Download, QueryRun, type SqlRequest } from './query-run.ts'

/** The state of the SQL view. It outlives the view, so a query keeps running while the user views its job. */
export class Workbench {
  readonly #draft = new Draft()
  readonly editor: Editor = new Editor(this.#draft.text, {
    tables: () => this.tables.answer ?? [],
    onRun: () => void this.run(),
    onChange: () => this.#draft.save(this.editor.text),
  })
  tables: { answer?: ListedTable[]; error?: Error } = {}
  query: QueryRun | undefined
  download: Download | undefined
  /** Results that can be drawn are shown as charts. */
  showsChart = false
  onChange = (): void => {}
  #tableLoads = 0

  get running(): SqlRequest | undefined {
    return [this.query, this.download].find(each => each?.status === 'running')
  }

  /** Takes the text of a link. It is never run, and undo restores what it replaced. */
  open(text: string | null): void {
    const isLinked = text !== null && this.#draft.isLinked(text)
    this.#draft.onUrl(text ?? '')
    if (!isLinked) return this.#draft.save(this.editor.text)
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
}
