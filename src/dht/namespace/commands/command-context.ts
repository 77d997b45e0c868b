import { ShoalError, type FileId } from '../../../base/index.ts'
import type { NamespaceLimits } from '../../config.ts'
import type { CommandOf, CommandType, NamespaceAnswers, NamespaceCommand } from '../namespace-commands.ts'
import type { NamespaceState } from '../tree/namespace-state.ts'
import { invalidPath, joinNames, pathNames, TRASH_NAME } from '../../paths.ts'
import { readOnly, SNAPSHOT_NAME } from '../tree/snapshots.ts'

/** The state and limits that a command runs against, and its position in the log. */
export interface CommandContext {
  readonly state: NamespaceState
  readonly limits: NamespaceLimits
  /** Log time. */
  readonly timeMs: number
  /** Log index. */
  readonly index: number
}

/** Applies a command of this type. To refuse it, it throws a `ShoalError` before it changes anything. */
export type Apply<Type extends CommandType> = (
  context: CommandContext,
  command: CommandOf<Type>,
) => NamespaceAnswers[Type]

/** Limit on the replicas of one block, which bounds what a bad command can store. */
export const HOLDERS_MAX = 16

export function badCommand(command: NamespaceCommand, reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError('BAD_MESSAGE', { type: command.type, reason }, `${command.type} refused: ${reason}`)
}

/** Splits a path that is to be modified. Throws READ_ONLY in a snapshot. */
export function mutablePath(path: string): string[] {
  const names = pathNames(path)
  if (names.includes(SNAPSHOT_NAME)) throw readOnly(joinNames(names))
  return names
}

/** Splits a path that is to be created. Throws READ_ONLY in a snapshot, INVALID_PATH in the trash. */
export function creatablePath(path: string): string[] {
  const names = mutablePath(path)
  if (names[0] === TRASH_NAME) {
    throw invalidPath(joinNames(names), `/${TRASH_NAME} is the trash, which only rm fills`)
  }
  return names
}

/** Throws BUSY if `count` more files and directories would exceed `entriesMax`. */
export function checkEntryLimit({ state, limits }: CommandContext, count: number): void {
  const limit = limits.entriesMax
  if (state.files.size + state.tree.root.sums.directories + count <= limit) return
  throw new ShoalError(
    'BUSY',
    { what: 'files and directories', limit },
    `the mesh holds at most ${limit} files`,
  )
}

/** Throws BAD_MESSAGE if the replication factor is out of range. */
export function checkReplication(command: NamespaceCommand, replication: number): void {
  if (Number.isInteger(replication) && replication >= 1 && replication <= HOLDERS_MAX) return
  throw badCommand(command, `replication is a whole number from 1 to ${HOLDERS_MAX}`)
}

/** Throws BAD_MESSAGE if a file or an open write has this id. */
export function checkIdUnused({ state }: CommandContext, command: NamespaceCommand, fileId: FileId): void {
  if (state.files.has(fileId) || state.writes.has(fileId))
    throw badCommand(command, `file id ${fileId} is in use`)
}
