import assert from 'node:assert/strict'
import { join } from 'node:path'
import { quotedString, version } from '@duckdb/node-api'
import { sleep } from '../../../src/base/index.ts'
import { humanBytes } from '../../../src/base/units.ts'
import { BenchMesh, CHECKOUT, cpuSeconds, peakResidentBytes, withWorkers, type Build } from '../bench-mesh.ts'
import { interleaved, median, ms, timeMs, type Figures } from '../figures.ts'
import { onRelease, PREVIOUS_RELEASE, type BaselineOptions } from '../releases/previous-release.ts'
import { SqlClient } from '../releases/sql-client.ts'
import { tpchFolder } from '../tpch/data.ts'
import { TABLES } from '../tpch/generate.ts'
import { answerOf, difference, Judge, type Answer } from '../tpch/judge.ts'
import { killInStep, stepTimesMs } from '../tpch/kill-in-step.ts'
import { questions, type Question } from '../tpch/questions.ts'
import { sparkCosts } from '../tpch/spark-sql.ts'
import { byteCount } from '../../../src/cli/settings.ts'

/** Shoal gets as many peers of one worker, DuckDB and Spark as many threads. */
const CORES = 2
const PEER_MEMORY = '4096mb'
/** The questions that scan and add up. */
const SCANS = [1, 6, 14]
/** The target of the first run, which holds for all questions from this scale on. */
const FIRST_RUN = { scaleMin: 3, atMost: 1.35 } as const
const SMALL_QUERY = 'select n_regionkey, count(*) from nation group by 1 order by 1'
const RELEASE_RATIO_MAX = 1.1

export interface TablesOptions extends BaselineOptions {
  scales: number[]
  /** Their numbers. @default all */
  questions?: number[]
  /** How often each question is timed, after its first run. */
  rounds: number
  /** A folder that keeps the tables for the next time. */
  tpch?: string
  peerMemory?: string | undefined
}

interface Cost {
  cpuMs: number
  tookMs: number
}

interface Measured extends Question {
  ours: Cost
  theirs: Cost
}

interface Contest {
  bench: BenchMesh
  judge: Judge
  /** A copy of the stored tables, for the rivals. */
  folder: string
  asked: Question[]
  /** Has the mesh answer, without anything that an earlier query has left. */
  ask: (sql: string) => Promise<Answer>
}

/** TPC-H on stored tables beside one DuckDB and Spark SQL, a small query, and the memory of peers. */
export async function tables(figures: Figures, options: TablesOptions): Promise<void> {
  console.log(`  The rival is the DuckDB that Shoal uses, ${version()}.`)
  const { peerMemory = PEER_MEMORY } = options
  const memoryBytes = byteCount('--peer-memory', 1)(peerMemory)
  for (const scale of options.scales) {
    await using stack = new AsyncDisposableStack()
    const contest = await prepare(stack, CORES, scale, options)
    const { bench, folder, asked, ask } = contest
    const name = `TPC-H ${scale}`
    const first = await firstRun(figures, contest, scale)
    const all: Measured[] = []
    for (const question of asked) {
      all.push(await measure(contest, question, options.rounds))
      compare(figures, `${name}, question ${question.number}`, 'DuckDB', all.slice(-1))
    }
    compare(
      figures,
      `${name}, scans with sums`,
      'DuckDB',
      all.filter(({ number }) => SCANS.includes(number)),
      1.15,
    )
    compare(figures, `${name}, ${all.length} questions`, 'DuckDB', all, scale >= 10 ? 1.3 : undefined)

    const { smallMs } = await interleaved(21, { smallMs: () => timeMs(() => ask(SMALL_QUERY)) })
    figures.add({
      name: `${name}, a small query`,
      value: ms(smallMs),
      score: smallMs,
      target: { atMost: 150 },
    })
    const peakBytes = Math.max(...bench.peers.map(({ pid }) => withWorkers(pid, peakResidentBytes)))
    figures.add({
      name: `${name}, peaks of a peer and its workers`,
      value: humanBytes(peakBytes),
      against: `--memory ${peerMemory}`,
      score: peakBytes / memoryBytes,
      target: { atMost: 1 },
    })

    const spark = await sparkCosts({
      folder,
      queries: asked.map(({ sql }) => sql),
      cores: CORES,
      memoryMiB: (CORES * memoryBytes) / 2 ** 20,
    })
    if (spark === undefined) continue
    assert.deepEqual(
      spark.warm.map(({ rows }) => rows),
      first.rowCounts,
    )
    const against = (ours: Measured[], theirs: Cost[]): Measured[] =>
      ours.map((each, at) => ({ ...each, theirs: theirs[at]! }))
    compare(
      figures,
      `${name}, first run, ${all.length} questions and Spark`,
      'Spark SQL',
      against(first.all, spark.first),
    )
    compare(figures, `${name}, ${all.length} questions and Spark`, 'Spark SQL', against(all, spark.warm))
  }
}

