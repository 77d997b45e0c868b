import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { basename, join } from 'node:path'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import { measured, type Contender, type Engine } from '../peers/engine.ts'
import { installedEngines, PYTHON, startProcess } from '../peers/other-engine.ts'
import { NODE } from '../peers/report.ts'
import { SqlClient } from '../releases/sql-client.ts'
import {
  CHOSEN_DAY,
  RECORD_JOBS,
  SHAPE_JOB_NAMES,
  TABLE_OF_DAYS,
  WIDE_JOB_NAMES,
  type Input,
  type PlacedOrder,
  type RecordOrder,
} from './jobs.ts'
import { savedAnswer } from './record-files.ts'
import { DUCKDB, SPARK, statementsOf } from './record-sql.ts'
import { TABLE } from './shoal-jobs.ts'

/** With one worker each. The SQL engines have as many threads. */
const PEERS = 3
const OUTPUT = '/output'

/** The jobs that other engines can run. */
const PORTABLE_JOBS = [...SHAPE_JOB_NAMES, ...WIDE_JOB_NAMES].filter(job => job !== 'json-table')

/** The wide programs also run without the optimizer: unchanged, and with columns or days chosen by hand. */
export const VARIANTS = { unoptimized: 'Shoal, `optimize: false`', 'by-hand': 'Shoal, by hand' } as const
type Variant = keyof typeof VARIANTS

export function shoal(name: string, build: Build): Contender<RecordOrder> {
  return { name, start: () => startShoal(name, build) }
}

export function shoalVariant(variant: Variant): Contender<RecordOrder> {
  const name = VARIANTS[variant]
  return { name, jobs: WIDE_JOB_NAMES, start: () => startShoal(name, CHECKOUT, variant) }
}

export const plainNode: Contender<RecordOrder> = {
  name: NODE,
  jobs: PORTABLE_JOBS.filter(job => !job.startsWith('sql-')),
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
    jobs: PORTABLE_JOBS,
    startsOnce: isSpark,
    start: () =>
      startOther(name, PYTHON, args, order => ({
        job: 'statements',
        texts: statementsOf(isSpark ? SPARK : DUCKDB, order),
      })),
  }))
}

/** PySpark's RDDs, if they are chosen and installed. They run the wide programs as written. */
export function sparkRdds(ids: readonly string[]): Contender<RecordOrder>[] {
  const chosen = ids.filter(id => id === 'spark-rdd')
  return installedEngines(chosen, PEERS).map(({ name, args }) => ({
    name,
    jobs: WIDE_JOB_NAMES,
    startsOnce: true,
    start: () => startOther(name, PYTHON, args, order => ({ ...order, day: CHOSEN_DAY })),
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
async function startShoal(name: string, build: Build, variant?: Variant): Promise<Engine<RecordOrder>> {
  await using stack = new AsyncDisposableStack()
  const bench = stack.use(await BenchMesh.start({ peers: PEERS, workers: 1, build }))
  const client = stack.use(await SqlClient.start(bench))
  stack.defer(async () => {
    for (const text of await client.call('warnings')) console.log(`    ${name} warned: ${text}`)
  })
  const pids = [client, ...bench.peers].map(({ pid }) => pid)
  const stored = new Set<string>()
  async function store(order: RecordOrder, input: Input): Promise<string> {
    const path = `/${input}`
    if (stored.has(path)) return path
    if (input === TABLE_OF_DAYS) {
      const events = await store(order, 'events.parquet')
      await client.call('execute', `create table ${input} partitioned by (day) as from '${events}'`)
    } else {
      const at = RECORD_JOBS[order.job].inputs.indexOf(input)
      await bench.mesh.fs.put(path, createReadStream(order.inputs[at]!))
    }
    stored.add(path)
    return path
  }
  return Object.assign(stack.move(), {
    name,
    async run(order: RecordOrder) {
      const [first, ...others] = RECORD_JOBS[order.job].inputs
      const inputs: RecordOrder['inputs'] = [await store(order, first)]
      for (const input of others) inputs.push(await store(order, input))
      const placed = {
        ...order,
        inputs,
        output: OUTPUT,
        isByHand: variant === 'by-hand',
      }
      // Each turn is a program of its own, or it would find the map outputs of the turn before.
      await client.call('attach', variant && { optimize: false })
      const turn = await measured(pids, async () => {
        const answer = await client.call('recordJob', placed)
        return answer === undefined ? [] : [answer]
      })
      if (RECORD_JOBS[order.job].saves === undefined) return turn
      return { ...turn, answer: await takeSaved(bench, client, order) }
    },
  })
}

/** Checks what a job has saved in the mesh, and removes it. */
async function takeSaved({ mesh }: BenchMesh, client: SqlClient, order: RecordOrder): Promise<number[]> {
  if (order.job === 'json-table') {
    await client.call('saveAsParquet', TABLE, OUTPUT)
    await client.call('execute', `drop table ${TABLE}`)
  }
  await using folder = await tempFolder('bench-output')
  for (const { path } of await mesh.fs.ls(OUTPUT))
    await writeFile(join(folder.path, basename(path)), mesh.fs.get(path))
  await mesh.fs.rm(OUTPUT, { recursive: true, skipTrash: true })
  return await savedAnswer({ ...order, output: folder.path })
}
