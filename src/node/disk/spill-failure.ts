import { ShoalError } from '../../base/index.ts'

/** Whether a system call failed because the disk, or the user's quota on it, is full. */
export function isOutOfSpace(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT')
}

/** Maps a system error to DISK_FULL or DISK_FAILED. */
export function spillFailure(peer: string, operation: string, error: unknown): ShoalError {
  if (error instanceof ShoalError) return error
  if (isOutOfSpace(error)) return diskFull(peer, 0, error)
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
    `there is no room for what tasks cannot hold in memory (${Math.floor(freeBytes / 2 ** 20)} MiB free): free space, give tasks more memory, or use more peers`,
    { cause },
  )
}