/** Only the first figure of `tables`. */
export async function tablesFirstRun(figures: Figures, options: TablesOptions): Promise<void> {
  for (const scale of options.scales) {
    await using stack = new AsyncDisposableStack()
    await firstRun(figures, await prepare(stack, CORES, scale, options), scale)
  }
}

/**
 * Asks each question once of a mesh that has just started, and checks the answer. DuckDB is timed warm, in its second run.
 * @returns the costs and the number of rows of each answer
 */
async function firstRun(
  figures: Figures,
  contest: Contest,
  scale: number,
): Promise<{ all: Measured[]; rowCounts: number[] }> {
  const { bench, judge, asked, ask } = contest
  const name = `TPC-H ${scale}, first run`
  const all: Measured[] = []
  const rowCounts: number[] = []
  for (const question of asked) {
    const wanted = await judge.answer(question.sql)
    const ours = await costOf(bench.peers, async () =>
      assert.equal(difference(await ask(question.sql), wanted), undefined),
    )
    all.push({ ...question, ours, theirs: await costOf([], () => judge.rows(question.sql)) })
    rowCounts.push(wanted.rows.length)
    compare(figures, `${name}, question ${question.number}`, 'DuckDB', all.slice(-1))
  }
  const hasTarget = scale >= FIRST_RUN.scaleMin && all.length === questions(scale).length
  compare(
    figures,
    `${name}, ${all.length} questions`,
    'DuckDB',
    all,
    hasTarget ? FIRST_RUN.atMost : undefined,
  )
  return { all, rowCounts }
}

/** Asks each question once for each of its steps, and kills one of three peers in the middle of that step. */
export async function tablesSurvival(figures: Figures, options: TablesOptions): Promise<void> {
  for (const scale of options.scales) {
    await using stack = new AsyncDisposableStack()
    const { bench, judge, asked, ask } = await prepare(stack, 3, scale, options)
    let deaths = 0
    for (const { number, sql } of asked) {
      const wanted = await judge.answer(sql)
      const check = async (): Promise<void> => assert.equal(difference(await ask(sql), wanted), undefined)
      await check()
      const calmMs = await timeMs(check)
      const harmed: number[] = []
      for (const [step, stepMs] of (await stepTimesMs(bench.mesh, check)).entries()) {
        const { pid } = (await bench.localPeers())[deaths++ % 3]!
        const kill = (): void => void process.kill(pid, 'SIGKILL')
        harmed.push(await killInStep(bench.mesh, { step, afterMs: stepMs / 2, kill }, () => timeMs(check)))
        while ((await bench.localPeers()).some(peer => peer.pid === pid)) await sleep(20)
        await bench.revive()
      }
      figures.add({
        name: `TPC-H ${scale}, question ${number}, a death in each step`,
        value: harmed.map(ms).join(', '),
        against: `${ms(calmMs)} without`,
        score: median(harmed) / calmMs,
      })
    }
  }
}

/** TPC-H and a small query, in turn on this checkout and on the previous release. */
export async function tablesAgainstRelease(figures: Figures, options: TablesOptions): Promise<void> {
  for (const scale of options.scales)
    await onRelease(async build => {
      await using stack = new AsyncDisposableStack()
      const ours = await prepareBuild(stack, CHECKOUT, scale, options)
      const theirs = await prepareBuild(stack, build, scale, options)
      await compareBuilds(figures, `TPC-H ${scale}`, { ours, theirs }, options)
    }, options.baselineCommit)
}

interface PreparedBuild extends Pick<Contest, 'asked' | 'ask'> {
  /** The client and the peers. */
  processes: readonly { pid: number }[]
}

async function prepareBuild(
  stack: AsyncDisposableStack,
  build: Build,
  scale: number,
  options: TablesOptions,
): Promise<PreparedBuild> {
  const bench = await startMesh(stack, CORES, options, build)
  const client = stack.use(await SqlClient.start(bench))
  await createTables(bench, scale, options, sql => client.call('execute', sql))
  await bench.restart()
  await client.call('attach')
  return {
    processes: [client, ...bench.peers],
    asked: chosen(scale, options),
    ask: sql => client.call('answer', sql),
  }
}

