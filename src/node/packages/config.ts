/** Limits and timers of packages and files that are sent to the peers. */

const DAY_MS = 86_400_000

/** Bundles in the mesh: the packages and files that a program sends to the peers. */
export const BUNDLES = {
  /** The directory of manifests, named by their SHA-256. */
  manifests: '/.packages/bundles',
  /** The directory of the archives that they list. */
  archives: '/.packages/archives',
  /** Name of the manifest's copy in the directory of a detached job. */
  pinName: 'bundle',
  /** Bytes of a manifest: a package takes about 500. */
  manifestBytesMax: 8 * 2 ** 20,
  /** Files of one package, and of `runtimeEnv.files`. More are a dataset, which belongs in the mesh. */
  filesMax: 200_000,
  /** Bytes of a bundle, unpacked. More is refused before anything is packed. */
  bytesMax: 64 * 2 ** 30,
  /** A file from this size on has its own archive, so that editing a small file does not upload a model again. */
  ownArchiveBytesMin: 2 ** 20,
  /** Archives that are packed, uploaded or downloaded at the same time. */
  archivesAtOnce: 8,
  /** A manifest that no program has used for this long is removed, and with it the archives that no other lists. */
  unusedMs: 7 * DAY_MS,
  /** A program that keeps running marks its manifest as used again after this. */
  renewAfterMs: 3_600_000,
  /** How often the leader sweeps unused manifests and archives. */
  sweepEveryMs: 600_000,
  /** The timeout of a sweep. */
  sweepTimeoutMs: 300_000,
} as const

/** Archives on the program's machine. */
export const ARCHIVE_CACHE = {
  /** The size of the cache. The oldest archives are evicted, and rebuilt when needed. */
  bytesMax: 2 * 2 ** 30,
  /** How long an archive's unused record is retained. With the record, an unchanged package is not read at all. */
  unusedMs: 30 * DAY_MS,
} as const

/** Unpacked bundles on a peer. */
export const BUNDLE_CACHE = {
  /** Bytes on disk, unless `packagesDiskBytes` is given. The least recently used bundles are evicted. */
  diskBytes: 16 * 2 ** 30,
  /** Bundles on disk, and manifests in memory. Each has folders and links of its own. */
  bundlesMax: 64,
  /** A file counts as a multiple of this: the usual block size. */
  blockBytes: 4_096,
  /** How long a bundle waits for running jobs to free space. They may be waiting for its job on another peer. */
  waitMs: 10_000,
  /** The idle timeout for reading a manifest. */
  manifestTimeoutMs: 30_000,
  /** How long the leader waits for a peer that must read the manifest to check its platform. */
  checkTimeoutMs: 5_000,
  /** The idle timeout for a bundle's download, and the base timeout for unpacking it. */
  unpackTimeoutMs: 300_000,
  /** The bundle's size at this rate is added to that timeout. */
  bytesPerMsMin: 1_000,
} as const
