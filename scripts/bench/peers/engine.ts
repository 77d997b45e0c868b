import { readdirSync, readFileSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { cpuSeconds } from '../bench-mesh.ts'
import type { Order } from './workloads.ts'

/** No job takes so long on a machine that works. */
export const JOB_TIMEOUT_MS = 600_000
const READ_ATTEMPTS = 10

export interface Cost {
  processorSeconds: number
  wallSeconds: number
}

export interface Turn extends Cost {
  answer: number[]
}

/** An engine whose processes stay from run to run. */
export interface Engine<O = Order> extends AsyncDisposable {
  readonly name: string
  run(order: O): Promise<Turn>
}

/** An engine that can be restarted. */
export interface Contender<O = Order> {
  name: string
  start(): Promise<Engine<O>>
  /** @default all */
  jobs?: readonly string[]
  /** It takes too long to start for more than one first run of each job. */
  startsOnce?: boolean
}

/** Measures a job: this process, the given ones, and all that those have started. */
export async function measured(pids: readonly number[], job: () => Promise<number[]>): Promise<Turn> {
  const spent = (): number => pids.reduce((sum, pid) => sum + treeSeconds(pid), cpuSeconds(process.pid))
  const before = spent()
  const startMs = performance.now()
  const answer = await job()
  const wallSeconds = (performance.now() - startMs) / 1_000
  return { answer, wallSeconds, processorSeconds: spent() - before }
}

/** Of a process and its descendants. One that has exited counts in its parent, once that has waited for it. */
export function treeSeconds(pid: number): number {
  for (let attempt = 1; ; attempt++) {
    try {
      return treeOf(pid).reduce((sum, each) => sum + cpuSeconds(each, { withChildren: true }), 0)
    } catch (error) {
      // A thread or process has exited meanwhile, so its time may have moved to one that was read before.
      if (attempt === READ_ATTEMPTS) throw error
    }
  }
}

/** Parents come before their children. Linux lists children by thread, and a JVM starts them from any thread. */
export function treeOf(pid: number): number[] {
  const children = readdirSync(`/proc/${pid}/task`).flatMap(thread =>
    readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' ').filter(Boolean),
  )
  return [pid, ...children.flatMap(child => treeOf(Number(child)))]
}

/** The answer of a sort: the checksum of its part files, one after the other. */
export async function checksumOf(
  paths: readonly string[],
  read: (path: string) => AsyncIterable<Uint8Array>,
): Promise<number[]> {
  let checksum = 0
  for (const path of paths.filter(each => /\/part-[^/]+$/.test(each)).sort()) {
    for await (const chunk of read(path)) checksum = crc32(chunk, checksum)
  }
  return [checksum]
}
