import { ReadStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { isContinuedBy, type IsCommand } from './continuation.ts'

/** After this pause, the writer of a pipe is taken to wait for the result of its last line. */
const PAUSE_MS = 100

/** The lines of a pipe or a file. It reads only as far as is needed to see where a statement ends. */
export class PipedLines {
  readonly #chunks: AsyncIterator<string, unknown>
  readonly #isFile: boolean
  readonly #isCommand: IsCommand
  /** Has arrived, and has not been taken. */
  #text = ''
  #hasEnded = false
  #reading: Promise<void> | undefined

  constructor(input: Readable, isCommand: IsCommand) {
    this.#chunks = input.setEncoding('utf8')[Symbol.asyncIterator]()
    this.#isFile = input instanceof ReadStream
    this.#isCommand = isCommand
  }

  /** The next line, with its line break. Undefined at the end of the input. */
  async next(): Promise<string | undefined> {
    while (!this.#text.includes('\n')) {
      if (this.#hasEnded) return undefined
      await this.#read()
    }
    const line = this.#text.slice(0, this.#text.indexOf('\n') + 1)
    this.#text = this.#text.slice(line.length)
    return line.replace(/\r\n$/, '\n')
  }

  /** Whether lines that have come with the source continue its last statement. */
  async isContinued(source: string): Promise<boolean> {
    for (;;) {
      const isContinued = isContinuedBy(source, wholeLinesOf(this.#text), this.#isCommand)
      if (isContinued !== undefined || this.#hasEnded) return isContinued === true
      if (!(await this.#readSoon())) return false
    }
  }

  /** @returns false if the writer pauses after a line */
  async #readSoon(): Promise<boolean> {
    const isInLine = this.#text !== '' && !this.#text.endsWith('\n')
    const arrived = this.#read().then(() => true)
    if (this.#isFile || isInLine) return await arrived
    // On a busy machine the timer may fire although the pipe has data, which the next turn of the event loop reads.
    return await Promise.race([arrived, setTimeout(PAUSE_MS).then(() => setImmediate(false))])
  }

  #read(): Promise<void> {
    return (this.#reading ??= this.#readChunk().finally(() => (this.#reading = undefined)))
  }

  async #readChunk(): Promise<void> {
    const chunk = await this.#chunks.next()
    this.#hasEnded = chunk.done === true
    if (chunk.done !== true) this.#text += chunk.value
    else if (/[^\n]$/.test(this.#text)) this.#text += '\n'
  }
}

function wholeLinesOf(text: string): Iterable<string> {
  return text.matchAll(/([^\n]*)\n/gy).map(([, line = '']) => line)
}
