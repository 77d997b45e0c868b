import {
  hasCode,
  ignoring,
  ShoalError,
  type AbortOptions,
  type FileId,
  inParallel,
  withFailover,
} from '../../../base/index.ts'
import { checkAppend } from '../../../base/paths/output-layout.ts'
import { discardedCopy } from '../../../base/paths/path-errors.ts'
import { spanOf, type FileClient } from '../../../dht/client.ts'
import {
  sizeOf,
  textSplits,
  type CheckOptions,
  type FoundFile,
  type StoredFile,
  type FileResolver,
  type ListOptions,
  type ResolveOptions,
  type SmallReadOptions,
  type StagedOutput,
  type TextBlock,
  type TextSplit,
} from '../../../rdd/client.ts'
import { SESSION_FILES } from '../../config.ts'
import { unescapeGlob } from '../../../base/paths/glob.ts'
import { isLocalPath, localNames, withLocalAdvice } from '../../files/local/local-paths.ts'
import { localVersions } from '../../files/local/local-versions.ts'
import { isInternalPath, refuseInternalPath } from '../../files/internal-paths.ts'
import { withMissingPathAdvice } from '../../files/missing-path.ts'
import type { SessionFiles } from '../../files/session-files.ts'
import { VersionGate } from '../../jobs/version-gate.ts'
import { CSV_INFERENCE, UNREPLICATED_ROWS } from '../../log/gates.ts'
import { mergeOutput } from '../../messages/log-messages.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { FileFinder } from './file-finder.ts'
import { FileHolds } from './file-holds.ts'
import { describe, FIND_CONCURRENCY, visibleBelow, type SearchResult, type MeshFile } from './file-search.ts'
import { MeshStore } from './mesh-store.ts'
import { meshVersions } from './mesh-versions.ts'
import type { SkipOptions } from '../../../base/paths/hidden-files.ts'

const DISCARDED_IDS_MAX = 10_000

type SessionStore = Pick<SessionFiles, 'local' | 'keep' | 'newResultPath' | 'discard' | 'discardCopies'>

/**
 * Gives RDDs and SQL their access to the mesh's files; each `Mesh` has one. It resolves input paths to the blocks of
 * one version of each file, and first uploads local (`file:`) inputs. It commits the output of a save with one log
 * entry, so readers see all of it or none.
 */
