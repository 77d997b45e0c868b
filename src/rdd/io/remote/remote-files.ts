import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FoundFile } from '../../plan/inputs/file-layout.ts'
import type {
  CheckOptions,
  FileResolver,
  ListOptions,
  ResolveOptions,
  SmallReadOptions,
} from '../../plan/ports/job-runner.ts'
import type { Plan, StoredFile, TextSplit } from '../../plan/plan.ts'
import { isRemotePath } from '../../plan/remote-access.ts'
import {
  checkSparesTables,
  storedFilesBelow,
  type PlannedSave,
  type SaveTarget,
} from '../../plan/tables/table-outputs.ts'
import type { RemoteResolver } from './remote-resolver.ts'
import type { SkipOptions } from '../../../base/paths/hidden-files.ts'

/**
 * The file resolver of every context. It passes `s3://` and web paths to a `RemoteResolver`, and all others to the
 * resolver that it wraps. The remote code is loaded with the first such path, so other programs do not pay for it.
 */
export class RemoteFiles implements FileResolver {
  readonly keep: FileResolver['keep'] = (...given) => this.#inner.keep(...given)
  readonly newResultPath: FileResolver['newResultPath'] = () => this.#inner.newResultPath()
  readonly discard: FileResolver['discard'] = path => this.#inner.discard(path)
  readonly hold: FileResolver['hold'] = (...given) => this.#inner.hold(...given)
  readonly infersCsv = async (options: AbortOptions) => (await this.#inner.infersCsv?.(options)) ?? true
  readonly stageOutput: FileResolver['stageOutput'] = (...given) => this.#inner.stageOutput(...given)
  readonly versionsOf: FileResolver['versionsOf'] = async path =>
    isRemotePath(path) ? (await import('./s3-versions.ts')).s3Versions : await this.#inner.versionsOf(path)
  /** Each runs after every resolution, also a failed one, and its error takes precedence. */
  readonly guards = new Set<(paths: ReadonlySet<string>, options: AbortOptions) => Promise<unknown>>()
  readonly #inner: FileResolver
  /** The callbacks of `onDiscardCopies`, by path. */
  readonly #discards = new Map<string, (() => void)[]>()
  #remote: RemoteResolver | undefined

  constructor(inner: FileResolver) {
    this.#inner = inner
  }

  get store(): FileResolver['store'] {
    return this.#inner.store
  }

  get cacheScope(): object | undefined {
    return this.#inner.cacheScope
  }

  async resolveText(
    paths: readonly string[],
    minPartitions: number,
    options: AbortOptions & SkipOptions & { isWhole?: boolean } = {},
  ): Promise<TextSplit[]> {
    return await this.#byKind(
      paths,
      some => this.#inner.resolveText(some, minPartitions, options),
      (resolver, some) => resolver.text(some, minPartitions, options.isWhole === true, options),
    ).finally(() => this.#guard(paths, options))
  }

  async resolveFiles(paths: readonly string[], options: ResolveOptions = {}): Promise<FoundFile[]> {
    return await this.#byKind(
      paths,
      some => this.#inner.resolveFiles(some, options),
      (resolver, some) => resolver.files(some, options),
    ).finally(() => this.#guard(paths, options))
  }

  discardCopies(paths: readonly string[]): void {
    this.#inner.discardCopies?.(paths)
    for (const path of paths) {
      for (const discard of this.#discards.get(path) ?? []) discard()
      this.#discards.delete(path)
    }
  }

  explainFailure(error: unknown): unknown {
    return this.#inner.explainFailure?.(error) ?? error
  }

  onDiscardCopies(path: string, discard: () => void): void {
    this.#discards.getOrInsertComputed(path, () => []).push(discard)
  }

  async checkOutput(path: string, options: CheckOptions = {}): Promise<void> {
    if (!isRemotePath(path)) return await this.#inner.checkOutput(path, options)
    await (await import('./s3-output.ts')).checkS3Output(path, options)
  }

  /** @throws as `checkSparesTables` does */
  async checkSparesTables(save: PlannedSave, options: AbortOptions): Promise<void> {
    if (isRemotePath(save.path))
      return await (await import('./s3-output.ts')).checkS3SparesTables(save, options)
    const target: SaveTarget = {
      namesIn: (...given) => this.namesIn(...given),
      filesBelow: (...given) => storedFilesBelow(this.store, ...given),
    }
    await checkSparesTables(save, target, options)
  }

  async namesIn(directory: string, limit: number, options: ListOptions = {}): Promise<string[]> {
    return (
      (await (isRemotePath(directory) ? await this.#loaded() : this.#inner).namesIn?.(
        directory,
        limit,
        options,
      )) ?? []
    )
  }

  readStored(
    file: StoredFile,
    start: number,
    end: number,
    options: AbortOptions = {},
  ): AsyncIterable<Uint8Array> {
    return this.#remote?.has(file) === true
      ? this.#remote.read(file, start, end, options)
      : this.#inner.readStored(file, start, end, options)
  }

  async *readSmall(
    files: readonly StoredFile[],
    options: SmallReadOptions = {},
  ): AsyncGenerator<Uint8Array | undefined, void> {
    yield* this.#inner.readSmall?.(files, options) ?? files.map(() => undefined)
  }

  /** Adds what the tasks of a plan need to read its remote objects. @param isStored For a detached job: no secrets. */
  async withAccess(plan: Plan, isStored: boolean, options: AbortOptions): Promise<Plan> {
    return (await this.#remote?.withAccess(plan, isStored, options)) ?? plan
  }

  async #guard(paths: readonly string[], { signal }: AbortOptions): Promise<void> {
    for (const guard of this.guards) await guard(new Set(paths), { signal })
  }

  async #loaded(): Promise<RemoteResolver> {
    const { RemoteResolver } = await import('./remote-resolver.ts')
    return (this.#remote ??= new RemoteResolver(this.#inner))
  }

  /** Resolves each run of paths of one kind together, and keeps their order. */
  async #byKind<T>(
    paths: readonly string[],
    inner: (paths: readonly string[]) => Promise<T[]>,
    remote: (resolver: RemoteResolver, paths: readonly string[]) => Promise<T[]>,
  ): Promise<T[]> {
    if (!paths.some(isRemotePath)) return await inner(paths)
    const resolver = await this.#loaded()
    const runs: string[][] = []
    for (const [index, path] of paths.entries()) {
      if (index === 0 || isRemotePath(path) !== isRemotePath(paths[index - 1]!)) runs.push([])
      runs.at(-1)!.push(path)
    }
    const found: T[][] = []
    for (const run of runs) found.push(await (run.some(isRemotePath) ? remote(resolver, run) : inner(run)))
    return found.flat()
  }
}
