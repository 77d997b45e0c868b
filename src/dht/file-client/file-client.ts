import { RepeatableContent, type FileContent } from './file-content.ts'
import {
  bodyOf,
  invalidOption,
  invariant,
  WholeBody,
  type AbortOptions,
  type FileId,
  type Reply,
  inParallel,
} from '../../base/index.ts'
import { firstLines, lastLines } from './file-lines.ts'
import {
  FileRequests,
  type FileClientOptions,
  type FileClientPort,
  retryIfReplaced,
} from './file-requests.ts'
import {
  meshBlockHealth,
  replicationStatus,
  type MeshHealth,
  type ReplicationHealth,
} from '../messages/block-messages.ts'
import {
  fileAppend,
  fileAppendOnce,
  fileCheck,
  fileConcat,
  fileGet,
  fileLocate,
  fileLocateSmall,
  filePut,
  filePutMany,
  filePutOnce,
  fileTruncate,
  fileVerify,
  LOCATE_SMALL_MAX,
  type AppendReply,
  type CheckedFile,
  type GetReply,
  type PartitionPlace,
  type PutOutcome,
  type PutReply,
  type SpliceReply,
  type VerifiedBlock,
} from '../messages/file-messages.ts'
import { PAGE_MAX, type AsOf } from '../messages/message-fields.ts'
import {
  namespaceLs,
  namespaceMkdir,
  namespaceMv,
  namespaceRename,
  namespaceRm,
  namespaceStat,
  namespaceUsage,
  type FileEntry,
  type Usage,
} from '../messages/namespace-messages.ts'
import type { FileFormat } from '../namespace-types.ts'
import { writeOnce } from './write-once.ts'
import { readSmallFiles, type SmallFile, type SmallFileOptions } from './small-reads.ts'
import { AdminClient } from './admin-client.ts'

export { RepeatableContent, retryIfReplaced }

/** Requests of one `locateSmall` in flight, so that the peer and the client work at the same time. */
const LOCATES_AT_ONCE = 4

export interface ReadOptions extends AbortOptions {
  /** `stale` reads one peer's local state, and works without a leader. @default 'linearizable' */
  consistency?: 'linearizable' | 'stale'
}

export interface ClientPutOptions extends AbortOptions {
  /** Atomically replace an existing file on commit. @default false: ALREADY_EXISTS */
  overwrite?: boolean
  /** Create missing parent directories. @default false: NOT_FOUND */
  parents?: boolean
  /** @default 'lines' */
  format?: FileFormat
  /** @default 33_554_432 */
  partitionBytes?: number
  /** Replication factor, 1–16. @default 3 */
  replication?: number
  /** Makes the upload resumable, as `upload` does: 1–64 of `[0-9A-Za-z_-]`. */
  token?: string
  /** With a token: the number of partitions already stored, which the source omits. @default 0 */
  from?: number
  /** With a token: retain a partial upload for a day. @default false: for a minute after the last byte */
  keep?: boolean
}

export interface ClientGetOptions extends ReadOptions {
  /** First byte; negative counts from the end. @default 0 */
  start?: number
  /** One past the last byte. @default the end */
  end?: number
  /** Read only this partition; `start` and `end` are then relative to it. */
  partition?: number
  /** Read only this version: NOT_FOUND if the file has been replaced. */
  fileId?: FileId
}

export interface Located {
  fileId: FileId
  sizeBytes: number
  format?: FileFormat | undefined
  partitions: PartitionPlace[]
}

/** Partitions verified by one request, and how long that may take: each of them may be 2 GiB on a slow disk. */
const VERIFY_PAGE = 4
const VERIFY_TIMEOUT_MS = 600_000
/** `truncate` copies a partition, and `concat` reads the last one of each CSV file. */
const SPLICE_TIMEOUT_MS = 600_000

function formatOf(path: string): FileFormat | undefined {
  return /\.[ct]sv$/i.test(path) ? 'csv' : undefined
}

/** The file system API, shared by the command line, the REPL and programs. */
export class FileClient extends AdminClient {
  readonly #requests: FileRequests

  constructor(port: FileClientPort, options: FileClientOptions = {}) {
    const requests = new FileRequests(port, options)
    super(requests)
    this.#requests = requests
  }

