import { asFileId, type FileId } from '../../../base/index.ts'
import { checkAppend, savedTwice, SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import { REPLICATION } from '../../config.ts'
import { invalidPath, joinNames, PATH_BYTES_MAX, pathBytes } from '../../paths.ts'
import {
  badCommand,
  creatablePath,
  checkEntryLimit,
  checkIdUnused,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { alreadyExists, notADirectory, notFound } from '../../../base/paths/path-errors.ts'
import { sumsOf, ancestors, type DirectoryNode, type TreeNode } from '../tree/nodes.ts'
import { copyString } from '../tree/compact-strings.ts'
import { checkQuota, type Growth } from '../tree/quotas.ts'
import { rm } from './removals.ts'
import { checkNoSnapshots } from './snapshot-changes.ts'

/** Outputs whose files were staged: the parts of all tasks move into one tree, which may have files already. */

export const mergeOutput: Apply<'merge-output'> = (context, command) => {
  const { state, timeMs } = context
  const { tree } = state
  const { winner, merge, marker } = command
  const staging = creatablePath(command.directory)
  const job = tree.find(staging.slice(0, -1))
  // The output may have been appended to or replaced since, so the job's own directory remembers the commit.
  if (job?.kind === 'directory' && job.winner === winner) return { ok: true }
  const from = tree.find(staging)
  if (from?.kind !== 'directory' || job?.kind !== 'directory') throw notFound(command.directory)
  if (job === tree.root) throw badCommand(command, 'parts lie in a directory of their job')
  if (from.entries.size !== command.parts)
    throw badCommand(command, `${command.directory} has ${from.entries.size} of ${command.parts} parts`)
  const names = creatablePath(command.path)
  const path = joinNames(names)
  const there = tree.find(names)
  if (there !== undefined && merge.mode === 'ignore') return { ok: true }
  if (there !== undefined && merge.mode === 'errorIfExists') throw alreadyExists(path)
  const { lowest, missing } =
    there === undefined ? tree.resolvePrefix(names) : { lowest: there.parent ?? tree.root, missing: 1 }
  if ([...ancestors(lowest)].includes(job) || [...ancestors(job)].some(above => above === there))
    throw badCommand(command, `${path} and ${command.directory} lie inside each other`)
  checkIdUnused(context, command, marker)
  checkNoSnapshots(context, from)

  const old = merge.mode === 'append' ? there : undefined
  if (old?.kind === 'file') throw notADirectory(path)
  const first = old === undefined ? undefined : firstFile(old)
  if (first !== undefined) checkAppend(path, first, merge)
  // A part is a directory of named files, or one part file.
  const nodes = [...from.entries.values()].flatMap(part =>
    part.kind === 'file' ? [part] : [...part.entries.values()],
  )
  const long = nodes.find(node => tree.tooLongAt(node, pathBytes(`${path}/${node.name}`), PATH_BYTES_MAX))
  if (long !== undefined)
    throw invalidPath(
      `${path}/${long.name}`,
      `it, or a path below it, would have more than ${PATH_BYTES_MAX} bytes`,
    )
  if (nodes.some(({ name }) => name === SUCCESS_NAME)) throw savedTwice(SUCCESS_NAME)
  const growth = growthOf(context, nodes, old, '')
  const hasMarker = old?.entries.has(SUCCESS_NAME) === true
  const made = (old === undefined ? missing : 0) + (hasMarker ? 0 : 1)
  checkEntryLimit(context, made)
  checkQuota(
    tree,
    old ?? lowest,
    { names: growth.names + made, bytes: growth.bytes },
    new Set(ancestors(job)),
  )

  if (there !== undefined && old === undefined)
    rm(context, { type: 'rm', path, recursive: true, trash: true })
  const directory = tree.makeDirectories(names, timeMs)
  if (old === undefined) directory.winner = winner
  moveInto(context, nodes, directory)
  for (const { name } of command.setsTimes === true ? nodes : []) {
    const moved = directory.entries.get(name)
    if (moved?.kind === 'file') state.changeFile(moved, { modifiedMs: timeMs })
  }
  if (!hasMarker) addSuccessMarker(context, marker, directory)
  state.remove(from, timeMs)
  job.winner = winner
  return { ok: true }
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

/** The relative path of the first non-hidden file, in name order. */
function firstFile(directory: DirectoryNode): string | undefined {
  for (const name of [...directory.entries.keys()].sort()) {
    if (/^[._]/.test(name)) continue
    const entry = directory.entries.get(name)!
    if (entry.kind === 'file') return name
    const below = firstFile(entry)
    if (below !== undefined) return `${name}/${below}`
  }
  return undefined
}

/**
 * The quota usage that these nodes add to a directory, when directories of the same name are merged.
 * @throws ALREADY_EXISTS if a file's name collides; QUOTA_EXCEEDED for an existing subdirectory
 */
function growthOf(
  context: CommandContext,
  nodes: readonly TreeNode[],
  old: DirectoryNode | undefined,
  prefix: string,
): Required<Growth> {
  const growth = { names: 0, bytes: 0 }
  for (const [name, namesakes] of Map.groupBy(nodes, node => node.name)) {
    const there = old?.entries.get(name)
    if (there === undefined && namesakes.length === 1) {
      const { files, directories, wantedBytes } = sumsOf(namesakes[0]!)
      growth.names += files + directories
      growth.bytes += wantedBytes
      continue
    }
    if (there?.kind === 'file') throw savedTwice(prefix + name)
    const inside = namesakes.flatMap(node => {
      if (node.kind === 'file') throw savedTwice(prefix + name)
      return [...node.entries.values()]
    })
    const below = growthOf(context, inside, there, `${prefix}${name}/`)
    if (there !== undefined) checkQuota(context.state.tree, there, below, new Set([there.parent!]))
    growth.names += below.names + (there === undefined ? 1 : 0)
    growth.bytes += below.bytes
  }
  return growth
}

function moveInto(context: CommandContext, nodes: readonly TreeNode[], directory: DirectoryNode): void {
  for (const node of nodes) {
    const there = directory.entries.get(node.name)
    if (there?.kind === 'directory' && node.kind === 'directory')
      moveInto(context, [...node.entries.values()], there)
    else context.state.move(node, directory, node.name, context.timeMs)
  }
}
