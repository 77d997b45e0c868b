import { RepeatableContent, type FileContent } from './file-content.ts'
import {
  bodyOf,
  inParallel,
  invalidOption,
  invariant,
  pushAll,
  Retries,
  WholeBody,
  type AbortOptions,
  type FileId,
  type MessageType,
  type Reply,
} from '../../base/index.ts'
import { askEach, changeEach, type EachOptions, type PathRequest } from './batched-requests.ts'
import { firstLines, lastLines } from './file-lines.ts'
import {
  FileRequests,
  retryIfReplaced,
  type FileClientOptions,
  type FileClientPort,
  type ReadOptions,
} from './file-requests.ts'
import {
  fileAppend,
  fileAppendOnce,
  fileConcat,
  fileGet,
  fileLocate,
  fileLocateSmall,
  filePut,
  filePutMany,
  filePutOnce,
  fileTruncate,
  LOCATE_SMALL_MAX,
  type AppendReply,
  type GetReply,
  type LocatedBlock,
  type PutOutcome,
  type PutReply,
  type SpliceReply,
} from '../messages/file-messages.ts'
import { PAGE_MAX, type AsOf } from '../messages/message-fields.ts'
import {
  namespaceLs,
  namespaceMkdir,
  namespaceMoveUnchanged,
  namespaceMv,
  namespaceRename,
  namespaceRm,
  namespaceStat,
  namespaceUsage,
  type FileEntry,
  type Usage,
} from '../messages/namespace-messages.ts'
import type { FileFormat } from '../namespace-types.ts'
import { writeOnce, writeRetries } from './write-once.ts'
import { readSmallFiles, type SmallFile, type SmallFileOptions } from './small-reads.ts'
import { AdminClient } from './admin-client.ts'

export type { FileClientOptions, FileClientPort }

export { firstLines, lastLines }
export { AdminClient, RepeatableContent, retryIfReplaced, writeRetries, type ReadOptions }

/** Requests of one `locateSmall` in flight, so that the peer and the client work at the same time. */
const LOCATES_AT_ONCE = 4

/** The options of `fs.put`. */
export interface ClientPutOptions extends AbortOptions {
  /** Replaces an existing file atomically. Readers that have it open finish the old version. @default false */
  overwrite?: boolean
  /** Creates missing parent directories. @default false */
  parents?: boolean
  /**
   * Where partitions end: at line ends (`lines`), at record ends (`csv`) or at exact sizes (`binary`).
   * @default 'csv' for `.csv` and `.tsv`, otherwise 'lines'
   */
  format?: FileFormat
  /** The target size of a partition, up to 1 GiB. @default 32 MiB */
  partitionBytes?: number
  /** The replication factor, from 1 to 16. @default 3 */
  replication?: number
  /** Identifies a resumable write: 1 to 64 of `[0-9A-Za-z_-]`. `upload` manages this for you. */
  token?: string
  /** With a token: the number of partitions already stored, which the source omits. @default 0 */
  from?: number
  /** With a token: retains a partial upload for a day. @default false: for a minute after the last byte */
  keep?: boolean
}

/** The options of `fs.get`. */
export interface ClientGetOptions extends ReadOptions {
  /** The offset of the first byte. A negative one counts from the end. @default 0 */
  start?: number
  /** The offset after the last byte. @default the end of the file */
  end?: number
  /** Reads only this partition; `start` and `end` are then relative to it. */
  partition?: number
  /** Reads only this version, and fails with NOT_FOUND if the file has been replaced. */
  fileId?: FileId
}

/** The result of `fs.locate`. */
export interface Located {
  /** The version of the file. */
  fileId: FileId
  /** The size of the file. */
  sizeBytes: number
  /** How the file was split into partitions. */
  format?: FileFormat | undefined
  /** Its partitions, in order. */
  partitions: LocatedBlock[]
}

/** `truncate` copies a block, and `concat` reads the last one of each CSV file. */
const SPLICE_TIMEOUT_MS = 600_000

/** The fields of a request to write a file. Its name decides the default format. */
function putRequest(path: string, { signal: _signal, ...head }: ClientPutOptions) {
  const format = head.format ?? (/\.[ct]sv$/i.test(path) ? 'csv' : undefined)
  return { path, ...head, ...(format !== undefined && { format }) }
}

/** The operations on the content and the names of files that do not involve the local disk. */
export class FileClient extends AdminClient {
  readonly #requests: FileRequests

  /** @internal */
  constructor(port: FileClientPort, options: FileClientOptions = {}) {
    const requests = new FileRequests(port, options)
    super(requests)
    this.#requests = requests
  }

