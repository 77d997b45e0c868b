import { fileURLToPath } from 'node:url'
import { stripVTControlCharacters } from 'node:util'
import { hasCode, ShoalError, toWire } from '../../base/errors.ts'
import { slashed } from '../../base/paths/machine-paths.ts'
import { printable } from '../../base/printable.ts'
import { EXIT_INTERRUPTED, Interrupted } from './interrupt.ts'
import { errorColors, note } from './terminal.ts'

export const EXIT_FAILED = 1
/** Exit code for a wrong command line. */
export const EXIT_USAGE = 2

/** Prints an error to stderr as one block. @returns the exit code */
export function reportError(error: unknown, options: ReportOptions & { json?: boolean } = {}): number {
  if (error instanceof Interrupted) {
    if (options.json !== true) note('interrupted')
    return EXIT_INTERRUPTED
  }
  if (options.json === true) note(JSON.stringify({ error: toWire(error) }))
  else note(describeError(error, options))
  return error instanceof ShoalError && error.code === 'CONFIG_INVALID' ? EXIT_USAGE : EXIT_FAILED
}

interface ReportOptions {
  debug?: boolean
  /** The error comes from the user's program, so its stack frames are shown. */
  isJob?: boolean
}

/** 'error CODE: message', followed by where it occurred. */
export function describeError(error: unknown, options: ReportOptions = {}): string {
  const { red, bold, dim } = errorColors
  const lines: string[] = []
  if (error instanceof ShoalError) {
    lines.push(`${red(bold(`error ${error.code}`))}: ${withPrintablePath(error)}`)
    const where = whereItFailed(error)
    lines.push(
      ...(where.length === 0 && options.isJob === true ? ownFrames(error) : where).map(line => dim(line)),
    )
    if (hasCode(error, 'INTERNAL') && error.details.reason !== error.message)
      lines.push(dim(error.details.reason))
  } else {
    lines.push(`${red(bold('error'))}: ${headline(error)}`)
    lines.push(...ownFrames(error).map(line => dim(line)))
  }
  if (options.debug === true && error instanceof Error) lines.push(dim(fullStack(error)))
  return lines.join('\n')
}

/** A message may have several lines, but a line break in a name must not pass for one. */
function withPrintablePath({ message, details }: ShoalError): string {
  return 'path' in details ? message.replaceAll(details.path, printable) : message
}

/** Peer, partition, attempt and the user's own lines of a task that failed. */
function whereItFailed(error: ShoalError): string[] {
  const {
    peer,
    peerName = peer,
    stage,
    partition,
    attempt,
    stack,
  } = error.details as Partial<
    Record<'peer' | 'peerName' | 'stage' | 'partition' | 'attempt' | 'stack', unknown>
  >
  const lines: string[] = []
  if (typeof stage === 'number' && typeof partition === 'number') {
    const who = typeof peerName === 'string' && peerName !== '' ? `on peer ${peerName}, ` : ''
    const which = typeof attempt === 'number' ? `, attempt ${attempt + 1}` : ''
    lines.push(`  ${who}stage ${stage}, partition ${partition}${which}`)
  }
  if (typeof stack === 'string') lines.push(...frames(stack))
  return lines
}

function headline(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  // `node:assert` colours its message on a terminal, and those codes would be shown escaped.
  if (error.name === 'AssertionError') return `${error.name}: ${stripVTControlCharacters(error.message)}`
  return error.name === 'Error' ? error.message : `${error.name}: ${error.message}`
}

const FRAMES_MAX = 6

function frames(stack: string): string[] {
  return stack
    .split('\n')
    .filter(line => /^\s+at |^caused by: /.test(line))
    .slice(0, FRAMES_MAX)
    .map(line => `  ${line.trim()}`)
}

/** Stack frames in Shoal's own sources are hidden. */
const OWN_SOURCES = ['../..', '../../../bin'].map(folder => fileURLToPath(new URL(folder, import.meta.url)))

/** The stack frames in the user's own code. */
function ownFrames(error: unknown): string[] {
  if (!(error instanceof Error)) return []
  const isTheirs = (line: string): boolean =>
    !OWN_SOURCES.some(own => line.includes(slashed(own))) &&
    !line.includes('node:') &&
    !line.includes('/node_modules/')
  const stack = (error.stack ?? '').split('\n')
  return frames(stack.filter(line => isTheirs(slashed(line))).join('\n'))
}

function fullStack(error: Error): string {
  const cause = error.cause instanceof Error ? `\ncaused by: ${fullStack(error.cause)}` : ''
  return `${error.stack ?? error.message}${cause}`
}
