import type { AbortOptions } from '../../base/time/deadline.ts'
import { environmentOf, type DatasetOptions } from '../../rdd/dataset/context.ts'
import { checkOnWarning } from '../../rdd/dataset/muted-warnings.ts'
import { checkOptions, type OptionNames } from '../../rdd/known-options.ts'
import { LocalFiles } from '../../rdd/local/local-files.ts'
import { LocalRunner, MEMORY_LIMIT_BYTES, type LocalRunnerOptions } from '../../rdd/local/local-runner.ts'
import { RUNTIME_ENV_OPTIONS } from '../../rdd/plan/runtime-env.ts'
import { fragmentSource, tableChecker } from '../execution/fragment-source.ts'
import { SqlContext } from './sql-context.ts'

/** A context whose jobs run in this process. `createLocal` returns one. */
export class LocalDatasets extends SqlContext implements AsyncDisposable {
  /** @internal */
  readonly files: LocalFiles
  /** @internal */
  readonly runner: LocalRunner

  /** @internal */
  constructor(options: LocalOptions = {}, files = new LocalFiles(options.files)) {
    const { memoryLimitBytes, workers: given, ...rest } = options
    const runner = new LocalRunner({ ...options, files }, fragmentSource, tableChecker)
    const taskBytes = memoryLimitBytes ?? MEMORY_LIMIT_BYTES
    super({
      ...rest,
      runner,
      files,
      workers: async abort => Object.assign(new Map(await given?.(abort)), { taskBytes }),
    })
    this.files = files
    this.runner = runner
  }

  /** Cancels running jobs, and releases caches, shuffles, tables and files. */
  async close(): Promise<void> {
    this.cancelAllJobs()
    for (const rdd of this.getPersistentRDDs().values()) rdd.unpersist()
    for (const { name } of this.tables()) this.unregisterTable(name)
    this.runner.release()
    this.files.clear()
    environmentOf(this).queryFiles.close()
  }

  /** Calls `close` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/** The options of {@link createLocal}. */
export interface LocalOptions
  extends Omit<DatasetOptions, 'runner' | 'files'>, Omit<LocalRunnerOptions, 'files'> {
  /** Returns the worker count of each simulated peer, for which queries are then planned. @default one worker */
  workers?: (options: AbortOptions) => Promise<ReadonlyMap<string, number>>
  /** The initial files: their text or bytes by absolute path. @default none */
  files?: Readonly<Record<string, string | Uint8Array>>
}

const LOCAL_OPTIONS = {
  files: true,
  defaultPartitions: true,
  memoryLimitBytes: true,
  maxClosureBytes: true,
  speculation: true,
  optimize: true,
  integers: true,
  globals: true,
  runtimeEnv: RUNTIME_ENV_OPTIONS,
  onWarning: true,
  detacher: true,
  workers: true,
} satisfies OptionNames<LocalOptions>

/** Datasets and SQL without a mesh. The library's `createLocal`, in `node/local`, adds `fs` and `file:` paths. */
export function createLocal(options: LocalOptions = {}, files?: LocalFiles): LocalDatasets {
  checkOptions('createLocal', options, LOCAL_OPTIONS)
  checkOnWarning(options)
  return new LocalDatasets(options, files)
}
