import { ShoalError } from '../base/index.ts'
import type { PeerId } from '../base/index.ts'

/** Identifies one process of a peer in its hello. Two live ones with one peer id indicate a copied machine image. */
export interface Run {
  /** Random. */
  id: string
  /** When the process began, by its wall clock: ms since 1970. */
  startedMs: number
}

/** The younger of two live processes loses, since it is usually the copy. */
export function isYounger(run: Run, other: Run): boolean {
  return run.startedMs === other.startedMs ? run.id > other.id : run.startedMs > other.startedMs
}

/** The error sent to the losing process. */
export function identityTaken(peer: PeerId, address: string): ShoalError<'IDENTITY_TAKEN'> {
  return new ShoalError(
    'IDENTITY_TAKEN',
    { peer, address },
    `the identity of this peer is already in use, by a process at ${address}: the data directory is a copy, as in a machine image. ` +
      'Start with an empty data directory to join as a new peer, or stop the other process to move the peer here.',
  )
}
