import assert from 'node:assert/strict'
import { join } from 'node:path'
import { sleep } from '../../../src/base/index.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, type Figures } from '../figures.ts'
import { installedEngines, PYTHON, startProcess } from '../peers/other-engine.ts'
import { eventsOf, idSumOf } from './event-files.ts'

const FILES_PER_ROUND = 10
/** Lets a loop record its batch and become idle, so that the next turn does not pay for that. */
const PAUSE_MS = 300
/** As many as the three peers have workers. */
const SPARK_THREADS = 3

type Program = Awaited<ReturnType<typeof startProcess>>

interface Arrival {
  /** From the start of the put to the query's result. */
  totalMs: number
  /** The part of it that the save took. */
  saveMs: number
}

/** The time from the put of a small file to its rows in a query: with `follow`, with a direct save, and in Spark. */
export async function arrivalLatency(figures: Figures, rounds: number): Promise<void> {
  const files = 1 + rounds * FILES_PER_ROUND
  const { follow, direct } = await shoalArrivals(files)
  const runs = {
    'first run': (arrivals: Arrival[], key: keyof Arrival) => arrivals[0]![key],
    [`median of ${files - 1}`]: (arrivals: Arrival[], key: keyof Arrival) =>
      median(arrivals.slice(1).map(arrival => arrival[key])),
  }
  for (const [run, of] of Object.entries(runs)) {
    const [followMs, saveMs] = [of(follow, 'totalMs'), of(direct, 'saveMs')]
    const allowedMs = 1.5 * saveMs + 200
    figures.add({
      name: `put to query with follow, ${run}`,
      value: ms(followMs),
      against: `${ms(allowedMs)}: 1.5 × a direct save of ${ms(saveMs)} + 200 ms`,
      score: followMs / allowedMs,
      ...(run !== 'first run' && { target: { atMost: 1 } }),
    })
    figures.add({ name: `put to query with a direct save, ${run}`, value: ms(of(direct, 'totalMs')) })
  }

  if (installedEngines(['spark-sql'], SPARK_THREADS).length === 0) return
  // Spark does not take turns with the others: while idle, it lists its folder every 10 ms, which would slow them.
  const script = join(import.meta.dirname, 'structured-streaming.py')
  await using spark = await startProcess('Spark Structured Streaming', PYTHON, [script, `${SPARK_THREADS}`])
  const arrivals: Arrival[] = []
  for (let file = 0; file < files; file++) arrivals.push(await arrive(spark, file))
  for (const [run, of] of Object.entries(runs))
    figures.add({
      name: `put to query in ${spark.name}, ${run}`,
      value: ms(of(arrivals, 'totalMs')),
      against: `${ms(of(follow, 'totalMs'))} with follow`,
    })
}

/** Each contender has its own process and mesh, so that neither warms the other up. */
async function shoalArrivals(files: number): Promise<Record<'follow' | 'direct', Arrival[]>> {
  await using stack = new AsyncDisposableStack()
  const start = async (mode: string): Promise<Program> => {
    const { directory } = stack.use(await BenchMesh.start({ peers: 3, workers: 1, http: false }))
    const script = join(import.meta.dirname, 'arrival-program.ts')
    return stack.use(await startProcess('Shoal', process.execPath, [script, directory, mode]))
  }
  const programs = { follow: await start('follow'), direct: await start('direct') }
  const [follow, direct]: [Arrival[], Arrival[]] = [[], []]
  for (let file = 0; file < files; file++) {
    direct.push(await arrive(programs.direct, file))
    follow.push(await arrive(programs.follow, file))
  }
  return { follow, direct }
}

async function arrive(program: Program, file: number): Promise<Arrival> {
  await sleep(PAUSE_MS)
  const [idSum, totalMs, saveMs] = (await program.ask({ name: `${file}.jsonl`, text: eventsOf(file) })).answer
  assert.equal(idSum, idSumOf(file + 1), `the sum of the ids in ${program.name}`)
  return { totalMs: totalMs!, saveMs: saveMs! }
}
