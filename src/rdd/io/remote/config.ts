/** Objects in S3 and on web servers. */
export const REMOTE = {
  /** A larger object is read by several tasks, in ranges of about this size: that of a block of the mesh. */
  blockBytes: 32 * 2 ** 20,
  /** A smaller text object is read whole by one task, which saves the request that detects compression. */
  splitBytesMin: 8 * 2 ** 20,
  /** The size of the reads that detect an object's format, and the line break at the end of a range. */
  probeBytes: 8 * 1024,
  /** Two ranges are merged if no line break occurs within this distance. */
  lineBytesMax: 2 ** 20,
  /** Readers get bytes in chunks of this size, however they arrive. */
  chunkBytes: 256 * 1024,
  /** Concurrent small requests. Each has tens of milliseconds of latency. */
  requestsAtOnce: 32,
  /** Entries in one page of a listing: the most that S3 sends. */
  listedPerPage: 1_000,
  /** The maximum number of objects per source. Each adds a few hundred bytes to the plan. */
  objectsMax: 500_000,
  /** Attempts per request, or per body without progress. The backoff totals about half a minute. */
  triesMax: 10,
  /** Attempts for an unknown host or a refused connection, which usually mean a wrong setting. */
  unreachableTriesMax: 4,
  /** The initial backoff, which doubles with each attempt. */
  retryMs: 100,
  /** The maximum backoff, which also caps a server's `Retry-After`. */
  retryMaxMs: 10_000,
  /** The idle timeout, after which a request is retried. */
  idleTimeoutMs: 60_000,
  /** The timeout for uploading a part, or completing an upload. */
  writeTimeoutMs: 600_000,
  /** Redirects that one request follows. */
  redirectsMax: 10,
  /** A download without range support is stored in the session, in files of this size. */
  copyPieceBytes: 16 * 2 ** 20,
  /** The maximum size of such a download, as for local files. */
  copyBytesMax: 64 * 2 ** 30,
  /** The size of an upload's parts, unless the object is known to need larger ones. Otherwise it limits an object to 78 GiB. */
  partBytes: 8 * 2 ** 20,
  /** The most that S3 copies with one request. A larger object is copied in parts of this size. */
  copiedBytesMax: 5_000_000_000,
  /** The number of parts that S3 allows. */
  partsMax: 10_000,
  /** Bytes that one task uploads at a time. */
  uploadingBytesMax: 24 * 2 ** 20,
  /** The delay before a failed save lists unfinished uploads, which lets its tasks stop first. */
  abortAfterMs: 1_000,
  /** The timeout for aborting those uploads. */
  abortTimeoutMs: 30_000,
  /** The interval at which a save checks whether another still claims its directory. */
  claimPollMs: 250,
  /** The number of those checks, after which a save gives up. */
  claimPollsMax: 60,
  /** How long a failed credentials lookup is cached. A lookup may take seconds. */
  anonymousMs: 60_000,
} as const
