import { invalidOption } from '../../base/index.ts'
import { PEER } from '../config.ts'
import { defaultWorkers, type Machine } from '../machine.ts'

const MIB = 2 ** 20

/** A peer's memory limits, by purpose. */
export interface MemoryBudget {
  /** The total, beyond what an idle peer uses. */
  totalBytes: number
  /** The tables and buffers of one task. */
  taskBytes: number
  /** The same for all running tasks together. */
  tasksBytes: number
  /** Cached partitions. */
  cacheBytes: number
  /** Map outputs and undelivered results. */
  outputBytes: number
  broadcastBytes: number
  /** One worker's heap in MiB: its task's memory, plus headroom for user code. */
  oldSpaceMb: number
  /** The heap of a worker that runs alone, to retry a task that ran out of memory. */
  aloneOldSpaceMb: number
}

export type MemoryOptions = Partial<MemoryBudget> & { memoryBytes?: number }

/**
 * Divides a peer's memory: a third of `memoryBytes` for tasks, a quarter for the cache, and an eighth each for outputs
 * and broadcasts. The rest covers untracked memory: garbage (heaps grow to 1.5 times their live size) and data in
 * flight. Without `memoryBytes`, the peer gets a share of the machine's memory in proportion to its workers, as other
 * peers may run there. Explicit options override the computed parts.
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
  // Heaps may be overcommitted, as they are rarely all full at once. A single heap must fit the machine.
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
  throw invalidOption('memoryBytes', reason)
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
