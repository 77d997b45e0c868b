import { ShoalError, type FileId } from '../../../base/index.ts'
import { FileNames, SAVED_FILES_MAX, savedTwice, tooManyFiles } from '../../../base/paths/output-layout.ts'
import { FILE_ID_PATTERN, parseBlockId } from '../../block-id.ts'
import { joinNames, pathNames } from '../../paths.ts'
import {
  badCommand,
  creatablePath,
  checkReplication,
  checkEntryLimit,
  type Apply,
  type CommandContext,
} from './command-context.ts'
import { leaseMsOf, checkLeaseLimit } from './leases.ts'
import { attemptDirectory, type CommandOf, type StagedFile } from '../namespace-commands.ts'
import { newWrite, type OpenWrite } from '../tree/namespace-state.ts'
import { notADirectory } from '../../../base/paths/path-errors.ts'
import { copyString } from '../tree/compact-strings.ts'
import { checkQuota } from '../tree/quotas.ts'
import { checkNoSnapshots } from './snapshot-changes.ts'
import { checkBlockReport, completeWrite } from './writes.ts'

/**
 * Task output with custom file names. It is staged in batches in a per-attempt directory, which becomes a part of the
 * job.
 */

export const beginFiles: Apply<'begin-files'> = (context, command) => {
  const { state, timeMs, index } = context
  const { fileIds, format, replication } = command
  checkReplication(command, replication)
  const path = copyString(joinNames(creatablePath(command.path)))
  checkDistinct(command, fileIds)
  const unfit = fileIds.find(id => !FILE_ID_PATTERN.test(id) || state.files.has(id) || state.writes.has(id))
  if (unfit !== undefined) throw badCommand(command, `file id ${unfit} is malformed or in use`)
  checkLeaseLimit(context, fileIds.length)
  const expiresAtMs = timeMs + leaseMsOf(context, command)
  const shape = state.shapeOf({ format, replication, partitionBytes: undefined })
  for (const fileId of fileIds) {
    const write = newWrite({ fileId, path, shape, expiresAtMs, lease: index })
    state.writes.set(write.fileId, write)
  }
  return { ok: true }
}

export const stageFiles: Apply<'stage-files'> = (context, command) => {
  const { state, timeMs } = context
  const { tree } = state
  const { files, before, part } = command
  const parts = tree.get(joinNames(creatablePath(command.directory)))
  if (parts.kind === 'file') throw notADirectory(command.directory)
  if (!/^[\w-]+$/.test(command.attempt) || (part !== undefined && !/^part-[\w.-]+$/.test(part)))
    throw badCommand(command, 'an attempt and a part have plain names')
  const own = creatablePath(attemptDirectory(command.directory, command.attempt))
  const attempt = tree.find(own)
  if (attempt?.kind === 'file') throw notADirectory(joinNames(own))
  if (attempt !== undefined) checkNoSnapshots(context, attempt)
  if ((attempt?.sums.files ?? 0) !== before) {
    const path = joinNames(own)
    throw new ShoalError('LEASE_LOST', { path }, `files of ${path} were removed while their task ran`)
  }
  checkDistinct(
    command,
    files.map(({ fileId }) => fileId),
  )
  const writes = files.map(file => writeOf(context, command, file))
  const isLate = part !== undefined && parts.entries.has(part)
  if (isLate) {
    for (const write of writes) state.dropWrite(write)
    if (attempt !== undefined) state.remove(attempt, timeMs)
    return { ok: true }
  }
  if (part !== undefined && parts.sums.files + before + files.length > SAVED_FILES_MAX) throw tooManyFiles()
  const taken = new FileNames()
  // An upper bound: a new directory is counted once for each file in it.
  let names = tree.resolvePrefix(own).missing
  const places = files.map(({ name }) => {
    taken.add(name)
    const place = pathNames(`${joinNames(own)}/${name}`)
    if (tree.find(place) !== undefined) throw savedTwice(name)
    names += Math.min(tree.resolvePrefix(place).missing, place.length - own.length)
    return place
  })
  if (part !== undefined) pathNames(`${command.directory}/${part}`)
  const bytes = writes.reduce(
    (sum, { sizeBytes, shape }, at) =>
      sum + (sizeBytes + (files[at]!.block?.sizeBytes ?? 0)) * shape.replication,
    0,
  )
  checkEntryLimit(context, names)
  checkQuota(tree, tree.lowest(own), { names, bytes })

  const directory = tree.makeDirectories(own, timeMs)
  for (const [at, write] of writes.entries()) {
    const { block } = files[at]!
    const place = places[at]!
    if (block !== undefined) state.addBlock(write, block)
    state.commitWrite(write, tree.makeDirectories(place.slice(0, -1), timeMs), place.at(-1)!, timeMs)
  }
  if (part !== undefined) state.move(directory, parts, part, timeMs)
  return { ok: true }
}

function writeOf(context: CommandContext, command: CommandOf<'stage-files'>, file: StagedFile): OpenWrite {
  const write = completeWrite(context, command, file)
  const { block } = file
  if (block === undefined) return write
  const name = parseBlockId(block.blockId)
  const isOnly =
    name?.fileId === file.fileId && name.index === 0 && block.index === 0 && file.blockCount === 0
  if (!isOnly) throw badCommand(command, `${block.blockId}: it is not the only block of ${file.fileId}`)
  checkBlockReport(context, command, block)
  return write
}

function checkDistinct(command: CommandOf<'begin-files' | 'stage-files'>, fileIds: readonly FileId[]): void {
  if (new Set(fileIds).size < fileIds.length) throw badCommand(command, 'a file id is named twice')
}
