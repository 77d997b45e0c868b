import { type Command, InvalidArgumentError } from 'commander'
import type { FileFormat } from '../../../dht/index.ts'
import { tuneForStreams } from '../../../node/garbage-collection.ts'
import { several, wholeNumber } from '../../settings.ts'
import { command } from '../command-builder.ts'

const FORMATS: readonly FileFormat[] = ['lines', 'csv', 'binary']

/** put, append, get, sync, getmerge, cp. */
export function transferCommands(): Command[] {
  return [
    command(
      'put',
      'Upload local files, directories, URLs or standard input. Each file becomes visible atomically. If the mesh path is a directory or ends with /, the sources go inside it. Symlinks and special files in a directory are skipped, and so are .shoal, key files and the data of peers, unless you name them. If one file fails, the others are uploaded and the exit code is 1.',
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
      .examples(
        'shoal fs put flights.csv /data/flights.csv --parents --format csv',
        'shoal fs put 2025/ 2026/ /data',
        'shoal fs put s3://crawl/2026 /data',
        'zcat log.gz | shoal fs put - /log',
      )
      .runs(async () => tuned((await import('../../files/put.ts')).putFiles)),
    command(
      'append',
      'Append local files or standard input to a file. The append is atomic, and a file has one writer at a time.',
    )
      .usage('[options] <local...> <path>')
      .argument('<local...>', 'files, or - for standard input; then a file in the mesh')
      .option('-q, --quiet', 'do not show progress')
      .examples('shoal fs append today.log /log', 'date | shoal fs append - /log')
      .runs(async () => tuned((await import('../../files/append.ts')).appendFiles)),
    command(
      'get',
      'Download files and directories. A target that ends with / is created as a directory. With - as the target, write a file to standard output.',
    )
      .usage('[options] <path...> [local]')
      .argument(
        '<path...>',
        'mesh paths; then a local file, directory, s3:// URL, or - (default: the working directory)',
      )
      .option('--overwrite', 'replace local files')
      .option('--resume', 'skip local files that have the same content, and continue interrupted downloads')
      .option('--parallel <n>', 'concurrent files (default: 8)', wholeNumber('--parallel', 1, 256))
      .option('-q, --quiet', 'do not show progress')
      .examples(
        'shoal fs get /data/flights.csv',
        'shoal fs get /data/flights.csv - | wc -l',
        'shoal fs get /data copies/',
        'shoal fs get /data s3://backup/',
      )
      .runs(async () => tuned((await import('../../files/get.ts')).getFiles)),
    command(
      'sync',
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
      .examples(
        'shoal fs sync /tables s3://backup/tables --delete --max-delete 100',
        "shoal fs sync file:logs /logs --exclude '*.tmp'",
      )
      .runs(async () => tuned((await import('../../files/sync/sync.ts')).syncFiles)),
    command(
      'getmerge',
      'Concatenate files into one local file. Files in a directory are taken in name order, except those that start with _ or a dot.',
    )
      .usage('[options] <path...> <local>')
      .argument('<path...>', 'directories or files in the mesh; then a local file, or -')
      .option('--newline', 'end each file with a newline')
      .option('--overwrite', 'replace the local file')
      .option('-q, --quiet', 'do not show progress')
      .examples('shoal fs getmerge /results results.txt')
      .runs(async () => tuned((await import('../../files/merge.ts')).mergeFiles)),
    command(
      'cp',
      'Copy files and directories within the mesh. Copies have the same partitioning and replication factor.',
    )
      .usage('[options] <from...> <to>')
      .argument('<from...>', 'source paths, then the target file or directory')
      .option('--overwrite', 'replace existing files')
      .option('--parents', 'create missing directories')
      .option('-q, --quiet', 'do not show progress')
      .examples("shoal fs cp '/data/*.csv' /backup")
      .runs(async () => tuned((await import('../../files/copy.ts')).copyFiles)),
  ]
}

/** Tunes the garbage collector for streams, which must wait until the command's modules are loaded. */
async function tuned<Run>(run: Run): Promise<Run> {
  await import('../../../node/control.ts')
  tuneForStreams()
  return run
}

function formatOf(text: string): FileFormat {
  const format = FORMATS.find(each => each === text)
  if (format === undefined) throw new InvalidArgumentError(`Expected one of ${FORMATS.join(', ')}.`)
  return format
}
