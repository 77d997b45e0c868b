import { join, resolve } from 'node:path'
import { QUERIES } from '../analytics/queries.ts'
import { timeMs } from '../figures.ts'
import { PYTHON } from '../peers/other-engine.ts'
import { tpcdsData } from '../tpcds/data.ts'
import type { TpcdsOptions } from '../tpcds/tpcds.ts'
import { TABLES } from '../tpch/generate.ts'
import { Judge } from '../tpch/judge.ts'
import { questions } from '../tpch/questions.ts'
import type { Query } from './client-main.ts'
import type { Contender, Measurement } from './contender.ts'
import type { Share } from './duckdb-main.ts'
import { HostProcess } from './host-process.ts'
import {
  ordersCsv,
  pageViewsInput,
  tableInput,
  tablesIn,
  tpchInput,
  type DataOptions,
  type Input,
} from './inputs.ts'
import type { ProgramName } from './programs.ts'

/** By the number of each query, its shape. */
const TPCDS_SAMPLE = {
  4: 'a CTE of three unions, joined with itself six times',
  13: 'a star join with disjunctions',
  14: 'intersections, and unions with a subquery in HAVING',
  22: 'a rollup',
  23: 'CTEs in subqueries',
  28: 'six independent distinct counts',
  51: 'running totals and a full join',
  64: 'a join of 18 tables',
  67: 'ranks over a rollup',
  78: 'anti-joins and outer joins of fact tables',
}

const WINDOW = `select count(*) as n from (
  select o_orderdate - lag(o_orderdate) over (partition by o_custkey order by o_orderdate) as gap from orders
) where gap > 30`

const GROUPS = `select l_partkey, l_suppkey, sum(l_quantity) as units from lineitem
  group by 1, 2 order by units desc, 1, 2 limit 10`

export interface Job {
  /** `group/name`, such as `tpch/q5`. */
  name: string
  inputs: Input[]
  /** Unless the job is a program. */
  query?: Query
  run(contender: Contender): Promise<Measurement>
}

export interface Selection {
  /** Selects jobs by name. @default all */
  match?: RegExp
  /** The numbers of TPC-H's queries. @default all */
  questions?: number[]
}

export function isSelected(name: string, { match }: Selection): boolean {
  return match?.test(name) ?? true
}

/** @param group What the names of the jobs start with. */
export async function tpchJobs(data: DataOptions, selection: Selection, group = 'tpch'): Promise<Job[]> {
  using duck = await Judge.open()
  const jobs: Job[] = []
  for (const { number, sql } of questions(data.scale)) {
    const name = `${group}/q${number}`
    if (!isSelected(name, selection) || selection.questions?.includes(number) === false) continue
    const inputs = (await tablesIn(duck, sql, TABLES)).map(table => tpchInput(table, data))
    jobs.push(queryJob(name, { sql }, inputs))
  }
  return jobs
}

/** All jobs but TPC-H, in the order in which they run. */
export async function otherJobs(data: DataOptions, options: Selection & TpcdsOptions): Promise<Job[]> {
  const csv = [ordersCsv(data)]
  const programJob = (name: string, program: ProgramName, inputs: Input[] = []): Job => ({
    name,
    inputs,
    async run(contender) {
      const { scale } = data
      const measured = await contender.measure(() => contender.ask({ kind: 'run', program, scale }))
      const { value = measured.value } = await contender.ask({ kind: 'finish', program, scale })
      return { ...measured, value }
    },
  })
  const jobs: Job[] = [
    queryJob('sql/groups', { sql: GROUPS }, [tpchInput('lineitem', data)]),
    queryJob('sql/window', { sql: WINDOW }, [tpchInput('orders', data)]),
    programJob('sql/load', 'load', csv),
    programJob('rdd/words', 'words', csv),
    programJob('rdd/join', 'join'),
    programJob('rdd/sort', 'sort', csv),
    programJob('rdd/rounds', 'rounds'),
    ...(await tpcdsJobs(data, options)),
    ...Object.entries(QUERIES).map(([name, sql]) =>
      queryJob(`analytics/${name}`, { sql }, [pageViewsInput(data)]),
    ),
    { name: 'control/duckdb', inputs: [], run: contender => plainDuckDbs(contender, data) },
    programJob('control/arithmetic', 'arithmetic'),
  ]
  return jobs.filter(({ name }) => isSelected(name, options))
}

export function inputsOf(jobs: readonly Job[]): Input[] {
  return [...new Map(jobs.flatMap(({ inputs }) => inputs.map(input => [input.path, input]))).values()]
}

function queryJob(name: string, query: Query, inputs: Input[]): Job {
  return {
    name,
    inputs,
    query,
    run: contender => contender.measure(() => contender.ask({ kind: 'query', ...query })),
  }
}

async function tpcdsJobs({ folder }: DataOptions, options: Selection & TpcdsOptions): Promise<Job[]> {
  const asked = options.queries ?? Object.keys(TPCDS_SAMPLE).map(Number)
  const numbers = asked.filter(number => isSelected(`tpcds/q${number}`, options))
  if (numbers.length === 0) return []
  const data = await tpcdsData(options.tpcds ?? join(folder, 'tpcds'), options.tpcdsScale)
  if (data === undefined) {
    console.log(`  TPC-DS is skipped: ${PYTHON} has no duckdb-extension-tpcds`)
    return []
  }
  using duck = await Judge.open()
  const jobs: Job[] = []
  for (const number of numbers) {
    const sql = data.queries[number - 1]!
    const read = await tablesIn(duck, sql, data.tables)
    // Both benchmarks have a table `customer`.
    const inputs = read.map(table =>
      tableInput(`tpcds_${table}`, async () => resolve(data.folder, `${table}.parquet`)),
    )
    const tables = Object.fromEntries(read.map((table, at) => [table, inputs[at]!.path]))
    jobs.push(queryJob(`tpcds/q${number}`, { sql, tables }, inputs))
  }
  return jobs
}

/** One DuckDB for each worker, on the worker's machine. They exchange nothing. The second run is measured. */
async function plainDuckDbs(contender: Contender, data: DataOptions): Promise<Measurement> {
  const { lab, workers } = contender
  const file = await tpchInput('lineitem', data).file()
  using stack = new DisposableStack()
  const ducks = Array.from({ length: workers }, (_, index) => {
    const child = lab.fork(lab.peerHosts[index % lab.peers]!, [join(import.meta.dirname, 'duckdb-main.ts')])
    return stack.use(new HostProcess<Share, { items: number }>(`DuckDB ${index + 1}`, child))
  })
  let items = 0
  const aggregate = async (): Promise<void> => {
    const shares = await Promise.all(ducks.map((duck, index) => duck.ask({ file, index, of: workers })))
    items = shares.reduce((sum, share) => sum + share.items, 0)
  }
  await aggregate()
  return await contender.measure(async () => ({ tookMs: await timeMs(aggregate), steps: [], value: items }))
}
