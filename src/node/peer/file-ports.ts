import { systemClock, systemRandom, type Logger, type Transport } from '../../base/index.ts'
import type { BlockStore, FileServicePorts } from '../../dht/index.ts'
import { LEADER_CALL } from '../config.ts'
import type { MembersView } from '../status/members-view.ts'
import type { MeshLog } from '../log/mesh-log.ts'

/** Connects `FileService` with the log, the members and the transport of its peer. */
export function filePorts(parts: {
  transport: Transport
  store: BlockStore
  meshLog: MeshLog
  members: MembersView
  log: Logger
}): FileServicePorts {
  const { transport, store, meshLog, members, log } = parts
  const { state } = meshLog
  return {
    transport,
    store,
    propose: (command, { isStoring = false, ...options } = {}) =>
      meshLog.proposeDht(command, { ...options, ...(isStoring && { waitMs: LEADER_CALL.storingWaitMs }) }),
    readBarrier: options => meshLog.readBarrier(options),
    namespace: () => state.namespace,
    slots: () => state.slots,
    peers: () => members.placed().filter(member => member.state !== 'left'),
    isAlive: peer => members.isAlive(peer),
    nameOf: peer => state.members.member(peer)?.name ?? peer.slice(-6),
    appliedIndex: () => meshLog.log.status().appliedIndex,
    asOf: () => meshLog.log.asOf(),
    clock: systemClock,
    random: systemRandom,
    log: log.child({ part: 'files' }),
  }
}
