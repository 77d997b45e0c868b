import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '../../../src/base/index.ts'
import type { Build } from '../bench-mesh.ts'

export interface Traffic {
  /** Requests for buckets of a shuffle. */
  fetches: number
  /** Control and bulk connections that were opened. */
  handshakes: number
}

const PRELOAD = new URL('traffic-preload.ts', import.meta.url).href
/** By then the peers have written their last counts. */
const WRITTEN_MS = 2_000

/** The same build, whose peers count their traffic into `folder`. `SHOAL_BENCH_PROFILE` turns that off. */
export function countingBuild(build: Build, folder: string): Build {
  const env = build.env ?? process.env
  const options = `${env['NODE_OPTIONS'] ?? ''} --import=${PRELOAD}`
  return { ...build, env: { ...env, NODE_OPTIONS: options, SHOAL_BENCH_TRAFFIC: folder } }
}

/** The totals of these peers since their start. */
export async function trafficOf(pids: readonly number[], folder: string): Promise<Traffic> {
  await sleep(WRITTEN_MS)
  const total: Traffic = { fetches: 0, handshakes: 0 }
  for (const file of pids.map(pid => join(folder, `${pid}.json`)).filter(existsSync)) {
    const { fetches, handshakes }: Traffic = JSON.parse(readFileSync(file, 'utf8'))
    total.fetches += fetches
    total.handshakes += handshakes
  }
  return total
}
