import type { PeerId, Transport } from '../../base/index.ts'
import { SCHEDULER, type LinkRate } from '../../rdd/index.ts'

interface LinkReportsPorts {
  transport: Pick<Transport, 'linkTo'>
  peers(): readonly PeerId[]
  isFar(peer: PeerId): boolean
}

/** Finds the link rates to other hosts that have changed since the last report to the leader. */
export class LinkReports {
  readonly #ports: LinkReportsPorts
  /** The rates to live peers as last reported in `#term`. */
  #reported = new Map<PeerId, number>()
  #term = 0

  constructor(ports: LinkReportsPorts) {
    this.#ports = ports
  }

  /** An unchanged rate is an old sample, and must not count as a new one. */
  takeChanges(term: number): LinkRate[] {
    const before = term === this.#term ? this.#reported : undefined
    this.#term = term
    this.#reported = new Map()
    const changes: LinkRate[] = []
    for (const peer of this.#ports.peers()) {
      const { bytesPerSecond, rttMs = 0 } = this.#ports.transport.linkTo(peer) ?? {}
      if (bytesPerSecond === undefined || bytesPerSecond < 1) continue
      // Within one host, the rate only reflects CPU load.
      if (rttMs < SCHEDULER.roundTripMinMs && !this.#ports.isFar(peer)) continue
      this.#reported.set(peer, bytesPerSecond)
      if (before?.get(peer) !== bytesPerSecond) changes.push({ peer, bytesPerSecond })
    }
    return changes
  }
}
