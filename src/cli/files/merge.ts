import { basename } from 'node:path'
import type { FileEntry } from '../../dht/index.ts'
import { writeLocal } from '../../node/files/local/local-file.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { print, printBytes, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes, humanMs } from '../../base/units.ts'
import { contentsOf } from './contents.ts'
import { splitTarget, withFiles } from './file-context.ts'

/** `shoal fs getmerge`: concatenates files into one local file. */
export async function mergeFiles(
  args: readonly string[],
  options: { overwrite?: boolean; newline?: boolean; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  const [paths, local] = splitTarget(args, '<local>')
  await withFiles(settings, async ({ fs, reading, expandAll }) => {
    const startedMs = performance.now()
    const parts: FileEntry[] = []
    for (const entry of await expandAll(paths)) {
      if (entry.type === 'file') parts.push(entry)
      else {
        const below = await fs.ls(entry.path, reading)
        // Hidden files are skipped, as when an RDD reads the directory.
        for (const part of below) if (part.type === 'file' && !/^[._]/.test(part.name)) parts.push(part)
      }
    }
    using progress = new ByteProgress({
      label: basename(local),
      totalBytes: parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      quiet: options.quiet === true,
    })
    const merged = async function* (): AsyncGenerator<Uint8Array, void> {
      for await (const { chunks } of contentsOf(parts, { fs, reading })) {
        yield* progress.measure(chunks())
        if (options.newline === true) yield Buffer.from('\n')
      }
    }
    if (local === '-') {
      for await (const chunk of merged()) await printBytes(chunk)
      return
    }
    const bytes = await writeLocal(local, merged(), { overwrite: options.overwrite === true })
    progress[Symbol.dispose]()
    if (settings.json) printJson({ local, files: parts.length, bytes })
    else
      print(
        `${local}: ${humanBytes(bytes)} of ${counted(parts.length, 'file')}, ${humanMs(performance.now() - startedMs)}`,
      )
  })
}
