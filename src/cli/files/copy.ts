import type { PutReply } from '../../dht/index.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { withAdvice, writeAdvice } from './advice.ts'
import { TransferSummary } from './transfer-summary.ts'
import { splitTarget, targetPath, withFiles } from './file-context.ts'

/** `shoal fs cp`: inside the mesh. */
export async function copyFiles(
  args: readonly string[],
  options: { overwrite?: boolean; parents?: boolean; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  const [paths, target] = splitTarget(args, '<to>')
  await withFiles(settings, async ({ fs, signal, expandAll }) => {
    const startedMs = performance.now()
    const entries = await expandAll(paths)
    const isSeveral = entries.length > 1
    const summary = new TransferSummary()
    using progress = new ByteProgress({
      label: target,
      totalBytes: entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      quiet: options.quiet === true,
    })
    const { overwrite = false, parents = false } = options
    for (const entry of entries) {
      const root = await targetPath(fs, isSeveral ? `${target}/` : target, entry.name, signal)
      const how = { overwrite, signal, onBytes: (bytes: number) => progress.add(bytes) }
      const onFile = (file: PutReply): void => summary.add(file)
      const copying =
        entry.type === 'file'
          ? fs.cp(entry.path, root, { ...how, parents }).then(onFile)
          : fs.cpTree(entry.path, root, { ...how, onFile })
      await withAdvice(copying, writeAdvice(options))
    }
    progress[Symbol.dispose]()
    summary.report(target, performance.now() - startedMs, settings)
  })
}
