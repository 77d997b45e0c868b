/** What `statfs` tells of the room on a disk. */
export interface DiskRoom {
  /** Free blocks that are not kept for root. */
  bavail: number
  /** The size in which the disk likes to be written, which may be a megabyte. */
  bsize: number
  /** The size in which it counts its blocks. Older versions of Node do not tell it. */
  frsize?: number
}

/** Bytes of each block that `statfs` counts. */
export function countedBytes({ bsize, frsize = 0 }: Pick<DiskRoom, 'bsize' | 'frsize'>): number {
  return frsize > 0 ? frsize : bsize
}

/** Bytes that may still be written. */
export function freeBytesOf(stats: DiskRoom): number {
  return stats.bavail * countedBytes(stats)
}
