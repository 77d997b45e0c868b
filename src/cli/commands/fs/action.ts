import type { Command } from 'commander'
import { ShoalError } from '../../../base/errors.ts'
import { settingsOf, shared, type Settings } from '../../settings.ts'

/** `args` are the positional arguments, with variadic ones flattened. */
type Action = (args: string[], options: Record<string, unknown>, settings: Settings) => Promise<void>

/** Adds the shared options, the examples and the action to a command. */
export function withAction(command: Command, examples: string[], action: Action): Command {
  return shared(command, ...examples).action(async (...given: unknown[]) => {
    const self = given.at(-1) as Command
    await action(
      self.processedArgs
        .flat()
        .filter(arg => arg !== undefined)
        .map(String),
      self.opts(),
      settingsOf(self),
    )
  })
}

/** The last of several arguments, and those before it. */
export function splitTarget(args: readonly string[]): { sources: string[]; target: string } {
  return { sources: args.slice(0, -1), target: args.at(-1)! }
}

/** `-h` means human-readable sizes, as in HDFS. */
export function withHumanSizes(
  command: Command,
  text = 'human-readable sizes, such as 1.5 MiB (the default)',
): Command {
  return command.helpOption('--help', 'display help for command').option('-h, --human', text)
}

/** Requires a target after the sources. @throws CONFIG_INVALID */
export function requireTarget(args: readonly string[], name: string): void {
  if (args.length >= 2) return
  const reason = `it is missing: give ${name} last, after the sources`
  throw new ShoalError(
    'CONFIG_INVALID',
    { option: name, reason },
    `${name}: ${reason} (add --help for usage)`,
  )
}
