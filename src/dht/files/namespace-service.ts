import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { ShoalError, withDeadline, type PeerId, type Transport, type Revision } from '../../base/index.ts'
import { accepted, replicaTargets, type FileServicePorts } from '../file-ports.ts'
import { replicationStatus, type ReplicationHealth } from '../messages/block-messages.ts'
import { fileLocate, fileLocateSmall, type LocatedBlock } from '../messages/file-messages.ts'
import { PAGE_MAX } from '../messages/message-fields.ts'
import {
  namespaceLs,
  namespaceMkdir,
  namespaceMv,
  namespaceRename,
  namespaceRm,
  namespaceStat,
  namespaceUsage,
  namespaceWatch,
} from '../messages/namespace-messages.ts'
import type { SessionSeq } from '../namespace/namespace-commands.ts'
import type { BlockStatus } from '../namespace-types.ts'
import { AdminService } from './admin-service.ts'
import { handleRead } from './reads.ts'

/** After `holdMs` a client asks again, which fails at a peer that is cut off. Beyond the bound, clients get BUSY and poll. */
const WATCHES = { holdMs: 10_000, waitingMax: 256, changedMax: 64 } as const

/** Serves the metadata operations on files and directories. */
export class NamespaceService {
  readonly #ports: FileServicePorts

  constructor(ports: FileServicePorts) {
    this.#ports = ports
  }

  register(transport: Transport): void {
    new AdminService(this.#ports).register(transport)
    transport.handle(namespaceMkdir, async ({ head: { path, parents, session }, signal }) => {
      const command = {
        type: 'mkdir' as const,
        path,
        ...(parents === true && { parents }),
        ...seqOf(session),
      }
      const { created } = accepted(await this.#ports.propose(command, { signal }))
      return { created, index: this.#ports.appliedIndex() }
    })
    transport.handle(namespaceMv, async ({ head: { from, to, session }, signal }) => {
      const { path } = accepted(
        await this.#ports.propose({ type: 'mv', from, to, ...seqOf(session) }, { signal }),
      )
      return { path, index: this.#ports.appliedIndex() }
    })
    transport.handle(namespaceRename, async ({ head: { session, ...names }, signal }) => {
      const command = { type: 'rename' as const, ...names, ...seqOf(session) }
      const { path } = accepted(await this.#ports.propose(command, { signal }))
      return { path, index: this.#ports.appliedIndex() }
    })
    transport.handle(namespaceRm, async ({ head: { path, recursive, skipTrash, session }, signal }) => {
      const command = {
        type: 'rm' as const,
        path,
        ...(recursive === true && { recursive }),
        ...(skipTrash !== true && { trash: true }),
        ...seqOf(session),
      }
      const { ok: _, ...removed } = accepted(await this.#ports.propose(command, { signal }))
      return { ...removed, index: this.#ports.appliedIndex() }
    })
    handleRead(transport, this.#ports, namespaceLs, (namespace, { head }) => {
      const { path, startAfter, limit = PAGE_MAX } = head
      const options = { limit: limit + 1, ...(startAfter !== undefined && { startAfter }) }
      const entries = namespace.list(path, options)
      return { entries: entries.slice(0, limit), more: entries.length > limit }
    })
    handleRead(transport, this.#ports, namespaceStat, (namespace, { head }) => namespace.stat(head.path))
    handleRead(transport, this.#ports, namespaceUsage, (namespace, { head }) => namespace.usage(head.path))
    const changes = new EventEmitter().setMaxListeners(0)
    this.#ports.onStateChange(() => changes.emit('change'))
    handleRead(transport, this.#ports, namespaceWatch, async (_, { head: { path, since }, signal }) => {
      const current = (): Revision => this.#ports.namespace().revisionOf(path, since, randomUUID)
      if (current().id === since && changes.listenerCount('change') >= WATCHES.waitingMax)
        throw new ShoalError('BUSY', { what: 'watches', limit: WATCHES.waitingMax })
      using held = withDeadline('a watch', WATCHES.holdMs, signal)
      while (current().id === since && !held.aborted)
        await once(changes, 'change', { signal: held }).catch(() => {})
      const { id, changed } = current()
      return changed === undefined || changed.length > WATCHES.changedMax ? { id } : { id, changed }
    })
    transport.handle(replicationStatus, ({ head }) => replicationHealth(this.#ports, head.worstMax))
    handleRead(transport, this.#ports, fileLocate, (namespace, { head }) => {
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
        places: page.map(block => this.#place(block, blocks[block.index + 1])),
        more: startAt + page.length < blocks.length,
      }
    })
    handleRead(transport, this.#ports, fileLocateSmall, (namespace, { head }) => ({
      files: head.paths.map(path => {
        if (!namespace.exists(path)) return null
        const { fileId, sizeBytes, format, partitions = 0 } = namespace.stat(path)
        if (fileId === undefined || partitions > 1) return null
        const places = namespace.blocksOf(path).map(block => this.#place(block))
        return { fileId, sizeBytes, format, partitions: places }
      }),
    }))
  }

  #place(block: BlockStatus, next?: BlockStatus): LocatedBlock {
    const isAlive = (peer: PeerId): boolean => this.#ports.isAlive(peer)
    const livePeers = this.#ports.peers().filter(peer => isAlive(peer.peerId)).length
    const alive = block.holders.filter(isAlive)
    const place: LocatedBlock = {
      index: block.index,
      blockId: block.blockId,
      offset: block.offset,
      bytes: block.sizeBytes,
      sha256: block.sha256,
      slot: block.slot,
      owners: replicaTargets(this.#ports, block.slot, block.replication),
      holders: [...alive, ...block.holders.filter(peer => !isAlive(peer))],
      live: alive.length,
      wanted: block.replication,
      healthy: alive.length >= Math.min(block.replication, livePeers),
    }
    // Clients of 0.2.0 do not understand seams; `midLine` stops them from reading half a record.
    if (block.midLine === true || next?.seam !== undefined) place.midLine = true
    if (block.seam !== undefined) place.seam = block.seam
    if (block.tail === true) place.tail = true
    return place
  }
}

function seqOf(session: SessionSeq | undefined): { session?: SessionSeq } {
  return session === undefined ? {} : { session }
}

/** Computes replication health from the local replicated state and peer liveness. */
function replicationHealth(
  ports: Pick<FileServicePorts, 'namespace' | 'slots' | 'peers' | 'isAlive'>,
  worstMax = 100,
): ReplicationHealth {
  const livePeers = ports.peers().filter(peer => ports.isAlive(peer.peerId))
  const live: ReadonlySet<PeerId> = new Set(livePeers.map(peer => peer.peerId))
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
