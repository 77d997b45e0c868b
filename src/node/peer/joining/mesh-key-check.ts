import { join } from 'node:path'
import { hasCode, ShoalError } from '../../../base/index.ts'
import { MESH_KEY_FILE } from '../../../net/client.ts'
import type { PeerTransport } from '../../../net/index.ts'

interface KeyCheckParts {
  transport: Pick<PeerTransport, 'self' | 'dialAddress'>
  /** Of permanent members, the most promising first. */
  addresses: readonly string[]
  dataDirectory: string
  signal: AbortSignal
}

const DIALS_MAX = 8

/**
 * Finds out whether a temporary peer is cut off because the key was rotated while it was away. A rotation does not
 * wait for such a peer, so nobody else would report it.
 * @throws NOT_ADMITTED if members refuse the key, and none accepts it
 */
export async function checkMeshKey({
  transport,
  addresses,
  dataDirectory,
  signal,
}: KeyCheckParts): Promise<void> {
  const others = [...new Set(addresses)].filter(address => !address.endsWith(`/p2p/${transport.self}`))
  const dials = await Promise.allSettled(
    others.slice(0, DIALS_MAX).map(address => transport.dialAddress(address, { signal })),
  )
  const errors = dials.flatMap((dial): unknown[] => (dial.status === 'rejected' ? [dial.reason] : []))
  const cause = errors.find(error => hasCode(error, 'NOT_ADMITTED'))
  if (cause === undefined || errors.length < dials.length) return
  const reason = 'the mesh refuses the key of this temporary peer, as it does after `shoal key rotate`'
  throw new ShoalError(
    'NOT_ADMITTED',
    { reason },
    `${reason}. Copy the current key over ${join(dataDirectory, MESH_KEY_FILE)} and start the peer again, ` +
      'or join with a new code from `shoal invite --temporary`',
    { cause },
  )
}
