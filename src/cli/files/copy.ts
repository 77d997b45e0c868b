import type { PutReply } from '../../dht/index.ts'
import { attached } from '../attached.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { withAdvice, writeAdvice } from './advice.ts'
import { TransferSummary } from './transfer-summary.ts'
import { expandAll, targetPath } from './paths.ts'

/** `shoal fs cp`: inside the mesh. */
export async function copyFiles(
  paths: readonly string[],
  target: string,
  options: { overwrite?: boolean; parents?: boolean; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const startedMs = performance.now()
    const entries = await expandAll(mesh, paths, signal, settings)
    const isSeveral = entries.length > 1
    const summary = new TransferSummary()
    using progress = new ByteProgress({
      label: target,
      totalBytes: entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      quiet: options.quiet === true,
    })
    const { overwrite = false, parents = false } = options
    for (const entry of entries) {
      const root = await targetPath(mesh, isSeveral ? `${target}/` : target, entry.name, signal)
      const how = { overwrite, signal, onBytes: (bytes: number) => progress.add(bytes) }
      const onFile = (file: PutReply): void => summary.add(file)
      const copying =
        entry.type === 'file'
          ? mesh.fs.cp(entry.path, root, { ...how, parents }).then(onFile)
          : mesh.fs.cpTree(entry.path, root, { ...how, onFile })
      await withAdvice(copying, writeAdvice(options))
    }
    progress[Symbol.dispose]()
    summary.report(target, performance.now() - startedMs, settings)
  })
}
