import { join } from 'node:path'
import { asBlockId } from '../../../../base/index.ts'
import { blockDataPath, readBlockFile } from '../../../../dht/worker.ts'
import type { PeerFiles } from '../../../../rdd/worker.ts'
import { copiesDirectoryIn } from '../../../../sql/worker.ts'

export interface PeerDisk {
  self: string
  dataDirectory: string
  cacheDirectory: string
  diskReserveBytes: number
}

/** How a child of a peer reaches the peer's disk. @param filePrefix Begins the names of the child's own files. */
export function peerFilesOf(disk: PeerDisk, filePrefix: string): PeerFiles {
  const pathOf = (block: string): string => blockDataPath(disk.dataDirectory, asBlockId(block))
  return {
    pathPrefix: join(disk.cacheDirectory, filePrefix),
    copiesDirectory: copiesDirectoryIn(disk.cacheDirectory),
    diskReserveBytes: disk.diskReserveBytes,
    blocks: { pathOf, read: block => readBlockFile(pathOf(block), { block, peer: disk.self }) },
  }
}
