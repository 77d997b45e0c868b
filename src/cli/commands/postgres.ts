import { resolve } from 'node:path'
import type { Command } from 'commander'
import { duration } from '../settings.ts'
import { command, type CommandBuilder } from './command-builder.ts'

const ALL_PEERS = 'name every listening peer in the URL, for clients that fail over'
const DIALECT = 'the SQL of its connections; shoal is that of `shoal sql` (default: postgres)'
const DIALECTS = ['postgres', 'shoal'] as const

/** Adds the options of the PostgreSQL listener and the result cache to a command that starts peers. */
export function withPostgresOptions<Args extends unknown[], Options>(builder: CommandBuilder<Args, Options>) {
  return builder
    .optionWithPreset(
      '--postgres [address]',
      'serve PostgreSQL clients, read-only, at an address such as 10.0.0.1:5432; without a port, at the first free one from 5433',
      '127.0.0.1',
    )
    .option(
      '--postgres-cert <file>',
      'TLS certificate (PEM) for PostgreSQL clients, required beyond loopback',
      file => resolve(file),
    )
    .option('--postgres-key <file>', 'its private key (PEM)', file => resolve(file))
    .option('--result-cache', 'cache the results of HTTP and PostgreSQL clients (the default)')
    .option('--no-result-cache', 'run each of their queries, even a repeated one')
}

export function postgresCommand(): Command {
  const url = command(
    'url',
    'Print a URL for PostgreSQL clients. Its password is a token with the scope read.',
  )
    .option(
      '--expires <time>',
      'the lifetime, such as 12h or 30d (default: until the key is rotated)',
      duration('--expires'),
    )
    .option('--all-peers', ALL_PEERS)
    .choice('--dialect <name>', DIALECT, DIALECTS)
    .examples(`psql "$(shoal postgres url)" -c '\\dt'`, 'shoal postgres url --all-peers --dialect shoal')
    .runs(async () => (await import('../mesh/readers.ts')).showPostgresUrl)
  return command('postgres', 'Connect PostgreSQL clients to peers that run with --postgres.')
    .examples('shoal postgres url')
    .action(async (_settings, self) => self.help())
    .addCommand(url)
}

export function readerCommand(): Command {
  const add = command('add', 'Add a reader, and print a URL with its password, once.')
    .argument('<name>', 'its user name')
    .requiredOption(
      '--tables <names>',
      'the tables and views that it may query, with commas between; * and ? are wildcards',
    )
    .option(
      '--timeout <time>',
      'cancel each of its queries after this long, such as 30s or 5m (default: no limit)',
      duration('--timeout'),
    )
    .option('--all-peers', ALL_PEERS)
    .choice('--dialect <name>', DIALECT, DIALECTS)
    .examples(
      `shoal reader add finance --tables 'revenue,report_*'`,
      'shoal reader add dashboards --tables revenue --timeout 30s',
    )
    .runs(async () => (await import('../mesh/readers.ts')).addReader)
  const list = command('list', 'List the readers with their tables and timeouts.')
    .examples('shoal reader list')
    .runs(async () => (await import('../mesh/readers.ts')).showReaders)
  const remove = command('remove', 'Remove a reader, and end its connections on all peers.')
    .argument('<name>', 'its user name')
    .examples('shoal reader remove finance')
    .runs(async () => (await import('../mesh/readers.ts')).removeReader)
  return command('reader', 'Manage the users that may only query some tables.')
    .examples('shoal reader list')
    .runs(async () => (await import('../mesh/readers.ts')).showReaders)
    .addCommand(add)
    .addCommand(list)
    .addCommand(remove)
}
