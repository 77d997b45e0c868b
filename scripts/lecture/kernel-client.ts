import { spawn, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Dealer, Request, Subscriber } from 'zeromq'
import { raceAbort, withDeadline } from '../../src/base/time/deadline.ts'
import { KERNEL_SPEC } from '../../src/cli/notebook/kernel-spec.ts'
import { Wire, type Content, type Message } from '../../src/cli/notebook/protocol/wire.ts'

/** One request, and all that has come of it so far. */
export interface Exchange {
  /** What the kernel has published for it. Timers and jobs may add to it after the end. */
  messages: Message[]
  reply?: Content
}

interface KernelOptions {
  cwd: string
  env?: NodeJS.ProcessEnv
  /** As in `kernel.json`. @default that of this checkout */
  argv?: readonly string[]
}

const PORTS = { shell_port: 1, iopub_port: 2, stdin_port: 3, control_port: 4, hb_port: 5 }
const SOCKET = { linger: 0, reconnectInterval: 20 }
/** The longest cell of the lecture takes minutes on a busy machine. */
const TIMEOUT_MS = 15 * 60_000

/**
 * Starts a kernel and drives it as Jupyter does, through the original ZeroMQ. Its sockets are files, for a free port might be
 * taken before the kernel has it.
 */
export class KernelClient implements AsyncDisposable {
  readonly process: ChildProcess
  readonly exited: Promise<unknown>
  readonly #folder = mkdtempSync(join(tmpdir(), 'shoal-kernel-'))
  readonly #sockets = {
    shell: new Dealer(SOCKET),
    control: new Dealer(SOCKET),
    iopub: new Subscriber(SOCKET),
    hb: new Request(SOCKET),
  }
  readonly #wire: Wire
  readonly #exchanges = new Map<unknown, Exchange>()
  readonly #events = new EventEmitter()
  readonly #gone = new AbortController()
  #sending = Promise.resolve()
  #isWelcome = false

  private constructor({ cwd, env = process.env, argv = KERNEL_SPEC.argv }: KernelOptions) {
    const [key, ip, file] = [randomUUID(), join(this.#folder, 'port'), join(this.#folder, 'connection.json')]
    this.#wire = new Wire({ key, hash: 'sha256' })
    writeFileSync(file, JSON.stringify({ transport: 'ipc', ip, key, ...PORTS }))
    const [program = '', ...words] = argv.map(word => word.replace('{connection_file}', file))
    this.process = spawn(program, words, { cwd, env, stdio: ['ignore', 'inherit', 'inherit'] })
    this.exited = once(this.process, 'exit').finally(() =>
      this.#gone.abort(new Error('the kernel has ended')),
    )
    this.#sockets.iopub.subscribe()
    for (const name of ['shell', 'control', 'iopub', 'hb'] as const) {
      this.#sockets[name].connect(`ipc://${ip}-${PORTS[`${name}_port`]}`)
      if (name !== 'hb') void this.#listen(this.#sockets[name])
    }
  }

  static async start(options: KernelOptions): Promise<KernelClient> {
    const client = new KernelClient(options)
    try {
      await client.until('the welcome', () => client.#isWelcome)
      return client
    } catch (error) {
      await client[Symbol.asyncDispose]()
      throw error
    }
  }

  send(type: string, content: Content = {}, channel: 'shell' | 'control' = 'shell'): Exchange {
    const id = randomUUID()
    const exchange = { messages: [] }
    this.#exchanges.set(id, exchange)
    this.#sending = this.#sending.then(() =>
      this.#sockets[channel].send(this.#wire.encode(type, content, {}, id)),
    )
    return exchange
  }

  /** Waits for the reply, and for the `idle` behind all output. */
  async ended(exchange: Exchange): Promise<Required<Exchange>> {
    const { messages } = exchange
    await this.until(
      'the reply',
      () =>
        exchange.reply !== undefined && messages.some(({ content }) => content['execution_state'] === 'idle'),
    )
    return { messages, reply: exchange.reply ?? {} }
  }

  async run(code: string): Promise<Required<Exchange>> {
    return await this.ended(this.send('execute_request', { code }))
  }

  /** Checks the condition again after each message. */
  async until(what: string, condition: () => boolean): Promise<void> {
    using signal = withDeadline(`waiting for ${what}`, TIMEOUT_MS, this.#gone.signal)
    while (!condition()) await raceAbort(once(this.#events, 'message'), signal)
  }

  async heartbeat(text: string): Promise<string> {
    await this.#sockets.hb.send(text)
    return String(await raceAbort(this.#sockets.hb.receive(), this.#gone.signal))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#gone.signal.aborted) this.send('shutdown_request', {}, 'control')
    const timer = setTimeout(() => this.process.kill('SIGKILL'), 10_000)
    await this.exited
    clearTimeout(timer)
    for (const socket of Object.values(this.#sockets)) socket.close()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #listen(socket: Dealer | Subscriber): Promise<void> {
    for await (const frames of socket) {
      const message = this.#wire.decode(frames)
      if (message === undefined) throw new Error('the kernel has sent something that is not a signed message')
      this.#isWelcome ||= message.type === 'iopub_welcome'
      const exchange = this.#exchanges.get(message.parent['msg_id'])
      if (socket instanceof Subscriber) exchange?.messages.push(message)
      else if (exchange !== undefined) exchange.reply = message.content
      this.#events.emit('message')
    }
  }
}
