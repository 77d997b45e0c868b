import { ShoalError } from '../../../base/index.ts'
import { mutablePath, type Apply, type CommandContext } from './command-context.ts'
import { ancestors, type DirectoryNode, type SnapshotRecord, type TreeNode } from '../tree/nodes.ts'
import { alreadyExists, notFound } from '../../../base/paths/path-errors.ts'
import { counted } from '../../../base/units.ts'
import { copyString } from '../tree/compact-strings.ts'
import { invalidPath, joinNames, pathNames, TRASH_NAME } from '../../paths.ts'
import { SNAPSHOT_NAME } from '../tree/snapshots.ts'

export const createSnapshot: Apply<'create-snapshot'> = (context, command) => {
  const { state, limits, timeMs } = context
  const directory = directoryAt(context, command.path)
  const name = snapshotName(context, directory, command.name)
  const outer = ancestors(directory.parent).find(above => above.snapshots !== undefined)
  const inner = [...state.snapshots.roots()].find(
    root => root !== directory && [...ancestors(root)].includes(directory),
  )
  for (const other of [outer, inner]) {
    if (other !== undefined) throw hasSnapshots(context, other, 'directories with snapshots cannot be nested')
  }
  if (state.tree.topOf(directory) === TRASH_NAME)
    throw invalidPath(command.path, 'the trash has no snapshots')
  const limit = limits.snapshotsPerDirectoryMax
  if ((directory.snapshots?.length ?? 0) >= limit || state.snapshots.size >= limits.snapshotsMax) {
    throw new ShoalError('BUSY', { what: 'snapshots', limit }, `there are ${limit} snapshots; delete some`)
  }
  state.snapshots.create(directory, copyString(name), timeMs)
  return { ok: true, path: snapshotPath(context, directory, name) }
}

export const renameSnapshot: Apply<'rename-snapshot'> = (context, command) => {
  const directory = directoryAt(context, command.path)
  const record = snapshotNamed(context, directory, command.name)
  const to = command.to === record.name ? record.name : snapshotName(context, directory, command.to)
  record.name = copyString(to)
  return { ok: true, path: snapshotPath(context, directory, to) }
}

export const deleteSnapshot: Apply<'delete-snapshot'> = (context, command) => {
  const directory = directoryAt(context, command.path)
  context.state.deleteSnapshot(directory, snapshotNamed(context, directory, command.name))
  return { ok: true }
}

/** Throws HAS_SNAPSHOTS if the node or a descendant has snapshots, which would be moved or deleted with it. */
export function checkNoSnapshots(context: CommandContext, node: TreeNode): void {
  if (node.kind === 'file') return
  for (const root of context.state.snapshots.roots()) {
    if (![...ancestors(root)].includes(node)) continue
    throw hasSnapshots(context, root, 'delete its snapshots before it is moved or removed')
  }
}

function hasSnapshots({ state }: CommandContext, directory: DirectoryNode, reason: string) {
  const path = state.tree.pathOf(directory)
  const snapshots = (directory.snapshots ?? []).map(({ name }) => name)
  const names = snapshots.slice(0, 3).join(', ') + (snapshots.length > 3 ? ', …' : '')
  return new ShoalError(
    'HAS_SNAPSHOTS',
    { path, snapshots: snapshots.slice(0, 10) },
    `${path} has ${counted(snapshots.length, 'snapshot')} (${names}): ${reason}`,
  )
}

function directoryAt({ state }: CommandContext, path: string): DirectoryNode {
  return state.tree.getDirectory(joinNames(mutablePath(path)))
}

function snapshotNamed({ state }: CommandContext, directory: DirectoryNode, name: string): SnapshotRecord {
  const record = directory.snapshots?.find(each => each.name === name)
  if (record === undefined) throw notFound(`${state.tree.pathOf(directory)}/${SNAPSHOT_NAME}/${name}`)
  return record
}

/** Checks that the name is valid and unused. */
function snapshotName(context: CommandContext, directory: DirectoryNode, name: string): string {
  if (
    pathNames(`/${name}`).join('/') !== name ||
    name.includes('/') ||
    name === '' ||
    name === SNAPSHOT_NAME
  ) {
    throw invalidPath(name, 'a snapshot has a name as a file has, without slashes')
  }
  const taken = directory.snapshots?.some(each => each.name === name) === true
  if (taken) throw alreadyExists(snapshotPath(context, directory, name))
  return name
}

function snapshotPath({ state }: CommandContext, directory: DirectoryNode, name: string): string {
  return joinNames([...state.tree.namesOf(directory), SNAPSHOT_NAME, name])
}
