/**
 * Known engine bugs that generated programs avoid. Each has a `test.fails` in test/unit/closure/whole-programs.slow.test.ts.
 * Remove the entry when that test shows that the bug is fixed.
 */
export const KNOWN_FAULTS = {
  /** Under `coalesce` and a later `mapPartitions`, the functions of all partitions are called before the first row is read. */
  coalesceOpensEarly: true,
  /** `saveAsObjectFile` encodes a yielded object after its generator has resumed. */
  objectFileReadsAhead: true,
}
