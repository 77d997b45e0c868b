import type { Command } from 'commander'
import { command } from '../command-builder.ts'

/** The description of `-h`, which means human-readable sizes, as in HDFS. */
export const HUMAN_SIZES = 'human-readable sizes, such as 1.5 MiB (the default)'

/** ls, find, stat, du, count, locate, test. */
export function listingCommands(): Command[] {
  return [
    command('ls', 'List directories.')
      .option('-h, --human', HUMAN_SIZES)
      .argument('[path...]', 'mesh paths (default: /)')
      .option('-R, --recursive', 'list recursively')
      .option('-d, --directory', 'list directories themselves, not their contents')
      .option('-t, --time', 'sort by time, newest first')
      .option('-S, --size', 'sort by size, largest first')
      .option('-r, --reverse', 'reverse the order')
      .option('-b, --bytes', 'sizes in bytes')
      .option('-C, --paths-only', 'print only paths, one per line')
      .examples('shoal fs ls /books', 'shoal fs ls -R --json /', "shoal fs ls -t '/data/2026-*'")
      .runsOnFiles(async () => (await import('../../files/listing.ts')).list),
    command('find', 'Find files and directories. Prints the paths that pass all tests.')
      .usage('[path...] [-name PATTERN] [-iname PATTERN] [-type f|d] [-size [+-]N[ckMGT]] [-newer PATH]')
      .argument('[words...]', 'start paths (default: /), then tests')
      .examples("shoal fs find /data -name '*.csv' -size +10M", 'shoal fs find / -type d')
      .runs(async () => (await import('../../files/listing.ts')).find)
      .allowUnknownOption(),
    command('stat', 'Show the metadata of files and directories.')
      .argument('<path...>', 'mesh paths')
      .option(
        '--format <format>',
        'line format: %n name, %N path, %F type, %b bytes, %o partition size, %r replication factor, %y modification time in UTC, %Y the same in Unix milliseconds, %a mode, %u owner, %g group',
      )
      .examples('shoal fs stat /books/moby-dick.txt', "shoal fs stat --format '%b %n' '/books/*'")
      .runsOnFiles(async () => (await import('../../files/listing.ts')).showEntries),
    command('du', 'Show disk usage. Prints the sizes before and after replication.')
      .option('-h, --human', HUMAN_SIZES)
      .argument('[path...]', 'mesh paths (default: /)')
      .option('-s, --summary', 'print only the total of each path')
      .option('-b, --bytes', 'sizes in bytes')
      .examples('shoal fs du /books', "shoal fs du -s '/data/*'")
      .runsOnFiles(async () => (await import('../../files/listing.ts')).showUsage),
    command('count', 'Count directories, files and bytes. A directory counts itself.')
      .option('-h, --human', 'human-readable sizes, such as 1.5 MiB')
      .argument('<path...>', 'mesh paths')
      .option('-q, --quota', 'also show name and space quotas, and what remains of them')
      .option('-v, --header', 'print a header line')
      .examples('shoal fs count -v /data')
      .runsOnFiles(async () => (await import('../../files/listing.ts')).countEntries),
    command('locate', 'Show the partitions of a file and their locations.')
      .argument('<path>', 'mesh path')
      .examples('shoal fs locate /books/moby-dick.txt')
      .runsOnFiles(async () => (await import('../../files/listing.ts')).showLocations),
    command(
      'test',
      'Test a path, for scripts. Exits with 0 if all given tests are true, 1 if not, and 3 if an error prevents the test.',
    )
      .argument('<path>', 'mesh path')
      .option('-e, --exists', 'the path exists (the default)')
      .option('-d, --directory', 'the path is a directory')
      .option('-f, --file', 'the path is a file')
      .option('-s, --not-empty', 'the path is not empty')
      .option('-z, --empty', 'the path is an empty file')
      .examples('shoal fs test -f /data/flights.csv && echo there')
      .runs(async () => (await import('../../files/checks.ts')).testPath),
  ]
}
