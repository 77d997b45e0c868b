import { isDeepStrictEqual } from 'node:util'
import { silentLogger } from '../../base/index.ts'
import type { WorkersOf } from '../../sql/client.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { queueToLeader } from '../jobs/small-queries/report-queries.ts'
import type { SummaryQueue } from '../jobs/small-queries/summary-queue.ts'
import { openAccess, type ClientOptions } from './client-access.ts'
import { withLeaderRetry } from './leader-retry.ts'
import { MeshControl } from './mesh-control.ts'
import { meshWorkers } from './mesh-workers.ts'
import { Mesh, type InternalMeshOptions } from './mesh.ts'

interface OpenConnection {
  target: Pick<ClientOptions, 'peers' | 'meshKey'>
  access: MeshAccess
  workers: WorkersOf
  summaries: SummaryQueue
  close: () => Promise<void>
}

/**
 * One connection for a series of clients. Each is a new `Mesh` with its own session, names and warnings, and closing it
 * leaves the connection open. Only the latest one receives results, so the jobs of the others must be over.
 */
export class KeptConnection {
  #open: OpenConnection | undefined

  /** @throws UNREACHABLE, NOT_ADMITTED @internal */
  async attach(options: ClientOptions & InternalMeshOptions): Promise<Mesh> {
    const { access, workers, summaries } = await this.#connect(options)
    const mesh = new Mesh(access, silentLogger, { ...options, workers, summaries })
    mesh.start()
    return mesh
  }

  /** Sends the summaries of small queries now, which otherwise wait for a batch. It never rejects. */
  async flush(): Promise<void> {
    await this.#open?.summaries.flush()
  }

  /** Connects anew after a key rotation, and after a failover, in order to return to the given peers. */
  async #connect(options: ClientOptions): Promise<OpenConnection> {
    const target = { peers: options.peers, meshKey: options.meshKey }
    const before = this.#open
    if (before?.access.requester().epoch === 0 && isDeepStrictEqual(before.target, target)) return before
    this.#open = undefined
    void before?.summaries.flush().then(before.close)
    const { access, close } = await openAccess(options)
    let latest: (() => void) | undefined
    access.onReattached(() => latest?.())
    this.#open = {
      target,
      access: { ...access, knownVersion: { number: 1 }, onReattached: listener => void (latest = listener) },
      workers: meshWorkers(new MeshControl(withLeaderRetry(access), {})),
      summaries: queueToLeader(withLeaderRetry(access), silentLogger),
      close,
    }
    return this.#open
  }
}
