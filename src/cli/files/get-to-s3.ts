import { hash } from 'node:crypto'
import { posix } from 'node:path'
import { invalidOption } from '../../base/errors.ts'
import { TRASH_NAME, type FileClient, type Located } from '../../dht/client.ts'
import { counted, isPerFileError, type TreeDownloadOptions } from '../../node/files/download.ts'
import { S3Target } from '../../rdd/io/remote/transfers.ts'
import type { Settings } from '../settings.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import { refuseCollisions } from './collisions.ts'
import { TransferSummary } from './transfer-summary.ts'
import { inParallel } from '../../base/index.ts'
import { withFiles } from './file-context.ts'

const FILES_AT_ONCE = 8

interface S3Copy {
  path: string
  key: string
}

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
  if (resume) throw invalidOption('--resume', 'a copy to S3 cannot be resumed')
  await withFiles(settings, async ({ fs, signal, reading, expandAll, walk }) => {
    const startedMs = performance.now()
    const target = await S3Target.of(to, { signal })
    const entries = await expandAll(paths)
    const isInto = entries.length > 1 || (await target.isDirectory())
    const files: (S3Copy & { sizeBytes: number })[] = []
    for (const entry of entries) {
      const root = isInto ? under(target.key, entry.name || 'root') : target.key
      if (entry.type === 'file') {
        files.push({ ...entry, key: root })
        continue
      }
      for await (const file of walk(entry.path)) {
        const isTrash = entry.path === '/' && file.path.startsWith(`/${TRASH_NAME}/`)
        if (file.type === 'file' && !isTrash)
          files.push({ ...file, key: under(root, posix.relative(entry.path, file.path)) })
      }
    }
    refuseCollisions(files.map(({ path, key }) => ({ source: path, target: key })))
    using progress = new ByteProgress({
      label: entries[0]?.name ?? '',
      totalBytes: files.reduce((sum, file) => sum + file.sizeBytes, 0),
      totalFiles: files.length,
      quiet,
    })
    const summary = new TransferSummary()
    await copyToS3(fs, target, files, {
      ...reading,
      overwrite,
      parallel,
      onBytes: bytes => progress.add(bytes),
      onFile: file => {
        progress.fileDone()
        summary.add(file)
      },
      onFailed: (path, error) => {
        if (files.length === 1) throw error
        progress.fileDone()
        summary.fail(path, error)
      },
    })
    progress[Symbol.dispose]()
    summary.report(to, performance.now() - startedMs, settings)
  })
}

/** Copies files of the mesh to objects, which get the fingerprints of their content. */
export async function copyToS3(
  fs: FileClient,
  target: S3Target,
  files: readonly S3Copy[],
  options: TreeDownloadOptions &
    Required<Pick<TreeDownloadOptions, 'overwrite' | 'onBytes' | 'onFile' | 'onFailed'>>,
): Promise<void> {
  const { overwrite, parallel = FILES_AT_ONCE, onBytes, onFile, onFailed, ...reading } = options
  await inParallel(files, parallel, reading.signal, async ({ path, key }, signal) => {
    try {
      const file = await fs.locate(path, { ...reading, signal })
      const content = fs.get(path, { ...reading, fileId: file.fileId, end: file.sizeBytes, signal })
      await target.put(key, counted(content, onBytes), {
        overwrite,
        fingerprint: fingerprintOf(file),
        sizeBytes: file.sizeBytes,
        signal,
      })
      onFile({ path, local: key, bytes: file.sizeBytes })
    } catch (error) {
      if (!isPerFileError(error)) throw error
      onFailed(path, error)
    }
  })
}

/** Files with equal fingerprints have equal content. It comes from the metadata, so nothing is read. */
export function fingerprintOf({ partitions }: Located): string {
  return hash('sha256', partitions.map(({ sha256 }) => sha256).join())
}

function under(prefix: string, name: string): string {
  return prefix === '' || prefix.endsWith('/') ? prefix + name : `${prefix}/${name}`
}
