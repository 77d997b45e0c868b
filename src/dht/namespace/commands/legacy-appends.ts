import type { CommandOf, NamespaceAnswers } from '../namespace-commands.ts'
import { appendedTo, checkAppendQuota } from './appends.ts'
import { badCommand, type CommandContext } from './command-context.ts'
import { leasedWrite } from './leases.ts'

/**
 * Legacy: `commit-file` for an append, which rewrites at most the last block. Only stored logs need it.
 * New appends end with `commit-append`.
 */
export function commitLegacyAppend(
  context: CommandContext,
  command: CommandOf<'commit-file'>,
): NamespaceAnswers['commit-file'] {
  const { state, timeMs } = context
  const { fileId, blockCount, from } = command
  const write = leasedWrite(context, fileId, command.lease)
  const node = appendedTo(context, write)
  const oldCount = node.blocks.length
  if (from === undefined || from > oldCount || from < Math.max(oldCount - 1, 0)) {
    throw badCommand(command, `an append to ${oldCount} partitions goes on from the last one or behind it`)
  }
  const inRange = write.blocks.keys().every(index => index >= from && index < blockCount)
  if (!inRange || write.blocks.size !== blockCount - from) {
    throw badCommand(command, `${fileId} has ${write.blocks.size} of ${blockCount - from} blocks`)
  }
  const lastBytes = node.blocks.at(-1)?.sizeBytes ?? 0
  if (from < oldCount && (write.blocks.get(from)?.sizeBytes ?? 0) < lastBytes) {
    throw badCommand(command, 'an append does not shorten the last partition')
  }
  checkAppendQuota(context, write, [])
  const { sizeBytes, blocks } = state.append(write, node, from, timeMs)
  return { ok: true, sizeBytes, partitions: blocks.length }
}
