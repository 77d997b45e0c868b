import { Backoff, hasCode, slowdown, withDeadline, type FileId } from '../../base/index.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'

/** A write as the log granted it. */
export interface WriteGrant {
  fileId: FileId
  /** The fencing token. Reopening the write invalidates all commands that carry an earlier one. */
  lease: number
  leaseMs: number
}

/** Timeout for logging that a write is abandoned; its lease expires in any case. */
const ABANDON_TIMEOUT_MS = 10_000
/** The first delay before a failed renewal is repeated. */
const RETRY_MS = 1_000

/** The `abandon-file` proposals in flight, for each peer. */
const releasing = new WeakMap<FileServicePorts, Set<Promise<unknown>>>()

/** Keeps the lease of a write alive until disposed of. */
export class WriteLease implements Disposable {
  readonly #ports: FileServicePorts
  readonly #grant: WriteGrant
  readonly #lost = new AbortController()
  readonly #backoff: Backoff
  /** Undefined once disposed of. */
  #timer: NodeJS.Timeout | undefined

  constructor(ports: FileServicePorts, grant: WriteGrant) {
    this.#ports = ports
    this.#grant = grant
    this.#backoff = new Backoff({ minMs: Math.min(RETRY_MS, grant.leaseMs / 10), maxMs: grant.leaseMs / 10 })
    this.#schedule(grant.leaseMs / 3)
  }

  /** Aborts when the log says that the lease is gone. */
  get lost(): AbortSignal {
    return this.#lost.signal
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #schedule(afterMs: number): void {
    this.#timer = setTimeout(() => void this.#extend(), afterMs).unref()
  }

  async #extend(): Promise<void> {
    const { fileId, lease, leaseMs } = this.#grant
    let nextMs = leaseMs / 3
    try {
      using deadline = withDeadline('a lease extension', leaseMs / 3, this.lost)
      // An overloaded peer may be late with the next renewal, so it asks for a longer lease.
      const command = {
        type: 'extend-lease',
        fileId,
        lease,
        leaseMs: Math.round(leaseMs * slowdown()),
      } as const
      accepted(await this.#ports.propose(command, { signal: deadline }))
      this.#backoff.reset()
    } catch (error) {
      // Log time does not advance without a leader, so only a refusal means that the lease is lost.
      if (hasCode(error, 'LEASE_LOST')) return this.#lost.abort(error)
      nextMs = this.#backoff.nextMs()
    }
    if (this.#timer !== undefined) this.#schedule(nextMs)
  }
}

/** Abandons a write in the background. @param lease absent if it is unknown whether one was granted */
export function abandonWrite(ports: FileServicePorts, fileId: FileId, lease?: number): void {
  const abandon = async (): Promise<void> => {
    using deadline = withDeadline('calling off a write', ABANDON_TIMEOUT_MS)
    const command = { type: 'abandon-file' as const, fileId, ...(lease !== undefined && { lease }) }
    await ports.propose(command, { signal: deadline })
  }
  const pending = releasing.get(ports) ?? new Set()
  const release: Promise<unknown> = abandon()
    .catch(() => undefined)
    .then(() => pending.delete(release))
  releasing.set(ports, pending.add(release))
}

/** Waits until the writes abandoned so far have released their leases, or failed to. */
export async function leasesReleased(ports: FileServicePorts): Promise<void> {
  await Promise.all(releasing.get(ports) ?? new Set<Promise<unknown>>())
}
