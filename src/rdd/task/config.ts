/** The engine inside a worker. No value may depend on the peer, because equal plans must give equal bytes everywhere. */
export const ENGINE = {
  /**
   * Elements that a generated loop takes per call. Cancellation is checked between calls, and one long call of newly
   * compiled functions can stay at half speed.
   */
  sliceElements: 1024,
  /** A slice of long rows is interrupted after about this size, so that its consumer can write or spill. */
  sliceBytes: 4 * 1024 * 1024,
  /** The limit for the batches that a merge holds, one of each run. With long rows, it merges fewer runs at once. */
  mergeBytes: 32 * 1024 * 1024,
  /** Bytes of text decoded at once. Strings of this size are collected cheaply. A block grows to hold a longer line. */
  textBlockBytes: 64 * 1024,
  /** Bytes read beyond a split at first, to finish its last line: nearly every line ends there. */
  readBeyondBytes: 64 * 1024,
  /** A map-side table is flushed at this estimated size. */
  combineBytes: 64 * 1024 * 1024,
  /** A map-side table is also flushed at this number of keys. */
  combineKeys: 2_000_000,
  /** The size of a table that is flushed early (flush-policy.ts). */
  earlyFlushKeys: 2_048,
  /** The limit for all open batches of a map task. Above it they are encoded before they are full. */
  openBatchesBytes: 64 * 1024 * 1024,
  /**
   * Open batches are encoded after this many text blocks (16 MiB), because a sliced string keeps its whole block alive.
   */
  releaseTextBlocks: 256,
  /** Open batches are also encoded after this many decoded batches, which are up to 1 MiB each. */
  releaseRowBlocks: 32,
  /** Fewer keys get a comparison sort, which needs none of the arrays of a radix sort. */
  radixKeysMin: 16_384,
  /** Characters of saved text that are encoded at once. */
  saveChunkChars: 64 * 1024,
  /** A pipeline is compiled anew if its tasks in this worker read more records the last time. */
  reusedCodeRecordsMax: 4_000_000,
  /** A pipeline is also compiled anew if its tasks in this worker took more processor time than this. */
  reusedCodeMsMax: 1_000,
  /** Compiled pipelines cached per job. At the limit, the job's cache is cleared. */
  pipelinesMax: 1024,
} as const