export class MeshFiles implements FileResolver {
  readonly store: MeshStore
  readonly versionsOf = async (path: string) =>
    isLocalPath(path) ? localVersions : meshVersions(this.#files)
  readonly hold: FileResolver['hold'] = (...given) => this.#holds.hold(...given)
  readonly infersCsv = (options: AbortOptions) => this.#gate.isOpen(CSV_INFERENCE, options)
  readonly pinsRows = (options: AbortOptions) => this.#gate.isOpen(UNREPLICATED_ROWS, options)
  readonly #gate: VersionGate
  readonly #files: FileClient
  readonly #access: MeshAccess
  readonly #session: string
  readonly #sessionStore: SessionStore
  /** File id → path in the mesh, for files that plans show under another path, such as uploaded local files. */
  readonly #storedAt = new Map<string, string>()
  /** The inverse of `#storedAt`. */
  readonly #storedIds = new Map<string, string>()
  /** The file ids of the latest discarded copies, oldest first. */
  readonly #discardedIds: string[] = []
  readonly #finder: FileFinder
  readonly #holds: FileHolds
  #commits = 0
  #isRestricted = false

  constructor(files: FileClient, access: MeshAccess, session: string, sessionStore: SessionStore) {
    this.#files = files
    this.store = new MeshStore(files, access, session)
    this.#access = access
    this.#gate = new VersionGate(access)
    this.#finder = new FileFinder(files, access)
    this.#holds = new FileHolds(access, sessionStore)
    this.#session = session
    this.#sessionStore = sessionStore
  }

  /** From now on, inputs cannot be internal paths, except for this session's own files. */
  restrict(): void {
    this.#isRestricted = true
  }

  #checkReadable(path: string): void {
    if (this.#isRestricted && !path.startsWith(`${SESSION_FILES.folder}/${this.#session}/`))
      refuseInternalPath(path)
  }

  /**
   * Computes the input splits. A directory expands to the files below it, sorted by name and without hidden ones (`_…`,
   * `.…`), and a pattern to its distinct matches.
   */
  async resolveText(
    paths: readonly string[],
    minPartitions: number,
    { isWhole = false, ...options }: AbortOptions & SkipOptions & { isWhole?: boolean } = {},
  ): Promise<TextSplit[]> {
    const blocks: TextBlock[] = []
    for (const { path, fileId, blocks: stored, packed, cut, midLine } of await this.#find(paths, {
      ...options,
      cut: 'lines',
      undividedBlocks: isWhole ? Infinity : 0,
    })) {
      // Blocks of a binary file end anywhere, so one task reads all its lines.
      const isUncut = cut === 'binary' && midLine === undefined && stored.length > 1
      if ((packed || isWhole || isUncut) && stored.length > 0) {
        const bytes = sizeOf(stored)
        blocks.push({ fileId, path, block: 0, blockId: stored[0]!.blockId, bytes, packed: stored })
        continue
      }
      if (midLine !== undefined) throw lineTooLong(path, midLine)
      const tail = appendedTail(stored)
      const own = tail === undefined ? stored : stored.slice(0, -1)
      for (const [block, place] of own.entries())
        blocks.push({ fileId, path, block, ...place, ...(tail && block === own.length - 1 && { tail }) })
    }
    return textSplits(blocks, minPartitions)
  }

  async resolveFiles(paths: readonly string[], options: ResolveOptions = {}): Promise<FoundFile[]> {
    return await this.#find(paths, options)
  }

  async namesIn(directory: string, limit: number, options: ListOptions = {}): Promise<string[]> {
    if (isLocalPath(directory)) return await localNames(directory, limit, options.startAfter)
    try {
      this.#checkReadable(directory)
      return (await this.#files.ls(directory, { ...options, limit })).map(({ name }) => name)
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND') || hasCode(error, 'NOT_A_DIRECTORY') || hasCode(error, 'INVALID_PATH'))
        return []
      throw error
    }
  }

  async *readStored(
    file: StoredFile,
    start: number,
    end: number,
    options: AbortOptions = {},
  ): AsyncGenerator<Uint8Array, void> {
    const { path, fileId, blocks } = file
    const sampled = this.#finder.sampled(file, start, end)
    const restAt = start + sampled.length
    if (restAt > start) yield sampled
    const [{ offset = 0 } = {}] = blocks
    const stored = this.#storedAt.get(fileId) ?? path
    const range = { start: offset + restAt, end: offset + end }
    try {
      if (restAt < end) yield* this.#files.get(stored, { ...options, fileId: fileId as FileId, ...range })
    } catch (error) {
      throw this.#discardedIds.includes(fileId) ? discardedCopy(path) : error
    }
  }

  readSmall(
    files: readonly StoredFile[],
    options: SmallReadOptions = {},
  ): AsyncIterable<Uint8Array | undefined> {
    return this.#finder.readSmall(files, options)
  }

  async keep(content: Uint8Array, options: AbortOptions = {}): Promise<FoundFile> {
    const path = await this.#sessionStore.keep(content, options)
    const [found] = await this.#find([path], options)
    if (found === undefined) throw new ShoalError('NOT_FOUND', { path }, `${path} is gone`)
    // The caller may show it under another path.
    this.#remember(found.fileId, path)
    return found
  }

  newResultPath(): string {
    return this.#sessionStore.newResultPath()
  }

  discard(path: string): void {
    this.#sessionStore.discard(path)
    this.#forget(path)
  }

  discardCopies(paths: readonly string[]): void {
    for (const stored of this.#sessionStore.discardCopies(paths)) this.#forget(stored)
  }

  explainFailure(error: unknown): unknown {
    if (!hasCode(error, 'BLOCK_UNAVAILABLE')) return error
    // A block without a file is named by its id, which begins with that of the file.
    const { path } = error.details
    return this.#discardedIds.some(fileId => path.startsWith(fileId)) ? discardedCopy(path) : error
  }

  #remember(fileId: string, storedAt: string): void {
    this.#storedAt.set(fileId, storedAt)
    this.#storedIds.set(storedAt, fileId)
  }

  #forget(storedAt: string): void {
    const fileId = this.#storedIds.get(storedAt)
    if (fileId === undefined) return
    this.#storedAt.delete(fileId)
    this.#storedIds.delete(storedAt)
    this.#discardedIds.push(fileId)
    if (this.#discardedIds.length > DISCARDED_IDS_MAX) this.#discardedIds.shift()
  }

  async #find(paths: readonly string[], given: ResolveOptions): Promise<MeshFile[]> {
    const files = await this.#search(paths, given)
    // The matches are checked, because many patterns lead to one file.
    for (const { path } of files) this.#checkReadable(path)
    return files
  }

  async #search(paths: readonly string[], given: ResolveOptions): Promise<MeshFile[]> {
    const { cut = 'binary', undividedBlocks = 0, isSampled = false, signal } = given
    if (given.areFiles === true && !paths.some(isLocalPath)) {
      const entries = paths.map(path => ({ path: unescapeGlob(path) }))
      const lookUp = (): Promise<SearchResult> =>
        describe(this.#files, entries, { undividedBlocks, isSampled }, { signal })
      return (await withFailover(lookUp, { signal })).files
    }
    const onSkipped = (path: string): void => {
      // A warning must not show a name that the reader may not list.
      if (!this.#isRestricted || !isInternalPath(path)) given.onSkipped?.(path)
    }
    const found: MeshFile[][] = []
    const inMesh = [...paths.entries()].filter(([, path]) => !isLocalPath(path))
    await inParallel(inMesh, FIND_CONCURRENCY, signal, async ([index, path]) => {
      const search = this.#finder.find({ path, undividedBlocks, isSampled }, { signal, onSkipped })
      found[index] = await withLocalAdvice(path, withMissingPathAdvice(this.#files, path, search, { signal }))
    })
    for (const [index, path] of paths.entries())
      found[index] ??= await this.#findLocal(path, cut, undividedBlocks, {
        signal,
        onSkipped: given.onSkipped,
      })
    return found.flat()
  }

  /** Uploads local files for this session. Small files share a block. */
  async #findLocal(
    given: string,
    cut: FoundFile['cut'],
    undividedBlocks: number,
    { onSkipped, ...options }: AbortOptions & SkipOptions,
  ): Promise<MeshFile[]> {
    const entries = await this.#sessionStore.local(given, cut, { ...options, onSkipped })
    const { alone = [], sharing = [] } = Object.groupBy(entries, ({ within }) =>
      within ? 'sharing' : 'alone',
    )
    const stored = new Map<string, MeshFile>()
    for (const [some, blocksMin] of [
      [alone, undividedBlocks],
      [sharing, Infinity],
    ] as const) {
      const distinct = [...new Map(some.map(entry => [entry.path, entry])).values()]
      const how = { undividedBlocks: blocksMin, isSampled: false }
      for (const file of (await describe(this.#files, distinct, how, options)).files)
        stored.set(file.path, file)
    }
    return entries.map(({ path, shown, within }) => {
      const file = stored.get(path)!
      const { fileId } = file
      this.#remember(fileId, path)
      if (within === undefined) return { ...file, path: shown }
      const { isUnsplittable: packed, ...place } = within
      const blocks = place.bytes === 0 ? [] : [{ blockId: file.blocks[0]!.blockId, ...place }]
      return { path: shown, fileId, cut, packed, blocks }
    })
  }

  async checkOutput(path: string, { append, ...options }: CheckOptions = {}): Promise<void> {
    const there = await this.#files.stat(path, options).catch(ignoring('NOT_FOUND'))
    if (there === undefined) return
    if (append === undefined) {
      const advice = `remove it, save to another path, or pass mode: 'overwrite' or 'append'`
      throw new ShoalError('ALREADY_EXISTS', { path }, `${path} exists already: ${advice}`)
    }
    if (there.type === 'file')
      throw new ShoalError('NOT_A_DIRECTORY', { path }, `${path} is a file, not a directory`)
    const { value: first } = await visibleBelow(this.#files, there.path, options).next()
    if (first !== undefined) checkAppend(path, first.path.slice(there.path.length + 1), append)
  }

  /** The directory belongs to the session, so the leader removes it if this process crashes. */
  async stageOutput({ signal }: AbortOptions = {}): Promise<StagedOutput> {
    const own = this.#sessionStore.newResultPath()
    const directory = `${own}/out`
    await this.#files.mkdir(directory, { parents: true, signal })
    return {
      directory,
      merge: async (path, parts, merge, options = {}) => {
        // The id makes the commit idempotent, so that it can be retried through another peer.
        const head = { path, winner: `${this.#session}/${++this.#commits}`, directory, parts, merge }
        try {
          await withFailover(() => this.#access.callAttached(mergeOutput, head, options), options)
        } catch (error) {
          const isSwept = hasCode(error, 'NOT_FOUND') && error.details.path === directory
          throw isSwept ? stagedPartsGone(path, directory) : error
        }
      },
      [Symbol.dispose]: () => this.#sessionStore.discard(own),
    }
  }
}

function stagedPartsGone(path: string, directory: string): ShoalError {
  return new ShoalError(
    'NOT_FOUND',
    { path: directory },
    `${path} was not saved: the mesh removes the staged parts of a program that it cannot reach for over ten minutes. ` +
      `Save again, or use detached() if the program may be suspended`,
  )
}

function lineTooLong(path: string, index: number): ShoalError {
  return new ShoalError(
    'PLAN_INVALID',
    { reason: `a line of ${path} is too long` },
    `${path}: a line that begins in partition ${index} is longer than a partition may be; ` +
      `put the file again with a larger partition size (--partition-bytes), or read it as binary`,
  )
}

/** The appended end of a file, if it adds at most a sixteenth to the block before it. */
function appendedTail(blocks: FoundFile['blocks']): TextBlock['tail'] {
  const [before, last] = blocks.slice(-2)
  if (before === undefined || last === undefined) return undefined
  return spanOf(last.blockId) !== undefined && last.bytes * 16 <= before.bytes ? last : undefined
}
