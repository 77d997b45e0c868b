import { Argument, Command } from 'commander'

/** `shoal help fs put` is `shoal fs put --help`, and `shoal help NO_QUORUM` explains an error. */
export function helpCommand(): Command {
  return new Command('help')
    .description('Show help for a command, or explain an error code.')
    .argument('[topic...]', 'a command with its subcommand, or an error code in any letter case')
    .addHelpText('after', '\nExample:\n  $ shoal help fs put\n  $ shoal help NO_QUORUM')
    .action(async (words: string[], _options: unknown, self: Command) => {
      let at = self.parent ?? undefined
      for (const word of words) at = at?.commands.find(command => command.name() === word)
      if (at !== undefined) return at.outputHelp()
      const { explainTopic } = await import('../help-topics.ts')
      process.stdout.write(explainTopic(words.join(' '), self))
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
      '\nExample:\n  $ eval "$(shoal completion bash)"        # in ~/.bashrc' +
        '\n  $ eval "$(shoal completion zsh)"         # in ~/.zshrc, after compinit' +
        '\n  $ shoal completion fish | source         # in ~/.config/fish/config.fish',
    )
    .action(async (shell: (typeof SHELLS)[number], _options: unknown, self: Command) => {
      const { completionFor } = await import('../shell-completion.ts')
      process.stdout.write(completionFor(shell, self.parent!))
    })
}
