import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { z } from 'zod'
import { raceAbort, withDeadline } from '../../../base/time/deadline.ts'
import { moduleBeside } from '../../../base/process/module-url.ts'
import { LIBRARY_NAMES } from '../../repl/snippet-runtime.ts'
import { NOTEBOOK } from '../config.ts'
import { LanguageServer } from './language-server.ts'

const completions = z.object({
  items: z.array(z.object({ label: z.string(), sortText: z.string().default('') })),
})
const hover = z.object({ contents: z.object({ value: z.string() }) })

const IMPORT = /^[ \t]*import\s[^;'"()]*?from\s*(['"]).*?\1;?/gm
const START_MS = 60_000

/**
 * Queries TypeScript's language server about the cell being edited. The server starts on demand and stops when idle.
 */
export class TypeScriptService implements Disposable {
  readonly #uri = pathToFileURL(resolve('notebook-cells.mts')).href
  readonly #cells = new Set<string>()
  #session: { server: LanguageServer; ready: Promise<void> } | undefined
  #version = 0
  #idle: NodeJS.Timeout | undefined

  /** Adds an executed cell to the document. A cell that runs again moves to the end. */
  addCell(code: string): void {
    this.#cells.delete(code)
    this.#cells.add(code)
    const [oldest = ''] = this.#cells
    if (this.#cells.size > NOTEBOOK.pastCellsMax) this.#cells.delete(oldest)
  }

  /** Completions at the cursor, best first. Empty if the server is missing or times out. */
  async complete(before: string, after: string): Promise<string[]> {
    const { items = [] } = completions.safeParse(await this.#request('completion', before, after)).data ?? {}
    return items
      .toSorted((a, b) => (a.sortText + a.label < b.sortText + b.label ? -1 : 1))
      .map(({ label }) => label.replace(/\?$/, ''))
  }

  /** Type and documentation of the name at the cursor. */
  async describe(before: string, after: string): Promise<string | undefined> {
    return hover.safeParse(await this.#request('hover', before, after)).data?.contents.value
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#idle)
    this.#session?.server[Symbol.dispose]()
  }

  async #request(method: string, before: string, after: string): Promise<unknown> {
    if (this.#session?.server.hasEnded !== false) {
      const server = LanguageServer.start()
      if (server === undefined) return undefined
      this.#session = { server, ready: this.#open(server).catch(() => server[Symbol.dispose]()) }
    }
    clearTimeout(this.#idle)
    this.#idle = setTimeout(() => this[Symbol.dispose](), NOTEBOOK.typesIdleMs)
    const { server, ready } = this.#session
    const text = documentOf([...this.#cells, before])
    const lines = text.split('\n')
    const position = { line: lines.length - 1, character: lines.at(-1)?.length }
    const uri = this.#uri
    using signal = withDeadline('the language server', NOTEBOOK.typesMs)
    try {
      await raceAbort(ready, signal)
      server.notify('textDocument/didChange', {
        textDocument: { uri, version: ++this.#version },
        contentChanges: [{ text: text + after }],
      })
      return await server.request(`textDocument/${method}`, { textDocument: { uri }, position }, signal)
    } catch {
      return undefined
    }
  }

  async #open(server: LanguageServer): Promise<void> {
    await server.request(
      'initialize',
      {
        processId: process.pid,
        rootUri: null,
        capabilities: { textDocument: { hover: { contentFormat: ['plaintext'] } } },
      },
      AbortSignal.timeout(START_MS),
    )
    server.notify('initialized', {})
    // A cell cannot use what it has not imported, and a Tab must not download anything.
    const typescript = { suggest: { autoImports: false }, disableAutomaticTypeAcquisition: true }
    server.notify('workspace/didChangeConfiguration', { settings: { typescript } })
    server.notify('textDocument/didOpen', {
      textDocument: {
        uri: this.#uri,
        languageId: 'typescript',
        version: ++this.#version,
        text: documentOf([]),
      },
    })
  }
}

/** All cells as one module. Each is a block inside the one before, so that the latest declaration of a name counts. */
function documentOf(cells: readonly string[]): string {
  const own = (name: string): string =>
    `import(${JSON.stringify(fileURLToPath(moduleBeside(import.meta.url, name)))})`
  return [
    'export {}',
    ...new Set(cells.flatMap(cell => cell.match(IMPORT) ?? []).toReversed()),
    // They are global, so that a cell's import of the same name wins.
    `declare global { const { ${LIBRARY_NAMES.join(', ')} }: typeof ${own('../../../index')} }`,
    `declare const mesh: ${own('../../../node/client/mesh')}.Mesh`,
    `declare const { plot, display, html, clear }: typeof ${own('../cell/cell-globals')}.CELL_GLOBALS`,
    ...cells.map(cell => `;{\n${cell.replaceAll(IMPORT, '')}`),
  ].join('\n')
}
