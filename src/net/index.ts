/**
 * The network layer: authenticated connections, multiplexed RPC with flow control, gossip, relays and LAN discovery.
 * Read `libp2p/peer-transport.ts`, `rpc/frame-channel.ts` and `libp2p/admission.ts` first.
 */
export { isSameLineage, nextGeneration } from './hello.ts'
export { loadIdentity } from './security/identity.ts'
export { LanDiscovery } from './lan/lan-discovery.ts'
export { PeerTransport } from './libp2p/peer-transport.ts'
export type { RequestWatcher } from './rpc/request-watch.ts'
