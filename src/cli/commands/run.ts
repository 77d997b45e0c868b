import type { Command } from 'commander'
import { integerType } from '../settings.ts'
import { command } from './command-builder.ts'

export function runCommand(): Command {
  return command(
    'run',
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
    .option(
      '--profile <dir>',
      "save the workers' CPU profiles in this local directory, and print the costliest functions",
    )
    .conflicts('detach')
    .examples(
      'shoal run examples/word-count.ts /books/moby-dick.txt',
      'shoal run --peer p2 job.ts',
      'shoal run --profile profiles job.ts',
      'shoal run --detach --save /out job.ts',
    )
    .action(async (file, args, options, settings) => {
      if (options.detach)
        await (await import('../job/detach-job.ts')).detachJob(file, args, options.save, settings)
      else await (await import('../job/run-job.ts')).runJob(file, args, options, settings)
    })
    .passThroughOptions()
}

export function replCommand(): Command {
  return command(
    'repl',
    'Start an interactive TypeScript shell. `mesh` and the exports of the package are in scope, and top-level await works. Ctrl-C cancels a job, Ctrl-D exits. The history is stored in SHOAL_HISTORY, or ~/.shoal_history.',
  )
    .option(
      '--integers <type>',
      'number or bigint: what 64-bit integers of tables and files are (default: bigint)',
      integerType('--integers'),
    )
    .examples('shoal repl', 'shoal repl --integers number', 'shoal repl --peer p3')
    .runs(async () => (await import('../repl/repl.ts')).runRepl)
}
