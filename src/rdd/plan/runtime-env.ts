import type { z } from 'zod'
import { invalidOption, ShoalError } from '../../base/errors.ts'
import type { OptionNames } from '../known-options.ts'
import type * as schema from './schema/plan-schema.ts'

/**
 * What the tasks of a program need in addition to their closures and the packages that these import.
 * @example
 * await using mesh = await connect({ runtimeEnv: { envVars: { TAX_RATE: '19' } } })
 * await mesh.range(1).map(() => process.env['TAX_RATE']).first() // → '19'
 */
export interface RuntimeEnvOptions {
  /**
   * Environment variables that tasks get in addition to those of their peer, up to 128 KiB in total. Shoal writes the
   * values to no log, event or page. `TZ` changes the time zone of tasks, which is otherwise the program's. They are
   * set after the worker has started, so `NODE_OPTIONS` and `LD_LIBRARY_PATH` affect only the commands that a task
   * starts. With the value `undefined`, tasks find a variable absent. A task fails if it reads one that is not named
   * here, and that only the program has.
   */
  envVars?: Readonly<Record<string, string | undefined>>
  /** Installed packages to send although no import refers to them, such as a plugin that is named by a string. */
  packages?: readonly string[]
  /**
   * Files, directories and globs to send, relative to the working directory at `connect()`. Tasks find them under the
   * same relative paths. On peers with `--tasks threads`, pass `path.resolve(name)` to native code and commands.
   */
  files?: readonly string[]
  /**
   * Which of the program's own modules also run on workers. `'auto'` runs those that the job appears to need, such as
   * one that configures a package. `'import'` runs every module that imports a package which the job uses, or whose top
   * level changes a constant that workers make.
   * @default 'auto'
   */
  modules?: 'auto' | 'import'
}

export const RUNTIME_ENV_OPTIONS = {
  envVars: true,
  packages: true,
  files: true,
  modules: true,
} satisfies OptionNames<RuntimeEnvOptions>

export type RuntimeEnv = z.infer<typeof schema.runtimeEnv>
export type Bundle = z.infer<typeof schema.bundle>

/** Names and values together. They are sent with each batch of tasks. */
const VARIABLES_BYTES_MAX = 128 * 1024

/** Checks the option, and copies it so that later changes have no effect. @throws CONFIG_INVALID, which quotes no value */
export function checkedRuntimeEnv(given: RuntimeEnvOptions = {}): Required<RuntimeEnvOptions> {
  if (given === null) throw invalidOption('runtimeEnv', 'it must be an object, or be left out')
  const { envVars = {}, packages = [], files = [], modules = 'auto' } = given
  if (typeof envVars !== 'object' || envVars === null || Array.isArray(envVars))
    throw refused('envVars', 'must be an object of names and values, such as { TOKEN: process.env.TOKEN }')
  let bytes = 0
  for (const [name, value] of Object.entries(envVars)) {
    if (!/^[^=\0]+$/.test(name)) throw refused('envVars', 'has a name that is empty or contains "=" or NUL')
    if (value === undefined) continue
    if (typeof value !== 'string' || value.includes('\0'))
      throw refused(`envVars.${name}`, 'must be a string without NUL')
    bytes += Buffer.byteLength(name + value)
  }
  if (bytes > VARIABLES_BYTES_MAX)
    throw refused(
      'envVars',
      `has ${bytes} bytes, and the limit is ${VARIABLES_BYTES_MAX}; use runtimeEnv.files`,
    )
  for (const [option, list] of Object.entries({ packages, files })) {
    if (!Array.isArray(list) || list.some(item => typeof item !== 'string' || item === ''))
      throw refused(option, 'must be an array of strings')
  }
  if (modules !== 'auto' && modules !== 'import') throw refused('modules', "must be 'auto' or 'import'")
  return { envVars: { ...envVars }, packages: [...packages], files: [...files], modules }
}

/** The variables that have a value. */
export function sentVariables(envVars: RuntimeEnvOptions['envVars'] = {}): Record<string, string> {
  return Object.fromEntries(
    Object.entries(envVars).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  )
}

function refused(name: string, reason: string): ShoalError {
  const option = `runtimeEnv.${name}`
  return new ShoalError('CONFIG_INVALID', { option, reason }, `${option} ${reason}`)
}

let systemZone: string | undefined

/** The time zone of this process, as a value for `TZ`. */
export function processTimeZone(): string {
  const { TZ } = process.env
  // A path means nothing on another machine.
  if (TZ !== undefined && !/^:?\//.test(TZ)) return TZ === '' ? 'UTC' : TZ
  return (systemZone ??= new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC')
}
