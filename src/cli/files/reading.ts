import type { FileEntry } from '../../dht/index.ts'
import { ShoalError } from '../../base/errors.ts'
import type { Settings } from '../settings.ts'
import { note, print, printBytes } from '../terminal/terminal.ts'
import { printable } from '../../base/printable.ts'
import { withFiles, type FileContext } from './file-context.ts'

/** `shoal fs cat`. */
export async function printFiles(paths: readonly string[], context: FileContext): Promise<void> {
  await printEach(paths, context, path => context.fs.get(path, context.reading))
}

/** `shoal fs text`. */
export async function printTexts(
  paths: readonly string[],
  options: { encoding?: string },
  context: FileContext,
): Promise<void> {
  await printEach(paths, context, path => context.fs.text(path, { ...context.reading, ...options }))
}

/** `-` is standard input. */
async function printEach(
  paths: readonly string[],
  { expandAll }: FileContext,
  read: (path: string) => AsyncIterable<Uint8Array>,
): Promise<void> {
  for (const given of paths) {
    if (given === '-') for await (const chunk of process.stdin) await printBytes(chunk as Uint8Array)
    else
      for (const { path } of await expandAll([given]))
        for await (const chunk of read(path)) await printBytes(chunk)
  }
}

export interface EndOptions {
  lines?: number
  bytes?: number
  follow?: boolean
}

const LINES_DEFAULT = 10

/** `shoal fs head`. */
export const printHeads = printEnds.bind(undefined, 'head')
/** `shoal fs tail`. */
export const printTails = printEnds.bind(undefined, 'tail')

/** With several files each gets a header, as in Unix. */
async function printEnds(
  end: 'head' | 'tail',
  paths: readonly string[],
  options: EndOptions,
  settings: Settings,
): Promise<void> {
  if (options.lines !== undefined && options.bytes !== undefined)
    throw new ShoalError(
      'CONFIG_INVALID',
      { option: '--bytes', reason: 'it excludes --lines' },
      '--bytes: it excludes --lines; give one of them',
    )
  if (options.follow === true && settings.stale)
    note('warning: --follow makes no stale reads, so it needs a leader')
  await withFiles(settings, async ({ fs, signal, reading, expandAll }) => {
    const entries = await expandAll(paths)
    if (options.follow === true && entries.length > 1)
      throw new ShoalError(
        'CONFIG_INVALID',
        { option: '--follow', reason: 'it takes one file' },
        `--follow: it takes one file, not ${entries.length}`,
      )
    for (const [index, entry] of entries.entries()) {
      if (entries.length > 1) print(`${index > 0 ? '\n' : ''}==> ${printable(entry.path)} <==`)
      if (options.follow === true) await followEnd(fs, entry, options, signal)
      else await printEnd(end, fs, entry, options, reading)
    }
  })
}

async function printEnd(
  end: 'head' | 'tail',
  fs: FileContext['fs'],
  { path }: FileEntry,
  { lines = LINES_DEFAULT, bytes }: EndOptions,
  reading: FileContext['reading'],
): Promise<void> {
  if (bytes === undefined) await printBytes(await fs[end](path, lines, reading))
  else if (bytes > 0 || end === 'head') {
    const range = end === 'head' ? { end: bytes } : { start: -bytes }
    for await (const chunk of fs.get(path, { ...reading, ...range })) await printBytes(chunk)
  }
}

/** Shows what is appended until Ctrl-C, which is its normal end. */
async function followEnd(
  fs: FileContext['fs'],
  { path, sizeBytes, fileId }: FileEntry,
  { lines = LINES_DEFAULT, bytes }: EndOptions,
  signal: AbortSignal,
): Promise<void> {
  try {
    const shown = bytes ?? (await fs.tail(path, lines, { signal })).length
    // The file version is pinned, so that data appended since the stat is shown too.
    const start = Math.max(0, sizeBytes - shown)
    const version = fileId === undefined ? {} : { fileId }
    for await (const event of fs.follow(path, { start, ...version, signal })) {
      if (event.type === 'bytes') await printBytes(event.bytes)
      else if (event.type === 'replaced') note(`shoal: ${path} was replaced: following the new file`)
      else note(`shoal: ${path} is gone: waiting for another file of that name`)
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
}
