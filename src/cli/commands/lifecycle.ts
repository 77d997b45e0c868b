import type { Command } from 'commander'
import { wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'
import { withBudgetOptions } from './budget-options.ts'
import { withPostgresOptions } from './postgres.ts'

const DIR = 'directory that contains .shoal (default: search upwards from here)'

/** up, down, start, stop. */
export function lifecycleCommands(): Command[] {
  return [
    upCommand(),
    command(
      'down',
      'Stop all local peers. Their data stays on disk, and `shoal up` restarts them. Temporary peers do not wait for their jobs.',
    )
      .option('--dir <dir>', DIR)
      .examples('shoal down')
      .runs(async () => (await import('../mesh/mesh-down.ts')).down),
    command('start', 'Restart one local peer. It uses the options of its last start.')
      .argument('<peer>', 'peer name')
      .option('--dir <dir>', DIR)
      .option('--foreground', 'run it in this process and log to standard error, as for a service manager')
      .examples('shoal start p2')
      .runs(async () => (await import('../peer/one-peer.ts')).startOne),
    command(
      'stop',
      'Stop one local peer. Its data stays on disk, and `shoal start` restarts it. A temporary peer first waits for its jobs, within its --notice.',
    )
      .argument('<peer>', 'peer name')
      .option('--kill', 'kill the process at once, to simulate a crash')
      .option('--dir <dir>', DIR)
      .examples('shoal stop p2', 'shoal stop p2 --kill')
      .runs(async () => (await import('../peer/one-peer.ts')).stopOne),
  ]
}

function upCommand(): Command {
  const up = command(
    'up',
    'Start a mesh on this machine. If one exists, start its stopped peers. Without --listen, each peer counts as a separate host for replica placement.',
  )
    .option(
      '--peers <n>',
      'number of permanent peers (default: the previous number, or 3; with --listen, 1)',
      wholeNumber('--peers', 1, 256),
    )
    .option(
      '--temporary <n>',
      'number of additional peers that only run tasks, named t1, t2 and so on (default: the previous number, or 0)',
      wholeNumber('--temporary', 0, 256),
    )
    .option(
      '--listen <address>',
      'listen address, such as 0.0.0.0, so that other machines can join; peers use consecutive ports from 4001 (default: the previous address, or 127.0.0.1)',
    )
    .option(
      '--workers <n>',
      'task workers per peer (default: the cores divided among the peers, fewer if memory is low)',
      wholeNumber('--workers', 1, 1024),
    )
  return withBudgetOptions(up)
    .option(
      '--packages <dir>',
      'directory whose node_modules has the npm packages that programs cannot send (default: the directory that contains .shoal)',
    )
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards, or create it here)')
    .option(
      '--http <address>',
      'HTTP server address, such as 0.0.0.0; peers use consecutive ports (default: 127.0.0.1 and the first free port from 4040)',
    )
    .option('--no-http', 'disable the HTTP server')
    .with(withPostgresOptions)
    .option('--allow-chaos', 'let `shoal chaos` inject network partitions and full disks')
    .option('--foreground', 'stay in the foreground, and stop all peers on Ctrl-C')
    .examples(
      'shoal up --peers 5',
      'shoal up --temporary 2',
      'shoal up --peers 2 --memory 512mb',
      'shoal up --listen 0.0.0.0',
    )
    .runs(async () => (await import('../mesh/up/mesh-up.ts')).up)
}
