import { ignoring, ShoalError, inParallel } from '../../base/index.ts'
import { joinNames, pathNames, SMALL_BLOCK_BYTES, type FileClient } from '../../dht/client.ts'
import { isPerFileError } from './download.ts'
import { mapBlocking, readLocal, readSmallLocal } from './local/local-file.ts'
import type { LocalEntry, LocalTree } from './local/local-tree.ts'
import { makeDirectories } from './make-directories.ts'
import { uploadInBatches } from './upload-batches.ts'
import { uploadFile, type Uploaded, type UploadOptions } from './upload.ts'

/** The options of `fs.uploadTree`. */
export interface TreeUploadOptions extends UploadOptions {
  /** Concurrent uploads, at most four of them large. @default 64, and 400 for files up to 64 KiB, which are batched */
  parallel?: number
  /** Called for each uploaded file. */
  onFile?: (file: Uploaded) => void
  /** Called for an error that affects only one file or directory. Without it, such an error aborts the upload. */
  onFailed?: (local: string, error: unknown) => void
}

const UPLOADS_PARALLEL = 64
/** Each large upload buffers a few MiB on the receiving peer, and a few of them saturate the network. */
const LARGE_PARALLEL = 4
const LARGE_BYTES = 2 ** 20

/**
 * Uploads scanned trees. A single tree becomes `target`, or goes into it if that is a directory or ends with a slash.
 * Several trees always go into it. Existing directories are merged.
 * @throws NOT_FOUND, NOT_A_DIRECTORY for the target, and any error that is not specific to one file
 */
export async function uploadTrees(
  files: FileClient,
  trees: readonly LocalTree[],
  target: string,
  options: TreeUploadOptions = {},
): Promise<void> {
  const { parallel = UPLOADS_PARALLEL, onFile, onFailed, ...put } = options
  const { signal } = put
  const fail = (local: string, error: unknown): void => {
    if (onFailed === undefined || !isPerFileError(error)) throw error
    onFailed(local, error)
  }
  for (const { local, error } of trees.flatMap(({ failed }) => failed)) fail(local, error)
  const into = await isInto(files, trees, target, put)
  const jobs: (ReturnType<typeof jobOf> & { path: string; isNested: boolean })[] = []
  for (const tree of trees) {
    const root = into ? under(target, tree.name) : joinNames(pathNames(target))
    const pathOf = (entry: LocalEntry): string => under(root, entry.relative.slice(tree.name.length + 1))
    if (!tree.isFolder) jobs.push({ ...jobOf(tree.files[0]!), path: root, isNested: false })
    else {
      await makeRoot(files, root, put)
      for (const file of tree.files) jobs.push({ ...jobOf(file), path: pathOf(file), isNested: true })
      const empty = [...emptyFolders(tree)]
      await makeDirectories(files, empty.map(pathOf), {
        signal,
        onFailed: (index, error) => fail(empty[index]!.local, error),
      })
    }
  }
  type Job = (typeof jobs)[number]
  const parentsOf = ({ isNested }: Job): { parents?: true } => (isNested || into ? { parents: true } : {})
  const store = async (job: Job, stop: AbortSignal, failed?: unknown): Promise<void> => {
    const { local, path, source: given } = job
    try {
      const source = given ?? (await readLocal(local))
      const how = { ...put, ...parentsOf(job), signal: stop }
      const stored = await uploadFile(files, source, path, how, failed)
      onFile?.(stored)
    } catch (error) {
      stop.throwIfAborted()
      fail(local, error)
    }
  }
  const large = jobs.filter(({ isLarge }) => isLarge)
  const alone = jobs.filter(job => !job.isLarge && !job.isBatched)
  // A batch that is interrupted leaves nothing to resume.
  const { resume: _resume, onBytes, onRetry: _onRetry, ...each } = put
  await inParallel(large, Math.min(parallel, LARGE_PARALLEL), signal, store)
  await inParallel(alone, parallel, signal, store)
  await uploadInBatches(
    files,
    jobs.filter(({ isBatched }) => isBatched),
    {
      parallel: options.parallel,
      parallelAlone: parallel,
      signal,
      read: batch => mapBlocking(batch, ({ local, sizeBytes }) => readSmallLocal(local, sizeBytes)),
      optionsOf: job => ({ ...each, ...parentsOf(job) }),
      onStored: ({ path }, reply) => {
        onBytes?.(reply.bytes)
        onFile?.({ path, ...reply })
      },
      alone: store,
    },
  )
}

function jobOf(file: LocalTree['files'][number]): typeof file & { isLarge: boolean; isBatched: boolean } {
  const isBatched = file.sizeBytes <= SMALL_BLOCK_BYTES && file.source === undefined
  return { ...file, isLarge: file.sizeBytes >= LARGE_BYTES, isBatched }
}

async function isInto(
  files: FileClient,
  trees: readonly LocalTree[],
  target: string,
  { signal, parents = false }: UploadOptions,
): Promise<boolean> {
  const there = await files.stat(target, { signal }).catch(ignoring('NOT_FOUND'))
  if (there?.type === 'directory') return true
  if (trees.length === 1 && !target.endsWith('/')) return false
  if (there !== undefined)
    throw new ShoalError(
      'NOT_A_DIRECTORY',
      { path: target },
      `${target} is a file, and ${trees.length === 1 ? 'the slash at its end asks for a directory' : 'several files go into a directory'}`,
    )
  if (!parents)
    throw new ShoalError('NOT_FOUND', { path: target }, `${target} does not exist and is to be a directory`)
  await files.mkdir(target, { parents: true, signal })
  return true
}

async function makeRoot(
  files: FileClient,
  root: string,
  { signal, parents = false }: UploadOptions,
): Promise<void> {
  const there = await files.stat(root, { signal }).catch(ignoring('NOT_FOUND'))
  if (there?.type === 'file')
    throw new ShoalError(
      'NOT_A_DIRECTORY',
      { path: root },
      `${root} is a file; a directory cannot replace it`,
    )
  if (there === undefined) await files.mkdir(root, { parents, signal })
}

/** Non-empty directories are created with their contents. */
function emptyFolders(tree: LocalTree): LocalEntry[] {
  const used = new Set(
    [...tree.files, ...tree.folders].map(({ relative }) => relative.replace(/\/[^/]*$/, '')),
  )
  return tree.folders.slice(1).filter(({ relative }) => !used.has(relative))
}

/** Joins paths without normalizing them. The mesh validates the names. */
function under(directory: string, relative: string): string {
  const base = directory.replace(/\/+$/, '')
  return relative === '' ? (base === '' ? '/' : base) : `${base}/${relative}`
}
