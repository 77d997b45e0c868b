/**
 * The `shoal` command line, with the REPL and the Jupyter kernel. `commands/` declares each command and imports its
 * implementation lazily, to keep start-up fast. Read `commands/command-builder.ts`, `attached.ts` and
 * `peer/peer-process.ts` first.
 */
import { createRequire } from 'node:module'
import { Command, CommanderError } from 'commander'
import { inspectTemporalValues } from '../base/values/temporal.ts'
import { adminCommands } from './commands/admin.ts'
import { chaosCommand } from './commands/chaos.ts'
import { fsCommand } from './commands/fs.ts'
import { completionCommand, helpCommand, versionCommand } from './commands/help.ts'
import { inviteCommand, joinCommand } from './commands/invite.ts'
import { cancelCommand, jobCommand, jobsCommand } from './commands/job.ts'
import { lifecycleCommands } from './commands/lifecycle.ts'
import { leaderCommand, logsCommand, reportCommand, statusCommand } from './commands/monitor.ts'
import { jupyterCommand, notebookCommand } from './commands/notebook.ts'
import { openCommand, tokenCommand } from './commands/open.ts'
import { peerCommand } from './commands/peer.ts'
import { replCommand, runCommand } from './commands/run.ts'
import { scheduleCommand } from './commands/schedule.ts'
import { sqlCommand, typesCommand } from './commands/sql.ts'
import { streamsCommand } from './commands/streams.ts'
import { submitCommand } from './commands/submit.ts'
import { settingsOf, type Settings } from './settings.ts'
import { EXIT_FAILED, EXIT_USAGE, reportError } from './terminal/error-report.ts'
import { forTerminal } from './terminal/own-colors.ts'
import { quietOnBrokenPipe, quietOnExperiments } from './terminal/terminal.ts'
import { postgresCommand, readerCommand } from './commands/postgres.ts'

/** How long open connections may keep the process alive after the command is done. */
const LINGER_MS = 3_000

const MORE_HELP = `
Exit codes: 0 success, 1 failure, 2 usage error, 130 interrupted. A failed
command prints an error code, which \`shoal help CODE\` explains.

Example:
  $ shoal up --peers 5
  $ shoal fs put moby-dick.txt /books/moby-dick.txt --parents
  $ shoal repl`

/** Runs the CLI, and sets the exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  quietOnBrokenPipe()
  quietOnExperiments()
  inspectTemporalValues()
  let settings: Partial<Settings> = {}
  let isJob = false
  let lingerMs = LINGER_MS
  let hasThrown = false
  const fail = (error: unknown): void => {
    process.exit(reportError(error, { ...settings, isJob }))
  }
  process.on('uncaughtException', fail)
  try {
    const root = program().hook('preAction', (_root, command) => {
      settings = settingsOf(command)
      isJob = command.name() === 'run'
      // A peer has closed all that it owns, but a timer of libp2p would run for another second.
      if (command.name() === 'peer') lingerMs = 0
    })
    await root.parseAsync(argv, { from: 'user' })
  } catch (error) {
    process.exitCode =
      error instanceof CommanderError ? usageExit(error) : reportError(error, { ...settings, isJob })
    hasThrown = true
  }
  // A job's module may still have asynchronous work pending. If it has thrown, a pool or a timer must not keep it alive.
  if (!isJob || hasThrown) setTimeout(exitWhenRead, lingerMs).unref()
}

/** Exits once stdout has drained, which a pager can delay. */
function exitWhenRead(): void {
  if (process.stdout.writableLength === 0) process.exit()
  else process.stdout.once('drain', () => process.exit())
}

/** All commands with their options. */
export function program(): Command {
  const { version } = createRequire(import.meta.url)('../../package.json') as { version: string }
  const root = new Command('shoal')
    .description('A peer-to-peer dataset mesh: replicated files, RDDs and SQL.')
    .version(version, '-v, --version')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({ outputError: (text, write) => write(forTerminal(text)) })
    .showHelpAfterError('(add --help for usage)')
    .helpCommand(false)
    .configureHelp({ subcommandTerm: command => command.name() })
    .addHelpText('after', MORE_HELP)
    .option('--peer <address>', 'peer to connect to: an address or a local peer name')
    .option('--key <file>', 'mesh key file')
    .option('--json', 'print JSON')
    .option('--no-wait', 'do not wait for a leader')
    .option('--stale', 'allow stale reads')
    .option('--debug', 'show stack traces')
  const groups = {
    'Start and stop:': [...lifecycleCommands(), inviteCommand(), joinCommand(), peerCommand()],
    'Files and queries:': [
      fsCommand(),
      sqlCommand(),
      typesCommand(),
      replCommand(),
      notebookCommand(),
      postgresCommand(),
      readerCommand(),
    ],
    'Jobs:': [runCommand(), submitCommand(), jobsCommand(), jobCommand(), cancelCommand(), scheduleCommand()],
    'Monitor:': [
      statusCommand(),
      reportCommand(),
      leaderCommand(),
      streamsCommand(),
      logsCommand(),
      openCommand(),
    ],
    'Administer:': [...adminCommands(), tokenCommand(), chaosCommand()],
    'Setup and help:': [jupyterCommand(version), completionCommand(), helpCommand(), versionCommand(version)],
  }
  for (const [heading, commands] of Object.entries(groups))
    for (const command of commands) root.addCommand(inherit(command, root).helpGroup(heading))
  return root
}

/** `addCommand` does not copy the parent's settings. The parent's help lists the first sentence of each description. */
function inherit(command: Command, parent: Command): Command {
  command.copyInheritedSettings(parent).summary(command.description().replace(/\.(?: .*)?$/, ''))
  for (const child of command.commands) inherit(child, command)
  return command
}

function usageExit({ code }: CommanderError): number {
  if (code === 'commander.helpDisplayed' || code === 'commander.version') return 0
  return code.startsWith('commander.') ? EXIT_USAGE : EXIT_FAILED
}
