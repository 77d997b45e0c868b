import { ShoalError } from '../../base/index.ts'

/** Maps a system error to DISK_FULL or DISK_FAILED. */
export function spillFailure(peer: string, operation: string, error: unknown): ShoalError {
  if (error instanceof ShoalError) return error
  const { code } = error as NodeJS.ErrnoException
  if (code === 'ENOSPC' || code === 'EDQUOT') return diskFull(peer, 0, error)
  const reason = String(error)
  return new ShoalError(
    'DISK_FAILED',
    { peer, operation: `spill ${operation}`, reason },
    `a task could not ${operation} what it has no memory for: ${reason}`,
    { cause: error },
  )
}

/** Tasks may spill no more, because any remaining space is reserved. */
export function diskFull(peer: string, freeBytes: number, cause?: unknown): ShoalError<'DISK_FULL'> {
  return new ShoalError(
    'DISK_FULL',
    { peer, freeBytes },
    `the disk has no room for what tasks cannot hold in memory (${Math.floor(freeBytes / 2 ** 20)} MiB free): free space, give tasks more memory, or use more peers`,
    { cause },
  )
}
