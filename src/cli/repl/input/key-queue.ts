import type { Key } from 'node:readline'
import type { REPLServer } from 'node:repl'
import { warnOfMissingInterface } from '../../../base/process/private-interfaces.ts'
import { isContinuedBy } from './continuation.ts'

/** A terminal in this mode marks the start and the end of each paste. */
const BRACKETED_PASTE = { on: '\x1b[?2004h', off: '\x1b[?2004l' }
/** Where a terminal does not mark a paste, keys with shorter pauses than this have arrived together. */
const PAUSE_MS = 15
/** A paste whose end is lost must not block the keyboard. */
const PASTE_PAUSE_MS_MAX = 10_000

const PLAIN_TEXT = /^[\t\P{Cc}]+$/u
/** Stands for the keys of several characters. */
const TEXT: Key = {}

interface Keystroke {
  text: string | undefined
  key: Key
  /** readline completes only at a key that ends its chunk of input. Otherwise a Tab is text. */
  endsChunk: boolean
  isPasted: boolean
  /** The keys after it have arrived separately. */
  isLast?: boolean
}

/**
 * Holds keys back while a line runs, as Node's own REPL does, and while a paste arrives. So pasted lines run one after
 * another, and the REPL can look ahead for the rest of a statement.
 */
export class KeyQueue {
  readonly #server: REPLServer
  readonly #isBusy: () => boolean
  #deliver: (text: string | undefined, key: Key | undefined) => void = () => {}
  #waiting: Keystroke[] = []
  #next = 0
  #isInPaste = false
  /** True while readline takes an Enter that has arrived with further keys. */
  #hasLinesAhead = false
  /** Set while more keys are expected. */
  #arriving: NodeJS.Timeout | undefined

  constructor(server: REPLServer, isBusy: () => boolean) {
    this.#server = server
    this.#isBusy = isBusy
  }

  start(): void {
    const server = this.#server
    const usual: unknown = Reflect.get(server, '_ttyWrite')
    if (typeof usual !== 'function')
      return warnOfMissingInterface('_ttyWrite', 'pasted lines may run concurrently, and chains may break')
    this.#deliver = (text, key) => void Reflect.apply(usual, server, [text, key])
    Reflect.set(server, '_ttyWrite', (text: string | undefined, key?: Key) => this.#onKey(text, key))
    server.on('close', () => this.stop())
    if (process.env['TERM'] !== 'dumb') markPastes(server)
  }

  /** Drops all further keys. */
  stop(): void {
    this.#deliver = () => {}
  }

  /** Drops the keys that wait. @returns whether they had any text */
  drop(): boolean {
    const hasText = this.#waiting.slice(this.#next).some(({ text = '' }) => text.trim() !== '')
    this.#keep([])
    return hasText
  }

  /** Whether lines that have arrived with the source, which was just entered, continue its last statement. */
  isContinued(source: string): boolean {
    const isCommand = (name: string): boolean => Object.hasOwn(this.#server.commands, name)
    return this.#hasLinesAhead && isContinuedBy(source, this.#linesAhead(), isCommand) === true
  }

  /** Passes on the keys that have waited, until one of them starts an evaluation. */
  resume(): void {
    while (this.#next < this.#waiting.length && this.#arriving === undefined && !this.#isBusy()) {
      const { text, key, endsChunk, isLast } = this.#waiting[this.#next++]!
      this.#hasLinesAhead = isEnter(key) && isLast !== true
      Reflect.set(this.#server, 'isCompletionEnabled', endsChunk)
      this.#deliver(text, key)
      this.#hasLinesAhead = false
    }
    if (this.#next === this.#waiting.length) this.#keep([])
  }

  #onKey(text: string | undefined, key: Key | undefined): void {
    // The REPL writes to itself without a key, as for `.load`.
    if (key === undefined) return this.#deliver(text, key)
    if (key.name === 'paste-start') return this.#onPasteStart()
    if (key.name === 'paste-end') return this.#onPasteEnd()
    if (key.ctrl === true && key.name === 'c' && (this.#isBusy() || this.#isInPaste))
      return this.#interrupt(text, key)
    const endsChunk = !this.#isInPaste && Reflect.get(this.#server, 'isCompletionEnabled') === true
    this.#add({ text, key, endsChunk, isPasted: this.#isInPaste })
    if (this.#arriving !== undefined) this.#arriving.refresh()
    else if (isEnter(key)) this.#awaitKeys(PAUSE_MS)
    else this.resume()
  }

  /** Joins the characters of a paste, because the REPL redraws the whole statement for each key. */
  #add(stroke: Keystroke): void {
    const last = this.#next < this.#waiting.length ? this.#waiting.at(-1) : undefined
    if (stroke.endsChunk || !PLAIN_TEXT.test(stroke.text ?? '')) this.#waiting.push(stroke)
    else if (last?.key === TEXT && last.isPasted === stroke.isPasted) last.text += stroke.text ?? ''
    else this.#waiting.push({ ...stroke, key: TEXT })
  }

  #awaitKeys(pauseMs: number): void {
    clearTimeout(this.#arriving)
    this.#arriving = setTimeout(() => this.#onArrived(), pauseMs)
  }

  #onPasteStart(): void {
    this.#isInPaste = true
    this.#awaitKeys(PASTE_PAUSE_MS_MAX)
  }

  #onPasteEnd(): void {
    const last = this.#waiting.at(-1)
    // readline redraws the line only at the end of a chunk.
    if (last?.isPasted === true) last.endsChunk = true
    this.#onArrived()
  }

  #onArrived(): void {
    clearTimeout(this.#arriving)
    this.#arriving = undefined
    this.#isInPaste = false
    const last = this.#waiting.at(-1)
    if (last !== undefined) last.isLast = true
    this.resume()
  }

  /** The rest of a paste relies on the statement that is interrupted. What the user has typed ahead stays. */
  #interrupt(text: string | undefined, key: Key): void {
    this.#keep(this.#waiting.slice(this.#next).filter(({ isPasted }) => !isPasted))
    this.#deliver(text, key)
    this.#onArrived()
  }

  #keep(waiting: Keystroke[]): void {
    this.#waiting = waiting
    this.#next = 0
  }

  *#linesAhead(): Generator<string> {
    let line = ''
    for (let at = this.#next; at < this.#waiting.length; at++) {
      const { text = '', key, isLast } = this.#waiting[at]!
      if (isEnter(key)) yield line
      line = isEnter(key) ? '' : line + text
      if (isLast === true) break
    }
    yield line
  }
}

function isEnter({ name }: Key): boolean {
  return name === 'return' || name === 'enter'
}

function markPastes(server: REPLServer): void {
  const turnOn = (): void => void process.stdout.write(BRACKETED_PASTE.on)
  turnOn()
  // The shell turns the mode off when it resumes a suspended program.
  server.on('SIGCONT', turnOn)
  process.on('exit', () => process.stdout.write(BRACKETED_PASTE.off))
}
