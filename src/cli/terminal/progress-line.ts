import { SingleBar } from 'cli-progress'
import { asOneLine, forTerminal } from './own-colors.ts'
import { isTerminal } from './terminal.ts'

const TICK_MS = 100

type Output = NodeJS.WriteStream

/**
 * Shows progress on stderr, on the last line of a terminal only. Other output appears above it: the line is erased
 * before each write, and redrawn at the next tick.
 */
export class ProgressLine implements Disposable {
  readonly #text: () => string | undefined
  readonly #writes = new Map<Output, Output['write']>()
  #timer: NodeJS.Timeout | undefined
  #bar: SingleBar | undefined
  /** True while other output has left a line unfinished, which drawing would overwrite. */
  #isMidLine = false

  /** @param text called at each tick; undefined shows no line */
  constructor(text: () => string | undefined) {
    this.#text = text
    if (!isTerminal()) return
    this.#timer = setInterval(() => this.#draw(), TICK_MS).unref()
  }

  #draw(): void {
    const line = this.#text()
    if (line === undefined || this.#isMidLine) return
    this.#bar ??= this.#start()
    this.#bar.update(0, { line: forTerminal(asOneLine(line)) })
  }

  #start(): SingleBar {
    if (this.#writes.size === 0) for (const stream of [process.stdout, process.stderr]) this.#watch(stream)
    const bar = new SingleBar({
      // The bar bypasses the write hook, which would erase it.
      stream: Object.create(process.stderr, { write: { value: this.#writes.get(process.stderr) } }),
      clearOnComplete: true,
      hideCursor: true,
      linewrap: true,
      forceRedraw: true,
      gracefulExit: false,
      format: (_options, _params, { line }: { line?: string }) => line ?? '',
    })
    bar.start(1, 0, { line: '' })
    return bar
  }

  #watch(stream: Output): void {
    const write = stream.write.bind(stream)
    this.#writes.set(stream, write)
    const writeAbove = (...args: [written: string | Uint8Array, ...rest: unknown[]]): unknown => {
      if (stream.isTTY) {
        this.#hide()
        const [written] = args
        this.#isMidLine = !(typeof written === 'string' ? written.endsWith('\n') : written.at(-1) === 0x0a)
      }
      return Reflect.apply(write, undefined, args)
    }
    Reflect.set(stream, 'write', writeAbove)
  }

  /** The bar puts the cursor back to where it began, so nothing may have been written since. */
  #hide(): void {
    this.#bar?.stop()
    this.#bar = undefined
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    this.#hide()
    for (const [stream, write] of this.#writes) stream.write = write
    this.#writes.clear()
  }
}
