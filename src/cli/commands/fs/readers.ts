import { Command, InvalidArgumentError } from 'commander'
import { wholeNumber } from '../../settings.ts'
import { withAction } from './action.ts'

/** cat, text, head, tail, checksum. */
export function readingCommands(): Command[] {
  const cat = new Command('cat')
    .description('Print files.')
    .argument('<path...>', 'mesh paths, or - for standard input')
  const text = new Command('text')
    .description(
      'Print files as UTF-8 text, decompressed. Detects gzip and zstd by content, not by file name.',
    )
    .argument('<path...>', 'mesh paths, or - for standard input')
    .option('--encoding <name>', 'source encoding, such as windows-1252', encodingOf)
  const checksum = new Command('checksum')
    .description('Print SHA-256 checksums. They match sha256sum, whatever the partitioning.')
    .argument('<path...>', 'mesh paths')
    .option('-q, --quiet', 'do not show progress')
  return [
    withAction(
      cat,
      ['shoal fs cat /books/moby-dick.txt | grep -c whale'],
      async (args, _options, settings) => {
        const { printFiles } = await import('../../files/reading.ts')
        await printFiles(args, { decompress: false }, settings)
      },
    ),
    withAction(
      text,
      ["shoal fs text '/logs/*.gz' | wc -l"],
      async (args, options: { encoding?: string }, settings) => {
        const { printFiles } = await import('../../files/reading.ts')
        await printFiles(args, { decompress: true, ...options }, settings)
      },
    ),
    withAction(
      withAmount(new Command('head').description('Print the first lines (or bytes) of files.')),
      ['shoal fs head -n 5 /books/moby-dick.txt', 'shoal fs head -c 100 /books/moby-dick.txt'],
      async (args, options, settings) => {
        const { printEnds } = await import('../../files/reading.ts')
        await printEnds('head', args, options, settings)
      },
    ),
    withAction(
      withAmount(new Command('tail').description('Print the last lines (or bytes) of files.')).option(
        '-f, --follow',
        'print appended data until Ctrl-C; a replaced file is printed from its start',
      ),
      ['shoal fs tail -n 5 /books/moby-dick.txt', 'shoal fs tail -f /log'],
      async (args, options, settings) => {
        const { printEnds } = await import('../../files/reading.ts')
        await printEnds('tail', args, options, settings)
      },
    ),
    withAction(
      checksum,
      ['shoal fs checksum /data/flights.csv', "shoal fs checksum '/data/*.csv' > sums"],
      async (args, options, settings) => {
        const { showChecksums } = await import('../../files/checks.ts')
        await showChecksums(args, options, settings)
      },
    ),
  ]
}

function withAmount(command: Command): Command {
  return command
    .argument('<path...>', 'mesh paths')
    .option('-n, --lines <n>', 'number of lines (default: 10)', wholeNumber('--lines', 0, 10_000_000))
    .option('-c, --bytes <n>', 'number of bytes', wholeNumber('--bytes', 0, Number.MAX_SAFE_INTEGER))
}

function encodingOf(name: string): string {
  try {
    return new TextDecoder(name).encoding
  } catch {
    throw new InvalidArgumentError('Expected an encoding label, such as windows-1252, utf-16le or shift_jis.')
  }
}
