import { Argument, Command, type Command as CommandType } from 'commander'

const SHELLS = ['bash', 'zsh', 'fish'] as const

export function completionCommand(): CommandType {
  return new Command('completion')
    .description('Print a shell completion script.')
    .addArgument(new Argument('<shell>', 'target shell').choices(SHELLS))
    .addHelpText(
      'after',
      '\nExample:\n  $ eval "$(shoal completion bash)"        in ~/.bashrc' +
        '\n  $ eval "$(shoal completion zsh)"         in ~/.zshrc, after compinit' +
        '\n  $ shoal completion fish | source         in ~/.config/fish/config.fish',
    )
    .action(async (shell: (typeof SHELLS)[number], _options: unknown, self: CommandType) => {
      const { completionFor } = await import('../shell-completion.ts')
      process.stdout.write(completionFor(shell, self.parent!))
    })
}
