import { once } from 'node:events'
import { inspect, type InspectOptions } from 'node:util'
import picocolors from 'picocolors'
import { asOneLine, forTerminal, withOwnColors } from './own-colors.ts'

const WRITE_CHARS = 2 ** 16

/** Exits quietly on EPIPE, as in `shoal fs cat … | head`. */
export function quietOnBrokenPipe(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EPIPE') process.exit(process.exitCode ?? 0)
      throw error
    })
  }
}

/** Hides Node's warnings about experimental features, which do not concern the user. */
export function quietOnExperiments(): void {
  process.removeAllListeners('warning')
  process.on('warning', warning => {
    if (warning.name !== 'ExperimentalWarning') note(`${errorColors.yellow('warning')}: ${warning.message}`)
  })
}

/** Prints a result to stdout, with its control characters escaped. */
export function print(text: string): void {
  process.stdout.write(`${forTerminal(text)}\n`)
}

/** Prints a result that scripts read, so a pipe or a file gets it unescaped. */
export function printData(text: string): void {
  if (process.stdout.isTTY) print(text)
  else process.stdout.write(`${text}\n`)
}

/** A write costs more than a line, so this joins the lines of some items for each call of `write`. */
export function printLines<Item>(
  items: readonly Item[],
  lineOf: (item: Item) => string,
  write: (text: string) => void,
): void {
  let lines: string[] = []
  let chars = 0
  for (const item of items) {
    const line = lineOf(item)
    lines.push(line)
    if ((chars += line.length + 1) < WRITE_CHARS) continue
    write(lines.join('\n'))
    ;[lines, chars] = [[], 0]
  }
  if (lines.length > 0) write(lines.join('\n'))
}

/** Like `printData`, for a line with a path, whose line breaks a terminal shows escaped too. */
export function printPath(line: string): void {
  printData(process.stdout.isTTY ? asOneLine(line) : line)
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, undefined, 2))
}

/** Prints a diagnostic line to stderr. */
export function note(text: string): void {
  process.stderr.write(`${forTerminal(text)}\n`)
}

/** Writes bytes to stdout, with backpressure. */
export async function printBytes(chunk: Uint8Array): Promise<void> {
  if (!process.stdout.write(chunk)) await once(process.stdout, 'drain')
}

/** True if stderr is a terminal that can show progress. */
export function isTerminal(): boolean {
  return process.stderr.isTTY === true && process.env['TERM'] !== 'dumb'
}

/** picocolors' own detection checks only stdout, and colours pipes and files whenever `CI` is set. */
function hasColors(stream: NodeJS.WriteStream): boolean {
  const { NO_COLOR = '', FORCE_COLOR = '', TERM } = process.env
  if (NO_COLOR !== '') return false
  if (FORCE_COLOR !== '') return FORCE_COLOR !== '0' && FORCE_COLOR !== 'false'
  return stream.isTTY === true && TERM !== 'dumb'
}

type Style = 'bold' | 'dim' | 'red' | 'yellow' | 'green' | 'cyan' | 'blue'

function colorsOf(stream: NodeJS.WriteStream): Record<Style, (text: string) => string> {
  const isOn = hasColors(stream)
  const all = picocolors.createColors(isOn)
  const style = (name: Style) => (text: string) => (isOn ? withOwnColors(all[name](forTerminal(text))) : text)
  return {
    bold: style('bold'),
    dim: style('dim'),
    red: style('red'),
    yellow: style('yellow'),
    green: style('green'),
    cyan: style('cyan'),
    blue: style('blue'),
  }
}

/** Colours for stdout. Coloured text must be written with `print`, `note` or `forTerminal`. */
export const colors = colorsOf(process.stdout)

/** Colours for stderr. */
export const errorColors = colorsOf(process.stderr)

export function shown(value: unknown, options: InspectOptions = {}): string {
  const isColored = process.stdout.isTTY === true && hasColors(process.stdout)
  return isColored ? withOwnColors(inspect(value, { ...options, colors: true })) : inspect(value, options)
}
