import { Argument, Command } from 'commander'

/** `shoal help fs put` is `shoal fs put --help`. */
export function helpCommand(): Command {
  return new Command('help')
    .description('Show help for a command.')
    .argument('[command...]', 'command and subcommand')
    .addHelpText('after', '\nExample:\n  $ shoal help fs put')
    .action((words: string[], _options: unknown, self: Command) => {
      let at = self.parent!
      for (const word of words) {
        const next = at.commands.find(command => command.name() === word)
        if (next === undefined) self.error(`error: there is no command '${words.join(' ')}'`)
        at = next
      }
      at.outputHelp()
    })
}

export function versionCommand(version: string): Command {
  return new Command('version')
    .description('Print the version.')
    .addHelpText('after', '\nExample:\n  $ shoal version')
    .action(() => {
      process.stdout.write(`${version}\n`)
    })
}

const SHELLS = ['bash', 'zsh', 'fish'] as const

export function completionCommand(): Command {
  return new Command('completion')
    .description('Print a shell completion script.')
    .addArgument(new Argument('<shell>', 'target shell').choices(SHELLS))
    .addHelpText(
      'after',
      '\nExample:\n  $ eval "$(shoal completion bash)"        in ~/.bashrc' +
        '\n  $ eval "$(shoal completion zsh)"         in ~/.zshrc, after compinit' +
        '\n  $ shoal completion fish | source         in ~/.config/fish/config.fish',
    )
    .action(async (shell: (typeof SHELLS)[number], _options: unknown, self: Command) => {
      const { completionFor } = await import('../shell-completion.ts')
      process.stdout.write(completionFor(shell, self.parent!))
    })
}
