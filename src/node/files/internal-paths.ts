import { ShoalError } from '../../base/index.ts'
import { normalisePath } from '../../dht/client.ts'

const INTERNAL = /^(?:\/\.(?:trash|snapshot)\/[^/]+)*\/\.(?:jobs|packages|sessions|leases)(?:\/|$)/

/**
 * Whether a path is in a directory where the mesh stores the plans, packages and temporary files of programs, or in its
 * copy in the trash or a snapshot. @throws INVALID_PATH
 */
export function isInternalPath(path: string): boolean {
  return INTERNAL.test(normalisePath(path))
}

/** For readers without the full access token. @throws ACCESS_DENIED, INVALID_PATH */
export function refuseInternalPath(path: string): void {
  if (!isInternalPath(path)) return
  // The path is not quoted: it may be the match of a pattern, and so unknown to the reader.
  const reason = 'the files in /.jobs, /.packages, /.sessions and /.leases need the full access token'
  throw new ShoalError('ACCESS_DENIED', { reason }, reason)
}