  /**
   * Writes a file, which becomes visible atomically. If the peer is lost, text, bytes and arrays of these are written
   * through another one, exactly once; a stream fails. A `.csv` or `.tsv` is split between records unless
   * `format` says otherwise.
   */
  async put(path: string, content: FileContent, options: ClientPutOptions = {}): Promise<PutReply> {
    const { signal, ...head } = options
    const format = head.format ?? formatOf(path)
    const request = { path, ...head, ...(format !== undefined && { format }) }
    return await writeOnce(this.#requests, {
      path,
      content,
      signal,
      isAppend: false,
      isResumable: head.token !== undefined || head.from !== undefined,
      send: (body, attempt) => {
        const sized = { ...request, ...(body instanceof WholeBody && { small: true }) }
        return attempt === undefined
          ? this.#requests.send(filePut, sized, body, signal)
          : this.#requests.send(filePutOnce, { ...sized, attempt }, body, signal)
      },
      recover: file => file,
    })
  }

  /** Writes small files with one request. Static, so that it is not part of `mesh.fs`. */
  static async putMany(
    client: FileClient,
    files: readonly { path: string; content: Uint8Array; options: ClientPutOptions }[],
    { signal }: AbortOptions,
  ): Promise<PutOutcome[]> {
    const heads = files.map(({ path, content, options: { signal: _signal, ...head } }) => {
      const format = head.format ?? formatOf(path)
      return { path, bytes: content.length, ...head, ...(format !== undefined && { format }) }
    })
    const body = bodyOf(Buffer.concat(files.map(({ content }) => content)))
    return (await client.#requests.send(filePutMany, { files: heads }, body, signal)).files
  }

  /**
   * Appends to a file atomically. It fails over as `put` does. After a stream has failed, check the file's size.
   * Errors: NOT_FOUND, WRITE_CONFLICT while another append is open.
   */
  async append(path: string, content: FileContent, options: AbortOptions = {}): Promise<AppendReply> {
    const { signal } = options
    return await writeOnce(this.#requests, {
      path,
      content,
      signal,
      isAppend: true,
      send: (body, attempt) =>
        attempt === undefined
          ? this.#requests.send(fileAppend, { path, seams: true }, body, signal)
          : this.#requests.send(fileAppendOnce, { path, attempt }, body, signal),
      recover: (file, appended) => ({ ...file, appended }),
    })
  }

  /**
   * Moves the content of the sources, in order, to the end of a file, and removes them. It is one atomic step, and copies no data.
   * As in HDFS, the sources are distinct, not empty, and in the directory of the target.
   * Errors: NOT_FOUND, INVALID_PATH, WRITE_CONFLICT while an append to one of the files is open.
   */
  async concat(path: string, sources: readonly string[], options: AbortOptions = {}): Promise<SpliceReply> {
    if (typeof sources === 'string')
      throw invalidOption('sources', `they are a list of paths, such as ['${String(sources)}']`)
    const request = { path, sources: [...sources] }
    return this.#requests.change(fileConcat, request, options.signal, SPLICE_TIMEOUT_MS)
  }

  /**
   * Atomically shortens a file to `sizeBytes`, which gives it a new `fileId`. The old version goes to the trash, where
   * running jobs and reads still find it; `skipTrash` deletes it permanently.
   * Errors: NOT_FOUND, CONFIG_INVALID when the file is shorter, WRITE_CONFLICT while an append to it is open.
   */
  async truncate(
    path: string,
    sizeBytes: number,
    { signal, skipTrash = false }: AbortOptions & { skipTrash?: boolean } = {},
  ): Promise<SpliceReply> {
    if (!Number.isSafeInteger(sizeBytes) || sizeBytes < 0)
      throw invalidOption('length', `it is a whole number of bytes, 0 or more, not ${sizeBytes}`)
    const request = { path, sizeBytes, skipTrash }
    return this.#requests.change(fileTruncate, request, signal, SPLICE_TIMEOUT_MS)
  }

  /**
   * Streams exactly the bytes of the file or range, or throws. If the peer dies, the read resumes at the next byte on
   * another peer, provided that the file has not been replaced.
   */
  async *get(path: string, options: ClientGetOptions = {}): AsyncGenerator<Uint8Array, void> {
    const { signal, ...request } = options
    let opened: GetReply | undefined
    let at = 0
    const retries = this.#requests.retries(signal)
    for (;;) {
      const range: typeof request = opened === undefined ? request : { ...request, start: opened.start + at }
      if (opened !== undefined) range.end = opened.start + opened.bytes
      try {
        const version = opened === undefined ? {} : { fileId: opened.fileId }
        const reply: Reply<GetReply> = await this.#requests.open(
          fileGet,
          { path, ...range, ...version },
          signal,
        )
        opened ??= reply.head
        for await (const chunk of reply.body) {
          at += chunk.length
          retries.reset()
          yield chunk
        }
        invariant(at === opened.bytes, `${path}: ${at} of ${opened.bytes} bytes came before the end`)
        return
      } catch (error) {
        await retries.after(error)
      }
    }
  }

  /** The first `lines` lines, with their newlines. */
  async head(path: string, lines = 10, options: ReadOptions = {}): Promise<Uint8Array> {
    return firstLines(this.get(path, options), lines)
  }

  /** The last `lines` lines. Reads backwards, so the cost is proportional to the result. */
  async tail(path: string, lines = 10, options: ReadOptions = {}): Promise<Uint8Array> {
    return retryIfReplaced(async () => {
      const { sizeBytes, fileId } = await this.stat(path, options)
      const version = fileId === undefined ? {} : { fileId }
      return lastLines(
        (start, end) => this.get(path, { ...options, ...version, start, end }),
        sizeBytes,
        lines,
      )
    })
  }

  async mkdir(
    path: string,
    options: AbortOptions & { parents?: boolean } = {},
  ): Promise<{ created: boolean }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceMkdir, { path, ...head }, signal)
  }

  /**
   * Lists a directory in name order; for a file, returns the file itself.
   * @param options.startAfter list only the entries after this name. @default from the first
   * @param options.limit @default all
   */
  async ls(
    path: string,
    options: ReadOptions & { startAfter?: string | undefined; limit?: number } = {},
  ): Promise<FileEntry[]> {
    const { signal, limit = Infinity, startAfter: first, ...head } = options
    const all: FileEntry[] = []
    while (all.length < limit) {
      const startAfter = all.at(-1)?.name ?? first
      const page = {
        ...(startAfter !== undefined && { startAfter }),
        limit: Math.min(limit - all.length, PAGE_MAX),
      }
      const { entries, more } = await this.#requests.ask(namespaceLs, { path, ...head, ...page }, signal)
      all.push(...entries)
      if (!more || entries.length === 0) break
    }
    return all
  }

  /** Resolves with the new path: inside the target when that is a directory. */
  async mv(from: string, to: string, options: AbortOptions = {}): Promise<{ path: string }> {
    return this.#requests.change(namespaceMv, { from, to }, options.signal)
  }

  /**
   * Gives a file or directory exactly the path `to`, in one step. With `overwrite` a file replaces a file, and a directory an
   * empty directory; what is replaced goes to the trash.
   * Errors: NOT_FOUND, ALREADY_EXISTS, IS_A_DIRECTORY, NOT_A_DIRECTORY, DIRECTORY_NOT_EMPTY.
   */
  async rename(
    from: string,
    to: string,
    { overwrite = false, signal }: AbortOptions & { overwrite?: boolean } = {},
  ): Promise<{ path: string }> {
    const request = { from, to, overwrite }
    return this.#requests.change(namespaceRename, request, signal)
  }

  /** Moves a path to the trash, where `undelete` can restore it for a day; `skipTrash` deletes it permanently. */
  async rm(
    path: string,
    options: AbortOptions & { recursive?: boolean; skipTrash?: boolean } = {},
  ): Promise<{ files: number; directories: number; sizeBytes: number; trash?: string | undefined }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceRm, { path, ...head }, signal)
  }

  /** A stale read also reports its staleness, as `asOf`. */
  async stat(path: string, options: ReadOptions = {}): Promise<FileEntry & { asOf?: AsOf | undefined }> {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceStat, { path, ...head }, signal)
  }

  /** Total sizes and counts of a subtree. */
  async usage(path: string, options: ReadOptions = {}): Promise<Usage> {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceUsage, { path, ...head }, signal)
  }

  /** Replication health of all files, as seen by the answering peer. */
  async health(options: AbortOptions & { worstMax?: number } = {}): Promise<ReplicationHealth> {
    const { signal, ...head } = options
    return this.#requests.ask(replicationStatus, head, signal)
  }

  /** Where each partition of a file is. */
  async locate(path: string, options: ReadOptions = {}): Promise<Located> {
    const { signal, ...head } = options
    const partitions: PartitionPlace[] = []
    for (let fileId: FileId | undefined; ;) {
      // Pages overlap by one partition, which shows whether the file's blocks have changed in between.
      const last = partitions.pop()
      const page = await this.#requests.ask(fileLocate, { path, ...head, startAt: partitions.length }, signal)
      if (last !== undefined && (page.fileId !== fileId || page.places[0]?.blockId !== last.blockId)) {
        partitions.length = 0
        continue
      }
      fileId = page.fileId
      partitions.push(...page.places)
      if (!page.more || page.places.length <= 1) {
        return { fileId: page.fileId, sizeBytes: page.sizeBytes, format: page.format, partitions }
      }
    }
  }

  /**
   * Locates those of the paths that are files of at most one block, many with each request. Others need `locate`.
   * Static, because the methods of a client are the public `mesh.fs`.
   */
  static async locateSmall(
    client: FileClient,
    paths: readonly string[],
    { signal, ...head }: ReadOptions = {},
  ): Promise<Map<string, Located>> {
    const located = new Map<string, Located>()
    const starts = paths.keys().filter(index => index % LOCATE_SMALL_MAX === 0)
    await inParallel(starts, LOCATES_AT_ONCE, signal, async start => {
      const some = paths.slice(start, start + LOCATE_SMALL_MAX)
      const { files } = await client.#requests.ask(fileLocateSmall, { paths: some, ...head }, signal)
      for (const [index, path] of some.entries()) {
        const file = files[index]
        if (file) located.set(path, file)
      }
    })
    return located
  }

  /** Reads those of the paths that are files of at most 64 KiB, many with each request. Others give undefined, and need `get`. */
  static readSmall(
    client: FileClient,
    paths: readonly string[],
    options: SmallFileOptions = {},
  ): AsyncGenerator<SmallFile | undefined, void> {
    return readSmallFiles(client.#requests, paths, options)
  }

  /** The replication state of each file under a path, in name order, fetched a page at a time. */
  async *fsck(
    path: string,
    options: ReadOptions & { blocks?: boolean } = {},
  ): AsyncGenerator<CheckedFile, void> {
    const { signal, ...head } = options
    let startAfter: { startAfter: string } | undefined
    for (;;) {
      const { files, more, next } = await this.#requests.ask(
        fileCheck,
        { path, ...head, ...startAfter },
        signal,
      )
      for (const file of files) {
        if (head.blocks === true) await this.#allBlocks(file, head, signal)
        yield file
      }
      if (!more || next === undefined) return
      startAfter = { startAfter: next }
    }
  }

  /**
   * Fetches the remaining pages of a large file's blocks. The list may stay partial if the file is replaced meanwhile.
   */
  async #allBlocks(
    { path, partitions, blocks = [] }: CheckedFile,
    head: Omit<ReadOptions, 'signal'>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    while (blocks.length < partitions) {
      const request = { path, ...head, blocks: true, startBlock: blocks.length }
      const { files } = await this.#requests.ask(fileCheck, request, signal)
      const next = files[0]?.blocks ?? []
      if (next.length === 0) return
      blocks.push(...next)
    }
  }

  /** Makes all holders verify their replicas of a file and repair bad ones. Yields the results by partition. */
  async *verify(path: string, options: ReadOptions = {}): AsyncGenerator<VerifiedBlock, void> {
    const { signal, ...head } = options
    for (let startAt = 0; ;) {
      const { blocks, more } = await this.#requests.ask(
        fileVerify,
        { path, ...head, startAt, limit: VERIFY_PAGE },
        signal,
        VERIFY_TIMEOUT_MS,
      )
      yield* blocks
      if (!more || blocks.length === 0) return
      startAt += blocks.length
    }
  }

  /** Each live peer's block store status: disk space, bad replicas found and repaired, and scrub progress. */
  async blockHealth(options: AbortOptions = {}): Promise<MeshHealth> {
    return this.#requests.ask(meshBlockHealth, {}, options.signal)
  }
}
