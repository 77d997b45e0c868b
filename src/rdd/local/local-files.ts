import { createHash } from 'node:crypto'
import { matchesGlob } from 'node:path'
import { isPattern, refuseAmbiguous, unescapeGlob } from '../../base/paths/glob.ts'
import { alreadyExists, discardedCopy, notADirectory, notFound } from '../../base/paths/path-errors.ts'
import {
  checkAppend,
  FileNames,
  savedTwice,
  SUCCESS_NAME,
  type OutputMerge,
} from '../../base/paths/output-layout.ts'
import { isUnsplittable } from '../../base/content/text-bytes.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { sizeOf, type FoundFile } from '../plan/inputs/file-layout.ts'
import { decodeSinkChunks } from '../plan/inputs/sink-chunks.ts'
import type {
  CheckOptions,
  FileResolver,
  FileVersions,
  ListOptions,
  StagedOutput,
} from '../plan/ports/job-runner.ts'
import type { StoredBlock, StoredFile, TextSplit } from '../plan/plan.ts'
import { checkSparesTables } from '../plan/tables/table-outputs.ts'
import { directoriesOf, isFile, LocalStore, VersionedContents } from './local-store.ts'
import { memoryVersions } from './memory-versions.ts'
import { skips, wildcardNames, type SkipOptions } from '../../base/paths/hidden-files.ts'

/** Splits may be larger by this than an even cut, before one more is made (Hadoop's slop). */
const SPLIT_SLOP = 1.1

interface Match {
  file: string
  /** The segments of its path that can hide it. */
  unnamed: string[]
}

/**
 * The in-memory file system of `createLocal()`, from which datasets resolve their inputs and to which they commit
 * saves. As in a mesh, an RDD keeps reading the version of a file that its first action found.
 */