async function compareBuilds(
  figures: Figures,
  name: string,
  { ours, theirs }: Record<'ours' | 'theirs', PreparedBuild>,
  { rounds, baselineCommit: rival = PREVIOUS_RELEASE.version }: TablesOptions,
): Promise<void> {
  for (let round = 0; round <= rounds; round++) {
    const all: Measured[] = []
    for (const question of ours.asked)
      all.push({
        ...question,
        ours: await costOf(ours.processes, () => ours.ask(question.sql)),
        theirs: await costOf(theirs.processes, () => theirs.ask(question.sql)),
      })
    compare(
      figures,
      `${name}, ${round === 0 ? 'first run' : `warm run ${round}`}`,
      rival,
      all,
      RELEASE_RATIO_MAX,
    )
  }
  const { oursMs, theirsMs } = await interleaved(101, {
    oursMs: () => timeMs(() => ours.ask(SMALL_QUERY)),
    theirsMs: () => timeMs(() => theirs.ask(SMALL_QUERY)),
  })
  figures.add({
    name: `${name}, a small query`,
    value: ms(oursMs),
    against: `${ms(theirsMs)} in ${rival}`,
    score: oursMs / theirsMs,
    target: { atMost: RELEASE_RATIO_MAX },
  })
}

async function prepare(
  stack: AsyncDisposableStack,
  peers: number,
  scale: number,
  options: TablesOptions,
): Promise<Contest> {
  const bench = await startMesh(stack, peers, options, CHECKOUT)
  const folder = join(bench.directory, 'tables')
  const judge = stack.use(await Judge.open(CORES))
  await createTables(bench, scale, options, sql => bench.mesh.execute(sql))
  await bench.mesh.fs.downloadTree('/tables', folder)
  for (const name of TABLES)
    await judge.run(`create view ${name} as from ${quotedString(join(folder, name, '**/*.parquet'))}`)
  await bench.restart()
  return {
    bench,
    judge,
    folder,
    asked: chosen(scale, options),
    ask: sql => answerOf(bench.mesh.sql(sql, { asText: true, tuning: { reuse: false } })),
  }
}

async function startMesh(
  stack: AsyncDisposableStack,
  peers: number,
  { peerMemory = PEER_MEMORY }: TablesOptions,
  build: Build,
): Promise<BenchMesh> {
  return stack.use(await BenchMesh.start({ peers, workers: 1, memory: peerMemory, build }))
}

async function createTables(
  bench: BenchMesh,
  scale: number,
  options: TablesOptions,
  execute: (sql: string) => Promise<unknown>,
): Promise<void> {
  const generated = await tpchFolder(options.tpch ?? bench.directory, scale)
  for (const name of TABLES) {
    await bench.mesh.fs.upload(join(generated, `${name}.parquet`), `/${name}.parquet`)
    await execute(`create table ${name} as from '/${name}.parquet'`)
  }
}

function chosen(scale: number, options: TablesOptions): Question[] {
  return questions(scale).filter(({ number }) => options.questions?.includes(number) ?? true)
}

async function measure(
  { bench, judge, ask }: Contest,
  question: Question,
  rounds: number,
): Promise<Measured> {
  const ours: Cost[] = []
  const theirs: Cost[] = []
  for (let round = 0; round < rounds; round++) {
    ours.push(await costOf(bench.peers, () => ask(question.sql)))
    theirs.push(await costOf([], () => judge.rows(question.sql)))
  }
  return { ...question, ours: folded(ours, median), theirs: folded(theirs, median) }
}

/** What some work costs this process, these peers and their workers. */
async function costOf(peers: readonly { pid: number }[], work: () => Promise<unknown>): Promise<Cost> {
  const peersMs = (): number =>
    1000 * sum(peers.map(({ pid }) => withWorkers(pid, each => cpuSeconds(each, { withChildren: true }))))
  const beforeMs = peersMs()
  const before = process.cpuUsage()
  const tookMs = await timeMs(work)
  const { user, system } = process.cpuUsage(before)
  return { tookMs, cpuMs: (user + system) / 1000 + peersMs() - beforeMs }
}

function compare(
  figures: Figures,
  name: string,
  engine: string,
  measured: Measured[],
  atMost?: number,
): void {
  if (measured.length === 0) return
  const ours = folded(
    measured.map(each => each.ours),
    sum,
  )
  const theirs = folded(
    measured.map(each => each.theirs),
    sum,
  )
  const text = ({ cpuMs, tookMs }: Cost): string => `${ms(cpuMs)} of processor in ${ms(tookMs)}`
  figures.add({
    name,
    value: text(ours),
    against: `${engine} ${text(theirs)}`,
    score: ours.cpuMs / theirs.cpuMs,
    ...(atMost === undefined ? {} : { target: { atMost } }),
  })
}

function folded(costs: Cost[], fold: (values: number[]) => number): Cost {
  return { cpuMs: fold(costs.map(({ cpuMs }) => cpuMs)), tookMs: fold(costs.map(({ tookMs }) => tookMs)) }
}

function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
