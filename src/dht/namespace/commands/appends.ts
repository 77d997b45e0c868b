import { ShoalError } from '../../../base/index.ts'
import { creatablePath, type Apply, type CommandContext } from './command-context.ts'
import { leaseMsOf, checkLeaseLimit, checkToken } from './leases.ts'
import type { FileNode } from '../tree/nodes.ts'
import { checkQuota } from '../tree/quotas.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'
import { isADirectory, notFound } from '../../../base/paths/path-errors.ts'
import { copyString } from '../tree/compact-strings.ts'
import type { BlockReport } from '../../namespace-types.ts'
import { joinNames, TRASH_NAME } from '../../paths.ts'

/** Appends. The new blocks belong to the open write until the commit adds them to the file. */

/** The file at a path, if its content may change. */
export function appendable({ state }: CommandContext, path: string): FileNode {
  const names = creatablePath(path)
  const node = state.tree.find(names)
  if (node === undefined) throw notFound(joinNames(names))
  if (node.kind === 'directory') throw isADirectory(joinNames(names))
  return node
}

/** Throws WRITE_CONFLICT while the lease of an append to the file lasts. */
export function checkNoAppend({ state, timeMs }: CommandContext, node: FileNode): void {
  const expiresAtMs = state.writes.get(node.fileId)?.expiresAtMs
  if (expiresAtMs === undefined || expiresAtMs <= timeMs) return
  const path = state.tree.pathOf(node)
  throw new ShoalError(
    'WRITE_CONFLICT',
    { path, expiresAtMs },
    `${path} is being appended to by another; wait until that is done, or until its lease ends`,
  )
}

export const beginAppend: Apply<'begin-append'> = (context, command) => {
  const { state, timeMs } = context
  checkToken(command, command.token)
  const node = appendable(context, command.path)
  const { fileId, shape, sizeBytes } = node
  const open = state.writes.get(fileId)
  const mine = open?.token !== undefined && open.token === command.token
  if (!mine) checkNoAppend(context, node)
  // The previous append's lease has expired.
  if (open !== undefined && !mine) state.dropWrite(open)
  if (open === undefined) checkLeaseLimit(context)
  const expiresAtMs = timeMs + leaseMsOf(context, command)
  const blocks: OpenWrite['blocks'] = mine ? open.blocks : new Map()
  state.writes.set(fileId, {
    fileId,
    path: copyString(state.tree.pathOf(node)),
    token: command.token,
    append: true,
    expiresAtMs,
    lease: context.index,
    overwrite: false,
    parents: false,
    shape,
    sizeBytes: mine ? open.sizeBytes : 0,
    blocks,
  })
  const { format, replication, partitionBytes } = shape
  return {
    ok: true,
    expiresAtMs,
    fileId,
    lease: context.index,
    blocks: blocks.size,
    partitions: node.blocks.length,
    sizeBytes,
    format,
    replication,
    ...(partitionBytes !== undefined && { partitionBytes }),
  }
}

/** The file that an append adds to, wherever it is now. */
export function appendedTo({ state }: CommandContext, write: OpenWrite): FileNode {
  const node = state.files.visible(write.fileId)
  if (node === undefined || state.tree.topOf(node) === TRASH_NAME) throw notFound(write.path)
  return node
}

export function firstOfAppend(context: CommandContext, write: OpenWrite): number {
  return Math.max(appendedTo(context, write).blocks.length - 1, 0)
}

/** Checks the quota for the write's blocks and `coming`, minus the file's blocks that they replace. */
export function checkAppendQuota(
  context: CommandContext,
  write: OpenWrite,
  coming: readonly BlockReport[],
): void {
  const node = appendedTo(context, write)
  let bytes = 0
  for (const [index, sizeBytes] of sizesOf(write, coming))
    bytes += sizeBytes - (node.blocks[index]?.sizeBytes ?? 0)
  if (node.parent !== undefined)
    checkQuota(context.state.tree, node.parent, { bytes: bytes * node.shape.replication })
}

/** The sizes of a write's blocks by index, once `coming` is recorded. */
export function sizesOf(write: OpenWrite, coming: readonly BlockReport[]): Map<number, number> {
  return new Map([...write.blocks.values(), ...coming].map(({ index, sizeBytes }) => [index, sizeBytes]))
}
