import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { ShoalError, withDeadline, type PeerId, type Revision } from '../../base/index.ts'
import { livePermanentPeers, replicaTargets, type FileServicePorts } from '../file-ports.ts'
import { replicationStatus, type ReplicationHealth } from '../messages/block-messages.ts'
import { fileLocate, fileLocateSmall, type LocatedBlock } from '../messages/file-messages.ts'
import { PAGE_MAX } from '../messages/message-fields.ts'
import {
  namespaceLs,
  namespaceMkdir,
  namespaceMoveUnchanged,
  namespaceMv,
  namespaceRename,
  namespaceRm,
  namespaceStat,
  namespaceUsage,
  namespaceWatch,
} from '../messages/namespace-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import { serveAdmin } from './admin-service.ts'
import { definedFields, handleChanges, handleRead, handleReads } from './handlers.ts'

/** After `holdMs` a client asks again, which fails at a peer that is cut off. Beyond the bound, clients get BUSY and poll. */
const WATCHES = { holdMs: 10_000, waitingMax: 256, changedMax: 64 } as const

/** Serves the metadata operations on files and directories. */
export function serveNamespace(ports: FileServicePorts): void {
  const { transport } = ports
  serveAdmin(ports)
  handleChanges(ports, namespaceMkdir, head => ({ type: 'mkdir', ...definedFields(head) }))
  handleChanges(ports, namespaceMv, head => ({ type: 'mv', ...definedFields(head) }))
  handleChanges(ports, namespaceRename, head => ({ type: 'rename', ...definedFields(head) }))
  handleChanges(ports, namespaceMoveUnchanged, head => ({ type: 'move-unchanged', ...definedFields(head) }))
  handleChanges(ports, namespaceRm, ({ skipTrash, ...head }) => ({
    type: 'rm',
    ...definedFields(head),
    trash: skipTrash !== true,
  }))
  handleReads(
    ports,
    namespaceLs,
    (namespace, { path, startAfter, limit = PAGE_MAX, withUsage }) => {
      const options = { limit: limit + 1, ...(startAfter !== undefined && { startAfter }) }
      const entries = namespace.list(path, options)
      const more = entries.splice(limit).length > 0
      return {
        entries,
        more,
        ...(withUsage && { usages: entries.map(entry => namespace.usage(entry.path)) }),
      }
    },
    ({ entries }) => entries.length,
  )
  handleReads(ports, namespaceStat, (namespace, { path }) => namespace.stat(path))
  handleReads(ports, namespaceUsage, (namespace, { path }) => namespace.usage(path))
  const changes = new EventEmitter().setMaxListeners(0)
  ports.onStateChange(() => changes.emit('change'))
  handleRead(ports, namespaceWatch, async (_, { head: { path, since }, signal }) => {
    const current = (): Revision => ports.namespace().revisionOf(path, since, randomUUID)
    if (current().id === since && changes.listenerCount('change') >= WATCHES.waitingMax)
      throw new ShoalError('BUSY', { what: 'watches', limit: WATCHES.waitingMax })
    using held = withDeadline('a watch', WATCHES.holdMs, signal)
    while (current().id === since && !held.aborted)
      await once(changes, 'change', { signal: held }).catch(() => {})
    const { id, changed } = current()
    return changed === undefined || changed.length > WATCHES.changedMax ? { id } : { id, changed }
  })
  transport.handle(replicationStatus, ({ head }) => replicationHealth(ports, head.worstMax))
  handleRead(ports, fileLocate, (namespace, { head }) => {
    const { path, startAt = 0, limit = PAGE_MAX } = head
    const { fileId, sizeBytes, format } = namespace.stat(path)
    const blocks = namespace.blocksOf(path)
    const page = blocks.slice(startAt, startAt + limit)
    return {
      // `blocksOf` has thrown unless this is a file.
      fileId: fileId!,
      sizeBytes,
      format,
      partitions: blocks.length,
      places: page.map(block => locate(ports, block, blocks[block.index + 1])),
      more: startAt + page.length < blocks.length,
    }
  })
  handleRead(ports, fileLocateSmall, (namespace, { head }) => ({
    files: head.paths.map(path => {
      if (!namespace.exists(path)) return null
      const { fileId, sizeBytes, format, partitions = 0 } = namespace.stat(path)
      if (fileId === undefined || partitions > 1) return null
      const places = namespace.blocksOf(path).map(block => locate(ports, block))
      return { fileId, sizeBytes, format, partitions: places }
    }),
  }))
}

function locate(ports: FileServicePorts, block: BlockStatus, next?: BlockStatus): LocatedBlock {
  const isAlive = (peer: PeerId): boolean => ports.isAlive(peer)
  const livePeers = livePermanentPeers(ports).length
  const alive = block.holders.filter(isAlive)
  const place: LocatedBlock = {
    index: block.index,
    blockId: block.blockId,
    offset: block.offset,
    bytes: block.sizeBytes,
    sha256: block.sha256,
    slot: block.slot,
    owners: replicaTargets(ports, block.slot, block.replication),
    holders: [...alive, ...block.holders.filter(peer => !isAlive(peer))],
    live: alive.length,
    wanted: block.replication,
    healthy: alive.length >= Math.min(block.replication, livePeers),
  }
  if (block.midLine === true || next?.seam !== undefined) place.midLine = true
  if (block.seam !== undefined) place.seam = block.seam
  if (block.tail === true) place.tail = true
  return place
}

/** Computes replication health from the local replicated state and peer liveness. */
function replicationHealth(
  ports: Pick<FileServicePorts, 'namespace' | 'slots' | 'peers' | 'isAlive' | 'isTemporary'>,
  worstMax = 100,
): ReplicationHealth {
  const live = new Set(livePermanentPeers(ports))
  const namespace = ports.namespace()
  const { underReplicated, missing, short } = namespace.replicaCounts(live)
  return {
    underReplicated,
    missing,
    short,
    movingSlots: ports.slots().moving().length,
    worst: namespace.underReplicated(live, worstMax),
  }
}