export class LocalFiles implements FileResolver {
  readonly cacheScope: object = this
  readonly #contents = new VersionedContents()
  readonly store = new LocalStore(this.#contents)
  readonly #blocks = new Map<string, Uint8Array>()
  #nextId = 0
  /** The parts of running saves as encoded `SinkChunk`s, by staging directory and partition. */
  readonly #uncommitted = new Map<string, Uint8Array>()

  constructor(contents: Readonly<Record<string, string | Uint8Array>> = {}) {
    for (const [path, content] of Object.entries(contents)) this.write(path, content)
  }

  write(path: string, content: string | Uint8Array): void {
    this.#contents.set(path, typeof content === 'string' ? Buffer.from(content) : content)
  }

  clear(): void {
    this.#contents.clear()
    this.#blocks.clear()
    this.#uncommitted.clear()
  }

  /** @throws NOT_FOUND */
  read(path: string): Uint8Array {
    const content = this.#contents.get(path)
    if (content === undefined) throw notFound(path)
    return content
  }

  /** Paths of the files at or under `path`, sorted. */
  list(path: string): string[] {
    const prefix = path.endsWith('/') ? path : `${path}/`
    return [...this.#contents.keys()].filter(file => file === path || file.startsWith(prefix)).sort()
  }

  filesBelow(directory: string): string[] {
    return this.list(directory).filter(isFile)
  }

  async resolveText(
    paths: readonly string[],
    minPartitions: number,
    { isWhole = false, ...options }: AbortOptions & SkipOptions & { isWhole?: boolean } = {},
  ): Promise<TextSplit[]> {
    const files = await this.resolveFiles(paths, options)
    const total = files.reduce((sum, { blocks }) => sum + sizeOf(blocks), 0)
    const goal = Math.max(1, total / minPartitions)
    return files.flatMap(file => split({ ...file, packed: file.packed || isWhole }, goal))
  }

  async resolveFiles(
    paths: readonly string[],
    options: AbortOptions & SkipOptions = {},
  ): Promise<FoundFile[]> {
    options.signal?.throwIfAborted()
    const filesOf = (pattern: string): string[] => this.#matches(pattern).map(({ file }) => file)
    const found: FoundFile[][] = []
    for (const path of paths) {
      const matches = this.#matches(path)
      found.push(visible(matches, options).map(file => this.found(file, this.read(file))))
      if (isPattern(path))
        await refuseAmbiguous(
          path,
          matches.map(({ file }) => file),
          filesOf,
        )
      if (matches.length === 0 && this.list(unescapeGlob(path)).length === 0) throw notFound(path)
    }
    return found.flat()
  }

  /** Each file is one block; its id is that of its path and content: an RDD goes on reading the version it began with. */
  protected found(path: string, content: Uint8Array): FoundFile {
    const fileId = fileIdOf(path, content)
    const blockId = blockIdOf(fileId)
    this.#blocks.set(blockId, content)
    const blocks = [{ blockId, bytes: content.byteLength }]
    return { path, fileId, blocks, cut: 'lines', packed: isUnsplittable(content) }
  }

  /** Drops the content that `found` has kept. */
  protected release(fileId: string): void {
    this.#blocks.delete(blockIdOf(fileId))
  }

  async namesIn(directory: string, limit: number, { startAfter = '' }: ListOptions = {}): Promise<string[]> {
    const names = (await this.store.list(directory)).map(({ name }) => name)
    return names.filter(name => name > startAfter).slice(0, limit)
  }

  async versionsOf(_pattern: string): Promise<FileVersions> {
    return memoryVersions(this.#contents, this.store, (pattern, options) =>
      visible(this.#matches(pattern), options),
    )
  }

  async *readStored({ blocks }: StoredFile, start: number, end: number): AsyncGenerator<Uint8Array, void> {
    for (const { blockId } of blocks) yield new Uint8Array(this.block(blockId).subarray(start, end))
  }

  async keep(content: Uint8Array): Promise<FoundFile> {
    const path = `/.sessions/${this.#nextId++}`
    this.write(path, content)
    const [found] = await this.resolveFiles([path])
    return found!
  }

  newResultPath(): string {
    return `/.sessions/local/result-${this.#nextId++}`
  }

  discard(path: string): void {
    for (const file of this.list(path)) {
      const content = this.read(file)
      this.#contents.delete(file)
      this.release(fileIdOf(file, content))
    }
  }

  /** The content of a file stays anyway, once an RDD has found it. */
  async hold(): Promise<boolean> {
    return true
  }

  #matches(path: string): Match[] {
    const plain = unescapeGlob(path)
    if (isFile(plain) && this.#contents.has(plain)) return [{ file: plain, unnamed: [] }]
    const namesOf = wildcardNames(path)
    const below = (named: string, file: string): Match => ({
      file,
      unnamed: [...namesOf(named), ...file.split('/').slice(named.split('/').length)],
    })
    // Node's patterns have no escapes, so an escaped name would still match as a glob.
    const isEscapedName = path !== plain && !isPattern(path)
    const candidates = isEscapedName ? [] : [...this.#contents.keys()].filter(isFile)
    const matches = candidates.flatMap(file => {
      const named = directoriesOf(file).findLast(each => matchesGlob(each, path))
      return named === undefined ? [] : below(named, file)
    })
    return matches.length > 0
      ? matches
      : this.list(plain)
          .filter(isFile)
          .map(file => below(plain, file))
  }

  async checkOutput(path: string, options: CheckOptions = {}): Promise<void> {
    this.#checkOutput(path.replace(/\/+$/, ''), options)
  }

  #checkOutput(path: string, { append }: CheckOptions): void {
    const files = this.list(path)
    if (files.length === 0) return
    if (append === undefined) throw alreadyExists(path)
    if (this.#contents.has(path)) throw notADirectory(path)
    const first = files
      .filter(isFile)
      .map(file => file.slice(path.length + 1))
      .find(name => !/(?:^|\/)[._]/.test(name))
    if (first !== undefined) checkAppend(path, first, append)
  }

  async stageOutput(): Promise<StagedOutput> {
    const directory = this.newResultPath()
    const parts = (): [string, Uint8Array][] =>
      [...this.#uncommitted].filter(([part]) => part.startsWith(`${directory}/`))
    return {
      directory,
      merge: async (path, _partitions, how, options = {}) => {
        if (how.sparesTables === true) await checkSparesTables({ path, mode: how.mode }, this, options)
        this.#merge(
          path.replace(/\/+$/, ''),
          parts().map(([, encoded]) => encoded),
          how,
        )
      },
      [Symbol.dispose]: () => {
        for (const [part] of parts()) this.#uncommitted.delete(part)
      },
    }
  }

  #merge(path: string, parts: readonly Uint8Array[], { mode, ...layout }: OutputMerge): void {
    const old = this.list(path)
    if (mode === 'ignore' && old.length > 0) return
    if (mode !== 'overwrite') this.#checkOutput(path, mode === 'append' ? { append: layout } : {})
    const taken = new Set(mode === 'append' ? old.flatMap(directoriesOf) : [])
    const names = new FileNames()
    const files: [path: string, content: Uint8Array[]][] = []
    for (const chunk of parts.flatMap(encoded => [...decodeSinkChunks(encoded)])) {
      if (chunk instanceof Uint8Array) {
        files.at(-1)![1].push(chunk)
        continue
      }
      names.add(chunk.file)
      const file = `${path}/${chunk.file}`
      const clash = directoriesOf(file).find(
        each => taken.has(each) && (each === file || this.#contents.has(each)),
      )
      if (clash !== undefined) throw savedTwice(clash.slice(path.length + 1))
      files.push([file, []])
    }
    if (mode === 'overwrite') for (const file of old) this.#contents.delete(file)
    for (const [file, content] of files) this.#contents.set(file, Buffer.concat(content))
    this.#contents.set(`${path}/${SUCCESS_NAME}`, new Uint8Array())
  }

  stage(directory: string, partition: number, encoded: Uint8Array): void {
    this.#uncommitted.set(`${directory}/${partition}`, encoded)
  }

  block(blockId: string): Uint8Array {
    const content = this.#blocks.get(blockId)
    if (content !== undefined) return content
    throw discardedCopy(blockId)
  }
}

function visible(matches: readonly Match[], options: SkipOptions): string[] {
  return matches
    .filter(({ file, unnamed }) => !skips(file, unnamed, options))
    .map(({ file }) => file)
    .sort()
}

function fileIdOf(path: string, content: Uint8Array): string {
  return createHash('sha256').update(`${path}\0`).update(content).digest('hex').slice(0, 32)
}

function blockIdOf(fileId: string): string {
  return `${fileId}-0-local`
}

function split({ path, fileId, blocks, packed }: FoundFile, goalBytes: number): TextSplit[] {
  const [{ blockId, bytes: blockBytes }] = blocks as [StoredBlock]
  const common = { fileId, path, block: 0, blockId, blockBytes }
  if (packed) return [{ ...common, start: 0, end: blockBytes, packed: blocks }]
  const count = Math.max(1, Math.ceil(blockBytes / goalBytes / SPLIT_SLOP))
  const cut = (i: number): number => Math.floor((i * blockBytes) / count)
  return Array.from({ length: count }, (_, i) => ({ ...common, start: cut(i), end: cut(i + 1) }))
}
