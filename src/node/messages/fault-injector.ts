import { z } from 'zod'
import { asPeerId, message, type Logger, type PeerId, type Transport } from '../../base/index.ts'
import { systemFs, type StoreFs } from '../../dht/index.ts'

/** The longest duration of a fault, because the client that injected it may be gone. */
const CHAOS_MS_MAX = 10 * 60_000
const PEERS_MAX = 1_024

const forMs = z.int().min(0).max(CHAOS_MS_MAX)

/** Refuses connections with these peers for `forMs`. A later request replaces an earlier one. Needs `allowChaos`. */
export const chaosCut = message({
  name: 'node.chaos.cut',
  from: 'everyone',
  request: z.object({ peers: z.array(z.string().min(1).max(128)).max(PEERS_MAX), forMs }),
  reply: z.object({}),
})

/** Treats the disk as full for `forMs`. Needs `allowChaos`. */
export const chaosFill = message({
  name: 'node.chaos.fill',
  from: 'everyone',
  request: z.object({ forMs }),
  reply: z.object({}),
})

/**
 * Injects the network partitions and full disks that `shoal chaos` requests. Only a peer with `allowChaos` has one.
 * Each fault expires by itself, so a client that dies cannot leave the peer broken.
 */
export class FaultInjector implements Disposable {
  /** The file system for the block store: the real one, except for the free space that it reports. */
  readonly fs: StoreFs
  #cutTimer: NodeJS.Timeout | undefined
  #fullUntilMs = 0

  constructor() {
    this.fs = {
      ...systemFs,
      statfs: async path => {
        const stats = await systemFs.statfs(path)
        return performance.now() < this.#fullUntilMs ? { ...stats, bavail: 0 } : stats
      },
    }
  }

  start(transport: Transport & { refuse(peers: readonly PeerId[]): void }, log: Logger): void {
    transport.handle(chaosCut, ({ head }) => {
      log.warn(head, 'injected a network partition')
      clearTimeout(this.#cutTimer)
      transport.refuse(head.peers.map(asPeerId).filter(peer => peer !== transport.self))
      this.#cutTimer = setTimeout(() => transport.refuse([]), head.forMs)
      this.#cutTimer.unref()
      return {}
    })
    transport.handle(chaosFill, ({ head }) => {
      log.warn(head, 'injected a full disk')
      this.#fullUntilMs = performance.now() + head.forMs
      return {}
    })
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#cutTimer)
  }
}
