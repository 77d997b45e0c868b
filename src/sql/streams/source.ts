import type { AbortOptions } from '../../base/time/deadline.ts'
import type { CheckpointHead, FileEntry, Step } from './checkpoint-record.ts'
import type { WriteOutcomes } from './write-outcomes.ts'

/** What a checkpoint has processed. It changes as steps are done. */
export interface Progress {
  readonly head: Readonly<CheckpointHead>
  /** The files that are processed or set aside, by path. */
  readonly files: ReadonlyMap<string, FileEntry>
  /** Those that are set aside. */
  readonly excluded: ReadonlyMap<string, FileEntry>
}

/** The right of one loop to advance a checkpoint. */
export interface Lease {
  /** That of the checkpoint. */
  readonly name: string
  /** @throws CHECKPOINT_HELD if the lease is gone */
  checkHeld(options: AbortOptions): Promise<void>
}

/** What a source needs to revise an unfinished batch. */
export interface Recovery {
  readonly progress: Progress
  /** The paths of the tables that have committed the batch. */
  tablesWithBatch(): Promise<string[]>
  /** Stores a record of the checkpoint. */
  record(change: Pick<CheckpointHead, 'unfinished'>, files: readonly FileEntry[]): Promise<void>
}

/** What a source needs to judge a batch whose body has ended. */
export interface BatchEnd extends Omit<Recovery, 'record'> {
  readonly writes: WriteOutcomes
}

/** A batch that can be read until this is disposed of. */
export interface OpenedBatch<Content> extends Disposable {
  content: Content
  /** A write that reads each of these, by one of its paths, gets the batch's `txn`. */
  inputs?: readonly (readonly string[])[]
}

/** Where the batches of a loop come from: new files, the changes of a table, the rows that one lacks, or offset ranges. */
export interface StreamSource<Content> {
  /** A checkpoint belongs to one source for its whole life. */
  readonly origin: CheckpointHead['source']
  /** False if an unfinished batch does not come again unchanged, so that its `txn` is of no use. @default true */
  readonly isReplayable?: boolean
  /** Called before the first scan if a batch is unfinished. It may record other content for that batch. */
  recover?(unfinished: Step, recovery: Recovery): Promise<void>
  /**
   * Looks at the source now, and returns the steps that process what it has found. Each step is planned only when it
   * is asked for, from the progress at that time. Before the first, an unfinished batch may have been done.
   */
  scan(progress: Progress, options: AbortOptions & { lease: Lease }): Promise<AsyncIterable<Step>>
  /**
   * Makes the content of a batch readable until it is disposed of.
   * @returns undefined if the program has asked to skip all of it
   */
  open(
    step: Step,
    progress: Progress,
    options: AbortOptions & { isReplay: boolean },
  ): Promise<OpenedBatch<Content> | undefined>
  /** Called when the body has ended. @returns the step to record as done */
  conclude?(step: Step, end: BatchEnd): Promise<Step>
  /** What to add to the error of a write that may have failed because of a value in this batch. */
  adviceOn?(step: Step): string
  /** Resolves when the source may have changed since the last scan began. Without it, a loop cannot follow. */
  changed?(options: AbortOptions): Promise<void>
}
