import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { quotedString } from '@duckdb/node-api'
import type { Figures } from '../figures.ts'
import { PYTHON, startProcess, type EngineProcess } from '../peers/other-engine.ts'
import { cleanUp, type TableCase } from './case.ts'
import { checkContent, readWithDuckDb } from './checks.ts'
import {
  costText,
  describeFailure,
  PEERS,
  printResult,
  processorSecondsOf,
  ratioFigure,
  runCase,
  startPeers,
} from './run-case.ts'

/**
 * Starts both engines, which take turns at a first run and `rounds` warm ones. An engine that fails drops out.
 * @param input The local copy of the job's input.
 */
export async function againstSpark(
  figures: Figures,
  job: TableCase,
  input: string,
  rounds: number,
): Promise<void> {
  await using spark = await startProcess('Spark', PYTHON, [join(import.meta.dirname, 'spark.py'), `${PEERS}`])
  await using bench = await startPeers('1gb')
  const ours: number[] = []
  const theirs: number[] = []
  for (let round = 0; round <= rounds; round++) {
    const label = `${job.name}, ${round === 0 ? 'first' : 'warm'}`
    if (!ours.some(Number.isNaN)) {
      await cleanUp(bench.mesh, job, [job])
      ours.push(processorSecondsOf(await runCase(bench, bench.mesh, job, `${label}, Shoal`)))
    }
    if (!theirs.some(Number.isNaN)) theirs.push(await runSpark(spark, job, input, `${label}, Spark`))
  }
  const name = `${job.name} against ${spark.name}: processor time`
  figures.add(ratioFigure(`${name}, first`, ours.slice(0, 1), theirs.slice(0, 1)))
  figures.add({ ...ratioFigure(`${name}, warm`, ours.slice(1), theirs.slice(1)), target: { atMost: 1 } })
}

/** @returns its processor seconds, or NaN unless the result is right. */
async function runSpark(spark: EngineProcess, job: TableCase, input: string, label: string): Promise<number> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-bench-output-'))
  const output = join(folder.path, 'output')
  try {
    const cost = await spark.ask({ job: job.name, input, output })
    await checkContent(readWithDuckDb, quotedString(join(output, 'part-*.parquet')), job.content)
    printResult(label, costText(cost))
    return cost.processorSeconds
  } catch (error) {
    printResult(label, '', `with: ${describeFailure(error)}`)
    return Number.NaN
  }
}
