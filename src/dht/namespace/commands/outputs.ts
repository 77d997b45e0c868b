import { asFileId, invariant, ShoalError, type FileId } from '../../../base/index.ts'
import { SUCCESS_NAME } from '../../../base/output-layout.ts'
import { REPLICATION } from '../../config.ts'
import type { CommandOf } from '../namespace-commands.ts'
import {
  badCommand,
  creatablePath,
  checkEntryLimit,
  checkIdUnused,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { commitLeasedParts } from './legacy-outputs.ts'
import { ancestors, type DirectoryNode } from '../tree/nodes.ts'
import { checkMoveLimits } from '../tree/quotas.ts'
import { rm } from './removals.ts'
import { checkNoSnapshots } from './snapshot-changes.ts'
import { alreadyExists, notADirectory, notFound } from '../../../base/path-errors.ts'
import { copyString } from '../tree/compact-strings.ts'
import { joinNames } from '../../paths.ts'

/** Job output commit: all parts become visible atomically, and only one attempt wins. */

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

/** Commits a directory of individually committed part files, after checking that all are present. */
function commitGathered(
  context: CommandContext,
  command: CommandOf<'commit-output'>,
  { directory: from, files }: NonNullable<CommandOf<'commit-output'>['gathered']>,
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
