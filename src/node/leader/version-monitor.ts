import { toWire, type Logger } from '../../base/index.ts'
import { VERSION_MONITOR } from '../config.ts'
import { type VersionCommand, MESH_VERSION_MIN } from '../log/mesh-version.machine.ts'
import type { VersionStatus } from '../messages/log-messages.ts'
import { VERSION } from '../version.ts'

export interface KnownVersion {
  name: string
  /** The newest version that the peer knows; undefined when it did not answer. */
  version: number | undefined
  /** The log has it as down, so it was not asked. */
  isDown?: boolean
}

export interface VersionMonitorParts {
  /** The newest version that this program knows. */
  newest: number
  current: () => number
  /** Lists the members that have not left, and asks those that are up. */
  known: () => Promise<readonly KnownVersion[]>
  propose: (command: VersionCommand) => Promise<unknown>
  log: Logger
}

/**
 * Raises the mesh's protocol version at the end of a rolling upgrade. `LeaderRole` runs it while this peer leads. It
 * proposes only a version that all members support, except those that have been down for `downGraceMs`.
 */
export class VersionMonitor {
  readonly #parts: VersionMonitorParts
  #timer: NodeJS.Timeout | undefined
  /** When this leader first saw each member down, by name. */
  #downSinceMs = new Map<string, number>()
  #lagging: Omit<VersionStatus, 'version'> = { outdated: [], silent: [] }

  constructor(parts: VersionMonitorParts) {
    this.#parts = parts
  }

  start(): void {
    const check = (): void => {
      if (this.#parts.current() >= this.#parts.newest) return this.stop()
      this.raise().catch((error: unknown) => {
        this.#parts.log.debug({ error: toWire(error) }, 'the version of the mesh was not raised')
      })
    }
    this.#timer = setInterval(check, VERSION_MONITOR.everyMs).unref()
    check()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#downSinceMs.clear()
  }

  /** Names the peers of the last check instead of asking them, so that a silent peer delays no job. */
  status(): VersionStatus {
    return { version: Math.max(this.#parts.current(), MESH_VERSION_MIN), ...this.#lagging }
  }

  /** Raises the version to the highest that all peers support. */
  async raise(): Promise<void> {
    const { newest, current, known, propose, log } = this.#parts
    const peers = newest > Math.max(current(), MESH_VERSION_MIN) ? this.#withoutLongDown(await known()) : []
    const version = Math.min(newest, ...peers.map(peer => peer.version ?? MESH_VERSION_MIN))
    if (version > current()) {
      await propose({ type: 'raise-version', version, program: VERSION })
      log.info({ version }, 'all peers know a newer version of messages and log entries, and use it')
    }
    this.#lagging = {
      outdated: peers.flatMap(peer =>
        peer.version !== undefined && peer.version < newest ? [peer.name] : [],
      ),
      silent: peers.flatMap(peer => (peer.version === undefined ? [peer.name] : [])),
    }
  }

  /** A peer that merely restarts with the old release must not be locked out, so it counts for a while. */
  #withoutLongDown(peers: readonly KnownVersion[]): KnownVersion[] {
    const nowMs = performance.now()
    const sinceMs = (name: string): number => this.#downSinceMs.get(name) ?? nowMs
    const down = peers.filter(({ isDown }) => isDown === true)
    this.#downSinceMs = new Map(down.map(({ name }) => [name, sinceMs(name)]))
    return peers.filter(
      ({ name, isDown }) => isDown !== true || nowMs - sinceMs(name) < VERSION_MONITOR.downGraceMs,
    )
  }
}
