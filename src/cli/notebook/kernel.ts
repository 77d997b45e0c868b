import { getHeapStatistics } from 'node:v8'
import { z } from 'zod'
import { sleep } from '../../base/time/deadline.ts'
import { collectGarbage } from '../../base/process/garbage.ts'
import { CellQueue, publishStatus } from './cell-queue.ts'
import { CellRunner } from './cell/cell-runner.ts'
import { completenessOf, isCode } from './cell/cell-source.ts'
import { Cell } from './cell/cell.ts'
import { cellName, failureOf, type Failure } from './cell/traceback.ts'
import type { Request } from './channels.ts'
import type { SendToGuard } from './children/blocking-child.ts'
import { NOTEBOOK } from './config.ts'
import { CodeAssist } from './help/code-assist.ts'
import { History } from './history.ts'
import { PROTOCOL_VERSION, type Content } from './protocol/wire.ts'

const execution = z.object({
  code: z.string(),
  silent: z.boolean().nullish(),
  store_history: z.boolean().nullish(),
  user_expressions: z.record(z.string(), z.string()).nullish(),
})
const typing = z.object({ code: z.string(), cursor_pos: z.int().min(0).default(0) })

/** Time for the guard thread to send the last reply before exit. */
const LAST_REPLY_MS = 100

/** Implements the Jupyter messaging protocol. Cells run serially; other requests are served while a cell awaits. */
export class Kernel {
  readonly #version: string
  readonly #queue = new CellQueue(
    request => this.#execute(request),
    () => this.#history.count,
  )
  readonly #runner = new CellRunner()
  readonly #history = new History()
  readonly #help = new CodeAssist(() => this.#runner.mesh.attached)
  readonly #idle = shrinkWhenIdle(() => this.#queue.running === undefined)

  constructor(version: string) {
    this.#version = version
  }

  /** Takes over this process's globals, output, child processes and uncaught errors for the cells. */
  start(toGuard: SendToGuard): void {
    this.#runner.start(toGuard)
    const onUncaught = (error: unknown): void =>
      Cell.current()?.output.write('stderr', `${this.#failure(error).traceback.join('\n')}\n`)
    process.removeAllListeners('uncaughtException')
    process.on('uncaughtException', onUncaught)
    process.on('unhandledRejection', onUncaught)
    process.on('SIGINT', () => this.#interrupt())
  }

  onRequest(request: Request): void {
    if (request.type === 'execute_request') this.#queue.add(request)
    else void this.#handle(request)
  }

  onOrphaned(): void {
    void this.#exit()
  }

  async #execute({ content, publish }: Request): Promise<Content> {
    const cell = new Cell(content['silent'] === true ? undefined : publish)
    try {
      const { code, silent, store_history, user_expressions } = execution.parse(content)
      const isCounted = silent !== true && store_history !== false
      if (isCounted) this.#history.add(code)
      const execution_count = this.#history.count
      cell.output.publish('execute_input', { code, execution_count })
      const data = await this.#runner.run(cell, code, cellName(isCounted ? execution_count : 0))
      if (data !== undefined) cell.output.result(data, execution_count)
      if (isCode(code)) this.#help.addCell(code)
      const answers = await this.#evaluate(user_expressions ?? {})
      return { status: 'ok', execution_count, payload: [], user_expressions: answers }
    } catch (error) {
      const failure = this.#failure(error)
      cell.output.publish('error', { ...failure })
      return { status: 'error', execution_count: this.#history.count, ...failure }
    } finally {
      cell.end()
      this.#idle.refresh()
    }
  }

  /** Evaluates a request's `user_expressions`. They publish nothing, and each fails by itself; an interrupt fails all that are left. */
  async #evaluate(expressions: Record<string, string>): Promise<Content> {
    const cell = new Cell(undefined)
    const answers = new Map<string, Content>()
    for (const [name, text] of Object.entries(expressions)) {
      try {
        cell.signal.throwIfAborted()
        // Without parentheses `!ready` would be a shell command.
        const data = await this.#runner.run(cell, `(${text}\n)`, cellName(0))
        answers.set(name, { status: 'ok', data: data ?? { 'text/plain': 'undefined' }, metadata: {} })
      } catch (error) {
        answers.set(name, { status: 'error', ...this.#failure(error) })
      }
    }
    cell.end()
    return Object.fromEntries(answers)
  }

  async #handle(request: Request): Promise<void> {
    publishStatus(request, 'busy')
    try {
      const answer = await this.#replyTo(request)
      if (answer !== undefined) request.reply({ status: 'ok', ...answer })
    } catch (error) {
      request.reply({ status: 'error', ...this.#failure(error) })
    }
    publishStatus(request, 'idle')
    // Frontends show the last published status, whichever request it belongs to.
    if (this.#queue.running !== undefined) publishStatus(this.#queue.running, 'busy')
  }

  async #replyTo({ type, content, publish }: Request): Promise<Content | undefined> {
    switch (type) {
      case 'kernel_info_request':
        return kernelInfo(this.#version)
      case 'is_complete_request':
        return completenessOf(typing.parse(content).code)
      case 'complete_request':
        return await this.#help.complete(typing.parse(content))
      case 'inspect_request':
        return await this.#help.inspect(typing.parse(content))
      case 'history_request':
        return { history: this.#history.find(content) }
      case 'comm_info_request':
        return { comms: {} }
      case 'comm_open':
        // There are no widgets. The frontend would wait for them.
        publish('comm_close', { comm_id: content['comm_id'], data: {} })
        return undefined
      case 'interrupt_request':
        this.#interrupt()
        return {}
      case 'shutdown_request':
        void this.#exit()
        return { restart: content['restart'] === true }
      default:
        return undefined
    }
  }

  #failure(error: unknown): Failure {
    return failureOf(error, count => this.#history.codeOf(count))
  }

  #interrupt(): void {
    this.#queue.abortWaiting()
    this.#runner.interrupt()
  }

  async #exit(): Promise<void> {
    this.#interrupt()
    this.#help[Symbol.dispose]()
    await Promise.race([
      Promise.allSettled([this.#runner.mesh.close(), sleep(LAST_REPLY_MS)]),
      sleep(NOTEBOOK.shutdownMs),
    ])
    process.exit(0)
  }
}

function kernelInfo(version: string): Content {
  return {
    protocol_version: PROTOCOL_VERSION,
    implementation: 'shoal',
    implementation_version: version,
    language_info: {
      name: 'typescript',
      // Node strips the types, so its version says what a cell may use.
      version: process.versions.node,
      mimetype: 'text/typescript',
      file_extension: '.ts',
      codemirror_mode: 'typescript',
      pygments_lexer: 'typescript',
    },
    banner: `Shoal ${version}: TypeScript on a mesh. Try \`await mesh.range(100).sum()\`, or \`.help\`.`,
    help_links: [],
    debugger: false,
  }
}

const IDLE_MS = 5_000
/** A larger heap holds the user's data. Collecting it would delay the next cell. */
const HEAP_BYTES_MAX = 256 * 2 ** 20

/**
 * Returns memory to the OS when the kernel is idle. Users leave many notebooks open, and V8 retains the heap that
 * start-up and the last cell needed.
 * @returns the timer, to be refreshed after each cell
 */
function shrinkWhenIdle(isIdle: () => boolean): NodeJS.Timeout {
  return setTimeout(() => {
    if (!isIdle() || getHeapStatistics().used_heap_size > HEAP_BYTES_MAX) return
    collectGarbage('all')
  }, IDLE_MS).unref()
}
