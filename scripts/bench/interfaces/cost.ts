import { writeFileSync } from 'node:fs'
import { orUndefined } from '../../../src/base/fallbacks.ts'
import { sleep } from '../../../src/base/index.ts'
import { peakResidentBytes, residentBytes } from '../bench-mesh.ts'
import { treeOf, treeSeconds } from '../peers/engine.ts'
import type { Case } from './case.ts'
import type { Lab } from './lab.ts'

export interface Cost {
  /** Processor time of this process, its commands, the peers and their workers. */
  seconds: number
  /** The sum of what each of these processes had resident at its peak, beyond what it had before. */
  bytes: number
}

const QUIET = { sampleMs: 50, seconds: 0.015, samplesMax: 200 }

/** Runs a case once. */
export async function costOf(each: Case, lab: Lab): Promise<Cost> {
  await using round = new AsyncDisposableStack()
  lab.round = round
  const work = await each.prepare(lab)
  await untilQuiet((await rootsOf(lab)).slice(1))
  const roots = await rootsOf(lab)
  const bytesBefore = total(roots, resetPeak)
  lab.commandBytes = 0
  const secondsBefore = new Map(roots.map(pid => [pid, treeSeconds(pid)]))
  await work()
  // The work may have started a peer. One that has exited no longer counts.
  const rootsAfter = await rootsOf(lab)
  return {
    seconds: rootsAfter.reduce((sum, pid) => sum + treeSeconds(pid) - (secondsBefore.get(pid) ?? 0), 0),
    bytes: Math.max(0, total(rootsAfter, peakResidentBytes) - bytesBefore) + lab.commandBytes,
  }
}

/** This process, and then the peers. */
async function rootsOf({ bench }: Lab): Promise<number[]> {
  return [process.pid, ...(await bench.localPeers()).map(({ pid }) => pid)]
}

function secondsOf(roots: readonly number[]): number {
  return roots.reduce((sum, pid) => sum + (orUndefined(() => treeSeconds(pid)) ?? 0), 0)
}

/** Processes that exit meanwhile count as nothing. */
function total(roots: readonly number[], bytesOf: (pid: number) => number): number {
  return roots
    .flatMap(root => orUndefined(() => treeOf(root)) ?? [root])
    .reduce((sum, pid) => sum + (orUndefined(() => bytesOf(pid)) ?? 0), 0)
}

/** @returns the resident bytes, from which Linux now counts the peak. */
function resetPeak(pid: number): number {
  writeFileSync(`/proc/${pid}/clear_refs`, '5')
  return residentBytes(pid)
}

/** Peers delete and copy blocks in the background, which would count for the next case. */
async function untilQuiet(roots: readonly number[]): Promise<void> {
  for (let sample = 0; sample < QUIET.samplesMax; sample++) {
    const before = secondsOf(roots)
    await sleep(QUIET.sampleMs)
    if (secondsOf(roots) - before < QUIET.seconds) return
  }
}
