import { availableParallelism, totalmem } from 'node:os'
import { basename } from 'node:path'
import { PEER } from './config.ts'
import type { TaskPlace } from './peer-options.ts'

/** What peers find on the machine that they run on. */
export interface Machine {
  /** Processors that this process may use. */
  cores: number
  memoryBytes: number
}

/** A container may have less than its machine. */
export function thisMachine(): Machine {
  const limitBytes = process.constrainedMemory()
  const memoryBytes = limitBytes > 0 ? Math.min(limitBytes, totalmem()) : totalmem()
  return { cores: availableParallelism(), memoryBytes }
}

/**
 * Workers of a peer that is not told how many: the cores, shared among the `peers` that are started together on the machine;
 * the first ones get what is left over. Fewer where there is little memory: each takes some by itself.
 * @param peer.index which of the peers it is, from 0
 * @param peer.memoryBytes what it was told to live with
 */
export function defaultWorkers(
  { cores, memoryBytes }: Machine,
  peer: { peers?: number; index?: number; memoryBytes?: number | undefined } = {},
): number {
  const { peers = 1, index = 0 } = peer
  const share = Math.floor((cores + peers - 1 - (index % peers)) / peers)
  const memoryLimit = (peer.memoryBytes ?? memoryBytes / (peers * PEER.machineForHeaps)) / PEER.workerBytes
  return Math.max(1, Math.min(share, Math.floor(memoryLimit)))
}

/**
 * Where a peer's tasks run when nobody says: in processes of their own, where that was measured and Node may start itself. A
 * program that is one file, or an Electron, is no Node that runs other modules.
 */
export function defaultTaskIsolation(): TaskPlace {
  const mayStart = process.permission?.has('child') !== false
  const isNode = /^node(js)?$/.test(basename(process.execPath))
  return process.platform === 'linux' && mayStart && isNode ? 'processes' : 'threads'
}
