import {
  hasCode,
  ShoalError,
  systemClock,
  systemRandom,
  withDeadline,
  type Logger,
  type Transport,
} from '../../base/index.ts'
import type { BlockStore, FileServicePorts } from '../../dht/index.ts'
import { LEADER_CALL } from '../config.ts'
import type { MembersView } from '../status/members-view.ts'
import type { MeshLog } from '../log/mesh-log.ts'

/** How long a read waits at a peer whose disk is full. It succeeds if the blocked write is not one that it needs. */
const FULL_DISK_READ_MS = 500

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
  /** Such a peer cannot store log entries, and so applies none. A leader reports its full disk itself. */
  const isBlocked = (): boolean => {
    const { space, role } = meshLog.log.status()
    return space === 'full' && role !== 'leader'
  }
  const diskFull = (): ShoalError =>
    new ShoalError(
      'DISK_FULL',
      { peer: transport.self, freeBytes: 0 },
      `the disk of ${nameOf(transport.self)} is full, so it cannot follow the log: free some space on it, or use another peer`,
    )
  const nameOf: FileServicePorts['nameOf'] = peer => state.members.member(peer)?.name ?? peer.slice(-6)
  return {
    transport,
    store,
    async propose(command, { isStoring = false, ...options } = {}) {
      // A writer's lease is released even if this peer cannot apply the entry.
      if (command.type !== 'abandon-file' && isBlocked()) throw diskFull()
      return await meshLog.proposeDht(command, {
        ...options,
        ...(isStoring && { waitMs: LEADER_CALL.storingWaitMs }),
      })
    },
    async readBarrier({ signal } = {}) {
      using deadline = isBlocked() ? withDeadline('a read barrier', FULL_DISK_READ_MS, signal) : undefined
      try {
        await meshLog.readBarrier({ signal: deadline ?? signal })
      } catch (error) {
        const isLate = hasCode(error, 'NO_QUORUM') || hasCode(error, 'TIMEOUT')
        throw isLate && (deadline !== undefined || isBlocked()) ? diskFull() : error
      }
    },
    namespace: () => state.namespace,
    onStateChange(listener) {
      meshLog.onApplied(listener)
      meshLog.onRestored(listener)
    },
    slots: () => state.slots,
    peers: () => members.placed().filter(member => member.state !== 'left'),
    isAlive: peer => members.isAlive(peer),
    isTemporary: peer => members.isTemporary(peer),
    nameOf,
    appliedIndex: () => meshLog.log.status().appliedIndex,
    asOf: () => meshLog.log.asOf(),
    clock: systemClock,
    random: systemRandom,
    log: log.child({ part: 'files' }),
  }
}
