/** Bounds of one captured closure: it goes to every peer that runs a task of the job. */
export const closureLimits = {
  /**
   * A closure has at most so many bytes of text and captured values. Beyond it a broadcast is the better way.
   * @default 1 MiB
   */
  maxBytes: 1 << 20,
  /** A larger closure gets a warning: it still travels once to each peer. */
  warnBytes: 64 << 10,
  /**
   * A closure has at most so many functions, instances and containers of containers. Rows of primitives do not count,
   * because `maxBytes` bounds those. More than this is a whole program caught by accident. It also bounds the depth
   * of recursion.
   */
  maxNodes: 1000,
  /** So many parsed texts of functions are kept. The capture of the same text again skips the parser. */
  parsedTextsMax: 512,
} as const
