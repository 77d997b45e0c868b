import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { z } from 'zod'
import { raceAbort } from '../../../base/deadline.ts'

const manifest = z.object({ version: z.string() })
const incoming = z.object({
  id: z.union([z.int(), z.string()]).optional(),
  method: z.string().optional(),
  result: z.unknown().optional(),
})

/** TypeScript 7 has no API for JavaScript any more, but `tsc --lsp`. This is its process, and the protocol's framing. */
export class LanguageServer implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #waiting = new Map<unknown, (result: unknown) => void>()
  readonly #ended = new AbortController()
  #received: Buffer = Buffer.alloc(0)
  #lastId = 0

  private constructor(compiler: string) {
    // Jupyter may send an interrupt to the kernel's whole process group. The server ends when its input does.
    this.#child = spawn(process.execPath, [compiler, '--lsp', '--stdio'], {
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
      windowsHide: true,
    })
    const end = (): void => this[Symbol.dispose]()
    this.#child.on('error', end).on('exit', end)
    this.#child.stdin.on('error', end)
    this.#child.stdout.on('data', (chunk: Buffer) => {
      try {
        this.#read(chunk)
      } catch {
        end()
      }
    })
  }

  /** Undefined where neither the notebook's folder nor Shoal has TypeScript 7. */
  static start(): LanguageServer | undefined {
    for (const from of [resolve('notebook'), import.meta.url]) {
      try {
        const require = createRequire(from)
        const path = require.resolve('typescript/package.json')
        if (Number.parseInt(manifest.parse(require(path)).version, 10) >= 7)
          return new LanguageServer(join(path, '../bin/tsc'))
      } catch {
        // It is not installed there.
      }
    }
    return undefined
  }

  get hasEnded(): boolean {
    return this.#ended.signal.aborted
  }

  async ask(method: string, params: object, signal: AbortSignal): Promise<unknown> {
    const id = ++this.#lastId
    const answer = new Promise(resolve => this.#waiting.set(id, resolve))
    this.#write({ id, method, params })
    try {
      return await raceAbort(answer, AbortSignal.any([signal, this.#ended.signal]))
    } finally {
      this.#waiting.delete(id)
    }
  }

  notify(method: string, params: object): void {
    this.#write({ method, params })
  }

  [Symbol.dispose](): void {
    this.#ended.abort()
    this.#child.stdin.destroy()
    this.#child.kill()
  }

  #write(message: object): void {
    const body = JSON.stringify({ jsonrpc: '2.0', ...message })
    this.#child.stdin.write(`Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`)
  }

  #read(chunk: Buffer): void {
    this.#received = Buffer.concat([this.#received, chunk])
    for (;;) {
      const start = this.#received.indexOf('\r\n\r\n') + 4
      const end =
        start + Number(/Content-Length: (\d+)/i.exec(this.#received.toString('latin1', 0, start))?.[1])
      if (start < 4 || this.#received.length < end) return
      const { id, method, result } = incoming.parse(JSON.parse(this.#received.toString('utf8', start, end)))
      this.#received = this.#received.subarray(end)
      if (method === undefined) this.#waiting.get(id)?.(result)
      // The server has requests of its own, and waits for their answers.
      else if (id !== undefined) this.#write({ id, result: null })
    }
  }
}
