import { ShoalError } from '../base/index.ts'
import type { PeerId } from '../base/index.ts'

/** One life of a peer's process, as it says in its hello. Two at the same time have one identity: a copied machine image. */
export interface Run {
  /** Random. */
  id: string
  /** When the process began, by its wall clock: ms since 1970. */
  startedMs: number
}

/** The one of two living processes that has to go: the one that began later, which is the copy as a rule. */
export function isYounger(run: Run, other: Run): boolean {
  return run.startedMs === other.startedMs ? run.id > other.id : run.startedMs > other.startedMs
}

/** What the process that has to go is told. */
export function identityTaken(peer: PeerId, address: string): ShoalError<'IDENTITY_TAKEN'> {
  return new ShoalError(
    'IDENTITY_TAKEN',
    { peer, address },
    `the identity of this peer is already in use, by a process at ${address}: the data directory is a copy, as in a machine image. ` +
      'Start with an empty data directory to join as a new peer, or stop the other process to move the peer here.',
  )
}
