import { firstLines, lastLines, type FileEntry } from '../../dht/client.ts'
import { bodyOf, textBytes } from '../../base/index.ts'
import { ignoring, ShoalError } from '../../base/errors.ts'
import type { Settings } from '../settings.ts'
import { note, print, printBytes } from '../terminal/terminal.ts'
import { printable } from '../../base/printable.ts'
import { contentsOf, type Content } from './contents.ts'
import { groupPlainPaths, withFiles, type FileContext } from './file-context.ts'

/** `shoal fs cat`. */
export async function printFiles(paths: readonly string[], context: FileContext): Promise<void> {
  await printEach(paths, context, ({ chunks }) => chunks())
}

/** `shoal fs text`. */
export async function printTexts(
  paths: readonly string[],
  { encoding }: { encoding?: string },
  context: FileContext,
): Promise<void> {
  await printEach(paths, context, ({ entry, chunks }) =>
    textBytes(entry.path, chunks(), { ...(encoding !== undefined && { encoding }) }),
  )
}

/** `-` is standard input. */
async function printEach(
  paths: readonly string[],
  context: FileContext,
  read: (content: Content) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const printAll = async (entries: readonly FileEntry[]): Promise<void> => {
    for await (const content of contentsOf(entries, context))
      for await (const chunk of read(content)) await printBytes(chunk)
  }
  for (const group of groupPlainPaths(paths)) {
    const isTogether = group.length > 1 && !group.includes('-')
    const entries = isTogether
      ? await context.expandAll(group).catch(ignoring('NOT_FOUND', 'NOT_A_DIRECTORY', 'INVALID_PATH'))
      : undefined
    if (entries !== undefined) await printAll(entries)
    // The files before a missing one are printed before its error.
    else
      for (const given of group) {
        if (given === '-') for await (const chunk of process.stdin) await printBytes(chunk as Uint8Array)
        else await printAll(await context.expandAll([given]))
      }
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
    for await (const { entry, small } of contentsOf(entries, { fs, reading })) {
      if (entries.length > 1) print(`${entry === entries[0] ? '' : '\n'}==> ${printable(entry.path)} <==`)
      if (options.follow === true) await followEnd(fs, entry, options, signal)
      else if (small !== undefined) await printBytes(await endOf(end, small, options))
      else await printEnd(end, fs, entry, options, reading)
    }
  })
}

async function endOf(
  end: 'head' | 'tail',
  content: Uint8Array,
  { lines = LINES_DEFAULT, bytes }: EndOptions,
): Promise<Uint8Array> {
  if (bytes !== undefined)
    return end === 'head' ? content.subarray(0, bytes) : content.subarray(Math.max(0, content.length - bytes))
  if (end === 'head') return await firstLines(bodyOf(content), lines)
  return await lastLines((from, to) => bodyOf(content.subarray(from, to)), content.length, lines)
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
