import { ShoalError } from '../../base/index.ts'
import { newFileId } from '../block-id.ts'
import type { FileServicePorts } from '../file-ports.ts'
import {
  namespaceExpunge,
  namespaceHold,
  namespaceOpenWrites,
  namespaceQuota,
  namespaceSetAttributes,
  namespaceSetQuota,
  namespaceSetReplication,
  namespaceSnapshot,
  namespaceSnapshots,
  namespaceTouch,
  namespaceTrash,
  namespaceUndelete,
} from '../messages/admin-messages.ts'
import { PAGE_MAX } from '../messages/message-fields.ts'
import type { OpenWriteStatus } from '../namespace-types.ts'
import { applyChange, definedFields, handleChanges, handleRead } from './handlers.ts'

/** Serves administrative requests: trash, quotas, snapshots, holds, replication, attributes and open writes. */
export function serveAdmin(ports: FileServicePorts): void {
  const { transport } = ports
  handleRead(ports, namespaceTrash, (namespace, { head }) => {
    const { startAfterMs, limit = PAGE_MAX } = head
    const options = { limit: limit + 1, ...(startAfterMs !== undefined && { startAfterMs }) }
    const entries = namespace.trash(options)
    return { entries: entries.slice(0, limit), more: entries.length > limit }
  })
  transport.handle(namespaceUndelete, ({ head, signal }) =>
    applyChange(ports, { type: 'undelete', ...definedFields(head) }, signal),
  )
  transport.handle(namespaceExpunge, ({ head, signal }) =>
    applyChange(ports, { type: 'expunge', ...definedFields(head) }, signal),
  )

  handleRead(ports, namespaceQuota, (namespace, { head }) => namespace.quota(head.path))
  transport.handle(namespaceSetQuota, ({ head, signal }) =>
    applyChange(ports, { type: 'set-quota', ...definedFields(head) }, signal),
  )

  handleRead(ports, namespaceSnapshots, (namespace, { head }) => ({
    snapshots: namespace.snapshots(head.path),
  }))
  transport.handle(namespaceSnapshot, async ({ head, signal }) => {
    const { action, to, ...rest } = definedFields(head)
    if (action === 'create') return applyChange(ports, { type: 'create-snapshot', ...rest }, signal)
    if (action === 'delete') return applyChange(ports, { type: 'delete-snapshot', ...rest }, signal)
    if (to !== undefined) return applyChange(ports, { type: 'rename-snapshot', ...rest, to }, signal)
    throw new ShoalError('BAD_MESSAGE', { type: namespaceSnapshot.name, reason: 'the new name is missing' })
  })

  transport.handle(namespaceHold, ({ head, signal }) =>
    applyChange(ports, { type: 'hold-files', ...head }, signal),
  )

  handleChanges(ports, namespaceSetReplication, head => ({ type: 'set-replication', ...definedFields(head) }))
  handleChanges(ports, namespaceSetAttributes, head => ({ type: 'set-attributes', ...definedFields(head) }))
  handleChanges(ports, namespaceTouch, head => ({
    type: 'touch',
    fileId: newFileId(ports.random),
    ...definedFields(head),
  }))

  handleRead(ports, namespaceOpenWrites, (namespace, { head }) => {
    const { path, token, startAt = 0 } = head
    const writes = namespace.openWritesAt(path, token)
    // Without a token, page over the writes and omit their blocks. With one, page over that write's blocks.
    if (token === undefined) {
      const shown = writes.slice(startAt, startAt + PAGE_MAX)
      return {
        writes: shown.map(write => openWriteEntry({ ...write, blocks: [] }, write.blocks.length)),
        more: startAt + shown.length < writes.length,
      }
    }
    const more = writes.some(write => write.blocks.length > startAt + PAGE_MAX)
    const page = writes.slice(0, 1).map(write => {
      const blocks = write.blocks.slice(startAt, startAt + PAGE_MAX)
      return openWriteEntry({ ...write, blocks }, write.blocks.length)
    })
    return { writes: page, more }
  })
}

function openWriteEntry(write: OpenWriteStatus, blockCount: number) {
  const { path, fileId, token, append, expiresAtMs, blocks } = write
  return {
    path,
    fileId,
    ...(token !== undefined && { token }),
    append,
    expiresAtMs,
    blocks: blocks.map(({ index, sizeBytes, sha256 }) => ({ index, sizeBytes, sha256 })),
    blockCount,
  }
}
