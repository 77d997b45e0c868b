import { once } from 'node:events'
import { inspect } from 'node:util'
import colors from 'picocolors'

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

/** Colours for stderr; picocolors checks only stdout. */
export const errorColors = colors.createColors(
  process.stderr.isTTY === true && (process.env['NO_COLOR'] ?? '') === '' && process.env['TERM'] !== 'dumb',
)

export { default as colors } from 'picocolors'

export function shown(value: unknown): string {
  return inspect(value, { colors: process.stdout.isTTY === true && colors.isColorSupported })
}
