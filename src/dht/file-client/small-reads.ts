import { collect, ShoalError, withFailover, type AbortOptions, type FileId } from '../../base/index.ts'
import { SMALL_READS } from '../config.ts'
import { fileGetSmall } from '../messages/small-read-messages.ts'
import type { FileRequests } from './file-requests.ts'

export interface SmallFileOptions extends AbortOptions {
  /** Read at most this many bytes of each file. @default all */
  end?: number
  consistency?: 'linearizable' | 'stale'
}

export interface SmallFile {
  fileId: FileId
  /** A view into the whole reply; copy it before retaining it. */
  bytes: Uint8Array
}

/** One result for each path, in order. Undefined where `get` must be asked for the bytes or the error. */
export async function* readSmallFiles(
  requests: FileRequests,
  paths: readonly string[],
  options: SmallFileOptions,
): AsyncGenerator<SmallFile | undefined, void> {
  for (let at = 0; at < paths.length;) {
    const some = paths.slice(at, at + SMALL_READS.files)
    const files = await withFailover(() => readSome(requests, some, options), options)
    yield* files
    at += files.length
  }
}

/** Reads a non-empty prefix of the paths. */
async function readSome(
  requests: FileRequests,
  paths: string[],
  { signal, ...request }: SmallFileOptions,
): Promise<(SmallFile | undefined)[]> {
  const { head, body } = await requests.open(fileGetSmall, { paths, ...request }, signal)
  const all = await collect(body, SMALL_READS.bytes)
  let at = 0
  const files = head.files.map(file =>
    file === null ? undefined : { fileId: file.fileId, bytes: all.subarray(at, (at += file.bytes)) },
  )
  if (at === all.length && files.length <= paths.length) return files
  const reason = `it has ${all.length} bytes for ${paths.length} paths, and names ${at} in ${files.length} files`
  throw new ShoalError('BAD_MESSAGE', { type: fileGetSmall.name, reason })
}
