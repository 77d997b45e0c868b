import type { PeerOptions, PeerStatus } from '../../../src/node/index.ts'

/** The settings of a peer process: the serializable options of `createPeer`, and some test options. */
export interface PeerSettings extends Omit<PeerOptions, 'log' | 'signal' | 'meshKey'> {
  name: string
  meshKeyHex?: string
  /** The working directory of the process. @default that of the tests */
  cwd?: string
  /** @default 'info' */
  logLevel?: string
  /** The offset of its wall clock from the machine's. @default 0 */
  clockOffsetMs?: number
  /** A fixed result for `slowdown()`. @default measured */
  slowdown?: number
  /** The lease of sessions. Clients must use the same. @default SCHEDULER.leaseMs */
  sessionLeaseMs?: number
  /** Overrides of `SCHEDULER`, which decide when a task leaves the peer that was planned for it. */
  scheduler?: { slowLinkFactor: number; localityWaitMs: number }
}

/** A message from a peer process to its parent. */
export type PeerReport =
  | { type: 'serving'; id: string; addresses: string[] }
  | { type: 'failed'; code: string; message: string }
  | { type: 'status'; seq: number; status: PeerStatus }

export interface StatusRequest {
  type: 'status'
  seq: number
}

/** Injects a fault: a clock offset, or failing fsync below the paths. */
export type FaultCommand =
  | { type: 'clock'; offsetMs: number }
  | { type: 'fail-syncs'; paths: readonly string[]; code?: string }
