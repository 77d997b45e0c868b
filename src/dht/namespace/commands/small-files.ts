import { ShoalError } from '../../../base/index.ts'
import { FILE_ID_PATTERN, unleasedBlockId, unleasedIndexOf } from '../../block-id.ts'
import { joinNames } from '../../paths.ts'
import type { BlockReport } from '../../namespace-types.ts'
import type { CommandOf } from '../namespace-commands.ts'
import { newWrite } from '../tree/namespace-state.ts'
import {
  badCommand,
  creatablePath,
  checkReplication,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { checkBlockReport, checkTarget } from './writes.ts'

/** Files written with a single log entry. A fence, instead of a lease, protects their blocks. */

export const putFile: Apply<'put-file'> = (context, command) => {
  const { state, timeMs, index } = context
  const { fileId, overwrite, parents, format, replication, partitionBytes, block } = command
  if (!FILE_ID_PATTERN.test(fileId) || state.files.has(fileId) || state.writes.has(fileId))
    throw badCommand(command, `file id ${fileId} is malformed or in use`)
  checkReplication(command, replication)
  const path = joinNames(creatablePath(command.path))
  if (block !== undefined) checkUnfenced(context, command, block)
  const bytes = (block?.sizeBytes ?? 0) * replication
  const { names, replaced } = checkTarget(context, { path, overwrite, parents }, { bytes })

  const shape = state.shapeOf({ format, replication, partitionBytes })
  const write = newWrite({ fileId, path, shape, expiresAtMs: timeMs, lease: index })
  if (replaced !== undefined) state.remove(replaced, timeMs)
  if (block !== undefined) state.addBlock(write, block)
  state.commitWrite(write, state.tree.makeDirectories(names.slice(0, -1), timeMs), names.at(-1)!, timeMs)
  return { ok: true }
}

export const putFiles: Apply<'put-files'> = (context, { files }) => {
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

export const fencePuts: Apply<'fence-puts'> = ({ state, index }, command) => {
  // A writer that has applied this entry is never fenced by it.
  state.putFence = Math.max(state.putFence, Math.min(command.index, index - 1))
  return { ok: true }
}

function checkUnfenced(context: CommandContext, command: CommandOf<'put-file'>, block: BlockReport): void {
  const { path, fileId } = command
  const since = unleasedIndexOf(block.blockId)
  if (since === undefined || block.blockId !== unleasedBlockId(fileId, since) || block.index !== 0)
    throw badCommand(command, `${block.blockId} is not the unleased block of ${fileId}`)
  checkBlockReport(context, command, block)
  if (since <= context.state.putFence || since >= context.index)
    throw new ShoalError('LEASE_LOST', { path }, `the write of ${path} took too long; write it again`)
}
