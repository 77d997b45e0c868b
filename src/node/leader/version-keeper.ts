import { toWire, type Logger } from '../../base/index.ts'
import { VERSION_KEEPER } from '../config.ts'
import type { VersionCommand } from '../log/mesh-version.machine.ts'
import type { VersionStatus } from '../messages/log-messages.ts'
import { VERSION } from '../version.ts'

export interface KnownVersion {
  name: string
  /** The newest version that the peer knows; undefined when it did not answer. */
  version: number | undefined
}

export interface VersionKeeperParts {
  /** The newest version that this program knows. */
  newest: number
  /** The version that the mesh uses now. */
  current: () => number
  /** Asks each member that the log has as up. */
  known: () => Promise<readonly KnownVersion[]>
  propose: (command: VersionCommand) => Promise<unknown>
  log: Logger
}

/** Has the mesh use a newer version as soon as all its peers know it, while this peer leads. */
export class VersionKeeper {
  readonly #parts: VersionKeeperParts
  #timer: NodeJS.Timeout | undefined

  constructor(parts: VersionKeeperParts) {
    this.#parts = parts
  }

  start(): void {
    const look = (): void => {
      this.raise().catch((error: unknown) => {
        this.#parts.log.debug({ error: toWire(error) }, 'the version of the mesh was not raised')
      })
    }
    this.#timer = setInterval(look, VERSION_KEEPER.everyMs).unref()
    look()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Raises the version as far as all peers know it. */
  async raise(): Promise<VersionStatus> {
    const { newest, current, known, propose, log } = this.#parts
    const peers = newest > current() ? await known() : []
    const version = Math.min(newest, ...peers.map(peer => peer.version ?? 1))
    if (version > current()) {
      await propose({ type: 'raise-version', version, program: VERSION })
      log.info({ version }, 'all peers know a newer version of messages and log entries, and use it')
    }
    return {
      version: current(),
      outdated: peers.flatMap(peer =>
        peer.version !== undefined && peer.version < newest ? [peer.name] : [],
      ),
      silent: peers.flatMap(peer => (peer.version === undefined ? [peer.name] : [])),
    }
  }
}
