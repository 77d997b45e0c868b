import { Command, Option } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function runCommand(): Command {
  const command = new Command('run')
    .description(
      'Run a TypeScript or JavaScript job. If its default export is a function, it is called with the mesh ' +
        'and the arguments. Otherwise the module calls connect() itself. Options must come before the file. SHOAL_ENV_VARS=A,B passes these environment variables to the tasks.',
    )
    .argument('<file>', 'job module')
    .argument('[args...]', 'arguments for the job')
    .option('--detach', 'submit the returned RDD as a detached job, print the job id and exit')
    .option(
      '--save <path>',
      'with --detach: save the RDD as text in this mesh directory instead of collecting it',
    )
    .option('--print', 'print the return value, one array element per line (default: only on a terminal)')
    .addOption(
      new Option(
        '--profile <dir>',
        "save the workers' CPU profiles in this local directory, and print the costliest functions",
      ).conflicts('detach'),
    )
    .passThroughOptions()
  return shared(
    command,
    'shoal run examples/word-count.ts /books/moby-dick.txt',
    'shoal run --peer p2 job.ts',
    'shoal run --profile profiles job.ts',
    'shoal run --detach --save /out job.ts',
  ).action(
    async (
      file: string,
      args: string[],
      options: { detach?: true; save?: string; print?: true; profile?: string },
      self: Command,
    ) => {
      if (options.detach === true) {
        const { detachJob } = await import('../job/detach-job.ts')
        await detachJob(file, args, options.save, settingsOf(self))
        return
      }
      const { runJob } = await import('../job/run-job.ts')
      await runJob(file, args, options, settingsOf(self))
    },
  )
}

export function replCommand(): Command {
  const command = new Command('repl').description(
    'Start an interactive TypeScript shell. `mesh` is in scope and top-level await works. Ctrl-C cancels a job, Ctrl-D exits. The history is stored in SHOAL_HISTORY, or ~/.shoal_history.',
  )
  return shared(command, 'shoal repl', 'shoal repl --peer p3').action(
    async (_options: unknown, self: Command) => {
      const { runRepl } = await import('../repl/repl.ts')
      await runRepl(settingsOf(self))
    },
  )
}
