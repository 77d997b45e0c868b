/** Limits on one closure, which is sent to every peer that runs a task of the job. */
export const closureLimits = {
  /**
   * The maximum size of source and captured values. Larger data belongs in a broadcast.
   * @default 1 MiB
   */
  maxBytes: 1 << 20,
  /** A larger closure causes a warning. */
  warnBytes: 64 << 10,
  /**
   * The maximum number of functions, instances and nested containers. Flat rows and the parts of a package's instance
   * do not count, because `maxBytes` bounds them. More suggests that a whole program was captured by accident.
   * It also bounds recursion depth.
   */
  maxNodes: 1000,
  /** The capacity of the cache of parsed function sources. */
  parsedTextsMax: 512,
} as const
