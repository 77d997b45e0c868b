export { isSameLineage, nextGeneration } from './hello.ts'
export { loadIdentity } from './security/identity.ts'
export { PeerTransport } from './libp2p/peer-transport.ts'
export type { RequestWatcher } from './rpc/request-watch.ts'
