import { posix, resolve } from 'node:path'
import { messageOf } from '../../base/caught-value.ts'
import { hasCode, invalidPath, ShoalError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { ClientPutOptions } from '../../dht/index.ts'
import { isPerFileError } from '../../node/files/download.ts'
import { readLocal, type LocalSource } from '../../node/files/local/local-file.ts'
import { scanLocal, type LocalTree } from '../../node/files/local/local-tree.ts'
import { describeSecret, isInMeshDirectory } from '../../node/files/mesh-secrets.ts'
import { uploadTrees } from '../../node/files/upload-tree.ts'
import { uploadFile, type Uploaded } from '../../node/files/upload.ts'
import { isRemotePath, isS3Path, shownPath } from '../../rdd/plan/remote-access.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes, humanMs } from '../../base/units.ts'
import { withAdvice, writeAdvice } from './advice.ts'
import { refuseCollisions, type Placement } from './collisions.ts'
import { TransferSummary, noteDegraded } from './transfer-summary.ts'
import { splitTarget, targetPath, withFiles } from './file-context.ts'

export interface PutOptions extends Pick<
  ClientPutOptions,
  'overwrite' | 'parents' | 'partitionBytes' | 'format' | 'replication'
> {
  resume?: boolean
  parallel?: number
  quiet?: boolean
}

/** `shoal fs put`. @throws LOCAL_FILE when no source can be read, ALREADY_EXISTS when two have one target */
export async function putFiles(
  args: readonly string[],
  options: PutOptions,
  settings: Settings,
): Promise<void> {
  const [locals, path] = splitTarget(args, '<path>')
  if (locals.includes('-') && locals.length > 1)
    throw new ShoalError(
      'CONFIG_INVALID',
      { option: '<local>', reason: '- stands alone' },
      '<local>: - (standard input) stands alone: it has no name to be stored under',
    )
  if (isRemotePath(path))
    throw invalidPath(shownPath(path), 'put copies into the mesh, and get copies out of it')
  if (locals[0] === '-') {
    await putOne(await readLocal('-'), undefined, path, options, settings)
    return
  }
  using reading = new DisposableStack()
  // A request that waits for its server would keep the process alive after a failure.
  const { signal } = reading.adopt(new AbortController(), controller => controller.abort())
  const unreadable: LocalTree['failed'] = []
  const scan = (local: string): Promise<LocalTree[]> =>
    treesOf(local, signal).catch((error: unknown) => {
      if (!(error instanceof ShoalError) || !(isPerFileError(error) || hasCode(error, 'REMOTE_FILE')))
        throw error
      unreadable.push({ local: isRemotePath(local) ? shownPath(local) : local, error })
      return []
    })
  const scanned = await Promise.all(locals.map(scan))
  if (unreadable.length === locals.length) throw unreadable[0]!.error
  const trees = scanned.flat()
  refuseCollisions(placementsOf(trees, path))
  const [only] = trees
  if (trees.length === 1 && unreadable.length === 0 && only?.isFolder === false) {
    const { local, source } = only.files[0]!
    await putOne(source ?? (await readLocal(local)), only.name, path, options, settings)
  } else await putTrees(trees, unreadable, path, options, settings)
}

/** Only sources that share a name can collide. */
function* placementsOf(trees: readonly LocalTree[], directory: string): Generator<Placement, void> {
  for (const namesakes of Map.groupBy(trees, ({ name }) => name).values()) {
    if (namesakes.length === 1) continue
    for (const [index, { folders, files }] of namesakes.entries()) {
      // The label of a web address lacks its query, which may be all that tells two files apart.
      const sourceOf = (local: string): string =>
        isS3Path(local) ? local : isRemotePath(local) ? `${local} (${index + 1})` : resolve(local)
      for (const [entries, merges] of [
        [folders, true],
        [files, false],
      ] as const)
        for (const { local, relative } of entries)
          yield { source: sourceOf(local), target: posix.join(directory, relative), merges }
    }
  }
}

async function treesOf(path: string, signal: AbortSignal): Promise<LocalTree[]> {
  if (!isRemotePath(path)) return [await scanLocal(path)]
  const { remoteTrees } = await import('../../rdd/io/remote/transfers.ts')
  return (await remoteTrees(path, { signal })).map(tree => {
    const all = tree.files.map(file => ({
      ...file,
      local: file.source.label,
      sizeBytes: file.source.sizeBytes ?? 0,
    }))
    const { files = [], secret = [] } = Object.groupBy(all, ({ relative }) =>
      !isInMeshDirectory(path) && tree.isFolder && isInMeshDirectory(relative) ? 'secret' : 'files',
    )
    const secrets = secret.map(file => ({ ...file, isFolder: false }))
    const sizeBytes = files.reduce((sum, file) => sum + file.sizeBytes, 0)
    return { ...tree, files, folders: [], skipped: [], secrets, failed: [], sizeBytes }
  })
}

/** @param name Undefined for standard input. */
async function putOne(
  source: LocalSource,
  name: string | undefined,
  path: string,
  options: PutOptions,
  settings: Settings,
): Promise<void> {
  const { quiet = false, parallel: _, ...uploadOptions } = options
  await withFiles(settings, async ({ fs, signal }) => {
    const startedMs = performance.now()
    const target = name === undefined ? path : await targetPath(fs, path, name, signal)
    using progress = new ByteProgress({
      label: name ?? source.label,
      ...(source.sizeBytes !== undefined && { totalBytes: source.sizeBytes }),
      quiet,
    })
    const storing = uploadFile(fs, source, target, {
      ...uploadOptions,
      signal,
      onBytes: (bytes, before) => progress.add(bytes, before),
      onRetry: (error, resumedAt) => {
        if (!settings.json) note(retryLine(error, resumedAt))
      },
    })
    const stored = await withAdvice(withResumeHint(storing, options), writeAdvice(options))
    progress[Symbol.dispose]()
    if (settings.json) printJson({ ...stored, path: target })
    else print(storedLine(target, stored, performance.now() - startedMs))
    noteDegraded(stored, settings)
  })
}

async function putTrees(
  trees: readonly LocalTree[],
  unreadable: LocalTree['failed'],
  path: string,
  options: PutOptions,
  settings: Settings,
): Promise<void> {
  const { quiet = false, ...uploadOptions } = options
  await withFiles(settings, async ({ fs, signal }) => {
    const startedMs = performance.now()
    const summary = new TransferSummary(trees.flatMap(tree => tree.skipped))
    for (const { local, error } of unreadable) summary.fail(local, error)
    summary.leftOut = trees.flatMap(tree => tree.secrets).map(({ local }) => describeSecret(printable(local)))
    using progress = new ByteProgress({
      label: trees.length === 1 ? trees[0]!.name : path,
      totalBytes: trees.reduce((sum, tree) => sum + tree.sizeBytes, 0),
      totalFiles: trees.reduce((sum, tree) => sum + tree.files.length, 0),
      quiet,
    })
    // Several sources go into a directory, even if only one of them can be read.
    const target = unreadable.length > 0 ? path.replace(/\/?$/, '/') : path
    const storing = uploadTrees(fs, trees, target, {
      ...uploadOptions,
      signal,
      onBytes: (bytes, before) => progress.add(bytes, before),
      onFile: file => {
        progress.fileDone()
        summary.add(file)
      },
      onFailed: (failed, error) => summary.fail(failed, error),
    })
    await withAdvice(withResumeHint(storing, options), writeAdvice(options))
    progress[Symbol.dispose]()
    summary.report(path, performance.now() - startedMs, settings)
  })
}

/** Prints how to resume when a resumable upload is interrupted. */
async function withResumeHint<T>(work: Promise<T>, { resume }: PutOptions): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (resume === true && error instanceof Interrupted)
      note('the partial upload is retained for a day: the same command resumes it')
    throw error
  }
}

function retryLine(error: unknown, resumedAt: number): string {
  const why = messageOf(error)
  return `${why}; retrying${resumedAt > 0 ? ` after the first ${humanBytes(resumedAt)}` : ''}`
}

function storedLine(path: string, stored: Uploaded, tookMs: number): string {
  const { bytes, partitions, resumedAt = 0, unchanged } = stored
  const what = `${path}: ${humanBytes(bytes)} in ${counted(partitions, 'partition')}`
  if (unchanged === true) return `${what}, was there already with the same bytes`
  const resumed = resumedAt > 0 ? ` (${humanBytes(resumedAt)} of it was stored before)` : ''
  return `${what}, ${humanMs(tookMs)}${resumed}`
}
