import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { raceAbort, withDeadline } from '../../../src/base/index.ts'
import type { PeerStatus } from '../../../src/node/index.ts'
import { testProgram } from '../package/tested-package.ts'
import type { FaultCommand, PeerReport, PeerSettings, StatusRequest } from './peer-settings.ts'

const MAIN = fileURLToPath(new URL('./peer-main.ts', import.meta.url))
/** Allows for a cold start on a busy machine. A normal start takes a second or two. */
const START_TIMEOUT_MS = 60_000
const END_TIMEOUT_MS = 30_000
const STATUS_TIMEOUT_MS = 5_000

/** Running peers, to kill on exit. If this process is killed instead, they exit when their IPC channel closes. */
const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** A peer failed to start. `code` is its error code or exit status. */
export class PeerStartError extends Error {
  readonly code: string

  constructor(name: string, code: string, message: string) {
    super(`peer ${name} did not start: ${code}: ${message}`)
    this.code = code
  }
}

/** The addresses that a peer listens on, announces and dials from. */
export type PeerEndpoint = Pick<PeerSettings, 'listen' | 'announce' | 'dialFrom'> & {
  /** Network namespace that it runs in. */
  within?: string
}

/** A process that runs one peer. Restarts reuse its data directory and port. */
export class PeerProcess {
  readonly name: string
  readonly logFile: string
  readonly #settings: PeerSettings
  #place: PeerEndpoint | undefined
  #child: ChildProcess | undefined
  #id = ''
  #addresses: string[] = []
  #seq = 0
  #paused = false
  #leaving = false
  #clockOffsetMs: number
  #crash: string | undefined
  readonly #questions = new Map<number, (status: PeerStatus) => void>()

  constructor(settings: PeerSettings, logFile: string) {
    this.name = settings.name
    this.#settings = settings
    this.#clockOffsetMs = settings.clockOffsetMs ?? 0
    this.logFile = logFile
  }

  /** Takes effect at the next start. */
  listenAt(place: PeerEndpoint): void {
    this.#place = place
  }

  /** Stays the same over restarts. */
  get id(): string {
    return this.#id
  }

  get addresses(): readonly string[] {
    return this.#addresses
  }

  get dataDirectory(): string {
    return this.#settings.dataDirectory
  }

  get pid(): number {
    return this.#child?.pid ?? 0
  }

  /** Whether the process exists. A paused process counts as running. */
  get isRunning(): boolean {
    return this.#child !== undefined
  }

  /** Resolves when the peer is listening. @throws PeerStartError if it fails or exits first. */
  async start(timeoutMs = START_TIMEOUT_MS): Promise<void> {
    if (this.#child !== undefined) throw new Error(`${this.name} runs already`)
    const log = openSync(this.logFile, 'a')
    const { within, ...place } = this.#listen()
    const { cwd, ...settings } = { ...this.#settings, ...place, clockOffsetMs: this.#clockOffsetMs }
    const node = [process.execPath, '--no-warnings', ...testProgram(MAIN), JSON.stringify(settings)]
    const [program = '', ...args] = within === undefined ? node : ['ip', 'netns', 'exec', within, ...node]
    const child = spawn(program, args, {
      cwd,
      stdio: ['ignore', log, log, 'ipc'],
    })
    closeSync(log)
    running.add(child)
    this.#child = child
    this.#paused = false
    const serving = Promise.withResolvers<void>()
    child.on('message', (report: PeerReport) => {
      if (report.type === 'serving') {
        this.#id = report.id
        this.#addresses = report.addresses
        serving.resolve()
      } else if (report.type === 'failed') {
        serving.reject(new PeerStartError(this.name, report.code, report.message))
      } else {
        this.#questions.get(report.seq)?.(report.status)
        this.#questions.delete(report.seq)
      }
    })
    child.once('exit', (code, signal) => {
      running.delete(child)
      if (this.#child === child) {
        this.#child = undefined
        if (this.#id !== '' && !this.#leaving) this.#crash = `exit ${code ?? signal}\n${this.logTail(20)}`
      }
      serving.reject(new PeerStartError(this.name, `exit ${code ?? signal}`, this.logTail()))
    })
    using deadline = withDeadline(`the start of ${this.name}`, timeoutMs)
    await raceAbort(serving.promise, deadline)
  }

  /** Reuses the port of the first start, so that other peers can still reach this one. */
  #listen(): PeerEndpoint {
    if (this.#place !== undefined) return this.#place
    const [address] = this.#addresses
    return address === undefined ? {} : { listen: [address.replace(/\/p2p\/.*$/, '')] }
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  /** SIGTERM: the peer stops gracefully. @returns its exit code. */
  async stop(): Promise<number | null> {
    return await this.#end('SIGTERM')
  }

  async #end(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#child
    if (child === undefined) return null
    this.#child = undefined
    const ended = once(child, 'exit') as Promise<[number | null]>
    child.kill(signal)
    if (this.#paused) child.kill('SIGCONT')
    using deadline = withDeadline(`the end of ${this.name} by ${signal}`, END_TIMEOUT_MS)
    const [code] = await raceAbort(ended, deadline)
    return code
  }

  /** Waits until a draining peer has left the mesh and exited. */
  async drained(timeoutMs = 120_000): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    this.#leaving = true
    using deadline = withDeadline(`${this.name} to leave`, timeoutMs)
    const [code] = (await raceAbort(once(child, 'exit'), deadline)) as [number | null]
    if (code !== 0) throw new Error(`${this.name} left with exit code ${code}\n${this.logTail(20)}`)
  }

  /** Returns and clears the description of an unexpected exit. */
  takeCrash(): string | undefined {
    const crash = this.#crash
    this.#crash = undefined
    return crash
  }

  /** Sends SIGSTOP. The peer's connections stay open. */
  pause(): void {
    this.#child?.kill('SIGSTOP')
    this.#paused = true
  }

  /** Sends SIGCONT. */
  resume(): void {
    this.#child?.kill('SIGCONT')
    this.#paused = false
  }

  /** Offsets its wall clock from this machine's, now and after restarts. */
  setClock(offsetMs: number): void {
    this.#clockOffsetMs = offsetMs
    this.#tell({ type: 'clock', offsetMs })
  }

  /** Makes fsync fail in these folders of its data directory, until it restarts. */
  failSyncs(...folders: readonly string[]): void {
    this.#tell({ type: 'fail-syncs', paths: folders.map(folder => join(this.dataDirectory, folder)) })
  }

  /** Makes fsync report a full disk, for the log too, until it restarts. */
  fillDisk(): void {
    this.#tell({ type: 'fail-syncs', paths: [this.dataDirectory], code: 'ENOSPC' })
  }

  #tell(order: FaultCommand): void {
    this.#child?.send(order)
  }

  /** The status that the peer reports. @throws if it is not running, is paused, or times out. */
  async status(): Promise<PeerStatus> {
    const child = this.#child
    if (child === undefined || this.#paused) throw new Error(`${this.name} does not run`)
    const seq = ++this.#seq
    const answer = Promise.withResolvers<PeerStatus>()
    this.#questions.set(seq, answer.resolve)
    const question: StatusRequest = { type: 'status', seq }
    child.send(question, error => {
      if (error !== null) answer.reject(error)
    })
    using deadline = withDeadline(`the status of ${this.name}`, STATUS_TIMEOUT_MS)
    return await raceAbort(answer.promise, deadline)
  }

  logTail(lines = 60): string {
    return readFileSync(this.logFile, 'utf8').split('\n').slice(-lines).join('\n')
  }
}
