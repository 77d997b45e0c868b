import { asFileId, ShoalError } from '../../../base/index.ts'
import { FILE_ID_PATTERN, parseBlockId, unleasedBlockId, unleasedIndexOf } from '../../block-id.ts'
import { joinNames } from '../../paths.ts'
import type { BlockReport } from '../../namespace-types.ts'
import type { FencePuts, NamespaceAnswers, PutFile, PutFiles } from '../namespace-commands.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'
import { copyString } from '../tree/compact-strings.ts'
import { badCommand, creatablePath, checkReplication, type CommandContext } from './command-context.ts'
import { blockReportError, checkTarget } from './writes.ts'

/** Files written with a single log entry. A fence, instead of a lease, protects their blocks. */

export function putFile(context: CommandContext, command: PutFile): NamespaceAnswers['put-file'] {
  const { state, timeMs, index } = context
  const { fileId, overwrite, parents, format, replication, partitionBytes, block } = command
  if (!FILE_ID_PATTERN.test(fileId) || state.files.has(fileId) || state.writes.has(fileId))
    throw badCommand(command, `file id ${fileId} is malformed or in use`)
  checkReplication(command, replication)
  const path = joinNames(creatablePath(command.path))
  if (block !== undefined) checkUnfenced(context, command, block)
  const bytes = (block?.sizeBytes ?? 0) * replication
  const { names, replaced } = checkTarget(context, { path, overwrite, parents }, { bytes })

  const write: OpenWrite = {
    fileId: asFileId(copyString(fileId)),
    path,
    token: undefined,
    append: false,
    expiresAtMs: timeMs,
    lease: index,
    overwrite,
    parents,
    shape: state.shapeOf({ format, replication, partitionBytes }),
    sizeBytes: 0,
    blocks: new Map(),
  }
  if (replaced !== undefined) state.remove(replaced, timeMs)
  if (block !== undefined) state.addBlock(write, parseBlockId(block.blockId)!.writeId, block)
  state.commitWrite(write, state.tree.makeDirectories(names.slice(0, -1), timeMs), names.at(-1)!, timeMs)
  return { ok: true }
}

export function putFiles(context: CommandContext, { files }: PutFiles): NamespaceAnswers['put-files'] {
  const refused: number[] = []
  for (const [at, file] of files.entries()) {
    try {
      putFile(context, { type: 'put-file', ...file })
    } catch (error) {
      if (!(error instanceof ShoalError)) throw error
      refused.push(at)
    }
  }
  return { ok: true, refused }
}

export function fencePuts(
  { state, index }: CommandContext,
  command: FencePuts,
): NamespaceAnswers['fence-puts'] {
  // A writer that has applied this entry is never fenced by it.
  state.putFence = Math.max(state.putFence, Math.min(command.index, index - 1))
  return { ok: true }
}

function checkUnfenced(context: CommandContext, command: PutFile, block: BlockReport): void {
  const { path, fileId } = command
  const since = unleasedIndexOf(block.blockId)
  if (since === undefined || block.blockId !== unleasedBlockId(fileId, since) || block.index !== 0)
    throw badCommand(command, `${block.blockId} is not the unleased block of ${fileId}`)
  const reason = blockReportError(block, context.limits.blocksPerFileMax)
  if (reason !== undefined) throw badCommand(command, `${block.blockId}: ${reason}`)
  if (since <= context.state.putFence || since >= context.index)
    throw new ShoalError('LEASE_LOST', { path }, `the write of ${path} took too long; write it again`)
}
