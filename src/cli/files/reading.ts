import type { FileEntry } from '../../dht/index.ts'
import type { MeshOperations } from '../../node/control.ts'
import { ShoalError } from '../../base/errors.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { note, print, printBytes } from '../terminal/terminal.ts'
import { consistency, expandAll } from './paths.ts'
import { printable } from '../../base/printable.ts'

/** `shoal fs cat` and `text`. `-` is standard input. */
export async function printFiles(
  paths: readonly string[],
  options: { decompress: boolean; encoding?: string },
  settings: Settings,
): Promise<void> {
  const written = options.encoding === undefined ? {} : { encoding: options.encoding }
  await attached(settings, async (mesh, signal) => {
    const reading = { signal, ...consistency(settings) }
    for (const given of paths) {
      if (given === '-') {
        for await (const chunk of process.stdin) await printBytes(chunk as Uint8Array)
        continue
      }
      for (const { path } of await expandAll(mesh, [given], signal, settings)) {
        const source = options.decompress
          ? mesh.fs.text(path, { ...reading, ...written })
          : mesh.fs.get(path, reading)
        for await (const chunk of source) await printBytes(chunk)
      }
    }
  })
}

export interface EndOptions {
  lines?: number
  bytes?: number
  follow?: boolean
}

const LINES_DEFAULT = 10

/** `shoal fs head` and `tail`. With several files each gets a header, as in Unix. */
export async function printEnds(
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
  await attached(settings, async (mesh, signal) => {
    const entries = await expandAll(mesh, paths, signal, settings)
    if (options.follow === true && entries.length > 1)
      throw new ShoalError(
        'CONFIG_INVALID',
        { option: '--follow', reason: 'it takes one file' },
        `--follow: it takes one file, not ${entries.length}`,
      )
    for (const [index, entry] of entries.entries()) {
      if (entries.length > 1) print(`${index > 0 ? '\n' : ''}==> ${printable(entry.path)} <==`)
      if (options.follow === true) await followEnd(mesh, entry, options, signal)
      else await printEnd(end, mesh, entry, options, { signal, ...consistency(settings) })
    }
  })
}

async function printEnd(
  end: 'head' | 'tail',
  mesh: MeshOperations,
  { path }: FileEntry,
  { lines = LINES_DEFAULT, bytes }: EndOptions,
  reading: { signal: AbortSignal; consistency?: 'stale' },
): Promise<void> {
  if (bytes === undefined) await printBytes(await mesh.fs[end](path, lines, reading))
  else if (bytes > 0 || end === 'head') {
    const range = end === 'head' ? { end: bytes } : { start: -bytes }
    for await (const chunk of mesh.fs.get(path, { ...reading, ...range })) await printBytes(chunk)
  }
}

/** Shows what is appended until Ctrl-C, which is its normal end. */
async function followEnd(
  mesh: MeshOperations,
  { path, sizeBytes, fileId }: FileEntry,
  { lines = LINES_DEFAULT, bytes }: EndOptions,
  signal: AbortSignal,
): Promise<void> {
  try {
    const shown = bytes ?? (await mesh.fs.tail(path, lines, { signal })).length
    // The file version is pinned, so that data appended since the stat is shown too.
    const start = Math.max(0, sizeBytes - shown)
    const version = fileId === undefined ? {} : { fileId }
    for await (const event of mesh.fs.follow(path, { start, ...version, signal })) {
      if (event.type === 'bytes') await printBytes(event.bytes)
      else if (event.type === 'replaced') note(`shoal: ${path} was replaced: following the new file`)
      else note(`shoal: ${path} is gone: waiting for another file of that name`)
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
}
