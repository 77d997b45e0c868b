import { open, type FileHandle } from 'node:fs/promises'
import { colors as screenColors, print } from '../terminal/terminal.ts'
import { ShoalError } from '../../base/errors.ts'
import { sleep } from '../../base/time/deadline.ts'
import { MeshDirectory } from '../../node/control.ts'
import { interruptible } from '../terminal/interrupt.ts'
import type { Settings } from '../settings.ts'
import { fieldsOf, readableLine } from './log-line.ts'

export interface LogsOptions {
  dir?: string
  follow?: boolean
  lines?: number
}

const LINES_DEFAULT = 100
/** How much of the end of a file is read for its last lines. */
const TAIL_BYTES = 4 * 1024 * 1024
const POLL_MS = 250

/** `shoal logs`: the last lines of local peers, merged by time. With `follow`, also new lines. */
export async function showLogs(
  peer: string | undefined,
  { dir, follow, lines: count = LINES_DEFAULT }: LogsOptions,
  settings: Settings,
): Promise<void> {
  const directory = MeshDirectory.inOrNearest(dir)
  const present = (await directory?.names()) ?? []
  const names = peer === undefined ? present : present.filter(name => name === peer)
  if (directory === undefined || names.length === 0) {
    const what = peer === undefined ? 'no peer has data here' : `no peer of this machine is called ${peer}`
    const reason = `${what}${present.length === 0 ? '' : `; there are ${present.join(', ')}`}`
    throw new ShoalError('CONFIG_INVALID', { option: 'peer', reason }, reason)
  }
  const show = (name: string, line: string): void =>
    print(settings.json ? line : readableLine(line, names.length > 1 ? name : undefined, screenColors))
  const tails = names.map(name => ({ name, log: new LogTail(directory.logFile(name)) }))
  try {
    const last = await Promise.all(tails.map(async ({ name, log }) => withTimes(name, await log.read())))
    const inOrder = last.flat().toSorted((a, b) => a.timeMs - b.timeMs)
    for (const { name, line } of inOrder.slice(Math.max(0, inOrder.length - count))) show(name, line)
    if (follow !== true) return
    await interruptible(async signal => {
      while (!signal.aborted) {
        for (const { name, log } of tails) for (const line of await log.read()) show(name, line)
        // Ctrl-C is the normal end.
        await sleep(POLL_MS, { signal }).catch(() => {})
      }
    })
  } finally {
    await Promise.all(tails.map(({ log }) => log[Symbol.asyncDispose]()))
  }
}

/** Lines without a timestamp, such as stack frames, inherit that of the previous line. */
function withTimes(name: string, lines: readonly string[]): { name: string; line: string; timeMs: number }[] {
  let timeMs = 0
  return lines.map(line => {
    const { time } = fieldsOf(line)
    if (typeof time === 'number') timeMs = time
    return { name, line, timeMs }
  })
}

/** Follows a file across rotations, like `tail -F`. */
class LogTail implements AsyncDisposable {
  readonly #path: string
  #file: FileHandle | undefined
  #at = 0
  #rest = ''

  constructor(path: string) {
    this.#path = path
  }

  async read(): Promise<string[]> {
    const lines = await this.#readAppended()
    const next = await open(this.#path, 'r').catch(() => undefined)
    if (next === undefined) return lines
    const [now, before] = await Promise.all([next.stat(), this.#file?.stat()])
    if (now.ino === before?.ino && now.size >= this.#at) {
      await next.close()
      return lines
    }
    await this.#file?.close()
    this.#at = before === undefined ? Math.max(0, now.size - TAIL_BYTES) : 0
    this.#file = next
    return [...lines, ...(await this.#readAppended())]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close()
  }

  async #readAppended(): Promise<string[]> {
    if (this.#file === undefined) return []
    const { size } = await this.#file.stat()
    if (size <= this.#at) return []
    const bytes = Buffer.alloc(size - this.#at)
    const { bytesRead } = await this.#file.read(bytes, 0, bytes.length, this.#at)
    this.#at += bytesRead
    const lines = `${this.#rest}${bytes.subarray(0, bytesRead).toString()}`.split('\n')
    this.#rest = lines.pop() ?? ''
    return lines.filter(line => line !== '')
  }
}
