import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { basename, join } from 'node:path'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import { measured, type Contender, type Engine } from '../peers/engine.ts'
import { installedEngines, PYTHON, startProcess } from '../peers/other-engine.ts'
import { NODE } from '../peers/report.ts'
import { RECORD_JOB_NAMES, RECORD_JOBS, type PlacedOrder, type RecordOrder } from './jobs.ts'
import { savedAnswer } from './record-files.ts'
import { DUCKDB, SPARK, statementsOf } from './record-sql.ts'
import { SHOAL_JOBS, TABLE } from './shoal-jobs.ts'

/** With one worker each. The SQL engines have as many threads. */
const PEERS = 3
const OUTPUT = '/output'

export function shoal(name: string, build: Build): Contender<RecordOrder> {
  return { name, start: () => startShoal(name, build) }
}

export const plainNode: Contender<RecordOrder> = {
  name: NODE,
  jobs: RECORD_JOB_NAMES.filter(job => !['sql-map-sql', 'sql-objects', 'json-table'].includes(job)),
  start() {
    // Its sort and groups hold all records in memory.
    const heap = `--max-old-space-size=${Math.floor(totalmem() / 2 / 2 ** 20)}`
    return startOther(
      NODE,
      process.execPath,
      [heap, join(import.meta.dirname, 'node-jobs.ts')],
      order => order,
    )
  },
}

/** DuckDB and Spark SQL, if they are chosen and installed. */
export function sqlEngines(ids: readonly string[]): Contender<RecordOrder>[] {
  const chosen = ids.filter(id => id === 'duckdb' || id === 'spark-sql')
  return installedEngines(chosen, PEERS).map(({ name, args, isSpark }) => ({
    name,
    jobs: RECORD_JOB_NAMES.filter(job => job !== 'json-table'),
    startsOnce: isSpark,
    start: () =>
      startOther(name, PYTHON, args, order => ({
        job: 'statements',
        texts: statementsOf(isSpark ? SPARK : DUCKDB, order),
      })),
  }))
}

async function startOther(
  name: string,
  program: string,
  args: string[],
  messageOf: (order: PlacedOrder) => object,
): Promise<Engine<RecordOrder>> {
  const child = await startProcess(name, program, args)
  return {
    name: child.name,
    async run(order) {
      await using folder = await tempFolder('bench-output')
      const placed = { ...order, output: join(folder.path, 'output') }
      const turn = await child.ask(messageOf(placed))
      return RECORD_JOBS[order.job].saves === undefined
        ? turn
        : { ...turn, answer: await savedAnswer(placed) }
    },
    [Symbol.asyncDispose]: () => child[Symbol.asyncDispose](),
  }
}

/** Storing the inputs in the mesh is not measured, nor is fetching the saved files. */
async function startShoal(name: string, build: Build): Promise<Engine<RecordOrder>> {
  const bench = await BenchMesh.start({ peers: PEERS, workers: 1, build })
  const pids = bench.peers.map(({ pid }) => pid)
  const access = { peers: bench.peers.flatMap(({ addresses }) => addresses), meshKey: await bench.meshKey() }
  const warnings = new Set<string>()
  const stored = new Set<string>()
  async function store({ job, inputs }: RecordOrder, at: number): Promise<string> {
    const path = `/${RECORD_JOBS[job].inputs[at]}`
    if (!stored.has(path)) await bench.mesh.fs.put(path, createReadStream(inputs[at]!))
    stored.add(path)
    return path
  }
  return {
    name,
    async run(order) {
      const inputs: RecordOrder['inputs'] = [await store(order, 0)]
      for (let at = 1; at < order.inputs.length; at++) inputs.push(await store(order, at))
      const placed = { ...order, inputs, output: OUTPUT, hasNestedTypes: build === CHECKOUT }
      // Each turn is a program of its own, or it would find the map outputs of the turn before.
      await using mesh = await build.attach({ ...access, onWarning: text => warnings.add(text) })
      const turn = await measured(pids, async () => {
        const answer = await SHOAL_JOBS[order.job](mesh, placed)
        return answer === undefined ? [] : [answer]
      })
      if (RECORD_JOBS[order.job].saves === undefined) return turn
      return { ...turn, answer: await takeSaved(bench, order) }
    },
    async [Symbol.asyncDispose]() {
      for (const text of warnings) console.log(`    ${name} warned: ${text}`)
      await bench[Symbol.asyncDispose]()
    },
  }
}

/** Checks what a job has saved in the mesh, and removes it. */
async function takeSaved({ mesh }: BenchMesh, order: RecordOrder): Promise<number[]> {
  if (order.job === 'json-table') {
    await mesh.table(TABLE).saveAsParquet(OUTPUT)
    await mesh.execute(`drop table ${TABLE}`)
  }
  await using folder = await tempFolder('bench-output')
  for (const { path } of await mesh.fs.ls(OUTPUT))
    await writeFile(join(folder.path, basename(path)), mesh.fs.get(path))
  await mesh.fs.rm(OUTPUT, { recursive: true, skipTrash: true })
  return await savedAnswer({ ...order, output: folder.path })
}
