import { ShoalError } from '../../../base/index.ts'
import type { BeginAppend, CommitFile, NamespaceAnswers } from '../namespace-commands.ts'
import { badCommand, makeable, type CommandContext } from './command-context.ts'
import { leased, leaseMsOf, needLease, needToken } from './leases.ts'
import type { FileNode } from '../tree/nodes.ts'
import { needQuota } from '../tree/quotas.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'
import { isADirectory, notFound } from '../tree/namespace-tree.ts'
import { ownText } from '../tree/packed-text.ts'
import { joinNames, TRASH_NAME } from '../../paths.ts'

/** Files that are added to: the new blocks stay apart until the commit shows them with the old ones. */

export function beginAppend(context: CommandContext, command: BeginAppend): NamespaceAnswers['begin-append'] {
  const { state, timeMs } = context
  needToken(command, command.token)
  const names = makeable(command.path)
  const node = state.tree.find(names)
  if (node === undefined) throw notFound(joinNames(names))
  if (node.kind === 'directory') throw isADirectory(joinNames(names))
  const { fileId, shape, sizeBytes } = node
  const open = state.writes.get(fileId)
  const mine = open?.token !== undefined && open.token === command.token
  if (open !== undefined && open.expiresAtMs > timeMs && !mine) {
    const { expiresAtMs } = open
    throw new ShoalError(
      'WRITE_CONFLICT',
      { path: joinNames(names), expiresAtMs },
      `${joinNames(names)} is being appended to by another; wait until that is done, or until its lease ends`,
    )
  }
  // Nobody came back for it.
  if (open !== undefined && !mine) state.dropWrite(open)
  if (open === undefined) needLease(context)
  const expiresAtMs = timeMs + leaseMsOf(context, command)
  const blocks: OpenWrite['blocks'] = mine ? open.blocks : new Map()
  state.writes.set(fileId, {
    fileId,
    path: ownText(joinNames(names)),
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

export function commitAppend(context: CommandContext, command: CommitFile): NamespaceAnswers['commit-file'] {
  const { state, timeMs } = context
  const { fileId, blockCount, from } = command
  const write = leased(context, fileId, command.lease)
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
  needAppendQuota(context, write, write.sizeBytes, index => index >= from)
  const { sizeBytes, blocks } = state.append(write, node, from, timeMs)
  return { ok: true, sizeBytes, partitions: blocks.length }
}

/** The file that an append adds to, wherever it is now. */
function appendedTo({ state }: CommandContext, write: OpenWrite): FileNode {
  const node = state.files.visible(write.fileId)
  if (node === undefined || state.tree.topOf(node) === TRASH_NAME) throw notFound(write.path)
  return node
}

export function firstOfAppend(context: CommandContext, write: OpenWrite): number {
  return Math.max(appendedTo(context, write).blocks.length - 1, 0)
}

/** @param writes whether the block with this index is among the bytes: then the last partition is written anew. */
export function needAppendQuota(
  context: CommandContext,
  write: OpenWrite,
  bytes: number,
  writes: (index: number) => boolean,
): void {
  const node = appendedTo(context, write)
  const last = node.blocks.at(-1)
  const replaced = last !== undefined && writes(last.index) ? last.sizeBytes : 0
  const added = (bytes - replaced) * node.shape.replication
  if (node.parent !== undefined) needQuota(context.state.tree, node.parent, { bytes: added })
}
