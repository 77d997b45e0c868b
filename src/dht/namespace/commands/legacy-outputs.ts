import type { CommandOf } from '../namespace-commands.ts'
import { joinNames, pathNames } from '../../paths.ts'
import type { DirectoryNode } from '../tree/nodes.ts'
import { checkQuota } from '../tree/quotas.ts'
import {
  badCommand,
  checkEntryLimit,
  checkIdUnused,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { isLease, leaseMsOf } from './leases.ts'
import { rm } from './removals.ts'
import { completeWrite } from './writes.ts'

/**
 * Legacy: saves whose parts remain open writes until the job commits. Only stored logs and the saves of clients 0.2.0 to
 * 0.4.0 need these commands.
 */

export const extendLeases: Apply<'extend-leases'> = (context, { fileIds, leaseMs }) => {
  const { state, timeMs } = context
  let extended = 0
  for (const fileId of fileIds) {
    const write = state.writes.get(fileId)
    if (write === undefined || write.expiresAtMs <= timeMs || !isLease(write, undefined)) continue
    write.expiresAtMs = Math.max(write.expiresAtMs, timeMs + leaseMsOf(context, { leaseMs }))
    extended++
  }
  return { ok: true, extended }
}

/** `commit-output` with `parts`: creates the output directory, and commits each write as a file in it. */
export function commitLeasedParts(
  context: CommandContext,
  command: CommandOf<'commit-output'>,
): DirectoryNode {
  const { state, limits, timeMs } = context
  const { parts, suffix = '', marker } = command
  const names = pathNames(command.path)
  const path = joinNames(names)
  const limit = limits.outputPartsMax
  if (parts.length > limit) throw badCommand(command, `an output has at most ${limit} parts`)
  if (pathNames(`/part-00000${suffix}`).length !== 1) throw badCommand(command, 'a suffix has no slash')
  pathNames(`${path}/part-${'0'.repeat(5)}${suffix}`)
  if (new Set(parts.map(part => part.fileId)).size !== parts.length)
    throw badCommand(command, 'a part is named twice')
  const writes = parts.map(part => completeWrite(context, command, part))
  const files = parts.length + (marker === undefined ? 0 : 1)
  if (marker !== undefined) checkIdUnused(context, command, marker)
  // The old and the new output coexist for a while, so quotas count both.
  const { lowest, missing } = state.tree.resolvePrefix(names)
  checkEntryLimit(context, missing + files)
  const bytes = writes.reduce((sum, write) => sum + write.sizeBytes * write.shape.replication, 0)
  checkQuota(state.tree, lowest, { names: missing + files, bytes })
  if (state.tree.find(names) !== undefined) rm(context, { type: 'rm', path, recursive: true, trash: true })
  const directory = state.tree.makeDirectories(names, timeMs)
  for (const [index, write] of writes.entries()) {
    state.commitWrite(write, directory, `part-${String(index).padStart(5, '0')}${suffix}`, timeMs)
  }
  return directory
}
