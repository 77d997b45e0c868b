import type { Command } from 'commander'
import { invalidOption } from '../base/errors.ts'

/** Options that every command takes, before or after its name. */
export interface Settings {
  /** Addresses, separated by commas, or the name of a local peer. */
  peer?: string
  /** A `mesh.key` file. */
  key?: string
  /** For programs: one JSON value on stdout, errors as JSON on stderr. */
  json: boolean
  /** False for `--no-wait`: do not wait for a leader. */
  wait: boolean
  /** Allows stale reads from the attached peer. `--no-wait` implies it. */
  stale: boolean
  /** Show stacks. */
  debug: boolean
}

/** Adds the options that all commands share. */
export function addSharedOptions(command: Command): Command {
  return command
    .option(
      '--peer <address>',
      'peer to connect to: an address, several with commas, or a local peer name (env: SHOAL_PEER)',
    )
    .option('--key <file>', 'mesh key file (env: SHOAL_KEY)')
    .option('--json', 'print the result as JSON, and errors as JSON on stderr')
    .option('--no-wait', 'do not wait for a leader; implies --stale, and makes up and down return at once')
    .option(
      '--stale',
      'allow stale reads from the connected peer, even without a leader, and report their age',
    )
    .option('--debug', 'show stack traces')
}

/** Reads the shared options. One given after the command's name overrides one before it. */
export function settingsOf(command: Command): Settings {
  const given: Record<string, unknown> = {}
  for (let at: Command | null = command; at !== null; at = at.parent) {
    for (const [name, value] of Object.entries(at.opts())) {
      const source = at.getOptionValueSource(name)
      if (source === 'cli' && !(name in given)) given[name] = value
    }
  }
  const { peer, key, json, wait, stale, debug } = given
  return {
    ...(typeof peer === 'string' && { peer }),
    ...(typeof key === 'string' && { key }),
    json: json === true,
    wait: wait !== false,
    stale: stale === true || wait === false,
    debug: debug === true,
  }
}

/** Whether `--wait` was given. Its value is also true by default, as the opposite of the shared `--no-wait`. */
export function hasWaitFlag(command: Command): boolean {
  return command.getOptionValue('wait') === true && command.getOptionValueSource('wait') === 'cli'
}

/** The settings that say which mesh to connect to, as the library names them. */
export function connectOptions({ peer, key }: Settings): { peer?: string; keyFile?: string } {
  return { ...(peer === undefined ? {} : { peer }), ...(key === undefined ? {} : { keyFile: key }) }
}

/** A parser for integer options. */
export function wholeNumber(option: string, min: number, max: number): (text: string) => number {
  return text => {
    const value = Number(text)
    if (text.trim() !== '' && Number.isSafeInteger(value) && value >= min && value <= max) return value
    const reason = `it must be a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`
    throw invalidOption(option, reason)
  }
}

/** A parser for numeric options that may be fractional. */
export function numberFrom(option: string, min: number, max: number): (text: string) => number {
  return text => {
    const value = Number(text)
    if (text.trim() !== '' && value >= min && value <= max) return value
    throw invalidOption(option, `it must be a number from ${min} to ${max}, not ${JSON.stringify(text)}`)
  }
}

const BYTE_UNITS: Record<string, number> = { '': 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30, t: 2 ** 40 }

/** A parser for options that are sizes: '512m', '512mb', '2GiB', all in powers of 1024; without a unit, bytes. */
export function byteCount(option: string, min: number): (text: string) => number {
  return text => {
    const [, digits = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([kmgt]?)(?:i?b)?$/i.exec(text.trim()) ?? []
    const value = Math.floor(Number(digits) * (BYTE_UNITS[unit.toLowerCase()] ?? Number.NaN))
    if (digits !== '' && Number.isSafeInteger(value) && value >= min) return value
    const least = min > 0 ? `, at least ${min / 2 ** 20}mb` : ''
    const reason = `it must be a size such as 512mb or 2g${least}, not ${JSON.stringify(text)}`
    throw invalidOption(option, reason)
  }
}

const UNIT_MS: Record<string, number> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** A parser for options that are durations, such as '90s' or '30d'. It returns milliseconds. */
export function duration(option: string, minMs = 1): (text: string) => number {
  return text => {
    const [, digits, unit = ''] = /^(\d{1,7})([smhd])$/.exec(text) ?? []
    const value = Number(digits) * (UNIT_MS[unit] ?? Number.NaN)
    if (value >= minMs) return value
    const reason = `it must be a duration such as 90s, 15m, 12h or 30d, not ${JSON.stringify(text)}`
    throw invalidOption(option, reason)
  }
}

/** A parser for options that may be given several times. */
export function several(text: string, before: readonly string[] = []): string[] {
  return [...before, text]
}

/** A parser for the option `integers` of `connect()`. */
export function integerType(option: string): (text: string) => 'bigint' | 'number' {
  return text => {
    if (text === 'bigint' || text === 'number') return text
    throw invalidOption(option, `it is number or bigint, not ${JSON.stringify(text)}`)
  }
}
