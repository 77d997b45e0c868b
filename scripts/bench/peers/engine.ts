import { readFileSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { cpuSeconds } from '../bench-mesh.ts'
import type { Order } from './workloads.ts'

/** No job takes so long on a machine that works. */
export const JOB_TIMEOUT_MS = 600_000

export interface Cost {
  processorSeconds: number
  wallSeconds: number
}

export interface Turn extends Cost {
  answer: number[]
}

/** An engine whose processes stay from job to job, so that all are equally warm. */
export interface Engine extends AsyncDisposable {
  readonly name: string
  /** It starts anew for each job instead, so a round to warm it up is of no use. */
  readonly isCold?: boolean
  run(order: Order): Promise<Turn>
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

function treeSeconds(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
  return children.reduce(
    (sum, child) => sum + treeSeconds(Number(child)),
    cpuSeconds(pid, { withChildren: true }),
  )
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
