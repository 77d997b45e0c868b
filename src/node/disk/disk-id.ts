import { createHash } from 'node:crypto'
import { readFile, stat, statfs } from 'node:fs/promises'
import { hostname } from 'node:os'
import { countedBytes } from '../../base/disk-room.ts'

/** Of this start of the machine; containers on it have the same. Other systems than Linux have their name. */
const BOOT_ID = '/proc/sys/kernel/random/boot_id'

/** Names the file system that a path is on: peers on the same one share its free bytes. Its size comes with it. */
export async function diskId(path: string): Promise<{ disk: string; diskBytes: number }> {
  const [{ dev }, stats, machine] = await Promise.all([
    stat(path),
    statfs(path),
    readFile(BOOT_ID, 'utf8').catch(hostname),
  ])
  const disk = createHash('sha256').update(`${machine} ${dev}`).digest('hex').slice(0, 16)
  return { disk, diskBytes: Math.min(Number.MAX_SAFE_INTEGER, stats.blocks * countedBytes(stats)) }
}
