import { statfsSync } from 'node:fs'
import { freeBytesOf } from '../../base/process/disk-stats.ts'
import { ShoalError } from '../../base/errors.ts'
import type { FragmentHost } from './fragment-host.ts'

const MIB = 2 ** 20

/** Free space on the directory's disk, minus the peer's reserve. */
export function spareBytesIn(directory: string, { native }: FragmentHost): number {
  return Math.max(0, freeBytesOf(statfsSync(directory)) - native.diskReserveBytes)
}

/** A single-task query stages all its inputs on one disk. Small inputs may use the reserve. @throws DISK_FULL */
export function checkFreeSpace(bytes: number, directory: string, host: FragmentHost): void {
  if (bytes < MIB) return
  const spareBytes = spareBytesIn(directory, host)
  if (bytes <= spareBytes) return
  throw diskFull(
    host,
    spareBytes,
    `needs ${Math.ceil(bytes / MIB)} MiB more disk on a peer that has ${Math.floor(spareBytes / MIB)} MiB to spare`,
  )
}

export function diskFull({ operator, native }: FragmentHost, freeBytes: number, what: string): ShoalError {
  return new ShoalError(
    'DISK_FULL',
    { peer: native.peer, freeBytes },
    `${operator} ${what}: ask for fewer rows or columns, or make room`,
  )
}
