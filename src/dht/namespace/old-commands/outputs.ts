import { invariant, ShoalError } from '../../../base/index.ts'
import { SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import { alreadyExists, notADirectory, notFound } from '../../../base/paths/path-errors.ts'
import { joinNames, pathNames } from '../../paths.ts'
import type { CommandOf } from '../namespace-commands.ts'
import { ancestors, type DirectoryNode } from '../tree/nodes.ts'
import { checkMoveLimits, checkQuota } from '../tree/quotas.ts'
import {
  badCommand,
  checkEntryLimit,
  checkIdUnused,
  creatablePath,
  type Apply,
  type CommandContext,
} from '../commands/command-context.ts'
import { isLease, leaseMsOf } from '../commands/leases.ts'
import { addSuccessMarker } from '../commands/merged-outputs.ts'
import { rm } from '../commands/removals.ts'
import { checkNoSnapshots } from '../commands/snapshot-changes.ts'
import { completeWrite } from '../commands/writes.ts'

/**
 * The commits of saves that do not use `merge-output`. Only the logs and detached jobs that 0.4.0 or older stored
 * need them. As there, all parts become visible atomically, and only one attempt wins.
 */

type CommitOutput = CommandOf<'commit-output'>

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

export const commitOutput: Apply<'commit-output'> = (context, command) => {
  const { state } = context
  const { winner, gathered, overwrite = false, marker } = command
  const names = creatablePath(command.path)
  const path = joinNames(names)
  const there = state.tree.find(names)
  if (there?.kind === 'directory' && there.winner === winner) return { ok: true, ...outputOf(there) }
  if (there?.kind === 'directory' && there.winner !== undefined && !overwrite) {
    const details = { path, winner: there.winner }
    throw new ShoalError('ALREADY_COMMITTED', details, `${path} was committed already by ${there.winner}`)
  }
  if (there !== undefined && !overwrite) throw alreadyExists(path)
  if (winner === '') throw badCommand(command, 'the winner has a name')
  const directory =
    gathered === undefined ? commitLeasedParts(context, command) : commitGathered(context, command, gathered)
  directory.winner = winner
  if (marker !== undefined) addSuccessMarker(context, marker, directory)
  return { ok: true, ...outputOf(directory) }
}

/** With `parts`: creates the output directory, and commits each write as a file in it. */
function commitLeasedParts(context: CommandContext, command: CommitOutput): DirectoryNode {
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

/** With `gathered`: moves a directory of committed part files into place, after checking that all are present. */
function commitGathered(
  context: CommandContext,
  command: CommitOutput,
  { directory: from, files }: NonNullable<CommitOutput['gathered']>,
): DirectoryNode {
  const { state, timeMs } = context
  const { parts, marker } = command
  const names = creatablePath(command.path)
  const name = names.at(-1)
  const node = state.tree.find(creatablePath(from))
  if (node === undefined) throw notFound(from)
  if (node.kind === 'file') throw notADirectory(from)
  if (name === undefined || node === state.tree.root || parts.length > 0)
    throw badCommand(command, 'gathered parts are a directory, and all there is')
  const found = [...node.entries.values()].filter(entry => entry.kind === 'file').length
  if (found !== files || node.entries.size !== files)
    throw badCommand(
      command,
      `${from} has ${found} of ${files} parts, and ${node.entries.size - found} others`,
    )
  if (marker !== undefined) checkIdUnused(context, command, marker)
  const above = names.slice(0, -1)
  const { lowest, missing } = state.tree.resolvePrefix(above)
  const there = state.tree.find(names)
  for (const inside of ancestors(lowest))
    if (inside === node) throw badCommand(command, `${command.path} lies inside ${from}`)
  for (const inside of ancestors(node.parent))
    if (inside === there) throw badCommand(command, `${from} lies inside ${command.path}`)
  checkNoSnapshots(context, node)
  checkEntryLimit(context, missing + 1)
  checkMoveLimits(state.tree, node, lowest, name, above.slice(above.length - missing))
  if (there !== undefined) rm(context, { type: 'rm', path: command.path, recursive: true, trash: true })
  state.move(node, state.tree.makeDirectories(above, timeMs), name, timeMs)
  const directory = state.tree.find(names)
  invariant(directory?.kind === 'directory', 'what was moved is where it was moved to')
  return directory
}

function outputOf(directory: DirectoryNode): { files: number; sizeBytes: number } {
  let files = 0
  let sizeBytes = 0
  for (const entry of directory.entries.values()) {
    if (entry.kind === 'directory' || entry.name === SUCCESS_NAME) continue
    files++
    sizeBytes += entry.sizeBytes
  }
  return { files, sizeBytes }
}
