import type { PeerOptions } from './peer-options.ts'
import type { Peer } from './peer.ts'

/**
 * Starts a peer in this process.
 * @throws DATA_DIR_LOCKED, DATA_DIR_INVALID, PORT_TAKEN, NOT_ADMITTED, MESH_MISMATCH, LOG_CORRUPT
 */
export async function createPeer(options: PeerOptions): Promise<Peer> {
  const startPeer = await loadPeer()
  return await startPeer(options)
}

/** Loads the code of peers. It is half of all the code here, and clients do not need it. */
export async function loadPeer(): Promise<(options: PeerOptions) => Promise<Peer>> {
  const { startPeer } = await import('./peer.ts')
  return startPeer
}
