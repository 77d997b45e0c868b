import { once } from 'node:events'
import { inspect } from 'node:util'
import picocolors from 'picocolors'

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

/** Prints a result to stdout, as one line. */
export function print(text: string): void {
  process.stdout.write(`${text}\n`)
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, undefined, 2))
}

/** Prints a diagnostic line to stderr. */
export function note(text: string): void {
  process.stderr.write(`${text}\n`)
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

/** Colours for stdout. */
export const colors = picocolors.createColors(hasColors(process.stdout))

/** Colours for stderr. */
export const errorColors = picocolors.createColors(hasColors(process.stderr))

export function shown(value: unknown): string {
  return inspect(value, { colors: process.stdout.isTTY === true && colors.isColorSupported })
}
