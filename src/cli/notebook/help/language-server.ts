import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import type * as JsonRpc from 'vscode-jsonrpc/node'
import { z } from 'zod'
import { raceAbort } from '../../../base/time/deadline.ts'

const manifest = z.object({ version: z.string() })

/** TypeScript 7 has no API for JavaScript any more, but `tsc --lsp`. This is its process, and the connection to it. */
export class LanguageServer implements Disposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #connection: JsonRpc.MessageConnection
  #hasEnded = false

  private constructor(compiler: string) {
    // Loaded here, because it takes 40 ms and many kernels never complete anything.
    const rpc: typeof JsonRpc = createRequire(import.meta.url)('vscode-jsonrpc/node')
    // Jupyter may send an interrupt to the kernel's whole process group. The server ends when its input does.
    this.#child = spawn(process.execPath, [compiler, '--lsp', '--stdio'], {
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
      windowsHide: true,
    })
    const end = (): void => this[Symbol.dispose]()
    this.#child.on('error', end).on('exit', end)
    const reader = new rpc.StreamMessageReader(this.#child.stdout)
    // After a crash in the middle of a message, this timer would repeat forever.
    reader.partialMessageTimeout = 0
    this.#connection = rpc.createMessageConnection(reader, new rpc.StreamMessageWriter(this.#child.stdin))
    this.#connection.onError(end)
    this.#connection.onClose(end)
    // The server has requests of its own, and waits for their answers.
    this.#connection.onRequest(() => null)
    this.#connection.listen()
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
    return this.#hasEnded
  }

  /** @throws when the server answers with an error or exits, or the signal's reason */
  async request(method: string, params: object, signal: AbortSignal): Promise<unknown> {
    return raceAbort(this.#connection.sendRequest(method, params), signal)
  }

  notify(method: string, params: object): void {
    if (!this.#hasEnded) this.#connection.sendNotification(method, params).catch(() => this[Symbol.dispose]())
  }

  [Symbol.dispose](): void {
    this.#hasEnded = true
    // This rejects the pending requests.
    this.#connection.dispose()
    this.#child.stdin.destroy()
    this.#child.kill()
  }
}
