import { Command } from 'commander'
import { adminCommands } from './fs/admin.ts'
import { changeCommands } from './fs/changes.ts'
import { healthCommands } from './fs/health.ts'
import { listingCommands } from './fs/listings.ts'
import { readingCommands } from './fs/readers.ts'
import { transferCommands } from './fs/transfers.ts'

/** `shoal fs …`. The subcommands are named after those of `hdfs dfs`. */
export function fsCommand(): Command {
  const fs = new Command('fs').description('Work with files, as with `hdfs dfs`.')
  const all = [
    ...transferCommands(),
    ...readingCommands(),
    ...listingCommands(),
    ...changeCommands(),
    ...adminCommands(),
    ...healthCommands(),
  ]
  for (const command of all) fs.addCommand(command)
  return fs.addHelpText(
    'after',
    '\nMesh paths start with / and may contain the globs *, ?, [a-c] and {a,b}.\nQuote globs so that your shell does not expand them.' +
      '\n\nExample:\n  $ shoal fs put moby-dick.txt /books/moby-dick.txt --parents\n  $ shoal fs ls -R /',
  )
}
