import { readFileSync } from 'node:fs'
import { parseEnv } from 'node:util'
import type { Command, Option } from 'commander'
import { messageOf } from '../base/caught-value.ts'
import { invalidOption, ShoalError } from '../base/errors.ts'
import { several } from './settings.ts'

/** Other variables that a settings file may set, as an environment does. */
const OTHERS = ['SHOAL_LOG', 'SHOAL_PEER', 'SHOAL_KEY']

/** An option's environment variable: SHOAL_MESH_KEY for --mesh-key. SHOAL_LOG is already the log level. */
export function variableOf({ long }: Pick<Option, 'long'>): string {
  return long === '--log' ? 'SHOAL_LOG_FILE' : `SHOAL_${long!.slice(2).replaceAll('-', '_').toUpperCase()}`
}

/**
 * Resolves a command's own options. Precedence: the command line, the environment, then a file of `NAME=value` lines,
 * as systemd and container engines also read. Commander's defaults are only help text, and are omitted.
 * @throws LOCAL_FILE, CONFIG_INVALID that names the variable
 */
export function givenOptions(
  command: Command,
  own: readonly Option[],
  configFile: string | undefined,
): Record<string, unknown> {
  const inFile = configFile === undefined ? {} : readSettings(configFile, own)
  for (const name of OTHERS) if (inFile[name] !== undefined) process.env[name] ??= inFile[name]
  const given: Record<string, unknown> = {}
  for (const option of own) {
    const key = option.attributeName()
    const name = variableOf(option)
    if (command.getOptionValueSource(key) === 'cli') given[key] = command.getOptionValue(key)
    else if ((process.env[name] ?? '') !== '') given[key] = valueOf(option, process.env[name]!, name)
    else if ((inFile[name] ?? '') !== '')
      given[key] = valueOf(option, inFile[name]!, `${name} in ${configFile}`)
  }
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
}

function readSettings(file: string, own: readonly Option[]): Record<string, string | undefined> {
  let settings: Record<string, string | undefined>
  try {
    settings = parseEnv(readFileSync(file, 'utf8'))
  } catch (error) {
    const reason = messageOf(error)
    throw new ShoalError('LOCAL_FILE', { path: file, reason }, `cannot read the settings: ${reason}`)
  }
  const known = [...own.map(variableOf), ...OTHERS]
  const unknown = Object.keys(settings).find(name => !known.includes(name))
  if (unknown === undefined) return settings
  throw invalidOption(`${unknown} in ${file}`, `there is no such setting; there are ${known.join(', ')}`)
}

/** Parses a value as on the command line. A repeatable option takes a list separated by commas or spaces. */
function valueOf(option: Option, text: string, place: string): unknown {
  if (option.isBoolean() || option.negate || option.optional) {
    if (/^(1|true|yes|on)$/i.test(text)) return option.presetArg ?? !option.negate
    if (/^(0|false|no|off)$/i.test(text)) return option.isBoolean() ? false : undefined
    if (!option.optional) throw invalidOption(place, `it is true or false, not ${JSON.stringify(text)}`)
  }
  const { parseArg } = option
  if (parseArg === undefined) return text
  if (parseArg === several) return text.split(/[,\s]+/).filter(part => part !== '')
  try {
    return parseArg<unknown>(text, undefined)
  } catch (error) {
    throw error instanceof ShoalError ? invalidOption(place, error.message) : error
  }
}
