import { duration } from '../settings.ts'
import type { CommandBuilder } from './command-builder.ts'

/** The options that `shoal peer` and `shoal join` share for temporary peers. */
export function withTemporaryOptions<Args extends unknown[], Options>(
  builder: CommandBuilder<Args, Options>,
) {
  return builder
    .option(
      '--temporary',
      'only run tasks: store no data, never vote, and leave the mesh when stopped or lost (default: as at the last start)',
    )
    .option('--no-temporary', 'make a temporary peer permanent')
    .option(
      '--notice <duration>',
      'after SIGTERM, how long a temporary peer waits at most for the jobs that have run tasks on it (default: 90s)',
      duration('--notice', 0),
    )
}
