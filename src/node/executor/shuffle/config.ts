/** Fetching map outputs from the peers that hold them. */
export const SHUFFLE = {
  /** Holders that one task reads at a time. With more, it reads the maps in consecutive ranges. */
  openHoldersMax: 256,
  /** Holders without a connection that a peer asks at a time. Requests to further ones wait. */
  firstContactsMax: 8,
  /** Reduce partitions in one request. */
  requestPartitionsMax: 64,
  /** The largest reply with several partitions, for a stage with few readers. Otherwise they must fit into an inline one. */
  replyBytesMax: 512 * 1024,
  /** The fraction of a reply that the partitions of a request are expected to fill. */
  replyFill: 0.8,
  /** Retries without progress of a fetch that may have failed from overload. Then it fails with FETCH_FAILED. */
  retriesMax: 4,
  /** The initial backoff of those retries. */
  retryMs: 100,
  /** The maximum of that backoff. */
  retryMaxMs: 1_000,
  /** The buffer that a holder fills for a reply at a time. */
  replyBufferBytes: 512 * 1024,
  /** The largest piece of a reply that a peer accepts. A piece is one such buffer, and is compressed by itself. */
  pieceBytesMax: 4 * 1024 * 1024,
  /** Replies up to this size are compressed before their head is sent, since they may then fit into its frame. */
  packedAheadBytesMax: 256 * 1024,
  /** Shuffles of which a holder remembers whether they compress. */
  packersMax: 256,
  /** A holder reports progress once an inline reply has taken this long to read. */
  progressAfterMs: 1_000,
  /** Concurrent disk reads for one request. */
  readsMax: 16,
  /** Files of map outputs that stay open between reads. Further ones are opened for each read. */
  openFilesMax: 256,
  /** How long they stay open. */
  openFileMs: 2_000,
} as const
