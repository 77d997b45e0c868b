import type { AbortOptions } from '../../base/time/deadline.ts'
import type { CheckpointHead, ProcessedFile, Step } from './checkpoint-record.ts'

/** What a checkpoint has processed. It changes as steps are done. */
export interface Progress {
  readonly head: Readonly<CheckpointHead>
  /** By path. */
  readonly files: ReadonlyMap<string, ProcessedFile>
}

/** Where the batches of a loop come from: the files of a pattern, or the changes of a table. */
export interface StreamSource<Content> {
  /** A checkpoint belongs to one source for its whole life. */
  readonly origin: CheckpointHead['source']
  /**
   * Looks at the source now, and returns the steps that process what it has found. Each step is planned only when it
   * is asked for, from the progress at that time. Before the first, an unfinished batch may have been done.
   */
  scan(progress: Progress, options: AbortOptions): Promise<AsyncIterable<Step>>
  /**
   * Makes the content of a batch readable until it is disposed of.
   * @returns undefined if the program has asked to skip all of it
   */
  open(
    step: Step,
    progress: Progress,
    options: AbortOptions & { isReplay: boolean },
  ): Promise<({ content: Content } & Disposable) | undefined>
  /** Resolves when the source may have changed since the last scan began. */
  changed(options: AbortOptions): Promise<void>
}
