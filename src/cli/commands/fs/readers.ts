import { type Command, InvalidArgumentError } from 'commander'
import { wholeNumber } from '../../settings.ts'
import { command } from '../command-builder.ts'

/** cat, text, head, tail, checksum. */
export function readingCommands(): Command[] {
  return [
    command('cat', 'Print files.')
      .argument('<path...>', 'mesh paths, or - for standard input')
      .examples('shoal fs cat /books/moby-dick.txt | grep -c whale')
      .runsOnFiles(async () => (await import('../../files/reading.ts')).printFiles),
    command(
      'text',
      'Print files as UTF-8 text, decompressed. Detects gzip and zstd by content, not by file name.',
    )
      .argument('<path...>', 'mesh paths, or - for standard input')
      .option('--encoding <name>', 'source encoding, such as windows-1252', encodingOf)
      .examples("shoal fs text '/logs/*.gz' | wc -l")
      .runsOnFiles(async () => (await import('../../files/reading.ts')).printTexts),
    endCommand('head', 'Print the first lines (or bytes) of files.')
      .examples('shoal fs head -n 5 /books/moby-dick.txt', 'shoal fs head -c 100 /books/moby-dick.txt')
      .runs(async () => (await import('../../files/reading.ts')).printHeads),
    endCommand('tail', 'Print the last lines (or bytes) of files.')
      .option('-f, --follow', 'print appended data until Ctrl-C; a replaced file is printed from its start')
      .examples('shoal fs tail -n 5 /books/moby-dick.txt', 'shoal fs tail -f /log')
      .runs(async () => (await import('../../files/reading.ts')).printTails),
    command('checksum', 'Print SHA-256 checksums. They match sha256sum, whatever the partitioning.')
      .argument('<path...>', 'mesh paths')
      .option('-q, --quiet', 'do not show progress')
      .examples('shoal fs checksum /data/flights.csv', "shoal fs checksum '/data/*.csv' > sums")
      .runsOnFiles(async () => (await import('../../files/checks.ts')).showChecksums),
  ]
}

function endCommand(name: string, description: string) {
  return command(name, description)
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
