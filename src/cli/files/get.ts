import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { invalidPath, ShoalError } from '../../base/errors.ts'
import { TRASH_NAME } from '../../dht/client.ts'
import type { FileEntry } from '../../dht/index.ts'
import {
  downloadFile,
  downloadFiles,
  downloadTree,
  type Downloaded,
  type DownloadItem,
} from '../../node/files/download.ts'
import { isFolderTarget, targetIn, written } from '../../node/files/local/local-file.ts'
import { withoutCollisions } from '../../node/files/local/local-names.ts'
import { isRemotePath, shownPath } from '../../rdd/plan/remote-access.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { print, printBytes, printJson } from '../terminal/terminal.ts'
import { humanBytes, humanMs } from '../../base/units.ts'
import { refuseCollisionsIn } from './collisions.ts'
import { contentsOf } from './contents.ts'
import { TransferSummary } from './transfer-summary.ts'
import { splitTarget, withFiles, type FileContext } from './file-context.ts'

export interface GetOptions {
  overwrite?: boolean
  resume?: boolean
  parallel?: number
  quiet?: boolean
}

/** `shoal fs get`. Each local file appears atomically. */
export async function getFiles(
  args: readonly string[],
  options: GetOptions,
  settings: Settings,
): Promise<void> {
  // A single argument is downloaded to the working directory. Of several, the last is the target.
  const [paths, local] = args.length === 1 ? [args, undefined] : splitTarget(args, '[local]')
  if (local !== undefined && isRemotePath(local)) {
    const { getToS3 } = await import('./get-to-s3.ts')
    await getToS3(paths, local, options, settings)
    return
  }
  const remote = paths.find(isRemotePath)
  if (remote !== undefined)
    throw invalidPath(shownPath(remote), 'get copies out of the mesh, and put copies into it')
  await withFiles(settings, async ({ fs, reading, expandAll, walk }) => {
    const entries = await expandAll(paths)
    if (local === '-') {
      for await (const { chunks } of contentsOf(entries, { fs, reading }))
        for await (const chunk of chunks()) await printBytes(chunk)
      return
    }
    const startedMs = performance.now()
    const [only] = entries
    const isOne = entries.length === 1 && only?.type === 'file'
    const target = await localTarget(local ?? '.', entries, isOne)
    await refuseCollisionsIn(local ?? '.', entries, walk)
    if (local !== undefined && (await isFolderTarget(local))) await makeMissing(local)
    const sizes = await Promise.all(entries.map(async entry => await sizeOf(fs, entry, reading)))
    using progress = new ByteProgress({
      label: only?.name ?? '',
      totalBytes: sizes.reduce((sum, { bytes }) => sum + bytes, 0),
      ...(!isOne && { totalFiles: sizes.reduce((sum, { files }) => sum + files, 0) }),
      quiet: options.quiet === true,
    })
    const summary = new TransferSummary()
    const how = {
      ...reading,
      overwrite: options.overwrite === true,
      resume: options.resume === true,
      onBytes: (bytes: number, before?: boolean) => progress.add(bytes, before),
    }
    if (isOne) {
      const got = await downloadFile(fs, only.path, target(0), how)
      progress[Symbol.dispose]()
      if (settings.json) printJson(got)
      else
        print(
          `${got.local}: ${humanBytes(got.bytes)}, ${humanMs(performance.now() - startedMs)}${resumeNote(got)}`,
        )
      return
    }
    const onFile = (file: Downloaded): void => {
      progress.fileDone()
      if (file.unchanged) summary.count('unchanged')
      else summary.add(file)
    }
    const files: DownloadItem[] = []
    // In order, because a file may be named twice.
    const getNamed = (): Promise<void> => downloadFiles(fs, files.splice(0), { ...how, parallel: 1, onFile })
    const onFailed = (path: string, error: unknown): void => summary.fail(path, error)
    const named = entries.map((entry, index) => ({ ...entry, to: target(index) }))
    for (const { type, path, sizeBytes, to } of await withoutCollisions(local ?? '.', named, onFailed)) {
      if (type === 'file') {
        files.push({ path, sizeBytes, local: to })
        continue
      }
      await getNamed()
      await downloadTree(fs, path, to, {
        ...how,
        ...(options.parallel !== undefined && { parallel: options.parallel }),
        onFile,
        onFailed,
      })
    }
    await getNamed()
    progress[Symbol.dispose]()
    summary.report(local ?? target(0), performance.now() - startedMs, settings)
  })
}

async function makeMissing(folder: string): Promise<void> {
  if (!existsSync(folder)) await written(folder, mkdir(folder, { recursive: true }))
}

function resumeNote({ resumedAt = 0, unchanged }: Downloaded): string {
  if (unchanged) return ' (was here already with the same bytes)'
  return resumedAt > 0 ? ` (${humanBytes(resumedAt)} of it was here before)` : ''
}

async function sizeOf(
  fs: FileContext['fs'],
  entry: FileEntry,
  reading: { signal: AbortSignal },
): Promise<{ bytes: number; files: number }> {
  if (entry.type === 'file') return { bytes: entry.sizeBytes, files: 1 }
  const { sizeBytes, files } = await fs.usage(entry.path, reading)
  const top = entry.path === '/' ? await fs.ls('/', reading) : []
  const trash = top.find(({ name }) => name === TRASH_NAME)
  const leftOut = trash === undefined ? { bytes: 0, files: 0 } : await sizeOf(fs, trash, reading)
  return { bytes: sizeBytes - leftOut.bytes, files: files - leftOut.files }
}

/** Several entries need a directory as the target. A single entry may also take the target as its name. */
async function localTarget(
  local: string,
  entries: readonly FileEntry[],
  isOne: boolean,
): Promise<(index: number) => string> {
  const names = entries.map(({ name }) => name || 'root')
  if (entries.length === 1) {
    // As with `cp -r`, `get /data .` creates ./data, and `get /data copy` creates ./copy.
    const target = await targetIn(local, names[0]!)
    return () => target
  }
  if (!(await isFolderTarget(local)) && !isOne)
    throw new ShoalError(
      'LOCAL_FILE',
      { path: local, reason: 'it is not a folder' },
      `${entries.length} files go into a folder, and ${local} is none: make it, or write it with a slash at its end`,
    )
  return index => join(local, names[index]!)
}
