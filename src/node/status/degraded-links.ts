import type { Link, PeerId } from '../../base/index.ts'
import { REPORT } from '../config.ts'
import type { DegradedLink } from '../messages/report-messages.ts'

export interface LinkSource {
  linkTo(peer: PeerId): Link | undefined
  /** A large mesh connects on demand, so a missing connection alone proves nothing. */
  isUnreachable(peer: PeerId): boolean
}

/**
 * This peer's broken and relayed links, then its slow ones. Slowness is relative to its other links, so a slow peer is
 * reported by the others, and a uniform mesh has no slow links.
 * @param peers In order of importance, as the result may be truncated.
 */
export function degradedLinks(source: LinkSource, peers: readonly PeerId[]): DegradedLink[] {
  const links = peers.map(peer => ({ peer, link: source.linkTo(peer) }))
  const direct = links.flatMap(({ peer, link }) =>
    link === undefined || link.relay !== undefined ? [] : [{ peer, ...link }],
  )
  const indirect = links.flatMap(({ peer, link }): DegradedLink[] => {
    if (link === undefined) return source.isUnreachable(peer) ? [{ peer, state: 'broken' }] : []
    return link.relay === undefined ? [] : [{ peer, state: 'relayed', relay: link.relay }]
  })
  const rates = direct.flatMap(({ bytesPerSecond }) => bytesPerSecond ?? [])
  const rtts = direct.flatMap(({ rttMs }) => rttMs ?? [])
  const slowRate = Math.min(REPORT.slowBytesPerSecond, median(rates, (a, b) => b - a) / REPORT.slowFactor)
  const slowRttMs = Math.max(REPORT.slowRttMs, median(rtts, (a, b) => a - b) * REPORT.slowFactor)
  const slow = direct.flatMap(({ peer, bytesPerSecond = Infinity, rttMs = 0 }): DegradedLink[] => {
    const figures = {
      ...(bytesPerSecond < slowRate && { bytesPerSecond: Math.round(bytesPerSecond) }),
      ...(rttMs > slowRttMs && { rttMs: Math.round(rttMs) }),
    }
    return Object.keys(figures).length === 0 ? [] : [{ peer, state: 'slow', ...figures }]
  })
  return [...indirect, ...slow].slice(0, REPORT.linksMax)
}

/** Of two middle values, the better one. */
function median(values: readonly number[], bestFirst: (a: number, b: number) => number): number {
  return values.toSorted(bestFirst)[Math.floor((values.length - 1) / 2)] ?? 0
}
