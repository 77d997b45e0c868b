import { asFileId, ShoalError } from '../../../base/index.ts'
import { parseBlockId } from '../../block-id.ts'
import { CONCAT_SOURCES_MAX } from '../../config.ts'
import type { Seam } from '../../namespace-types.ts'
import { invalidPath } from '../../paths.ts'
import type { CommandOf } from '../namespace-commands.ts'
import { idOf, seamsBefore, type FileNode } from '../tree/nodes.ts'
import { copyString } from '../tree/compact-strings.ts'
import { checkQuota } from '../tree/quotas.ts'
import { appendable, checkNoAppend } from './appends.ts'
import { badCommand, type Apply, type CommandContext } from './command-context.ts'
import { leasedWrite } from './leases.ts'
import { rm } from './removals.ts'
import { checkBlockReport } from './writes.ts'

/** `concat` and `truncate`, which build a file from existing blocks. */

export const concat: Apply<'concat'> = (context, command) => {
  const { state, limits, timeMs } = context
  const target = appendable(context, command.path)
  const sources = sourcesOf(context, command, target)
  const all = [target, ...sources]
  for (const node of all) checkNoAppend(context, node)
  const blocks = all.flatMap(node => node.blocks)
  if (blocks.length > limits.blocksPerFileMax)
    throw invalidPath(command.path, `it would have more than ${limits.blocksPerFileMax} partitions`)
  const { replication } = target.shape
  const bytes = sources.reduce(
    (sum, node) => sum + node.sizeBytes * (replication - node.shape.replication),
    0,
  )
  checkQuota(state.tree, target.parent!, { bytes })

  for (const node of all) dropExpired(context, node)
  let { sizeBytes } = target
  for (const source of sources) {
    state.absorbed.add([source.fileId, source.sizeBytes, target.fileId, sizeBytes, timeMs])
    sizeBytes += source.sizeBytes
  }
  const { format, seams } = joined(target, sources, command)
  const shape = state.shapeOf({ ...target.shape, format })
  state.changeFile(target, { blocks, sizeBytes, seams, shape, modifiedMs: timeMs })
  for (const source of sources) state.remove(source, timeMs)
  return { ok: true, sizeBytes, partitions: blocks.length }
}

/** The rules are those of HDFS. */
function sourcesOf(
  context: CommandContext,
  { path, sources }: CommandOf<'concat'>,
  target: FileNode,
): FileNode[] {
  if (sources.length === 0 || sources.length > CONCAT_SOURCES_MAX)
    throw invalidPath(path, `concat takes 1 to ${CONCAT_SOURCES_MAX} sources, not ${sources.length}`)
  const found = new Set<FileNode>()
  for (const source of sources) {
    const node = appendable(context, source)
    if (node === target) throw invalidPath(source, 'it is the target of the concat')
    if (node.parent !== target.parent) throw invalidPath(source, `it is not in the same directory as ${path}`)
    if (found.has(node)) throw invalidPath(source, 'it is a source of the concat twice')
    if (node.sizeBytes === 0) throw invalidPath(source, 'a source of a concat must not be empty')
    found.add(node)
  }
  return [...found]
}

/** The format and seams of the concatenated file. */
function joined(
  target: FileNode,
  sources: readonly FileNode[],
  { recordEnds }: CommandOf<'concat'>,
): Pick<FileNode, 'seams'> & Pick<FileNode['shape'], 'format'> {
  const { format } = target.shape
  if (format === 'binary') return { format, seams: undefined }
  const ends = new Set(recordEnds.format === format ? recordEnds.blockIds : [])
  const seams = new Map<number, Seam>(target.seams)
  let areQuotesKnown = true
  let start = target.blocks.length
  let last = target.blocks.at(-1)
  for (const { blocks, shape, seams: inner } of sources) {
    if (last !== undefined && !ends.has(idOf(last))) {
      seams.set(start, 'line')
      areQuotesKnown = false
    }
    if (shape.format !== 'csv' && blocks.length > 1) areQuotesKnown = false
    for (let index = 1; index < blocks.length; index++) {
      const seam = shape.format === 'binary' ? 'line' : inner?.get(index)
      if (seam !== undefined) seams.set(start + index, seam)
    }
    start += blocks.length
    last = blocks.at(-1)
  }
  // Any later newline may be in a quoted value, so CSV readers must not start at one.
  if (format === 'csv' && !areQuotesKnown) return { format: 'binary', seams: undefined }
  return { format, seams: seams.size === 0 ? undefined : seams }
}

export const truncate: Apply<'truncate'> = (context, command) => {
  const { state, timeMs } = context
  const { path, sizeBytes, fileId, skipTrash } = command
  const node = appendable(context, path)
  checkNoAppend(context, node)
  if (sizeBytes > node.sizeBytes) {
    const reason = `${path} has only ${node.sizeBytes} bytes, and truncate cannot make it ${sizeBytes} bytes long`
    throw new ShoalError('CONFIG_INVALID', { option: 'length', reason }, reason)
  }
  if (sizeBytes === node.sizeBytes) return { ok: true, sizeBytes, partitions: node.blocks.length }
  if (state.files.has(fileId)) throw badCommand(command, `file id ${fileId} is in use`)
  let [whole, restBytes] = [0, sizeBytes]
  while (restBytes >= node.blocks[whole]!.sizeBytes) restBytes -= node.blocks[whole++]!.sizeBytes
  const cut = restBytes === 0 ? undefined : cutOf(context, command, node, whole, restBytes)
  if (cut === undefined && state.writes.has(fileId)) throw outdated(path)

  const { parent, name, shape, attributes } = node
  // First, because it may still refuse.
  if (!skipTrash) rm(context, { type: 'rm', path, trash: true })
  dropExpired(context, node)
  const blocks = node.blocks.slice(0, whole)
  if (cut !== undefined) {
    const write = state.writes.get(fileId)!
    state.addBlock(write, cut)
    blocks.push(write.blocks.get(whole)!)
    state.writes.delete(fileId)
  }
  // Create it before removing the old file, or their shared blocks would be freed.
  const shorter = state.newFile({ name, fileId: asFileId(copyString(fileId)), blocks, shape, timeMs })
  Object.assign(shorter, { attributes, seams: seamsBefore(node, blocks.length) })
  if (skipTrash) state.remove(node, timeMs)
  state.tree.link(parent!, shorter, timeMs)
  return { ok: true, sizeBytes, partitions: blocks.length }
}

/** Validates the shortened copy of the block that contains the new end. */
function cutOf(
  context: CommandContext,
  command: CommandOf<'truncate'>,
  node: FileNode,
  index: number,
  sizeBytes: number,
) {
  const { cut, fileId } = command
  if (cut?.of !== node.fileId || cut.block.index !== index || cut.block.sizeBytes !== sizeBytes)
    throw outdated(command.path)
  const write = leasedWrite(context, fileId, cut.lease)
  const name = parseBlockId(cut.block.blockId)
  const isNamed = name?.fileId === fileId && name.index === index && write.blocks.size === 0
  if (!isNamed) throw badCommand(command, `${cut.block.blockId}: it is of another write`)
  checkBlockReport(context, command, cut.block)
  return cut.block
}

/** BUSY is not cached in the session, so the peer can look the file up again and retry. */
function outdated(path: string): ShoalError<'BUSY'> {
  return new ShoalError('BUSY', { what: path, limit: 1 }, `${path} changed while it was truncated; try again`)
}

function dropExpired({ state }: CommandContext, { fileId }: FileNode): void {
  const write = state.writes.get(fileId)
  if (write !== undefined) state.dropWrite(write)
}
