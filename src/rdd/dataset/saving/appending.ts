import type { AbortOptions } from '../../../base/time/deadline.ts'
import { peekStream } from '../../../base/content/peek-stream.ts'
import { cannotAppend } from '../../../base/paths/output-layout.ts'
import { decompressStream } from '../../../base/content/decompress-stream.ts'
import { escapeGlob } from '../../../base/paths/glob.ts'
import { HEADER_BYTES, MAGIC } from '../../../rows/codec/batch-format.ts'
import { findPointZeroFolders, type PointZeroFolders } from '../../io/formats/point-zero-folders.ts'
import type { ModeOptions, Sink } from '../../lineage/saved-lineage.ts'
import { sizeOf } from '../../plan/inputs/file-layout.ts'
import type { FileResolver } from '../../plan/ports/job-runner.ts'

/** Part files that are searched for one that is not empty. */
const PARTS_CHECKED_MAX = 64
/** Folders of one partition column whose spelling is looked at. S3 lists as many with one request. */
const FOLDERS_CHECKED_MAX = 1_000

/** The folders whose spelling a save must keep. Only an append has any. */
export async function pointZeroFoldersAt(
  files: FileResolver,
  path: string,
  { layout }: Sink,
  { mode, signal }: ModeOptions & AbortOptions,
): Promise<PointZeroFolders> {
  if (mode !== 'append') return []
  const namesIn = async (directory: string): Promise<string[]> =>
    (await files.namesIn?.(directory, FOLDERS_CHECKED_MAX, { signal })) ?? []
  return await findPointZeroFolders(path.replace(/\/$/, ''), layout.partitionBy, namesIn)
}

/** The sink that spells the folders of an RDD's rows as the directory does. */
export async function fittedToFolders(
  files: FileResolver,
  path: string,
  sink: Sink,
  options: ModeOptions & AbortOptions,
): Promise<Sink> {
  if (sink.withFolders === undefined) return sink
  return sink.withFolders(await pointZeroFoldersAt(files, path, sink, options))
}

/** Text and object files are named alike, so only their first bytes show which of them a directory holds. @throws PLAN_INVALID */
export async function checkPlainAppend(
  files: FileResolver,
  path: string,
  isObjects: boolean,
  options: AbortOptions,
): Promise<void> {
  const names = (await files.namesIn?.(path, PARTS_CHECKED_MAX, options)) ?? []
  for (const name of names.filter(each => each.startsWith('part-'))) {
    const [file] = await files.resolveFiles([escapeGlob(`${path.replace(/\/$/, '')}/${name}`)], options)
    if (file === undefined) continue
    const bytes = decompressStream(file.path, files.readStored(file, 0, sizeOf(file.blocks), options))
    const { head, close } = await peekStream(bytes, HEADER_BYTES)
    await close()
    if (head.length === 0) continue
    // Text may begin with the same two bytes, but has no zero among its first ones.
    const hasObjects = head[0]! + 256 * (head[1] ?? 0) === MAGIC && head.subarray(0, HEADER_BYTES).includes(0)
    if (hasObjects === isObjects) return
    throw cannotAppend(
      path,
      hasObjects ? `it holds objects (${name}), not text` : `it holds text (${name}), not objects`,
    )
  }
}
