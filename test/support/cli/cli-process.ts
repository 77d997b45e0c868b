import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { PACKAGE } from '../package/tested-package.ts'
import { nodeOf } from '../releases/own-node.ts'

export const PROGRAM = join(PACKAGE, 'bin/shoal.js')
/** The Node flag for the faster module resolution that the `shoal` command uses. */
export const QUICK_IMPORTS = `--import=${new URL('../../../bin/quick-imports.js', import.meta.url).href}`
/** A command that takes longer is considered hung. */
const TIMEOUT_MS = 90_000

export interface CommandResult {
  /** null if a signal killed the process. */
  code: number | null
  stdout: string
  stderr: string
  stdoutBytes: Buffer
}

export interface CommandOptions {
  cwd: string
  env?: Record<string, string | undefined>
  input?: string | Uint8Array
  /** The path of another build's `shoal` script. @default this checkout's */
  program?: string
  /** Overrides the default timeout, for slow commands. */
  timeoutMs?: number
}

/** A clean environment without mDNS. It has only the test run's own folders, and what `scripts/as-macos.sh` sets. */
export function commandEnvironment(env: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const { PATH = '', HOME = '', NODE_COMPILE_CACHE = '', SHOAL_HOME = '', TMPDIR, NODE_OPTIONS } = process.env
  return { PATH, HOME, TMPDIR, NODE_OPTIONS, NODE_COMPILE_CACHE, SHOAL_HOME, SHOAL_NO_MDNS: '1', ...env }
}

/** Runs `shoal …` in its own process until it exits. @throws on timeout */
export async function shoal(args: readonly string[], options: CommandOptions): Promise<CommandResult> {
  return await startShoal(args, options).ended
}

export interface RunningCommand {
  kill(signal: NodeJS.Signals): void
  /** Its stdout and stderr so far. */
  output(): string
  readonly ended: Promise<CommandResult>
}

export function startShoal(args: readonly string[], options: CommandOptions): RunningCommand {
  const { cwd, env, input = '', program = PROGRAM, timeoutMs = TIMEOUT_MS } = options
  const child = spawn(nodeOf(program), [program, ...args], {
    cwd,
    env: commandEnvironment(env),
    stdio: 'pipe',
  })
  const stdout: Buffer[] = []
  const stderr: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk))
  child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk))
  // A command need not read its input, so ignore EPIPE.
  child.stdin.on('error', () => {})
  child.stdin.end(input)
  const finish = async (): Promise<CommandResult> => {
    let isLate = false
    const timer = setTimeout(() => {
      isLate = true
      child.kill('SIGKILL')
    }, timeoutMs)
    const [code] = (await once(child, 'close')) as [number | null]
    clearTimeout(timer)
    const stdoutBytes = Buffer.concat(stdout)
    const ran = {
      code,
      stdoutBytes,
      stdout: stdoutBytes.toString(),
      stderr: Buffer.concat(stderr).toString(),
    }
    if (isLate)
      throw new Error(`shoal ${args.join(' ')} did not end in ${timeoutMs} ms: ${ran.stdout}${ran.stderr}`)
    return ran
  }
  return {
    kill: signal => child.kill(signal),
    output: () => Buffer.concat([...stdout, ...stderr]).toString(),
    ended: finish(),
  }
}
