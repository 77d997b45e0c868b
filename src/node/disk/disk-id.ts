import { createHash } from 'node:crypto'
import { readFile, stat, statfs } from 'node:fs/promises'
import { hostname } from 'node:os'
import { statfsBlockBytes } from '../../base/process/disk-stats.ts'

/** Identifies the host across its containers. Systems other than Linux use the host name. */
const BOOT_ID = '/proc/sys/kernel/random/boot_id'

/** Returns the id and size of a path's file system. Peers with the same id share its free space. */
export async function diskId(path: string): Promise<{ disk: string; diskBytes: number }> {
  const [{ dev }, stats, machine] = await Promise.all([
    stat(path),
    statfs(path),
    readFile(BOOT_ID, 'utf8').catch(hostname),
  ])
  const disk = createHash('sha256').update(`${machine} ${dev}`).digest('hex').slice(0, 16)
  return { disk, diskBytes: Math.min(Number.MAX_SAFE_INTEGER, stats.blocks * statfsBlockBytes(stats)) }
}
