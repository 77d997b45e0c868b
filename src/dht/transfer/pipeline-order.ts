import { maxOf } from '../../base/arrays.ts'
import type { PeerId } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'

/** A link is slow when the best one is this many times as fast. Observed rates vary too much for a finer order. */
const SLOW_FACTOR = 3

/**
 * The order in which other owners pass a block on. The last one sends nothing, so slow, relayed and unreachable peers come
 * last. Peers of one zone and one host are neighbours, the writer's own first, so that the bytes enter each only once.
 */
export function pipelineOrder(
  ports: Pick<FileServicePorts, 'transport' | 'peers'>,
  owners: readonly PeerId[],
): PeerId[] {
  const { transport } = ports
  const places = new Map(ports.peers().map(peer => [peer.peerId, peer]))
  const grouped = (peers: PeerId[], by: 'zone' | 'host'): PeerId[][] => [
    ...Map.groupBy(peers, peer => places.get(peer)?.[by]).values(),
  ]
  const near = grouped([transport.self, ...owners], 'zone')
    .flatMap(zone => grouped(zone, 'host').flat())
    .slice(1)
  const links = new Map(owners.map(peer => [peer, transport.linkTo(peer)]))
  const best = maxOf(links.values().map(link => link?.bytesPerSecond ?? 0))
  const rank = (peer: PeerId): number => {
    const link = links.get(peer)
    if (link === undefined) return transport.isUnreachable?.(peer) === false ? 0 : 2
    return link.relay !== undefined || (link.bytesPerSecond ?? best) * SLOW_FACTOR < best ? 1 : 0
  }
  return near.sort((a, b) => rank(a) - rank(b))
}
