import { asFileId, invariant, ShoalError, type FileId } from '../../../base/index.ts'
import { SUCCESS_NAME } from '../../../base/output-layout.ts'
import { REPLICATION } from '../../config.ts'
import type { CommitOutput, NamespaceAnswers } from '../namespace-commands.ts'
import { badCommand, creatablePath, checkEntryLimit, type CommandContext } from './command-context.ts'
import { ancestors, type DirectoryNode } from '../tree/nodes.ts'
import { checkMoveLimits, checkQuota } from '../tree/quotas.ts'
import { rm } from './removals.ts'
import { checkNoSnapshots } from './snapshot-changes.ts'
import { alreadyExists, notADirectory, notFound } from '../../../base/path-errors.ts'
import { completeWrite } from './writes.ts'
import { copyString } from '../tree/compact-strings.ts'
import { joinNames, pathNames } from '../../paths.ts'

/** Job output commit: all parts become visible atomically, and only one attempt wins. */

export function commitOutput(
  context: CommandContext,
  command: CommitOutput,
): NamespaceAnswers['commit-output'] {
  const { state, limits, timeMs } = context
  const { winner, parts, suffix = '', overwrite = false, marker } = command
  const names = creatablePath(command.path)
  const path = joinNames(names)
  const there = state.tree.find(names)
  if (there?.kind === 'directory' && there.winner === winner) return { ok: true, ...outputOf(there) }
  if (there?.kind === 'directory' && there.winner !== undefined && !overwrite) {
    const details = { path, winner: there.winner }
    throw new ShoalError('ALREADY_COMMITTED', details, `${path} was committed already by ${there.winner}`)
  }
  if (there !== undefined && !overwrite) throw alreadyExists(path)
  const limit = limits.outputPartsMax
  if (winner === '') throw badCommand(command, 'the winner has a name')
  if (command.gathered !== undefined) return commitGathered(context, command, command.gathered)
  if (parts.length > limit) throw badCommand(command, `an output has at most ${limit} parts`)
  if (pathNames(`/part-00000${suffix}`).length !== 1) throw badCommand(command, 'a suffix has no slash')
  pathNames(`${path}/part-${'0'.repeat(5)}${suffix}`)
  if (new Set(parts.map(part => part.fileId)).size !== parts.length)
    throw badCommand(command, 'a part is named twice')
  const writes = parts.map(part => completeWrite(context, command, part))
  const files = parts.length + (marker === undefined ? 0 : 1)
  if (marker !== undefined && (state.files.has(marker) || state.writes.has(marker)))
    throw badCommand(command, `file id ${marker} is in use`)
  // The old and the new output coexist for a while, so quotas count both.
  const { lowest, missing } = state.tree.resolvePrefix(names)
  checkEntryLimit(context, missing + files)
  const bytes = writes.reduce((sum, write) => sum + write.sizeBytes * write.shape.replication, 0)
  checkQuota(state.tree, lowest, { names: missing + files, bytes })
  if (there !== undefined) rm(context, { type: 'rm', path, recursive: true, trash: true })
  const directory = state.tree.makeDirectories(names, timeMs)
  directory.winner = winner
  for (const [index, write] of writes.entries()) {
    state.commitWrite(write, directory, `part-${String(index).padStart(5, '0')}${suffix}`, timeMs)
  }
  if (marker !== undefined) addSuccessMarker(context, marker, directory)
  return { ok: true, ...outputOf(directory) }
}

/** Commits a directory of individually committed part files, after checking that all are present. */
function commitGathered(
  context: CommandContext,
  command: CommitOutput,
  { directory: from, files }: NonNullable<CommitOutput['gathered']>,
): NamespaceAnswers['commit-output'] {
  const { state, timeMs } = context
  const { winner, parts, marker } = command
  const names = creatablePath(command.path)
  const name = names.at(-1)
  const node = state.tree.find(creatablePath(from))
  if (node === undefined) throw notFound(from)
  if (node.kind === 'file') throw notADirectory(from)
  if (name === undefined || node === state.tree.root || parts.length > 0)
    throw badCommand(command, 'gathered parts are a directory, and all there is')
  const are = [...node.entries.values()].filter(entry => entry.kind === 'file').length
  if (are !== files || node.entries.size !== files)
    throw badCommand(command, `${from} has ${are} of ${files} parts, and ${node.entries.size - are} others`)
  if (marker !== undefined && (state.files.has(marker) || state.writes.has(marker)))
    throw badCommand(command, `file id ${marker} is in use`)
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
  directory.winner = winner
  if (marker !== undefined) addSuccessMarker(context, marker, directory)
  return { ok: true, ...outputOf(directory) }
}

/** Adds the `_SUCCESS` marker for external tools; datasets ignore it. */
export function addSuccessMarker(
  { state, timeMs }: CommandContext,
  fileId: FileId,
  parent: DirectoryNode,
): void {
  const shape = state.shapeOf({ format: 'binary', replication: REPLICATION, partitionBytes: undefined })
  state.addFile(parent, {
    name: SUCCESS_NAME,
    fileId: asFileId(copyString(fileId)),
    blocks: [],
    shape,
    timeMs,
  })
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
