/** Objects in S3 and on web servers. */
export const REMOTE = {
  /** A larger object is read by several tasks, in ranges of about this size: that of a block of the mesh. */
  blockBytes: 32 * 2 ** 20,
  /** A smaller text is read whole by one task, which saves the request that looks for its compression. */
  splitBytesMin: 8 * 2 ** 20,
  /** The program reads so much of an object's beginning, and at a range's end to find the end of a line… */
  probeBytes: 8 * 1024,
  /** …and joins two ranges when it finds none within so many bytes. */
  lineBytesMax: 2 ** 20,
  /** Readers get bytes in chunks of this size, however they arrive. */
  chunkBytes: 256 * 1024,
  /** Small requests at a time. Each waits tens of milliseconds for its answer. */
  requestsAtOnce: 32,
  /** Entries in one page of a listing: the most that S3 sends. */
  listedPerPage: 1_000,
  /** Objects of one source. Each takes some hundred bytes of the plan. */
  objectsMax: 500_000,
  /** Attempts at a request, or at a body without progress. Their pauses add up to about half a minute… */
  triesMax: 10,
  /** …but a host that is unknown or refuses connections is mostly a wrong setting. */
  unreachableTriesMax: 4,
  /** The first pause. It doubles with each attempt… */
  retryMs: 100,
  /** …up to this, which also bounds a server's `Retry-After`. */
  retryMaxMs: 10_000,
  /** A server that sends nothing for so long is asked again. */
  silenceMs: 60_000,
  /** For uploading a part, or completing an upload. */
  writeTimeoutMs: 600_000,
  redirectsMax: 10,
  /** A download that cannot be read by ranges is stored in the session, in files of this size… */
  copyPieceBytes: 16 * 2 ** 20,
  /** …up to this much, as local files are. */
  copyBytesMax: 64 * 2 ** 30,
  /** Of the first thousand parts of an upload, and added for each further thousand. S3 takes 10,000 parts: 429 GiB. */
  partBytes: 8 * 2 ** 20,
  /** Bytes that one task uploads at a time. */
  uploadingBytesMax: 24 * 2 ** 20,
  /** A failed save waits so long before it looks for unfinished uploads, because its tasks stop a moment after it. */
  abortAfterMs: 1_000,
  /** It gives up on them after so long. */
  abortTimeoutMs: 30_000,
  /** A process that has found no credentials does not look again for so long: looking may take seconds. */
  anonymousMs: 60_000,
} as const
