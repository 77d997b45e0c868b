import { ShoalError } from '../../../base/index.ts'
import type { CommandOf, NamespaceAnswers } from '../namespace-commands.ts'
import {
  checkEntryLimit,
  mutablePath,
  creatablePath,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { ancestors, type DirectoryNode, type TreeNode } from '../tree/nodes.ts'
import { checkMoveLimits } from '../tree/quotas.ts'
import { pruneTrash, rm } from './removals.ts'
import { checkNoSnapshots } from './snapshot-changes.ts'
import { alreadyExists, isADirectory, notADirectory, notFound } from '../../../base/paths/path-errors.ts'
import { invalidPath, joinNames, TRASH_NAME } from '../../paths.ts'

export const mv: Apply<'mv'> = (context, command) => {
  const { tree } = context.state
  const source = sourceOf(context, command)
  const there = tree.find(source.to)
  const place =
    there?.kind === 'directory' ? { parent: there, name: source.node.name } : tree.parentOf(source.to)
  return move(context, source, place, false)
}

export const rename: Apply<'rename'> = (context, command) => {
  const source = sourceOf(context, command)
  return move(context, source, context.state.tree.parentOf(source.to), command.overwrite)
}

export const moveUnchanged: Apply<'move-unchanged'> = (context, { path, fileId, sizeBytes, to }) => {
  const { state, timeMs } = context
  const { tree } = state
  const node = tree.tryFind(creatablePath(path))
  if (node?.kind !== 'file') return { ok: true, outcome: 'done' }
  const isAppending = (state.writes.get(fileId)?.expiresAtMs ?? 0) > timeMs
  if (node.fileId !== fileId || node.sizeBytes !== sizeBytes || isAppending)
    return { ok: true, outcome: 'changed' }
  if (to === undefined) {
    rm(context, { type: 'rm', path, trash: true })
    return { ok: true, outcome: 'done' }
  }
  const target = creatablePath(to)
  const name = target.at(-1)
  if (name === undefined || tree.find(target) !== undefined) return { ok: true, outcome: 'taken' }
  const above = target.slice(0, -1)
  const { lowest, missing } = tree.resolvePrefix(above)
  checkEntryLimit(context, missing)
  checkMoveLimits(tree, node, lowest, name, above.slice(above.length - missing))
  state.move(node, tree.makeDirectories(above, timeMs), name, timeMs)
  return { ok: true, outcome: 'done' }
}

interface Source {
  node: TreeNode
  from: string[]
  to: string[]
}

function sourceOf({ state }: CommandContext, command: CommandOf<'mv' | 'rename'>): Source {
  const from = mutablePath(command.from)
  const to = creatablePath(command.to)
  if (from.length === 0) throw invalidPath('/', 'the root cannot be moved')
  const node = state.tree.find(from)
  if (node === undefined) throw notFound(joinNames(from))
  return { node, from, to }
}

function move(
  context: CommandContext,
  { node, from, to }: Source,
  { parent, name }: { parent: DirectoryNode; name: string },
  overwrite: boolean,
): NamespaceAnswers['mv'] {
  const { state, timeMs } = context
  const { tree } = state
  for (const above of ancestors(parent)) {
    if (above === node)
      throw invalidPath(joinNames(to), `it lies inside ${joinNames(from)}, which is to be moved`)
  }
  const path = joinNames([...tree.namesOf(parent), name])
  const occupant = parent.entries.get(name)
  if (occupant === node) return { ok: true, path }
  if (occupant !== undefined && !overwrite) throw alreadyExists(path)
  if (occupant !== undefined) checkReplaceable(node, occupant, path)
  checkNoSnapshots(context, node)
  checkNotTrashDirectory(from)
  checkMoveLimits(tree, node, parent, name, [], occupant)
  // The last step that can be refused, and the first that changes anything.
  if (occupant !== undefined) rm(context, { type: 'rm', path, trash: true })
  state.move(node, parent, name, timeMs)
  if (from[0] === TRASH_NAME) pruneTrash(context, Number(from[1]))
  return { ok: true, path }
}

function checkReplaceable(node: TreeNode, occupant: TreeNode, path: string): void {
  if (occupant.kind !== node.kind) throw occupant.kind === 'file' ? notADirectory(path) : isADirectory(path)
  if (occupant.kind === 'file' || occupant.entries.size === 0) return
  throw new ShoalError('DIRECTORY_NOT_EMPTY', { path }, `${path} is not empty, so it cannot be replaced`)
}

/** The trash directory and its per-removal directories cannot be moved. */
function checkNotTrashDirectory(names: readonly string[]): void {
  if (names[0] !== TRASH_NAME || names.length > 2) return
  throw invalidPath(joinNames(names), `it is the trash; move what is in it, or undelete it`)
}
