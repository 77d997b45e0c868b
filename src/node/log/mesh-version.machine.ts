import { invariant, ShoalError } from '../../base/index.ts'
import { GATES } from './gates.ts'

/**
 * The newest version of messages and log entries that this build supports. A release raises it by one if it adds
 * something that its predecessor cannot read. Like etcd's cluster version, it takes effect once all peers support it.
 * 1: releases up to 0.2.0. 2: 0.3.0. 3: 0.4.0. 4: 0.5.0. 5: 0.6.0. 6: 0.7.0. 7: 0.8.0. 8: since 0.9.0.
 */
export const MESH_VERSION = 8

/** The version of the previous release. Older peers are refused in the handshake, so all peers support it. */
export const MESH_VERSION_MIN = 7

export interface VersionCommand {
  type: 'raise-version'
  version: number
  /** The leader's release of Shoal, which an outdated peer tells its operator to install. */
  program: string
}

export type VersionResult = { ok: true; changed: boolean }

interface Raised {
  version: number
  program?: string
}

/**
 * The protocol version that the mesh uses, which only rises. `MeshLog` checks it so that no entry is proposed before
 * all peers can apply it, and so that a peer that is too old stops instead of diverging.
 */
export class MeshVersion {
  #raised: Raised = { version: 1 }

  /** The version whose features may be used. */
  get number(): number {
    return Math.max(this.logged, MESH_VERSION_MIN)
  }

  /**
   * Lower than `number` in a new mesh, or one that an old release stored, until a leader raises it. The effect of a log
   * entry may depend only on this, because `number` differs between releases.
   */
  get logged(): number {
    return this.#raised.version
  }

  apply({ version, program }: VersionCommand): VersionResult {
    if (version <= this.#raised.version) return { ok: true, changed: false }
    this.#raised = { version, program }
    return { ok: true, changed: true }
  }

  /** Undefined for version 1, so that the snapshot is then identical to that of older releases. */
  snapshot(): Raised | undefined {
    return this.#raised.version === 1 ? undefined : this.#raised
  }

  restore(snapshot: unknown): void {
    this.#raised = (snapshot as Raised | undefined) ?? { version: 1 }
  }

  assertInvariants(): void {
    invariant(this.#raised.version >= 1, 'the version of the mesh is at least 1')
  }

  /** Stops a peer that is too old for its mesh, because its state would diverge from the others'. @throws TOO_OLD */
  requireKnown(mine: string): void {
    const { version, program = '?' } = this.#raised
    if (version <= MESH_VERSION) return
    throw new ShoalError(
      'TOO_OLD',
      { what: 'this peer', version: MESH_VERSION, needed: version },
      `this peer runs shoal ${mine}, which knows version ${MESH_VERSION} of messages and log entries; its mesh uses version ${version}, ` +
        `as shoal ${program} does: install that or a newer one, and start the peer again`,
    )
  }

  /** Keeps an entry out of the log that some peers do not understand yet. @throws TOO_OLD */
  requireAllowed(part: string, type: string): void {
    const gate = GATES.find(({ entry }) => entry === `${part}.${type}` || entry === part)
    const needed = gate?.since ?? MESH_VERSION_MIN
    const version = this.number
    if (needed <= version) return
    throw new ShoalError(
      'TOO_OLD',
      { what: 'the mesh', version, needed },
      `${type} needs version ${needed} of the mesh, which uses version ${version} until all its peers are upgraded: \`shoal report\` says which are not`,
    )
  }
}
