import { invariant, ShoalError } from '../../base/index.ts'

/**
 * What this program knows of messages and log entries. It rises by one in a release that adds something which older peers
 * would not understand. The mesh uses it only when all its peers know it, so that they can be upgraded one by one.
 *
 * 1: releases up to 0.2.0. 2: 0.3.0, with plans of version 2.
 */
export const MESH_VERSION = 2

/** The version that brought a kind of log entry: 'dht.set-quota'. Those that are not listed are as old as version 1. */
const ENTRIES_SINCE: Readonly<Record<string, number>> = {
  'rdd.age-results': 2,
  'rdd.resume': 2,
  'rdd.read-shuffles': 2,
  'dht.rename': 2,
  'dht.begin-files': 2,
  'dht.stage-files': 2,
  'dht.merge-output': 2,
  'dht.put-file': 2,
  'dht.put-files': 2,
  'dht.fence-puts': 2,
  'dht.commit-append': 2,
  'dht.concat': 2,
  'dht.truncate': 2,
  'invitations.invite': 2,
  'invitations.redeem': 2,
}

const versionOf = (part: string, type: string): number => ENTRIES_SINCE[`${part}.${type}`] ?? 1

export interface VersionCommand {
  type: 'raise-version'
  version: number
  /** The version of the program that leads, for people who have to install it. */
  program: string
}

export type VersionResult = { ok: true; changed: boolean }

interface Raised {
  version: number
  program?: string
}

/** The version that the mesh uses, as the log has it. It only rises. */
export class MeshVersion {
  #raised: Raised = { version: 1 }

  get number(): number {
    return this.#raised.version
  }

  apply({ version, program }: VersionCommand): VersionResult {
    if (version <= this.#raised.version) return { ok: true, changed: false }
    this.#raised = { version, program }
    return { ok: true, changed: true }
  }

  /** Undefined for version 1, so that snapshots are then as older programs have them. */
  snapshot(): Raised | undefined {
    return this.#raised.version === 1 ? undefined : this.#raised
  }

  restore(snapshot: unknown): void {
    this.#raised = (snapshot as Raised | undefined) ?? { version: 1 }
  }

  assertInvariants(): void {
    invariant(this.#raised.version >= 1, 'the version of the mesh is at least 1')
  }

  /**
   * Keeps a peer from applying what it does not understand: its state would differ from that of all others.
   * @throws TOO_OLD
   */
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

  /** True when all peers understand this kind of entry. */
  allows(part: string, type: string): boolean {
    return versionOf(part, type) <= this.#raised.version
  }

  /** Keeps an entry out of the log that some peers do not understand yet. @throws TOO_OLD */
  requireAllowed(part: string, type: string): void {
    if (this.allows(part, type)) return
    const needed = versionOf(part, type)
    const { version } = this.#raised
    throw new ShoalError(
      'TOO_OLD',
      { what: 'the mesh', version, needed },
      `${type} needs version ${needed} of the mesh, which uses version ${version} until all its peers are upgraded: \`shoal report\` says which are not`,
    )
  }
}
