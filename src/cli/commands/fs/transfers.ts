import { Command, InvalidArgumentError } from 'commander'
import type { FileFormat } from '../../../dht/index.ts'
import { tuneForStreams } from '../../../node/garbage-collection.ts'
import { several, wholeNumber } from '../../settings.ts'
import { requireTarget, withAction, splitTarget } from './action.ts'

const FORMATS: readonly FileFormat[] = ['lines', 'csv', 'binary']

/** put, append, get, sync, getmerge, cp. */
export function transferCommands(): Command[] {
  return [put(), append(), get(), sync(), getmerge(), cp()]
}

/** Tunes the garbage collector, which must wait until the command's modules are loaded. */
async function prepareStreams(): Promise<void> {
  await import('../../../node/control.ts')
  tuneForStreams()
}

function put(): Command {
  const command = new Command('put')
    .description(
      'Upload local files, directories, URLs or standard input. Each file becomes visible atomically. If the mesh path is a directory or ends with /, the sources go inside it. Symlinks and special files in a directory are skipped. If one file fails, the others are uploaded and the exit code is 1.',
    )
    .usage('[options] <local...> <path>')
    .argument(
      '<local...>',
      'files, directories, s3:// or https:// URLs, or - for standard input; then the mesh path',
    )
    .option('--overwrite', 'replace existing files')
    .option('--parents', 'create missing directories')
    .option(
      '--resume',
      'keep an interrupted upload for a day, and continue it when the same command runs again; skip files that are already uploaded',
    )
    .option(
      '--parallel <n>',
      'concurrent files (default: 400 for files up to 64 KiB, 64 up to 1 MiB, 4 above)',
      wholeNumber('--parallel', 1, 1_000),
    )
    .option(
      '--partition-bytes <n>',
      'partition size in bytes (default: 33554432)',
      wholeNumber('--partition-bytes', 1, 2 ** 30),
    )
    .option(
      '--format <format>',
      'where partitions may split: lines, csv (not within quotes) or binary (default: csv for .csv and .tsv files, else lines)',
      formatOf,
    )
    .option('--replication <n>', 'replication factor (default: 3)', wholeNumber('--replication', 1, 16))
    .option('-q, --quiet', 'do not show progress')
  const examples = [
    'shoal fs put flights.csv /data/flights.csv --parents --format csv',
    'shoal fs put 2025/ 2026/ /data',
    'shoal fs put s3://crawl/2026 /data',
    'zcat log.gz | shoal fs put - /log',
  ]
  return withAction(command, examples, async (args, options, settings) => {
    requireTarget(args, '<path>')
    const { sources, target } = splitTarget(args)
    const { putFiles } = await import('../../files/put.ts')
    await prepareStreams()
    await putFiles(sources, target, options, settings)
  })
}

function append(): Command {
  const command = new Command('append')
    .description(
      'Append local files or standard input to a file. The append is atomic, and a file has one writer at a time.',
    )
    .usage('[options] <local...> <path>')
    .argument('<local...>', 'files, or - for standard input; then a file in the mesh')
    .option('-q, --quiet', 'do not show progress')
  return withAction(
    command,
    ['shoal fs append today.log /log', 'date | shoal fs append - /log'],
    async (args, options, settings) => {
      requireTarget(args, '<path>')
      const { sources, target } = splitTarget(args)
      const { appendFiles } = await import('../../files/append.ts')
      await prepareStreams()
      await appendFiles(sources, target, options, settings)
    },
  )
}

function get(): Command {
  const command = new Command('get')
    .description('Download files and directories. With - as the target, write a file to standard output.')
    .usage('[options] <path...> [local]')
    .argument(
      '<path...>',
      'mesh paths; then a local file, directory, s3:// URL, or - (default: the working directory)',
    )
    .option('--overwrite', 'replace local files')
    .option('--resume', 'skip local files that have the same content, and continue interrupted downloads')
    .option('--parallel <n>', 'concurrent files (default: 8)', wholeNumber('--parallel', 1, 256))
    .option('-q, --quiet', 'do not show progress')
  const examples = [
    'shoal fs get /data/flights.csv',
    'shoal fs get /data/flights.csv - | wc -l',
    'shoal fs get /data copies/',
    'shoal fs get /data s3://backup/',
  ]
  return withAction(command, examples, async (args, options, settings) => {
    const { getFiles } = await import('../../files/get.ts')
    await prepareStreams()
    // A single argument is downloaded to the working directory. Of several, the last is the target.
    const { sources, target } = args.length === 1 ? { sources: args, target: undefined } : splitTarget(args)
    await getFiles(sources, target, options, settings)
  })
}

function sync(): Command {
  const command = new Command('sync')
    .description(
      'Copy what has changed between the mesh and a local folder or S3. If one file fails, the others are copied, the target keeps its extra files, and the exit code is 1.',
    )
    .argument('<source>', '/path in the mesh, file:FOLDER or s3://BUCKET/PREFIX')
    .argument('<target>', 'directory that gets the contents of the source, in the same notation')
    .option('--delete', 'also delete files that only the target has; in the mesh they go to the trash')
    .option(
      '--max-delete <n>',
      'delete nothing and fail if --delete would remove more files',
      wholeNumber('--max-delete', 0, 1e9),
    )
    .option(
      '--exclude <pattern>',
      'neither copy nor delete these names, or these paths below the source (repeatable)',
      several,
    )
    .option('--dry-run', 'list the copies and deletions, and change nothing')
    .option('-q, --quiet', 'do not show progress')
  const examples = [
    'shoal fs sync /tables s3://backup/tables --delete --max-delete 100',
    "shoal fs sync file:logs /logs --exclude '*.tmp'",
  ]
  return withAction(command, examples, async ([source = '', target = ''], options, settings) => {
    const { syncFiles } = await import('../../files/sync/sync.ts')
    await prepareStreams()
    await syncFiles(source, target, options, settings)
  })
}

function getmerge(): Command {
  const command = new Command('getmerge')
    .description(
      'Concatenate files into one local file. Files in a directory are taken in name order, except those that start with _ or a dot.',
    )
    .usage('[options] <path...> <local>')
    .argument('<path...>', 'directories or files in the mesh; then a local file, or -')
    .option('--newline', 'end each file with a newline')
    .option('--overwrite', 'replace the local file')
    .option('-q, --quiet', 'do not show progress')
  return withAction(command, ['shoal fs getmerge /results results.txt'], async (args, options, settings) => {
    requireTarget(args, '<local>')
    const { sources, target } = splitTarget(args)
    const { mergeFiles } = await import('../../files/merge.ts')
    await prepareStreams()
    await mergeFiles(sources, target, options, settings)
  })
}

function cp(): Command {
  const command = new Command('cp')
    .description(
      'Copy files and directories within the mesh. Copies have the same partitioning and replication factor.',
    )
    .usage('[options] <from...> <to>')
    .argument('<from...>', 'source paths, then the target file or directory')
    .option('--overwrite', 'replace existing files')
    .option('--parents', 'create missing directories')
    .option('-q, --quiet', 'do not show progress')
  return withAction(command, ["shoal fs cp '/data/*.csv' /backup"], async (args, options, settings) => {
    requireTarget(args, '<to>')
    const { sources, target } = splitTarget(args)
    const { copyFiles } = await import('../../files/copy.ts')
    await prepareStreams()
    await copyFiles(sources, target, options, settings)
  })
}

function formatOf(text: string): FileFormat {
  const format = FORMATS.find(each => each === text)
  if (format === undefined) throw new InvalidArgumentError(`Expected one of ${FORMATS.join(', ')}.`)
  return format
}
