import { Command } from 'commander'
import type { TestName } from '../../files/checks.ts'
import { withAction, withHumanSizes } from './action.ts'

/** ls, find, stat, du, count, locate, test. */
export function listingCommands(): Command[] {
  return [ls(), find(), stat(), du(), count(), locate(), test()]
}

function ls(): Command {
  const command = withHumanSizes(new Command('ls').description('List directories.'))
    .argument('[path...]', 'mesh paths (default: /)')
    .option('-R, --recursive', 'list recursively')
    .option('-d, --directory', 'list directories themselves, not their contents')
    .option('-t, --time', 'sort by time, newest first')
    .option('-S, --size', 'sort by size, largest first')
    .option('-r, --reverse', 'reverse the order')
    .option('-b, --bytes', 'sizes in bytes')
    .option('-C, --paths-only', 'print only paths, one per line')
  const examples = ['shoal fs ls /books', 'shoal fs ls -R --json /', "shoal fs ls -t '/data/2026-*'"]
  return withAction(command, examples, async (args, options, settings) => {
    const { list } = await import('../../files/listing.ts')
    await list(orRoot(args), options, settings)
  })
}

function find(): Command {
  const command = new Command('find')
    .description('Find files and directories. Prints the paths that pass all tests.')
    .usage('[path...] [-name PATTERN] [-iname PATTERN] [-type f|d] [-size [+-]N[ckMGT]] [-newer PATH]')
    .argument('[words...]', 'start paths (default: /), then tests')
    .allowUnknownOption()
  const examples = ["shoal fs find /data -name '*.csv' -size +10M", 'shoal fs find / -type d']
  return withAction(command, examples, async (args, _options, settings) => {
    const { find: search } = await import('../../files/listing.ts')
    await search(args, settings)
  })
}

function stat(): Command {
  const command = new Command('stat')
    .description('Show the metadata of files and directories.')
    .argument('<path...>', 'mesh paths')
    .option(
      '--format <format>',
      'line format: %n name, %N path, %F type, %b bytes, %o partition size, %r replication factor, %y modification time in UTC, %Y the same in Unix milliseconds, %a mode, %u owner, %g group',
    )
  const examples = ['shoal fs stat /books/moby-dick.txt', "shoal fs stat --format '%b %n' '/books/*'"]
  return withAction(command, examples, async (args, options, settings) => {
    const { showEntries } = await import('../../files/listing.ts')
    await showEntries(args, options, settings)
  })
}

function du(): Command {
  const command = withHumanSizes(
    new Command('du').description('Show disk usage. Prints the sizes before and after replication.'),
  )
    .argument('[path...]', 'mesh paths (default: /)')
    .option('-s, --summary', 'print only the total of each path')
    .option('-b, --bytes', 'sizes in bytes')
  return withAction(
    command,
    ['shoal fs du /books', "shoal fs du -s '/data/*'"],
    async (args, options, settings) => {
      const { showUsage } = await import('../../files/listing.ts')
      await showUsage(orRoot(args), options, settings)
    },
  )
}

function count(): Command {
  const command = withHumanSizes(
    new Command('count').description('Count directories, files and bytes. A directory counts itself.'),
    'human-readable sizes, such as 1.5 MiB',
  )
    .argument('<path...>', 'mesh paths')
    .option('-q, --quota', 'also show name and space quotas, and what remains of them')
    .option('-v, --header', 'print a header line')
  return withAction(command, ['shoal fs count -v /data'], async (args, options, settings) => {
    const { countEntries } = await import('../../files/listing.ts')
    await countEntries(args, options, settings)
  })
}

function locate(): Command {
  const command = new Command('locate')
    .description('Show the partitions of a file and their locations.')
    .argument('<path>', 'mesh path')
  return withAction(command, ['shoal fs locate /books/moby-dick.txt'], async (args, _options, settings) => {
    const { showLocations } = await import('../../files/listing.ts')
    await showLocations(args[0]!, settings)
  })
}

function test(): Command {
  const command = new Command('test')
    .description(
      'Test a path, for scripts. Exits with 0 if all given tests are true, 1 if not, and 3 if an error prevents the test.',
    )
    .argument('<path>', 'mesh path')
    .option('-e, --exists', 'the path exists (the default)')
    .option('-d, --directory', 'the path is a directory')
    .option('-f, --file', 'the path is a file')
    .option('-s, --not-empty', 'the path is not empty')
    .option('-z, --empty', 'the path is an empty file')
  const examples = ['shoal fs test -f /data/flights.csv && echo there']
  return withAction(command, examples, async (args, options, settings) => {
    const names: TestName[] = ['exists', 'directory', 'file', 'notEmpty', 'empty']
    const { testPath } = await import('../../files/checks.ts')
    await testPath(
      args[0]!,
      names.filter(name => options[name] === true),
      settings,
    )
  })
}

function orRoot(paths: readonly string[]): readonly string[] {
  return paths.length === 0 ? ['/'] : paths
}
