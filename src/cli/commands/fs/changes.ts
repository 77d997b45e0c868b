import { Command } from 'commander'
import { byteCount } from '../../settings.ts'
import { requireTarget, withAction, splitTarget } from './action.ts'

/** mkdir, mv, rm, concat, truncate. */
export function changeCommands(): Command[] {
  return [mkdir(), mv(), rm(), concat(), truncate()]
}

function mkdir(): Command {
  const command = new Command('mkdir')
    .description('Create directories.')
    .argument('<path...>', 'mesh paths')
    .option('-p, --parents', 'create missing parents; an existing directory is not an error')
  return withAction(command, ['shoal fs mkdir -p /data/2026'], async (args, options, settings) => {
    const { makeDirectories } = await import('../../files/change.ts')
    await makeDirectories(args, options['parents'] === true, settings)
  })
}

function mv(): Command {
  const command = new Command('mv')
    .description('Move or rename files and directories. If the target is a directory, they move into it.')
    .usage('[options] <from...> <to>')
    .argument('<from...>', 'source paths, then the target')
    .option('--overwrite', 'replace an existing file or empty directory atomically; it goes to the trash')
  const examples = ['shoal fs mv /data/draft.csv /data/final.csv', "shoal fs mv '/in/*.csv' /data"]
  return withAction(command, examples, async (args, options, settings) => {
    requireTarget(args, '<to>')
    const { sources, target } = splitTarget(args)
    const { move } = await import('../../files/change.ts')
    await move(sources, target, options, settings)
  })
}

function rm(): Command {
  const command = new Command('rm')
    .description('Delete files and directories. They stay in the trash for one day.')
    .argument('<path...>', 'mesh paths')
    .option('-r, --recursive', 'delete directories and their contents')
    .option('--skip-trash', 'delete permanently')
    .option('-f, --force', 'ignore paths that do not exist')
  return withAction(
    command,
    ['shoal fs rm /data/old.csv', 'shoal fs rm -r /data/2025'],
    async (args, options, settings) => {
      const { remove } = await import('../../files/change.ts')
      await remove(args, options, settings)
    },
  )
}

function concat(): Command {
  const command = new Command('concat')
    .description(
      'Move the content of files to the end of another. The sources are removed atomically, and no data is copied. They must be distinct, non-empty files in the directory of the target, at most 1,000.',
    )
    .argument('<target>', 'mesh file to append to')
    .argument('<source...>', 'mesh files, in order')
  const examples = ["shoal fs concat /logs/all.log '/logs/piece-*'"]
  return withAction(command, examples, async ([target, ...sources], _options, settings) => {
    const { concatFiles } = await import('../../files/splice.ts')
    await concatFiles(target!, sources, settings)
  })
}

function truncate(): Command {
  const command = new Command('truncate')
    .description(
      'Shorten files. Their old versions stay in the trash for one day, from where `shoal fs undelete --to` restores them.',
    )
    .argument('<length>', 'new length in bytes, such as 0 or 10m')
    .argument('<path...>', 'mesh files')
    .option('--skip-trash', 'delete the old versions permanently')
  return withAction(
    command,
    ['shoal fs truncate 0 /logs/app.log'],
    async ([length, ...paths], options, settings) => {
      const sizeBytes = byteCount('<length>', 0)(length!)
      const { truncateFiles } = await import('../../files/splice.ts')
      await truncateFiles(paths, { sizeBytes, skipTrash: options['skipTrash'] === true }, settings)
    },
  )
}
