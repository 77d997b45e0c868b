import type {
  NamespaceAnswers,
  NamespaceCommand,
  NamespaceResult,
  Refusal,
} from './namespace/namespace-commands.ts'
import type { SlotCommand, SlotResult } from './slots/slot-table.machine.ts'

/** All log commands of the file system; `src/node` dispatches each to its sub-machine. */
export type DhtCommand = NamespaceCommand | SlotCommand
export type DhtResult = NamespaceResult | SlotResult

/** The result of each command on success. */
export interface DhtAnswers
  extends NamespaceAnswers, Record<SlotCommand['type'], Exclude<SlotResult, Refusal>> {}

/** The result of applying a command of this type. */
export type ResultOf<Command extends DhtCommand> = DhtAnswers[Command['type']] | Refusal

const SLOT_COMMANDS: ReadonlySet<string> = new Set<SlotCommand['type']>([
  'slots-assign',
  'slot-move-begin',
  'slot-move-promote',
  'slot-move-retire',
  'slot-move-cancel',
])

export function isSlotCommand(command: DhtCommand): command is SlotCommand {
  return SLOT_COMMANDS.has(command.type)
}
