import { ShoalError } from '../../../base/index.ts'
import type { BeginAppend, CommitFile, NamespaceAnswers } from '../namespace-commands.ts'
import { badCommand, creatablePath, type CommandContext } from './command-context.ts'
import { leasedWrite, leaseMsOf, checkLeaseLimit, checkToken } from './leases.ts'
import type { FileNode } from '../tree/nodes.ts'
import { checkQuota } from '../tree/quotas.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'
import { isADirectory, notFound } from '../../../base/path-errors.ts'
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

export function beginAppend(context: CommandContext, command: BeginAppend): NamespaceAnswers['begin-append'] {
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
  const partitions = node.blocks.length
  const answer = {
    ok: true,
    expiresAtMs,
    fileId,
    lease: context.index,
    blocks: blocks.size,
    partitions,
  } as const
  return {
    ...answer,
    sizeBytes,
    format,
    replication,
    ...(partitionBytes !== undefined && { partitionBytes }),
  }
}

/** Commits an append that rewrites at most the last block. Clients of 0.2.0 and stored logs need this. */
export function commitAppend(context: CommandContext, command: CommitFile): NamespaceAnswers['commit-file'] {
  const { state, timeMs } = context
  const { fileId, blockCount, from } = command
  const write = leasedWrite(context, fileId, command.lease)
  const node = appendedTo(context, write)
  const partitions = node.blocks.length
  if (from === undefined || from > partitions || from < Math.max(partitions - 1, 0)) {
    throw badCommand(command, `an append to ${partitions} partitions goes on from the last one or behind it`)
  }
  const inRange = write.blocks.keys().every(index => index >= from && index < blockCount)
  if (!inRange || write.blocks.size !== blockCount - from) {
    throw badCommand(command, `${fileId} has ${write.blocks.size} of ${blockCount - from} blocks`)
  }
  const lastBytes = node.blocks.at(-1)?.sizeBytes ?? 0
  if (from < partitions && (write.blocks.get(from)?.sizeBytes ?? 0) < lastBytes) {
    throw badCommand(command, 'an append does not shorten the last partition')
  }
  checkAppendQuota(context, write, [])
  const { sizeBytes, blocks } = state.append(write, node, from, timeMs)
  return { ok: true, sizeBytes, partitions: blocks.length }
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
