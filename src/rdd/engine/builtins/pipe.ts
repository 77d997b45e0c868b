import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import type { Writable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import type { Chunks } from '../../task/stream-step.ts'

/** A command that a partition is piped through. */
export interface PipeOptions {
  command: string
  args: readonly string[]
  /** Variables that are added to the peer's environment. */
  env: Readonly<Record<string, string>>
  /** Whether an exit code other than 0, or death by a signal, fails the task. */
  checkCode: boolean
}

/** The length of the tail of standard error that is quoted when the command fails. */
const STDERR_TAIL_CHARS = 4096
/** Input is buffered up to this length before it is written to the command. */
const WRITE_CHARS = 64 * 1024

/**
 * Writes `String(element)` and a newline for each element to the command's standard input, and yields the lines of its
 * standard output. Both directions stream with backpressure. The command may stop reading early, and is killed if the
 * task ends first.
 */
export async function* pipe(
  { command, args, env, checkCode }: PipeOptions,
  chunks: Chunks,
  signal: AbortSignal,
): AsyncGenerator<readonly unknown[], void, undefined> {
  const child = spawn(command, args, { env: { ...process.env, ...env }, stdio: 'pipe' })
  const kill = (): void => void child.kill('SIGKILL')
  signal.addEventListener('abort', kill, { once: true })
  let errors = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-STDERR_TAIL_CHARS)
  })
  const ended = once(child, 'close') as Promise<[number | null, NodeJS.Signals | null]>
  const fed = feed(child, chunks)
  // Both are awaited below; until then a failure of one must not count as unhandled.
  ended.catch(() => {})
  fed.catch(() => {})
  try {
    yield* lines(child.stdout)
    const [code, killedBy] = await ended
    await fed
    if (checkCode && code !== 0) {
      const how = code === null ? `was killed by ${killedBy ?? 'a signal'}` : `exited with ${code}`
      const stderr = errors === '' ? '' : `:\n${errors.trimEnd()}\n`
      // grep, for example, exits with 1 when nothing matches.
      const remedy = 'pipe(command, {}, false) takes what a command wrote, whatever it exits with'
      throw new Error(`pipe(): ${command} ${how}${stderr === '' ? '; ' : stderr}${remedy}`)
    }
  } catch (error) {
    if (error instanceof Error && 'syscall' in error && String(error.syscall).startsWith('spawn')) {
      throw new Error(`pipe(): cannot start ${command} on this peer: ${error.message}`, { cause: error })
    }
    throw error
  } finally {
    signal.removeEventListener('abort', kill)
    if (child.exitCode === null && child.signalCode === null) kill()
  }
}

/** Writes the elements to the command's input and then closes it. Stops early if the command stops reading. */
async function feed(child: ChildProcessWithoutNullStreams, chunks: Chunks): Promise<void> {
  const { stdin } = child
  // EPIPE of a command that has read enough.
  stdin.on('error', () => {})
  try {
    for await (const elements of chunks) {
      let text = ''
      for (const element of elements) {
        text += `${String(element)}\n`
        if (text.length < WRITE_CHARS) continue
        if (!(await wrote(stdin, text))) return
        text = ''
      }
      if (text !== '' && !(await wrote(stdin, text))) return
    }
    stdin.end()
  } catch (error) {
    // The input failed. Closing stdin would make the command treat partial input as complete.
    child.kill('SIGKILL')
    throw error
  }
}

/** Returns false if the command has stopped reading. */
async function wrote(stdin: Writable, text: string): Promise<boolean> {
  if (stdin.destroyed) return false
  if (!stdin.write(text)) await drained(stdin)
  return true
}

function drained(stream: Writable): Promise<void> {
  return new Promise(resolve => {
    const go = (): void => {
      stream.off('drain', go).off('close', go)
      resolve()
    }
    stream.on('drain', go).on('close', go)
  })
}

async function* lines(output: AsyncIterable<Buffer>): AsyncGenerator<readonly string[], void, undefined> {
  const decoder = new StringDecoder('utf8')
  let rest = ''
  for await (const bytes of output) {
    const found = (rest + decoder.write(bytes)).split('\n')
    rest = found.pop()!
    yield found
  }
  rest += decoder.end()
  if (rest !== '') yield [rest]
}
