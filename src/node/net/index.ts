export { isSameLineage, nextGeneration } from './hello.ts'
export { loadIdentity } from './identity.ts'
export { PeerTransport } from './peer-transport.ts'
export type { RequestWatcher } from './request-watch.ts'
