import { availableParallelism, totalmem } from 'node:os'
import { basename } from 'node:path'
import { ShoalError } from '../base/errors.ts'
import { PEER } from './config.ts'
import type { TaskIsolation } from './peer-options.ts'

/** The CPU and memory available to the peers on a host. */
export interface Machine {
  /** Processors that this process may use. */
  cores: number
  memoryBytes: number
}

/** A peer must sync directories and signal process groups, which Windows cannot do. @throws PLATFORM_UNSUPPORTED */
export function checkPlatform(): void {
  const { platform } = process
  if (platform !== 'win32') return
  const text =
    'a peer cannot run on Windows itself: install WSL with `wsl --install`, and run Shoal there. ' +
    'To use a mesh on other machines from here, run `shoal join CODE --client`'
  throw new ShoalError('PLATFORM_UNSUPPORTED', { platform }, text)
}

/** Respects the limits of a container. */
export function thisMachine(): Machine {
  const limitBytes = process.constrainedMemory()
  const memoryBytes = limitBytes > 0 ? Math.min(limitBytes, totalmem()) : totalmem()
  return { cores: availableParallelism(), memoryBytes }
}

/**
 * The default worker count: the cores, divided among the `peers` that start together, with the remainder going to the
 * first ones. It is lower if memory is short, as each worker has a fixed overhead.
 * @param peer.index The zero-based index among those peers.
 * @param peer.memoryBytes The peer's memory budget.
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
 * Tasks run in child processes on Linux, where that was measured, if Node may spawn itself. Single-executable
 * applications and Electron cannot run other modules that way.
 */
export function defaultTaskIsolation(): TaskIsolation {
  const mayStart = process.permission?.has('child') !== false
  const isNode = /^node(js)?$/.test(basename(process.execPath))
  return process.platform === 'linux' && mayStart && isNode ? 'processes' : 'threads'
}
