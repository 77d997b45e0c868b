import { hasCode, inParallel, type AbortOptions, type Retries } from '../../base/index.ts'
import {
  FileClient,
  invalidPath,
  RepeatableContent,
  SMALL_BLOCK_BYTES,
  writeRetries,
  type ClientPutOptions,
  type FileEntry,
  type PutReply,
} from '../../dht/client.ts'
import { listingAhead } from './listing-ahead.ts'
import { makeDirectories } from './make-directories.ts'
import { walkTree } from './tree.ts'
import { uploadInBatches, type SmallUpload } from './upload-batches.ts'
import { checksumOf } from './checksum.ts'

/** The options of `fs.cpTree`. */
export interface TreeCopyOptions extends AbortOptions {
  /** Replaces existing files. @default false */
  overwrite?: boolean
  /** Files copied concurrently. @default 16, and 400 for files up to 64 KiB, which are sent in batches */
  parallel?: number
  /** Called with the size of each chunk that is copied. */
  onBytes?: (bytes: number) => void
  /** Called for each copied file. */
  onFile?: (copy: PutReply) => void
}

/** Low, because all bytes pass through this process. */
const COPIES_PARALLEL = 16

interface Copy extends SmallUpload {
  from: FileEntry
}

/** Copies a file within the mesh. @param retries For a copy that overwrites, as in `FileClient.putIdempotent`. */
export async function copyFile(
  files: FileClient,
  from: string,
  to: string,
  { onBytes, ...given }: ClientPutOptions & Pick<TreeCopyOptions, 'onBytes'>,
  retries?: Retries,
): Promise<PutReply> {
  const { signal } = given
  const entry = await files.stat(from, { signal })
  const version = entry.fileId === undefined ? {} : { fileId: entry.fileId }
  const content = new RepeatableContent(
    () => files.get(from, { signal, ...version, end: entry.sizeBytes }),
    onBytes,
  )
  const options = { ...layoutOptionsOf(entry), ...given }
  return await (retries
    ? FileClient.putIdempotent(files, to, content, options, retries)
    : files.put(to, content, options))
}

/**
 * Copies a directory recursively within the mesh, creating the target.
 * @throws INVALID_PATH for a copy into itself, and as `cp` does
 */
export async function copyTree(
  files: FileClient,
  from: string,
  to: string,
  options: TreeCopyOptions = {},
): Promise<void> {
  const { signal } = options
  const { path: root } = await files.stat(from, { signal })
  if (root === '/' || `${to}/`.startsWith(`${root}/`))
    throw invalidPath(to, `it lies inside ${root}, and a directory cannot be copied into itself`)
  await files.mkdir(to, { parents: true, signal })
  const empty: string[] = []
  const found = async function* (): AsyncGenerator<Copy> {
    for await (const entry of walkTree(listingAhead(files), root, { signal })) {
      const path = to + entry.path.slice(root.length)
      if (entry.type === 'file') yield { from: entry, path, sizeBytes: entry.sizeBytes }
      else if (entry.children === 0) empty.push(path)
    }
    await makeDirectories(files, empty, { signal })
  }
  await copyAll(files, found(), { ...options, parents: true })
}

/** Copies files in any order, and small ones in batches. */
export async function copyAll(
  files: FileClient,
  copies: Iterable<Copy> | AsyncIterable<Copy>,
  options: TreeCopyOptions & { parents: boolean },
): Promise<void> {
  const { parallel = COPIES_PARALLEL, onFile, signal, ...rest } = options
  const large: Copy[] = []
  const small = async function* (): AsyncGenerator<Copy> {
    for await (const copy of copies) {
      if (copy.sizeBytes <= SMALL_BLOCK_BYTES) yield copy
      else large.push(copy)
    }
  }
  const alone = async (copy: Copy, stop: AbortSignal, failed?: unknown): Promise<void> => {
    if (failed !== undefined) await writeRetries({ signal: stop }).after(failed)
    // The lost batch may have been committed. Replacing an identical file does no harm.
    const isStored = failed !== undefined && (await isCopied(files, copy, stop))
    const how = { ...rest, ...(isStored && { overwrite: true }), signal: stop }
    const reply = await copyFile(files, copy.from.path, copy.path, how)
    onFile?.(reply)
  }
  const { onBytes, overwrite = false, parents } = rest
  await uploadInBatches(files, small(), {
    parallel: options.parallel,
    parallelAlone: parallel,
    signal,
    read: async (batch, stop) => {
      const paths = batch.map(copy => copy.from.path)
      const contents: (Uint8Array | undefined)[] = []
      for await (const file of FileClient.readSmall(files, paths, { signal: stop })) {
        const { fileId, sizeBytes } = batch[contents.length]!.from
        // A file that has changed since the listing is copied individually.
        contents.push(file?.fileId === fileId && file?.bytes.length === sizeBytes ? file.bytes : undefined)
      }
      return contents
    },
    optionsOf: copy => ({ ...layoutOptionsOf(copy.from), overwrite, parents }),
    onStored: (_copy, reply) => {
      onBytes?.(reply.bytes)
      onFile?.(reply)
    },
    alone,
  })
  await inParallel(large, parallel, signal, alone)
}

async function isCopied(files: FileClient, { from, path }: Copy, signal: AbortSignal): Promise<boolean> {
  try {
    const target = await checksumOf(files, path, { signal })
    return target.value === (await checksumOf(files, from.path, { signal })).value
  } catch (error) {
    if (hasCode(error, 'NOT_FOUND')) return false
    throw error
  }
}

/** The options that give a copy this file's format, block size and replication. */
function layoutOptionsOf({ format, partitionBytes, replication }: FileEntry): ClientPutOptions {
  return {
    ...(format !== undefined && { format }),
    ...(partitionBytes !== undefined && { partitionBytes }),
    ...(replication !== undefined && { replication }),
  }
}
