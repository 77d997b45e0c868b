/** The fields of `statfs` that describe free space. */
export interface DiskStats {
  /** Free blocks, excluding those reserved for root. */
  bavail: number
  /** The preferred I/O size, which can be as large as a megabyte. */
  bsize: number
  /** The unit of the block counts, where the system reports one. */
  frsize?: number
}

/** The size of the blocks that `statfs` counts. */
export function statfsBlockBytes({ bsize, frsize = 0 }: Pick<DiskStats, 'bsize' | 'frsize'>): number {
  return frsize > 0 ? frsize : bsize
}

/** Bytes that may still be written. */
export function freeBytesOf(stats: DiskStats): number {
  return stats.bavail * statfsBlockBytes(stats)
}
