import type { Argument, Command, Option } from 'commander'

/** What `addSharedOptions()` in src/cli/settings.ts gives to a command. */
const COMMON = ['--debug', '--json', '--key VALUE', '--no-wait', '--peer VALUE', '--stale']

/**
 * What a command line can say, one thing a line:
 *
 *     shoal fs put WORD...                it takes any number of words
 *     shoal fs put --format VALUE         an option
 *     shoal fs put (common options)       all of `COMMON`
 *
 * What `--help` calls a word or a value does not appear: nobody types it.
 */
export function commandSurface(root: Command): string[] {
  return [...COMMON.map(flag => `shoal ${flag}`), ...linesOf(root, 'shoal')]
}

function linesOf(command: Command, path: string): string[] {
  const flags = command.options.flatMap(spellings)
  const isCommon = COMMON.every(flag => flags.includes(flag))
  const own = isCommon ? [...flags.filter(flag => !COMMON.includes(flag)), '(common options)'] : flags
  return [
    ...calls(command.registeredArguments).map(words => [path, ...words].join(' ')),
    ...own.map(flag => `${path} ${flag}`),
    ...command.commands.flatMap(each =>
      [each.name(), ...each.aliases()].flatMap(name => linesOf(each, `${path} ${name}`)),
    ),
  ]
}

/** With each number of words that it takes. */
function calls(words: readonly Argument[]): string[][] {
  const needed = words.filter(({ required }) => required).length
  return Array.from({ length: words.length - needed + 1 }, (_, more) =>
    words.slice(0, needed + more).map(({ variadic }) => (variadic ? 'WORD...' : 'WORD')),
  )
}

/** `-q, --quiet` can be said in two ways, `--level [n]` with a value and without. */
function spellings({ short, long, required, optional }: Option): string[] {
  const names = [short, long].filter(name => name !== undefined)
  return names.flatMap(name => [
    ...(required ? [] : [name]),
    ...(required || optional ? [`${name} VALUE`] : []),
  ])
}
