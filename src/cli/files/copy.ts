import { posix } from 'node:path'
import type { FileEntry, PutReply } from '../../dht/index.ts'
import { copyAll } from '../../node/files/copy-tree.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { withAdvice, writeAdvice } from './advice.ts'
import { refuseCollisionsIn } from './collisions.ts'
import { TransferSummary } from './transfer-summary.ts'
import { isDirectoryTarget, splitTarget, withFiles } from './file-context.ts'

/** `shoal fs cp`: inside the mesh. */
export async function copyFiles(
  args: readonly string[],
  options: { overwrite?: boolean; parents?: boolean; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  const [paths, target] = splitTarget(args, '<to>')
  await withFiles(settings, async ({ fs, signal, expandAll, walk }) => {
    const startedMs = performance.now()
    const entries = await expandAll(paths)
    const isSeveral = entries.length > 1
    await refuseCollisionsIn(target, entries, walk)
    const summary = new TransferSummary()
    using progress = new ByteProgress({
      label: target,
      totalBytes: entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      quiet: options.quiet === true,
    })
    const { overwrite = false, parents = false } = options
    const how = { overwrite, signal, onBytes: (bytes: number) => progress.add(bytes) }
    const onFile = (file: PutReply): void => summary.add(file)
    const given = isSeveral ? `${target}/` : target
    const isInto = await isDirectoryTarget(fs, given, signal)
    const pathOf = ({ name }: FileEntry): string => (isInto ? posix.join(given, name) : given)
    const copy = async (group: readonly FileEntry[]): Promise<void> => {
      const first = group[0]!
      if (first.type !== 'file') await fs.cpTree(first.path, pathOf(first), { ...how, onFile })
      else if (group.length === 1) onFile(await fs.cp(first.path, pathOf(first), { ...how, parents }))
      else {
        const copies = group.map(from => ({ from, path: pathOf(from), sizeBytes: from.sizeBytes }))
        await copyAll(fs, copies, { ...how, parents, onFile })
      }
    }
    for (const group of independentGroups(entries, pathOf))
      await withAdvice(copy(group), writeAdvice(options))
    progress[Symbol.dispose]()
    summary.report(target, performance.now() - startedMs, settings)
  })
}

/** Groups consecutive files with distinct targets, whose order does not matter. Each directory is a group of its own. */
function* independentGroups(
  entries: readonly FileEntry[],
  pathOf: (entry: FileEntry) => string,
): Generator<FileEntry[], void> {
  const group = new Map<string, FileEntry>()
  for (const entry of entries) {
    if (group.size > 0 && (entry.type !== 'file' || group.has(pathOf(entry)))) {
      yield [...group.values()]
      group.clear()
    }
    if (entry.type === 'file') group.set(pathOf(entry), entry)
    else yield [entry]
  }
  if (group.size > 0) yield [...group.values()]
}
