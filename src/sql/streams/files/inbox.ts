import { ShoalError } from '../../../base/errors.ts'
import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import type { FileVersion, FileVersions, ListedFile } from '../../../rdd/plan/ports/job-runner.ts'
import type { ConnectionState } from '../../sources/connection-state.ts'
import { outageRetry, type Retry } from '../outages.ts'
import type { NewFilesOptions } from './options.ts'

export type FileEnvironment = Pick<DatasetEnvironment, 'files' | 'onWarning'> & {
  connection: ConnectionState
}

/** The pattern and options of one loop of `newFiles`, with access to its storage. Its requests outlast an outage. */
export class Inbox {
  readonly pattern: string
  readonly options: NewFilesOptions
  readonly files: FileEnvironment['files']
  readonly connection: ConnectionState
  readonly warn: (message: string) => void
  readonly versions: FileVersions
  readonly retry: Retry
  /** Whether `validate` has succeeded for a file with content, which shows that the program works. */
  hasFilePassed = false

  constructor(
    environment: FileEnvironment,
    versions: FileVersions,
    pattern: string,
    options: NewFilesOptions,
  ) {
    this.pattern = pattern
    this.options = options
    this.files = environment.files
    this.connection = environment.connection
    this.warn = environment.onWarning
    this.versions = versions
    this.retry = outageRetry(options, this.warn)
  }

  list(pattern: string): Promise<ListedFile[]> {
    return this.retry(() => this.versions.list(pattern, { signal: this.options.signal }))
  }

  /** Each file as it is now, or undefined. */
  identify(files: FileVersion[]): Promise<(Required<FileVersion> | undefined)[]> {
    return this.retry(() => this.versions.identify(files, { signal: this.options.signal }))
  }

  sourceChanged({ path }: FileVersion, reason: string): ShoalError {
    const { checkpoint } = this.options
    return new ShoalError('SOURCE_CHANGED', { checkpoint, path }, `checkpoint ${checkpoint}: ${reason}`)
  }
}
