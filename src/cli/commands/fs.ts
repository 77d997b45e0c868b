import { Command } from 'commander'
import { adminCommands } from './fs/admin.ts'
import { changeCommands } from './fs/changes.ts'
import { healthCommands } from './fs/health.ts'
import { listingCommands } from './fs/listings.ts'
import { readingCommands } from './fs/readers.ts'
import { transferCommands } from './fs/transfers.ts'

const MORE_HELP = `
Mesh paths start with /. Commands that take several paths also take globs; quote
them so that your shell does not expand them. A glob must match something.

  *  ?           any characters; one character
  **             any number of directories; at the end, everything below
  [a-c]  [^a-c]  one character in the set; one that is not
  {a,b}  \\*      either alternative; a literal *

A glob that is also the name of an existing path, such as 'f[1].txt', is refused
unless it matches only that path. Write 'f\\[1\\].txt' for the name, and
'f[1].txt{,}' for the glob.

cp, get, put and mv change nothing if two sources would get the same target.

Example:
  $ shoal fs put moby-dick.txt /books/moby-dick.txt --parents
  $ shoal fs ls -R /`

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
  return fs.addHelpText('after', MORE_HELP)
}
