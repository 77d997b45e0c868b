import { Command, type Command as CommandType } from 'commander'

/** `shoal help fs put` is `shoal fs put --help`. */
export function helpCommand(): CommandType {
  return new Command('help')
    .description('Show help for a command.')
    .argument('[command...]', 'command and subcommand')
    .addHelpText('after', '\nExample:\n  $ shoal help fs put')
    .action((words: string[], _options: unknown, self: CommandType) => {
      let at = self.parent!
      for (const word of words) {
        const next = at.commands.find(command => command.name() === word)
        if (next === undefined) self.error(`error: there is no command '${words.join(' ')}'`)
        at = next
      }
      at.outputHelp()
    })
}

export function versionCommand(version: string): CommandType {
  return new Command('version')
    .description('Print the version.')
    .addHelpText('after', '\nExample:\n  $ shoal version')
    .action(() => {
      process.stdout.write(`${version}\n`)
    })
}
