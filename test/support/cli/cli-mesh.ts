import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isAlive } from '../processes.ts'
import { shoal, type CommandResult } from './cli-process.ts'
import { WarmShoal } from './warm-shoal.ts'

/**
 * A mesh that `shoal up` starts in a temporary folder. Its peers outlive that command, so this class kills them, also
 * when the tests are interrupted.
 */
export class CliMesh implements AsyncDisposable {
  readonly cwd: string
  readonly #warm = new WarmShoal()
  readonly #end = (): void => {
    for (const name of this.pids().keys()) this.kill(name)
    rmSync(this.cwd, { recursive: true, force: true, maxRetries: 5 })
  }

  /** Starts no peers; call `up`. */
  constructor(name: string) {
    this.cwd = mkdtempSync(join(tmpdir(), `shoal-${name}-`))
    process.once('exit', this.#end)
  }

  /** Runs `shoal up`. @throws with its stderr if it fails */
  async up(...args: readonly string[]): Promise<string> {
    const ran = await shoal(['up', ...args], { cwd: this.cwd })
    if (ran.code !== 0) throw new Error(`shoal up ended with ${ran.code}: ${ran.stderr}`)
    return ran.stdout
  }

  /** Runs a command in a shared process (see `WarmShoal`). */
  async run(...args: readonly string[]): Promise<CommandResult> {
    return await this.#warm.run(args, this.cwd)
  }

  /** Like `run`, in another working directory. */
  async runIn(cwd: string, ...args: readonly string[]): Promise<CommandResult> {
    return await this.#warm.run(args, cwd)
  }

  /** Runs a command in its own process, with `input` on standard input. */
  async runWithInput(input: string | Uint8Array, ...args: readonly string[]): Promise<CommandResult> {
    return await shoal(args, { cwd: this.cwd, input })
  }

  /** Runs a command with `--json`, and parses its output. @throws if the command fails */
  async json<T>(...args: readonly string[]): Promise<T> {
    const ran = await this.run(...args, '--json')
    if (ran.code !== 0) throw new Error(`shoal ${args.join(' ')} ended with ${ran.code}: ${ran.stderr}`)
    return JSON.parse(ran.stdout) as T
  }

  /** The pid of each running peer by name, read from the lock files in the data directories. */
  pids(): Map<string, number> {
    const peers = join(this.cwd, '.shoal', 'peers')
    const found = new Map<string, number>()
    if (!existsSync(peers)) return found
    for (const peer of readdirSync(peers)) {
      for (const name of readdirSync(join(peers, peer))) {
        const pid = Number(/^lock\.(\d+)\./.exec(name)?.[1])
        if (!Number.isNaN(pid) && isShoal(pid)) found.set(peer, pid)
      }
    }
    return found
  }

  /** Sends SIGKILL, if the peer is running. */
  kill(name: string): void {
    const pid = this.pids().get(name)
    try {
      if (pid !== undefined) process.kill(pid, 'SIGKILL')
    } catch {
      // The process has already exited.
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#warm[Symbol.dispose]()
    this.#end()
    process.off('exit', this.#end)
  }
}

/** The pid in a lock file may have been reused by another process. */
export function isShoal(pid: number): boolean {
  return isAlive(pid, 'shoal.js')
}
