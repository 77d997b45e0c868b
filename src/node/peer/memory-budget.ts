import { ShoalError } from '../../base/index.ts'
import { PEER } from '../config.ts'
import { defaultWorkers, type Machine } from '../machine.ts'

const MIB = 2 ** 20

/** What a peer may hold, in bytes, by what it is for. */
export interface MemoryBudget {
  /** All of it, beyond what an idle peer takes. */
  totalBytes: number
  /** One task, in tables and buffers… */
  taskBytes: number
  /** …and all that run, together. */
  tasksBytes: number
  /** Cached partitions. */
  cacheBytes: number
  /** Sealed outputs. */
  outputBytes: number
  broadcastBytes: number
  /** Heap of one worker thread, in MiB: what its task may hold, and what user code holds beside. */
  oldSpaceMb: number
  /** The same of a worker that has no others beside it, for a task whose heap was too small. */
  aloneOldSpaceMb: number
}

export type MemoryOptions = Partial<MemoryBudget> & { memoryBytes?: number }

/**
 * What a peer with so many workers may hold. One number is divided: a third for tasks, a quarter for cached partitions, an
 * eighth for outputs. The rest is for what nobody counts beforehand: garbage in the heaps, which grow to one and a half
 * times of what lives in them, and bytes on their way between peers and threads. Without `memoryBytes` a peer gets the
 * part of the machine's memory that its workers are of those that the machine could have, for others may run there.
 * Parts that are named themselves stay as they are.
 * @throws CONFIG_INVALID below `PEER.memoryBytesMin`
 */
export function memoryBudget(options: MemoryOptions, workers: number, machine: Machine): MemoryBudget {
  const { memoryBytes } = options
  const parts =
    memoryBytes === undefined
      ? partsOfMachine(options, workers, machine)
      : partsOfNumber(options, checked(memoryBytes))
  const tasksBytes = options.tasksBytes ?? parts.tasksBytes
  const { oldSpaceMb } = parts
  // Heaps may be more together than the machine has, for they are rarely full at once. One that is that large would be.
  const largestMb = Math.floor(machine.memoryBytes / PEER.machineForHeaps / MIB)
  const aloneMb = Math.min(Math.max(workers * oldSpaceMb, PEER.oldSpaceMb), largestMb)
  return {
    totalBytes: options.totalBytes ?? parts.totalBytes,
    tasksBytes,
    taskBytes: options.taskBytes ?? Math.min(parts.taskBytes, tasksBytes),
    cacheBytes: options.cacheBytes ?? parts.cacheBytes,
    outputBytes: options.outputBytes ?? parts.outputBytes,
    broadcastBytes: options.broadcastBytes ?? parts.broadcastBytes,
    oldSpaceMb,
    aloneOldSpaceMb: options.aloneOldSpaceMb ?? Math.max(oldSpaceMb, aloneMb),
  }
}

type Parts = Omit<MemoryBudget, 'aloneOldSpaceMb'>

function checked(memoryBytes: number): number {
  if (Number.isSafeInteger(memoryBytes) && memoryBytes >= PEER.memoryBytesMin) return memoryBytes
  const reason = `it must be at least ${PEER.memoryBytesMin / MIB} MiB in whole bytes, not ${memoryBytes}`
  throw new ShoalError('CONFIG_INVALID', { option: 'memoryBytes', reason }, `memoryBytes: ${reason}`)
}

function partsOfNumber(options: MemoryOptions, memoryBytes: number): Parts {
  const tasksBytes = Math.floor(memoryBytes / PEER.memoryForTasks)
  const taskBytes = options.taskBytes ?? options.tasksBytes ?? tasksBytes
  const heapMb = Math.ceil((PEER.heapPerTaskByte * taskBytes) / MIB) + PEER.heapFreeMb
  return {
    totalBytes: memoryBytes,
    tasksBytes,
    taskBytes,
    cacheBytes: Math.floor(memoryBytes / PEER.memoryForCache),
    outputBytes: Math.floor(memoryBytes / PEER.memoryForOutputs),
    broadcastBytes: Math.floor(memoryBytes / PEER.memoryForBroadcasts),
    oldSpaceMb: options.oldSpaceMb ?? heapMb,
  }
}

function partsOfMachine(options: MemoryOptions, workers: number, machine: Machine): Parts {
  const workerBytes = machine.memoryBytes / Math.max(workers, defaultWorkers(machine))
  const heapMb = Math.floor(workerBytes / PEER.machineForHeaps / MIB)
  const oldSpaceMb = options.oldSpaceMb ?? Math.min(PEER.oldSpaceMb, Math.max(PEER.oldSpaceMinMb, heapMb))
  const taskMb = Math.max(oldSpaceMb / 4, (oldSpaceMb - PEER.heapFreeMb) / PEER.heapPerTaskByte)
  const peerBytes = workers * workerBytes
  return {
    totalBytes: Math.floor(peerBytes / PEER.machineForAll),
    tasksBytes: Math.floor(peerBytes / PEER.machineForTasks),
    taskBytes: Math.min(PEER.taskBytes, Math.floor(taskMb * MIB)),
    cacheBytes: Math.floor(peerBytes / PEER.machineForCache),
    outputBytes: Math.floor(peerBytes / PEER.machineForOutputs),
    broadcastBytes: Math.floor(peerBytes / PEER.machineForBroadcasts),
    oldSpaceMb,
  }
}
