import { Command } from 'commander'
import { wholeNumber } from '../../settings.ts'
import { withAction, withHumanSizes } from './action.ts'

/** trash, undelete, expunge, quota, snapshot, setrep, chmod, chown, touch, df. */
export function adminCommands(): Command[] {
  return [trash(), undelete(), expunge(), quota(), snapshot(), setrep(), chmod(), chown(), touch(), df()]
}

function trash(): Command {
  const command = new Command('trash').description('List the trash. It holds deleted files for one day.')
  return withAction(command, ['shoal fs trash'], async (_args, _options, settings) => {
    const { showTrash } = await import('../../files/trash.ts')
    await showTrash(settings)
  })
}

function undelete(): Command {
  const command = new Command('undelete')
    .description('Restore a file or directory from the trash.')
    .argument('<path>', 'original path, which may be inside a deleted directory')
    .option('--to <path>', 'restore to this path instead')
  return withAction(command, ['shoal fs undelete /data/old.csv'], async (args, options, settings) => {
    const { undelete: restore } = await import('../../files/trash.ts')
    await restore(args[0]!, options, settings)
  })
}

function expunge(): Command {
  const command = new Command('expunge')
    .description('Empty the trash permanently.')
    .option(
      '--older-than <minutes>',
      'only entries deleted at least this long ago',
      wholeNumber('--older-than', 0, 1_000_000),
    )
  return withAction(
    command,
    ['shoal fs expunge', 'shoal fs expunge --older-than 60'],
    async (_args, options, settings) => {
      const { expunge: empty } = await import('../../files/trash.ts')
      await empty(options, settings)
    },
  )
}

function quota(): Command {
  const command = new Command('quota')
    .description('Show or set the quotas of a directory.')
    .argument('<path>', 'mesh directory')
    .option('--names <n>', 'name quota: files and directories, itself included; `none` clears it')
    .option('--bytes <n>', 'space quota, counting all replicas, such as 10g; `none` clears it')
  return withAction(
    command,
    ['shoal fs quota /data --bytes 10g', 'shoal fs quota /data'],
    async (args, options, settings) => {
      const { quota: limit } = await import('../../files/admin.ts')
      await limit(args[0]!, options, settings)
    },
  )
}

function snapshot(): Command {
  const command = new Command('snapshot').description(
    'Manage directory snapshots. A snapshot is read-only, at DIRECTORY/.snapshot/NAME.',
  )
  const create = new Command('create')
    .description('Create a snapshot.')
    .argument('<directory>', 'mesh directory')
    .argument('[name]', 'snapshot name (default: the current time in UTC)')
  const list = new Command('list')
    .description('List the snapshots of a directory.')
    .argument('<directory>', 'mesh directory')
  const rename = new Command('rename')
    .description('Rename a snapshot.')
    .argument('<directory>', 'mesh directory')
    .argument('<name>', 'current name')
    .argument('<to>', 'new name')
  const remove = new Command('delete')
    .description('Delete a snapshot. The directory does not change.')
    .argument('<directory>', 'mesh directory')
    .argument('<name>', 'snapshot name')
  const all = [
    withAction(
      create,
      ['shoal fs snapshot create /data before-cleaning'],
      async ([directory, name], _, settings) => {
        const { createSnapshot } = await import('../../files/admin.ts')
        await createSnapshot(directory!, name, settings)
      },
    ),
    withAction(list, ['shoal fs snapshot list /data'], async ([directory], _, settings) => {
      const { listSnapshots } = await import('../../files/admin.ts')
      await listSnapshots(directory!, settings)
    }),
    withAction(
      rename,
      ['shoal fs snapshot rename /data before good'],
      async ([directory, name, to], _, settings) => {
        const { renameSnapshot } = await import('../../files/admin.ts')
        await renameSnapshot([directory!, name!, to!], settings)
      },
    ),
    withAction(remove, ['shoal fs snapshot delete /data before'], async ([directory, name], _, settings) => {
      const { deleteSnapshot } = await import('../../files/admin.ts')
      await deleteSnapshot(directory!, name!, settings)
    }),
  ]
  for (const each of all) command.addCommand(each)
  return command
}

function setrep(): Command {
  const command = new Command('setrep')
    .description('Set the replication factor. Replicas are added or removed in the background.')
    .argument('<replicas>', 'replication factor, 1 to 16', wholeNumber('<replicas>', 1, 16))
    .argument('<path...>', 'mesh paths')
    .option('-R, --recursive', 'apply to all files in directories; / includes the trash')
  return withAction(
    command,
    ['shoal fs setrep 2 /data/old.csv'],
    async ([replicas, ...paths], options, settings) => {
      const { setReplication } = await import('../../files/admin.ts')
      await setReplication(Number(replicas), paths, options, settings)
    },
  )
}

function chmod(): Command {
  const command = new Command('chmod')
    .description('Set the permission mode. It is recorded but not enforced.')
    .argument('<mode>', 'octal, such as 644')
    .argument('<path...>', 'mesh paths')
    .option('-R, --recursive', 'apply recursively')
  return withAction(
    command,
    ['shoal fs chmod 640 /data/flights.csv'],
    async ([mode, ...paths], options, settings) => {
      const { modeOf, setAttributes } = await import('../../files/admin.ts')
      await setAttributes({ mode: modeOf(mode!) }, paths, options, settings)
    },
  )
}

function chown(): Command {
  const command = new Command('chown')
    .description('Set the owner and group. They are recorded but not enforced.')
    .argument('<owner>', 'OWNER, OWNER:GROUP or :GROUP')
    .argument('<path...>', 'mesh paths')
    .option('-R, --recursive', 'apply recursively')
  return withAction(
    command,
    ['shoal fs chown ada:staff /data'],
    async ([owner, ...paths], options, settings) => {
      const { ownerOf, setAttributes } = await import('../../files/admin.ts')
      await setAttributes(ownerOf(owner!), paths, options, settings)
    },
  )
}

function touch(): Command {
  const command = new Command('touch')
    .description('Update modification times or create empty files.')
    .argument('<path...>', 'mesh paths')
    .option('-c, --no-create', 'do not create files')
    .option(
      '-t, --time <time>',
      'use this time, such as 2026-11-22 (local midnight), 2026-11-22T19:04:05Z, or @ and Unix seconds',
    )
  return withAction(
    command,
    ['shoal fs touch /data/_SUCCESS'],
    async (args, { create, ...options }, settings) => {
      const { touch: setTime } = await import('../../files/admin.ts')
      await setTime(args, { ...options, noCreate: create === false }, settings)
    },
  )
}

function df(): Command {
  const command = withHumanSizes(
    new Command('df').description(
      'Show capacity, used and free space per peer. Peers that share a disk each report it.',
    ),
  ).option('-b, --bytes', 'sizes in bytes')
  return withAction(command, ['shoal fs df'], async (_args, options, settings) => {
    const { showDisks } = await import('../../files/admin.ts')
    await showDisks(options, settings)
  })
}
