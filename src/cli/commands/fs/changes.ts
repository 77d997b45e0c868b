import type { Command } from 'commander'
import { command } from '../command-builder.ts'

/** mkdir, mv, rm, concat, truncate. */
export function changeCommands(): Command[] {
  return [
    command('mkdir', 'Create directories.')
      .argument('<path...>', 'mesh paths')
      .option('-p, --parents', 'create missing parents; an existing directory is not an error')
      .examples('shoal fs mkdir -p /data/2026')
      .runsOnFiles(async () => (await import('../../files/change.ts')).makeDirectories),
    command('mv', 'Move or rename files and directories. If the target is a directory, they move into it.')
      .usage('[options] <from...> <to>')
      .argument('<from...>', 'source paths, then the target')
      .option('--overwrite', 'replace an existing file or empty directory atomically; it goes to the trash')
      .examples('shoal fs mv /data/draft.csv /data/final.csv', "shoal fs mv '/in/*.csv' /data")
      .runs(async () => (await import('../../files/change.ts')).move),
    command('rm', 'Delete files and directories. They stay in the trash for one day.')
      .argument('<path...>', 'mesh paths')
      .option('-r, --recursive', 'delete directories and their contents')
      .option('--skip-trash', 'delete permanently')
      .option('-f, --force', 'ignore paths that do not exist')
      .examples('shoal fs rm /data/old.csv', 'shoal fs rm -r /data/2025')
      .runsOnFiles(async () => (await import('../../files/change.ts')).remove),
    command(
      'concat',
      'Move the content of files to the end of another. The sources are removed atomically, and no data is copied. They must be distinct, non-empty files in the directory of the target, at most 1,000.',
    )
      .argument('<target>', 'mesh file to append to')
      .argument('<source...>', 'mesh files, in order')
      .examples("shoal fs concat /logs/all.log '/logs/piece-*'")
      .runsOnFiles(async () => (await import('../../files/splice.ts')).concatFiles),
    command(
      'truncate',
      'Shorten files. Their old versions stay in the trash for one day, from where `shoal fs undelete --to` restores them.',
    )
      .argument('<length>', 'new length in bytes, such as 0 or 10m')
      .argument('<path...>', 'mesh files')
      .option('--skip-trash', 'delete the old versions permanently')
      .examples('shoal fs truncate 0 /logs/app.log')
      .runs(async () => (await import('../../files/splice.ts')).truncateFiles),
  ]
}
