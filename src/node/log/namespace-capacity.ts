import { ShoalError } from '../../base/index.ts'
import { MESH_LOG } from '../config.ts'
import type { LogCommand } from './replicated-state.machine.ts'

/** Commands that create files or directories. */
const CREATING_COMMANDS: ReadonlySet<string> = new Set([
  'mkdir',
  'hold-files',
  'begin-file',
  'begin-files',
  'put-file',
  'put-files',
  'commit-output',
])

/** The number of files and directories that fit into a heap of this size. */
export function namespaceCapacity(heapBytes: number): number {
  return Math.floor((heapBytes * MESH_LOG.namesHeapShare) / MESH_LOG.nameBytes)
}

/**
 * Rejects new files once the namespace fills the leader's heap. Every peer holds the whole namespace in memory, and
 * would crash. The check is outside the replicated state, which must not depend on a machine's size.
 * @throws BUSY
 */
export function checkNamespaceCapacity(
  { part, command }: LogCommand,
  names: number,
  heapBytes: number,
): void {
  if (part !== 'dht') return
  const commands = command.type === 'batch' ? command.commands : [command]
  if (!commands.some(({ type }) => CREATING_COMMANDS.has(type))) return
  const limit = namespaceCapacity(heapBytes)
  if (names < limit) return
  throw new ShoalError(
    'BUSY',
    { what: 'files and directories', limit },
    `the names of ${limit} files and directories fill the memory of the leader: remove some, or start peers with more heap, as with ` +
      `NODE_OPTIONS=--max-old-space-size=${Math.ceil((2 * heapBytes) / 2 ** 20)}`,
  )
}
