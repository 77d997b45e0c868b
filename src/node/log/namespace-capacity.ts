import { ShoalError } from '../../base/index.ts'
import { MESH_LOG } from '../config.ts'
import type { LogCommand } from './replicated-state.machine.ts'

/** Commands that make files or directories. */
const CREATING_COMMANDS: ReadonlySet<string> = new Set([
  'mkdir',
  'begin-file',
  'begin-files',
  'put-file',
  'put-files',
  'commit-output',
])

/** How many files and directories fit into the heap of a peer that has so many bytes for it. */
export function namespaceCapacity(heapBytes: number): number {
  return Math.floor((heapBytes * MESH_LOG.namesHeapShare) / MESH_LOG.nameBytes)
}

/**
 * Refuses to make more files than the memory of the leader holds: every peer has all names in its heap, and would end when that
 * is full. Not a rule of the replicated state, which must be the same on machines of all sizes.
 * @throws BUSY
 */
export function checkNamespaceCapacity(
  { part, command }: LogCommand,
  names: number,
  heapBytes: number,
): void {
  if (part !== 'dht' || !CREATING_COMMANDS.has(command.type)) return
  const limit = namespaceCapacity(heapBytes)
  if (names < limit) return
  throw new ShoalError(
    'BUSY',
    { what: 'files and directories', limit },
    `the names of ${limit} files and directories fill the memory of the leader: remove some, or start peers with more heap, as with ` +
      `NODE_OPTIONS=--max-old-space-size=${Math.ceil((2 * heapBytes) / 2 ** 20)}`,
  )
}
