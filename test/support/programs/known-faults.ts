/**
 * Faults of the engine that programs avoid for now. Each has a `test.fails` in test/unit/closure/whole-programs.test.ts, which
 * tells when its entry must go.
 */
export const KNOWN_FAULTS = {
  /** Under `coalesce` and a later `mapPartitions`, the functions of all partitions are called before the first row is read. */
  coalesceOpensEarly: true,
  /** `saveAsObjectFile` encodes a yielded object after its generator has resumed. */
  objectFileReadsAhead: true,
}