  /**
   * Writes a file, which becomes visible atomically. If the attached peer is lost, text, bytes and arrays of these are
   * written through another one, exactly once. A stream can be read only once, so its write fails then.
   * @throws ALREADY_EXISTS, NOT_FOUND if the parent is missing
   * @example
   * const { bytes } = await mesh.fs.put('/put/a.txt', 'one\ntwo\n', { parents: true })
   * bytes // → 8
   */
  async put(path: string, content: FileContent, options: ClientPutOptions = {}): Promise<PutReply> {
    return await this.#put(path, content, options)
  }

  /**
   * Like `put`, for a caller that overwrites, or that recognizes its own file after ALREADY_EXISTS. The write then goes on
   * through an election, for as long as `retries` allows. Static, so that it is not part of `mesh.fs`.
   * @internal
   */
  static async putIdempotent(
    client: FileClient,
    path: string,
    content: FileContent,
    options: ClientPutOptions,
    retries: Retries,
  ): Promise<PutReply> {
    return await client.#put(path, content, options, retries)
  }

  async #put(
    path: string,
    content: FileContent,
    options: ClientPutOptions,
    idempotentRetries?: Retries,
  ): Promise<PutReply> {
    const { signal } = options
    const request = putRequest(path, options)
    return await writeOnce(this.#requests, {
      path,
      content,
      signal,
      isAppend: false,
      isResumable: options.token !== undefined || options.from !== undefined,
      idempotentRetries,
      send: (body, attempt) => {
        const sized = { ...request, ...(body instanceof WholeBody && { small: true }) }
        return attempt === undefined
          ? this.#requests.send(filePut, sized, body, signal)
          : this.#requests.send(filePutOnce, { ...sized, attempt }, body, signal)
      },
      recover: file => file,
    })
  }

  /** Moves one version of a file, by default to the trash. Static, so that it is not part of `mesh.fs`. @internal */
  static async moveUnchanged(
    client: FileClient,
    request: { path: string; fileId: FileId; sizeBytes: number; to?: string | undefined },
    { signal }: AbortOptions,
  ): Promise<'done' | 'changed' | 'taken'> {
    return (await client.#requests.change(namespaceMoveUnchanged, request, signal)).outcome
  }

  /** Makes changes in order, many with one log entry, and yields each with its reply. @internal */
  static changeEach<Request extends PathRequest, Answer>(
    client: FileClient,
    type: MessageType<Request, Answer>,
    requests: readonly NoInfer<Request>[],
    options: EachOptions,
  ): AsyncGenerator<[Request, Answer], void> {
    return changeEach(client.#requests, type, requests, options)
  }

  /** Reads metadata in order, for many paths with one request, and yields each with its reply. @internal */
  static askEach<Request extends PathRequest, Answer>(
    client: FileClient,
    type: MessageType<Request, Answer>,
    requests: readonly NoInfer<Request>[],
    options: EachOptions & ReadOptions,
  ): AsyncGenerator<[Request, Answer], void> {
    return askEach(client.#requests, type, requests, options)
  }

  /** Writes small files with one request. Static, so that it is not part of `mesh.fs`. @internal */
  static async putMany(
    client: FileClient,
    files: readonly { path: string; content: Uint8Array; options: ClientPutOptions }[],
    { signal }: AbortOptions,
  ): Promise<PutOutcome[]> {
    const heads = files.map(file => ({ ...putRequest(file.path, file.options), bytes: file.content.length }))
    const body = bodyOf(Buffer.concat(files.map(({ content }) => content)))
    return (await client.#requests.send(filePutMany, { files: heads }, body, signal)).files
  }

  /**
   * Appends to a file atomically. The content may end inside a line or a record. It fails over as `put` does; after a
   * stream has failed, check the file's size. If the peer crashed, its lease blocks further appends for up to 60 s.
   * @throws NOT_FOUND, WRITE_CONFLICT while another append is open
   * @example
   * await mesh.fs.put('/append.log', 'one\n')
   * const { bytes } = await mesh.fs.append('/append.log', 'two\n')
   * bytes // → 8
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
   * Moves the content of up to 1,000 sources, in order, to the end of a file, and removes them. It is atomic, and
   * copies no data. As in HDFS, the sources must be distinct, not empty, and in the target's directory.
   * @throws NOT_FOUND, INVALID_PATH, WRITE_CONFLICT while an append to one of the files is open
   * @example
   * await mesh.fs.put('/concat-a', 'one\n')
   * await mesh.fs.put('/concat-b', 'two\n')
   * await mesh.fs.concat('/concat-a', ['/concat-b'])
   * await mesh.textFile('/concat-a').collect() // → [ 'one', 'two' ]
   */
  async concat(path: string, sources: readonly string[], options: AbortOptions = {}): Promise<SpliceReply> {
    if (typeof sources === 'string')
      throw invalidOption('sources', `they are a list of paths, such as ['${String(sources)}']`)
    const request = { path, sources: [...sources] }
    return this.#requests.change(fileConcat, request, options.signal, SPLICE_TIMEOUT_MS)
  }

  /**
   * Shortens a file atomically, which gives it a new `fileId`. The old version goes to the trash, where running jobs
   * and reads still find it.
   * @throws NOT_FOUND, CONFIG_INVALID if the file is shorter, WRITE_CONFLICT while an append to it is open
   * @example
   * await mesh.fs.put('/truncate.txt', 'one\ntwo\n')
   * await mesh.fs.truncate('/truncate.txt', 4)
   * await mesh.textFile('/truncate.txt').collect() // → [ 'one' ]
   */
  async truncate(
    path: string,
    sizeBytes: number,
    {
      signal,
      skipTrash = false,
    }: AbortOptions & {
      /** Deletes the old version permanently. @default false */
      skipTrash?: boolean
    } = {},
  ): Promise<SpliceReply> {
    if (!Number.isSafeInteger(sizeBytes) || sizeBytes < 0)
      throw invalidOption('length', `it is a whole number of bytes, 0 or more, not ${sizeBytes}`)
    const request = { path, sizeBytes, skipTrash }
    return this.#requests.change(fileTruncate, request, signal, SPLICE_TIMEOUT_MS)
  }

  /**
   * Streams the bytes of a file or of a range. If the attached peer is lost, the read resumes on another one, unless
   * the file has been replaced.
   * @example
   * await mesh.fs.put('/get.txt', 'one two')
   * const chunks = await Array.fromAsync(mesh.fs.get('/get.txt', { start: 4 }))
   * Buffer.concat(chunks).toString() // → 'two'
   */
  async *get(path: string, options: ClientGetOptions = {}): AsyncGenerator<Uint8Array, void> {
    const { signal, ...request } = options
    let opened: GetReply | undefined
    let at = 0
    const retries = new Retries({ signal })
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

  /**
   * Returns the first lines of a file, by default ten, with their newlines.
   * @example
   * await mesh.fs.put('/head.txt', 'one\ntwo\n')
   * Buffer.from(await mesh.fs.head('/head.txt', 1)).toString() // → 'one\n'
   */
  async head(path: string, lines = 10, options: ReadOptions = {}): Promise<Uint8Array> {
    return firstLines(this.get(path, options), lines)
  }

  /**
   * Returns the last lines of a file, by default ten. It reads only the end of the file.
   * @example
   * await mesh.fs.put('/tail.txt', 'one\ntwo\n')
   * Buffer.from(await mesh.fs.tail('/tail.txt', 1)).toString() // → 'two\n'
   */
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

  /**
   * Creates a directory.
   * @example
   * const { created } = await mesh.fs.mkdir('/mkdir/a/b', { parents: true })
   * created // → true
   */
  async mkdir(
    path: string,
    options: AbortOptions & {
      /** Creates missing parents, and accepts an existing directory. @default false */
      parents?: boolean
    } = {},
  ): Promise<{
    /** False if the directory already existed. */
    created: boolean
  }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceMkdir, { path, ...head }, signal)
  }

  /**
   * Lists a directory, sorted by name. For a file, it returns the file itself.
   * @example
   * await mesh.fs.put('/ls/a.txt', 'one', { parents: true })
   * const entries = await mesh.fs.ls('/ls')
   * entries.map(entry => entry.name) // → [ 'a.txt' ]
   */
  async ls(
    path: string,
    options: ReadOptions & {
      /** Lists only the entries after this name. */
      startAfter?: string | undefined
      /** The maximum number of entries. @default all */
      limit?: number
    } = {},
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
      pushAll(all, entries)
      if (!more || entries.length === 0) break
    }
    return all
  }

  /**
   * Moves a file or directory. If `to` is a directory, it moves into it.
   * @example
   * await mesh.fs.put('/mv.txt', 'one')
   * await mesh.fs.mkdir('/mv')
   * const { path } = await mesh.fs.mv('/mv.txt', '/mv')
   * path // → '/mv/mv.txt'
   */
  async mv(
    from: string,
    to: string,
    options: AbortOptions = {},
  ): Promise<{
    /** The new path. */
    path: string
  }> {
    return this.#requests.change(namespaceMv, { from, to }, options.signal)
  }

  /**
   * Atomically gives a file or directory exactly the path `to`.
   * @throws NOT_FOUND, ALREADY_EXISTS, IS_A_DIRECTORY, NOT_A_DIRECTORY, DIRECTORY_NOT_EMPTY
   * @example
   * await mesh.fs.put('/rename.tmp', 'one')
   * const { path } = await mesh.fs.rename('/rename.tmp', '/rename.txt', { overwrite: true })
   * path // → '/rename.txt'
   */
  async rename(
    from: string,
    to: string,
    {
      overwrite = false,
      signal,
    }: AbortOptions & {
      /** Lets a file replace a file, or a directory an empty one. What is replaced goes to the trash. @default false */
      overwrite?: boolean
    } = {},
  ): Promise<{
    /** The new path. */
    path: string
  }> {
    const request = { from, to, overwrite }
    return this.#requests.change(namespaceRename, request, signal)
  }

  /**
   * Moves a file or directory to the trash, from which `undelete` can restore it for a day.
   * @example
   * await mesh.fs.put('/rm/a.txt', 'one', { parents: true })
   * const { files } = await mesh.fs.rm('/rm', { recursive: true })
   * files // → 1
   */
  async rm(
    path: string,
    options: AbortOptions & {
      /** Removes a directory with its content. @default false */
      recursive?: boolean
      /** Deletes permanently. @default false */
      skipTrash?: boolean
    } = {},
  ): Promise<{
    /** The number of files removed. */
    files: number
    /** The number of directories removed. */
    directories: number
    /** The size of the files. */
    sizeBytes: number
    /** The path in the trash. */
    trash?: string | undefined
  }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceRm, { path, ...head }, signal)
  }

  /**
   * Returns the metadata of a file or directory.
   * @throws NOT_FOUND
   * @example
   * await mesh.fs.put('/stat.txt', 'one')
   * const { sizeBytes } = await mesh.fs.stat('/stat.txt')
   * sizeBytes // → 3
   */
  async stat(
    path: string,
    options: ReadOptions = {},
  ): Promise<
    FileEntry & {
      /** For a stale read, how stale it may be. */
      asOf?: AsOf | undefined
    }
  > {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceStat, { path, ...head }, signal)
  }

  /**
   * Returns the total sizes and counts of a directory tree.
   * @example
   * await mesh.fs.put('/usage/a.txt', 'one', { parents: true })
   * const { sizeBytes } = await mesh.fs.usage('/usage')
   * sizeBytes // → 3
   */
  async usage(path: string, options: ReadOptions = {}): Promise<Usage> {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceUsage, { path, ...head }, signal)
  }

  /**
   * Returns the partitions of a file, and the peers that store them.
   * @example
   * await mesh.fs.put('/locate.txt', 'one', { replication: 1 })
   * const { partitions } = await mesh.fs.locate('/locate.txt')
   * partitions.map(partition => partition.live) // → [ 1 ]
   */
  async locate(path: string, options: ReadOptions = {}): Promise<Located> {
    const { signal, ...head } = options
    const blocks: LocatedBlock[] = []
    for (let fileId: FileId | undefined; ;) {
      // Pages overlap by one block, which shows whether the file's blocks have changed in between.
      const last = blocks.pop()
      const page = await this.#requests.ask(fileLocate, { path, ...head, startAt: blocks.length }, signal)
      if (last !== undefined && (page.fileId !== fileId || page.places[0]?.blockId !== last.blockId)) {
        blocks.length = 0
        continue
      }
      fileId = page.fileId
      pushAll(blocks, page.places)
      if (!page.more || page.places.length <= 1) {
        return { fileId: page.fileId, sizeBytes: page.sizeBytes, format: page.format, partitions: blocks }
      }
    }
  }

  /**
   * Locates those of the paths that are files of at most one block, many with each request. Others need `locate`.
   * Static, because the methods of a client are the public `mesh.fs`.
   * @internal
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

  /**
   * Reads those of the paths that are files of at most 64 KiB, many with each request. Others give undefined, and need
   * `get`.
   * @internal
   */
  static readSmall(
    client: FileClient,
    paths: readonly string[],
    options: SmallFileOptions = {},
  ): AsyncGenerator<SmallFile | undefined, void> {
    return readSmallFiles(client.#requests, paths, options)
  }
}
