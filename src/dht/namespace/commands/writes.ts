import { asFileId, type FileId } from '../../../base/index.ts'
import { appendLeaseOf, FILE_ID_PATTERN, parseBlockId } from '../../block-id.ts'
import { REPLICATION } from '../../config.ts'
import { appendedTo, firstOfAppend, checkAppendQuota, sizesOf } from './appends.ts'
import type { CommandOf, NamespaceCommand } from '../namespace-commands.ts'
import {
  badCommand,
  HOLDERS_MAX,
  creatablePath,
  checkReplication,
  checkEntryLimit,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { leasedWrite, leaseMsOf, checkLeaseLimit, checkToken, withToken } from './leases.ts'
import type { FileNode } from '../tree/nodes.ts'
import { checkQuota } from '../tree/quotas.ts'
import type { OpenWrite } from '../tree/namespace-state.ts'
import { alreadyExists, isADirectory, notFound } from '../../../base/paths/path-errors.ts'
import type { BlockReport } from '../../namespace-types.ts'
import { copyString } from '../tree/compact-strings.ts'
import { joinNames, pathNames } from '../../paths.ts'

/** New files: opened, filled under a lease, and visible from their commit on. */

const SHA256_PATTERN = /^[0-9a-f]{64}$/

export const beginFile: Apply<'begin-file'> = (context, command) => {
  const { state, timeMs } = context
  const overwrite = command.overwrite === true
  const parents = command.parents === true
  const replication = command.replication ?? REPLICATION
  if (!FILE_ID_PATTERN.test(command.fileId)) throw badCommand(command, 'a file id has 32 hexadecimal digits')
  checkReplication(command, replication)
  checkToken(command, command.token)
  const path = joinNames(creatablePath(command.path))
  const resumed = withToken(context, command.token, write => !write.append && write.path === path)
  const fileId = resumed?.fileId ?? command.fileId
  const open = state.writes.get(fileId)
  if (state.files.has(fileId) || (open !== undefined && open.path !== path)) {
    throw badCommand(command, `file id ${fileId} is in use`)
  }
  checkTarget(context, { path, overwrite, parents }, { bytes: 0 })
  if (open === undefined) checkLeaseLimit(context)
  const expiresAtMs = timeMs + leaseMsOf(context, command)
  const { format = 'lines', partitionBytes } = command
  // Only a token takes over a write; a duplicate command keeps the same lease.
  const lease = open !== undefined && command.token === undefined ? open.lease : context.index
  state.writes.set(fileId, {
    fileId: asFileId(copyString(fileId)),
    path: copyString(path),
    token: command.token,
    append: false,
    expiresAtMs,
    lease,
    overwrite,
    parents,
    // A resumed write keeps the settings with which its existing blocks were split.
    shape: resumed?.shape ?? state.shapeOf({ format, replication, partitionBytes }),
    sizeBytes: open?.sizeBytes ?? 0,
    blocks: open?.blocks ?? new Map(),
  })
  return { ok: true, expiresAtMs, fileId, lease, blocks: open?.blocks.size ?? 0 }
}

export const addBlocks: Apply<'add-blocks'> = (context, command) => {
  const { write, record } = checkBlocks(context, command)
  // Fail early, rather than at the commit after the whole upload.
  if (write.append) checkAppendQuota(context, write, command.blocks)
  else {
    const bytes = command.blocks.reduce(
      (sum, { index, sizeBytes }) => sum + sizeBytes - (write.blocks.get(index)?.sizeBytes ?? 0),
      write.sizeBytes,
    )
    checkWriteQuota(context, write, bytes)
  }
  record()
  return { ok: true }
}

export const commitAppend: Apply<'commit-append'> = (context, command) => {
  const { state, timeMs } = context
  const { from, blockCount, seam } = command
  const { write, record } = checkBlocks(context, command)
  if (!write.append) throw badCommand(command, `${command.fileId} is not an append`)
  const node = appendedTo(context, write)
  const sizes = sizesOf(write, command.blocks)
  const inRange = sizes.keys().every(index => index >= from && index < blockCount)
  if (from > node.blocks.length || !inRange || sizes.size !== blockCount - from)
    throw badCommand(
      command,
      `${command.fileId} does not have exactly the blocks ${from} to ${blockCount - 1}`,
    )
  const replacedBytes = node.blocks.slice(from).reduce((sum, block) => sum + block.sizeBytes, 0)
  const addedBytes = sizes.values().reduce((sum, bytes) => sum + bytes, -replacedBytes)
  if (addedBytes < 0) throw badCommand(command, 'an append does not shorten its file')
  checkQuota(state.tree, node.parent!, { bytes: addedBytes * node.shape.replication })
  record()
  const { sizeBytes, blocks } = state.append(write, node, from, timeMs, seam)
  return { ok: true, sizeBytes, partitions: blocks.length }
}

/** Checks the blocks that a command reports, and changes nothing before `record`. */
function checkBlocks(
  context: CommandContext,
  command: CommandOf<'add-blocks' | 'commit-append'>,
): { write: OpenWrite; record: () => void } {
  const { state, limits } = context
  const limit = limits.blocksPerCommandMax
  if (command.blocks.length > limit) throw badCommand(command, `at most ${limit} blocks an entry`)
  const write = leasedWrite(context, command.fileId, command.lease)
  const first = write.append ? firstOfAppend(context, write) : 0
  for (const report of command.blocks) {
    const name = parseBlockId(report.blockId)
    if (name === undefined || name.fileId !== command.fileId || name.index !== report.index) {
      throw badCommand(command, `${report.blockId} is not block ${report.index} of ${command.fileId}`)
    }
    checkBlockReport(context, command, report)
    // Only an append that merges blocks names its lease in them.
    if (report.index < first && appendLeaseOf(name.writeId) !== write.lease)
      throw badCommand(command, `an append writes from block ${first} on`)
  }
  const record = (): void => {
    for (const report of command.blocks) state.addBlock(write, report)
  }
  return { write, record }
}

export const commitFile: Apply<'commit-file'> = (context, command) => {
  const { state, timeMs } = context
  const { fileId, blockCount } = command
  const visible = state.files.visible(fileId)
  const open = state.writes.get(fileId)
  // A duplicate commit.
  if (visible !== undefined && open === undefined) {
    return { ok: true, sizeBytes: visible.sizeBytes, partitions: visible.blocks.length }
  }
  const write = completeWrite(context, command, { fileId, blockCount, lease: command.lease })
  const { names, replaced } = checkTarget(context, write, {
    bytes: write.sizeBytes * write.shape.replication,
  })
  if (replaced !== undefined) state.remove(replaced, timeMs)
  const parent = state.tree.makeDirectories(names.slice(0, -1), timeMs)
  const node = state.commitWrite(write, parent, names.at(-1)!, timeMs)
  const answer = { ok: true, sizeBytes: node.sizeBytes, partitions: node.blocks.length } as const
  return replaced === undefined ? answer : { ...answer, replaced: replaced.fileId }
}

/** Checks that a file may be created at the path, and returns the file that it would replace. */
export function checkTarget(
  context: CommandContext,
  write: Pick<OpenWrite, 'path' | 'overwrite' | 'parents'>,
  { bytes }: { bytes: number },
): { names: string[]; replaced: FileNode | undefined } {
  const { tree } = context.state
  const names = pathNames(write.path)
  if (names.length === 0) throw isADirectory('/')
  const there = tree.find(names)
  if (there?.kind === 'directory') throw isADirectory(write.path)
  if (there !== undefined && !write.overwrite) throw alreadyExists(write.path)
  const above = names.slice(0, -1)
  const { lowest, missing } = tree.resolvePrefix(above)
  if (missing > 0 && !write.parents) throw notFound(joinNames(above))
  checkEntryLimit(context, missing + 1)
  const freed = there === undefined ? 0 : there.sizeBytes * there.shape.replication
  checkQuota(tree, lowest, { names: there === undefined ? missing + 1 : 0, bytes: bytes - freed })
  return { names, replaced: there }
}

/** Checks the quota for the bytes so far. The path is validated at the commit. */
function checkWriteQuota({ state: { tree } }: CommandContext, write: OpenWrite, bytes: number): void {
  const names = pathNames(write.path)
  const there = tree.tryFind(names)
  const freed = there?.kind === 'file' ? there.sizeBytes * there.shape.replication : 0
  checkQuota(tree, tree.lowest(names.slice(0, -1)), { bytes: bytes * write.shape.replication - freed })
}

export function completeWrite(
  context: CommandContext,
  command: NamespaceCommand,
  { fileId, blockCount, lease }: { fileId: FileId; blockCount: number; lease?: number | undefined },
): OpenWrite {
  const write = leasedWrite(context, fileId, lease)
  if (write.append) throw badCommand(command, `${fileId} is an append`)
  // Indices are distinct, so the right count with the highest in range means that all are there.
  const all = write.blocks.size === blockCount && write.blocks.keys().every(index => index < blockCount)
  if (!all) throw badCommand(command, `${fileId} has ${write.blocks.size} of ${blockCount} blocks`)
  return write
}

/** Throws BAD_MESSAGE if the block's index, size, hash or holders are invalid. */
export function checkBlockReport(
  { limits }: CommandContext,
  command: NamespaceCommand,
  report: BlockReport,
): void {
  const reason = blockReportError(report, limits.blocksPerFileMax)
  if (reason !== undefined) throw badCommand(command, `${report.blockId}: ${reason}`)
}

function blockReportError(
  { index, sizeBytes, sha256, holders }: BlockReport,
  blocksMax: number,
): string | undefined {
  if (index >= blocksMax) return `a file has at most ${blocksMax} blocks`
  if (!Number.isSafeInteger(sizeBytes) || sizeBytes < 1) return 'a block has at least one byte'
  if (!SHA256_PATTERN.test(sha256)) return 'its SHA-256 has 64 hexadecimal digits'
  if (holders.length === 0 || holders.length > HOLDERS_MAX) return `it has 1 to ${HOLDERS_MAX} holders`
  if (new Set(holders).size !== holders.length) return 'a holder is named twice'
  return undefined
}
