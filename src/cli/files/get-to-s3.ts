import { posix } from 'node:path'
import { ShoalError } from '../../base/errors.ts'
import { TRASH_NAME } from '../../dht/client.ts'
import type { FileEntry } from '../../dht/index.ts'
import { counted, isPerFileError } from '../../node/files/download.ts'
import { walkTree } from '../../node/files/tree.ts'
import { S3Target } from '../../rdd/io/remote/transfers.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import { TransferSummary } from './transfer-summary.ts'
import { consistency, expandAll } from './paths.ts'
import { inParallel } from '../../base/index.ts'

const FILES_AT_ONCE = 8

/** `shoal fs get` with an `s3://` target. Each object appears atomically. */
export async function getToS3(
  paths: readonly string[],
  to: string,
  {
    overwrite = false,
    resume = false,
    parallel = FILES_AT_ONCE,
    quiet = false,
  }: { overwrite?: boolean; resume?: boolean; parallel?: number; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  if (resume) {
    const reason = 'a copy to S3 cannot be resumed'
    throw new ShoalError('CONFIG_INVALID', { option: '--resume', reason }, `--resume: ${reason}`)
  }
  await attached(settings, async (mesh, signal) => {
    const startedMs = performance.now()
    const target = await S3Target.of(to, { signal })
    const reading = { signal, ...consistency(settings) }
    const entries = await expandAll(mesh, paths, signal, settings)
    const isInto = entries.length > 1 || (await target.isDirectory())
    const files: { file: FileEntry; key: string }[] = []
    for (const entry of entries) {
      const root = isInto ? under(target.key, entry.name || 'root') : target.key
      if (entry.type === 'file') files.push({ file: entry, key: root })
      for await (const file of walkTree(mesh.fs, entry.path, reading)) {
        const isTrash = entry.path === '/' && file.path.startsWith(`/${TRASH_NAME}/`)
        if (file.type === 'file' && !isTrash)
          files.push({ file, key: under(root, posix.relative(entry.path, file.path)) })
      }
    }
    refuseDuplicateKeys(files)
    using progress = new ByteProgress({
      label: entries[0]?.name ?? '',
      totalBytes: files.reduce((sum, { file }) => sum + file.sizeBytes, 0),
      totalFiles: files.length,
      quiet,
    })
    const summary = new TransferSummary()
    await inParallel(files, parallel, signal, async ({ file, key }, stop) => {
      let bytes = 0
      const content = counted(mesh.fs.get(file.path, { ...reading, signal: stop }), more => {
        bytes += more
        progress.add(more)
      })
      try {
        await target.put(key, content, { overwrite, signal: stop })
        summary.add({ bytes })
      } catch (error) {
        if (files.length === 1 || !isPerFileError(error)) throw error
        summary.fail(file.path, error)
      }
      progress.fileDone()
    })
    progress[Symbol.dispose]()
    summary.report(to, performance.now() - startedMs, settings)
  })
}

function under(prefix: string, name: string): string {
  return prefix === '' || prefix.endsWith('/') ? prefix + name : `${prefix}/${name}`
}

/** Uploads run concurrently, so the existence check would miss two files with the same key. */
function refuseDuplicateKeys(files: readonly { file: FileEntry; key: string }[]): void {
  for (const [key, [first, ...others]] of Map.groupBy(files, ({ key }) => key)) {
    const other = others.find(({ file }) => file.path !== first?.file.path)
    if (other === undefined) continue
    const text = `${first?.file.path} and ${other.file.path} would both be copied to ${key}`
    throw new ShoalError('ALREADY_EXISTS', { path: key }, text)
  }
}
