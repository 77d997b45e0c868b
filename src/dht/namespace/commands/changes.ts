import { FILE_ID_PATTERN } from '../../block-id.ts'
import { REPLICATION } from '../../config.ts'
import type { NamespaceCommand } from '../namespace-commands.ts'
import {
  badCommand,
  mutablePath,
  HOLDERS_MAX,
  creatablePath,
  checkReplication,
  checkEntryLimit,
  checkIdUnused,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import {
  ancestors,
  type Attributes,
  type DirectoryNode,
  type FileNode,
  type TreeNode,
} from '../tree/nodes.ts'
import { checkQuota } from '../tree/quotas.ts'
import { alreadyExists, isADirectory, notFound } from '../../../base/paths/path-errors.ts'
import { joinNames } from '../../paths.ts'

const MODE_MAX = 0o7777
const OWNER_PATTERN = /^[^\0-\x20:]{0,64}$/u

export const mkdir: Apply<'mkdir'> = (context, { path, parents = false }) => {
  const { tree } = context.state
  const names = creatablePath(path)
  const there = tree.find(names)
  if (there !== undefined) {
    if (there.kind === 'directory' && parents) return { ok: true, created: false }
    throw alreadyExists(joinNames(names))
  }
  const { lowest, missing } = tree.resolvePrefix(names)
  if (missing > 1 && !parents) throw notFound(joinNames(names.slice(0, -1)))
  checkEntryLimit(context, missing)
  checkQuota(tree, lowest, { names: missing })
  tree.makeDirectories(names, context.timeMs)
  return { ok: true, created: true }
}

export const holdFiles: Apply<'hold-files'> = (context, { path, fileIds }) => {
  const { files, holds, tree } = context.state
  const gone = fileIds.find(fileId => !files.has(fileId))
  if (gone !== undefined) throw notFound(gone)
  mkdir(context, { type: 'mkdir', path, parents: true })
  holds.add(tree.getDirectory(path), fileIds)
  return { ok: true }
}

export const setQuota: Apply<'set-quota'> = ({ state }, command) => {
  const node = state.tree.getDirectory(joinNames(mutablePath(command.path)))
  const limitOf = (wanted: number | null | undefined, before: number | undefined): number | undefined => {
    if (wanted === undefined) return before
    if (wanted === null) return undefined
    if (Number.isSafeInteger(wanted) && wanted >= 1) return wanted
    throw badCommand(command, 'a quota is a whole number of at least 1')
  }
  const names = limitOf(command.names, node.quota?.names)
  const bytes = limitOf(command.bytes, node.quota?.bytes)
  node.quota = names === undefined && bytes === undefined ? undefined : { names, bytes }
  return { ok: true }
}

export const setReplication: Apply<'set-replication'> = (context, command) => {
  const { state } = context
  const { replication, recursive = false } = command
  checkReplication(command, replication)
  const node = state.tree.get(joinNames(mutablePath(command.path)))
  if (node.kind === 'directory' && !recursive) throw isADirectory(state.tree.pathOf(node))
  const changed: FileNode[] = []
  for (const each of state.tree.walk(node)) {
    if (each.kind === 'file' && each.shape.replication !== replication) changed.push(each)
  }
  // Check all quotas before changing anything, because commands are atomic.
  const from = node.kind === 'file' ? node.parent : node
  const bytes = changed.reduce(
    (sum, { sizeBytes, shape }) => sum + sizeBytes * (replication - shape.replication),
    0,
  )
  if (from !== undefined) checkQuota(state.tree, from, { bytes })
  checkInnerQuotas(context, changed, node, replication)
  for (const file of changed) {
    state.changeFile(file, { shape: state.shapeOf({ ...file.shape, replication }) })
  }
  return { ok: true, files: changed.length }
}

/** Checks the quotas of the directories below `top`. */
function checkInnerQuotas(
  { state: { tree } }: CommandContext,
  changed: readonly FileNode[],
  top: TreeNode,
  replication: number,
): void {
  const growth = new Map<DirectoryNode, number>()
  for (const { parent, sizeBytes, shape } of changed) {
    for (const above of ancestors(parent)) {
      if (above === top || top.kind === 'file') break
      if (above.quota === undefined) continue
      growth.set(above, (growth.get(above) ?? 0) + sizeBytes * (replication - shape.replication))
    }
  }
  for (const [directory, bytes] of growth)
    checkQuota(tree, directory, { bytes }, new Set(ancestors(directory.parent)))
}

export const setAttributes: Apply<'set-attributes'> = (context, command) => {
  const { state } = context
  const { mode, owner, group, modifiedMs, recursive = false } = command
  if (mode !== undefined && !(Number.isInteger(mode) && mode >= 0 && mode <= MODE_MAX)) {
    throw badCommand(command, 'a mode is a whole number from 0 to 0o7777')
  }
  for (const name of [owner, group]) {
    if (name !== undefined && !OWNER_PATTERN.test(name)) {
      throw badCommand(command, 'an owner or group has up to 64 characters without spaces and colons')
    }
  }
  checkTime(command, modifiedMs)
  const node = state.tree.get(joinNames(mutablePath(command.path)))
  const nodes = recursive ? [...state.tree.walk(node)] : [node]
  for (const each of nodes) {
    const attributes = state.attributesOf(merged(each.attributes, { mode, owner, group }))
    changeNode(context, each, { attributes, modifiedMs: modifiedMs ?? each.modifiedMs })
  }
  return { ok: true, entries: nodes.length }
}

export const touch: Apply<'touch'> = (context, command) => {
  const { state, timeMs } = context
  const { fileId, modifiedMs = timeMs, create = true } = command
  checkTime(command, command.modifiedMs)
  const names = mutablePath(command.path)
  const node = state.tree.find(names)
  if (node !== undefined) {
    changeNode(context, node, { attributes: node.attributes, modifiedMs })
    return { ok: true, created: false }
  }
  if (!create) throw notFound(joinNames(names))
  creatablePath(command.path)
  if (!FILE_ID_PATTERN.test(fileId)) throw badCommand(command, 'a file id has 32 hexadecimal digits')
  checkIdUnused(context, command, fileId)
  const { parent, name } = state.tree.parentOf(names)
  checkEntryLimit(context, 1)
  checkQuota(state.tree, parent, { names: 1 })
  const shape = state.shapeOf({ format: 'lines', replication: REPLICATION, partitionBytes: undefined })
  const file = state.addFile(parent, { name, fileId, blocks: [], shape, timeMs })
  file.modifiedMs = modifiedMs
  return { ok: true, created: true }
}

export const reportHolders: Apply<'report-holders'> = ({ state, limits }, command) => {
  const limit = limits.blocksPerCommandMax
  if (command.blocks.length > limit) throw badCommand(command, `at most ${limit} blocks an entry`)
  let changed = 0
  for (const { blockId, add = [], remove = [] } of command.blocks) {
    const block = state.block(blockId)
    if (block === undefined) continue
    const { peers } = block.holders
    const all = [...new Set([...peers, ...add])]
    const holders = all.filter(peer => !remove.includes(peer)).slice(0, HOLDERS_MAX)
    // Never drop the last holder: it may still have good bytes.
    if (holders.length === 0) continue
    if (holders.length === peers.length && holders.every((peer, at) => peer === peers[at])) continue
    state.setHolders(block, holders)
    changed++
  }
  return { ok: true, changed }
}

function changeNode(
  { state }: CommandContext,
  node: TreeNode,
  change: { attributes: Attributes | undefined; modifiedMs: number },
): void {
  if (node.kind === 'file') state.changeFile(node, change)
  else {
    state.snapshots.preserve(node)
    Object.assign(node, change)
  }
}

/** An empty owner or group clears the attribute. */
function merged(
  before: Attributes | undefined,
  change: { mode: number | undefined; owner: string | undefined; group: string | undefined },
): Attributes {
  const mode = change.mode ?? before?.mode
  const owner = change.owner ?? before?.owner
  const group = change.group ?? before?.group
  return {
    ...(mode !== undefined && { mode }),
    ...(owner !== undefined && owner !== '' && { owner }),
    ...(group !== undefined && group !== '' && { group }),
  }
}

function checkTime(command: NamespaceCommand, modifiedMs: number | undefined): void {
  if (modifiedMs === undefined || (Number.isSafeInteger(modifiedMs) && modifiedMs >= 0)) return
  throw badCommand(command, 'a time is a whole number of milliseconds since 1970')
}
