import { Command } from 'commander'
import { wholeNumber } from '../../settings.ts'
import { command } from '../command-builder.ts'
import { HUMAN_SIZES } from './listings.ts'

/** trash, undelete, expunge, quota, snapshot, setrep, chmod, chown, touch, df. */
export function adminCommands(): Command[] {
  return [
    command('trash', 'List the trash. It holds deleted files for one day.')
      .examples('shoal fs trash')
      .runsOnFiles(async () => (await import('../../files/trash.ts')).showTrash),
    command('undelete', 'Restore a file or directory from the trash.')
      .argument('<path>', 'original path, which may be inside a deleted directory')
      .option('--to <path>', 'restore to this path instead')
      .examples('shoal fs undelete /data/old.csv')
      .runsOnFiles(async () => (await import('../../files/trash.ts')).undelete),
    command('expunge', 'Empty the trash permanently.')
      .option(
        '--older-than <minutes>',
        'only entries deleted at least this long ago',
        wholeNumber('--older-than', 0, 1_000_000),
      )
      .examples('shoal fs expunge', 'shoal fs expunge --older-than 60')
      .runsOnFiles(async () => (await import('../../files/trash.ts')).expunge),
    command('quota', 'Show or set the quotas of a directory.')
      .argument('<path>', 'mesh directory')
      .option('--names <n>', 'name quota: files and directories, itself included; `none` clears it')
      .option('--bytes <n>', 'space quota, counting all replicas, such as 10g; `none` clears it')
      .examples('shoal fs quota /data --bytes 10g', 'shoal fs quota /data')
      .runs(async () => (await import('../../files/admin.ts')).quota),
    snapshotCommand(),
    command('setrep', 'Set the replication factor. Replicas are added or removed in the background.')
      .argument('<replicas>', 'replication factor, 1 to 16', wholeNumber('<replicas>', 1, 16))
      .argument('<path...>', 'mesh paths')
      .option('-R, --recursive', 'apply to all files in directories; / includes the trash')
      .examples('shoal fs setrep 2 /data/old.csv')
      .runsOnFiles(async () => (await import('../../files/admin.ts')).setReplication),
    command('chmod', 'Set the permission mode. It is recorded but not enforced.')
      .argument('<mode>', 'octal, such as 644')
      .argument('<path...>', 'mesh paths')
      .option('-R, --recursive', 'apply recursively')
      .examples('shoal fs chmod 640 /data/flights.csv')
      .runs(async () => (await import('../../files/admin.ts')).changeMode),
    command('chown', 'Set the owner and group. They are recorded but not enforced.')
      .argument('<owner>', 'OWNER, OWNER:GROUP or :GROUP')
      .argument('<path...>', 'mesh paths')
      .option('-R, --recursive', 'apply recursively')
      .examples('shoal fs chown ada:staff /data')
      .runs(async () => (await import('../../files/admin.ts')).changeOwner),
    command('touch', 'Update modification times or create empty files.')
      .argument('<path...>', 'mesh paths')
      .option('-c, --no-create', 'do not create files')
      .option(
        '-t, --time <time>',
        'use this time, such as 2026-11-22 (local midnight), 2026-11-22T19:04:05Z, or @ and Unix seconds',
      )
      .examples('shoal fs touch /data/_SUCCESS')
      .runs(async () => (await import('../../files/admin.ts')).touch),
    command('df', 'Show capacity, used and free space per peer. Peers that share a disk each report it.')
      .option('-h, --human', HUMAN_SIZES)
      .option('-b, --bytes', 'sizes in bytes')
      .examples('shoal fs df')
      .runsOnFiles(async () => (await import('../../files/admin.ts')).showDisks),
  ]
}

function snapshotCommand(): Command {
  const create = command('create', 'Create a snapshot.')
    .argument('<directory>', 'mesh directory')
    .argument('[name]', 'snapshot name (default: the current time in UTC)')
    .examples('shoal fs snapshot create /data before-cleaning')
    .runsOnFiles(async () => (await import('../../files/admin.ts')).createSnapshot)
  const list = command('list', 'List the snapshots of a directory.')
    .argument('<directory>', 'mesh directory')
    .examples('shoal fs snapshot list /data')
    .runsOnFiles(async () => (await import('../../files/admin.ts')).listSnapshots)
  const rename = command('rename', 'Rename a snapshot.')
    .argument('<directory>', 'mesh directory')
    .argument('<name>', 'current name')
    .argument('<to>', 'new name')
    .examples('shoal fs snapshot rename /data before good')
    .runsOnFiles(async () => (await import('../../files/admin.ts')).renameSnapshot)
  const remove = command('delete', 'Delete a snapshot. The directory does not change.')
    .argument('<directory>', 'mesh directory')
    .argument('<name>', 'snapshot name')
    .examples('shoal fs snapshot delete /data before')
    .runsOnFiles(async () => (await import('../../files/admin.ts')).deleteSnapshot)
  return new Command('snapshot')
    .description('Manage directory snapshots. A snapshot is read-only, at DIRECTORY/.snapshot/NAME.')
    .addCommand(create)
    .addCommand(list)
    .addCommand(rename)
    .addCommand(remove)
}
