import { hasCode, withDeadline, type FileId } from '../../base/index.ts'
import { accepted, ignoreRejection, type FileServicePorts } from '../file-ports.ts'

/** A write as the log granted it. */
export interface WriteGrant {
  fileId: FileId
  /** The fencing token. Reopening the write invalidates all commands that carry an earlier one. */
  lease: number
  leaseMs: number
}

/** Timeout for logging that a write is abandoned; its lease expires in any case. */
const ABANDON_TIMEOUT_MS = 10_000

/** Keeps the lease of a write alive until disposed of. */
export class WriteLease implements Disposable {
  readonly #ports: FileServicePorts
  readonly #grant: WriteGrant
  readonly #lost = new AbortController()
  readonly #timer: NodeJS.Timeout

  constructor(ports: FileServicePorts, grant: WriteGrant) {
    this.#ports = ports
    this.#grant = grant
    this.#timer = setInterval(() => this.#extend(), grant.leaseMs / 3).unref()
  }

  /** Aborts when the log says that the lease is gone. */
  get lost(): AbortSignal {
    return this.#lost.signal
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  #extend(): void {
    const { fileId, lease, leaseMs } = this.#grant
    const extend = async (): Promise<void> => {
      using deadline = withDeadline('a lease extension', leaseMs / 3, this.lost)
      accepted(
        await this.#ports.propose({ type: 'extend-lease', fileId, leaseMs, lease }, { signal: deadline }),
      )
    }
    // Log time does not advance without a leader, so only a refusal means that the lease is lost.
    extend().catch((error: unknown) => {
      if (hasCode(error, 'LEASE_LOST')) this.#lost.abort(error)
    })
  }
}

/** Abandons a write in the background. @param lease absent if it is unknown whether one was granted */
export function abandonWrite(ports: FileServicePorts, fileId: FileId, lease?: number): void {
  const abandon = async (): Promise<void> => {
    using deadline = withDeadline('calling off a write', ABANDON_TIMEOUT_MS)
    const command = { type: 'abandon-file' as const, fileId, ...(lease !== undefined && { lease }) }
    await ports.propose(command, { signal: deadline })
  }
  ignoreRejection(abandon())
}
