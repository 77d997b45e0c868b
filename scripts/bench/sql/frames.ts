import assert from 'node:assert/strict'
import { join } from 'node:path'
import { humanBytes } from '../../../src/base/units.ts'
import type { Table } from '../../../src/index.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, type Figures } from '../figures.ts'
import { processorSeconds } from '../support/processor-time.ts'
import { tpchFolder } from '../tpch/data.ts'
import { frameOf } from '../tpch/frames.ts'
import { TABLES } from '../tpch/generate.ts'
import { Judge, rowsDifference, type Answer } from '../tpch/judge.ts'
import { questions, type Question } from '../tpch/questions.ts'
import type { TablesOptions } from './tables.ts'

const TARGET = 1.1
/** DataFrames have no subqueries, so these have joins or windows instead, and their plans may differ for that reason. */
const REFORMULATED = [2, 4, 11, 15, 16, 17, 18, 20, 21, 22]
const tuning = { reuse: false }

type Side = 'frames' | 'sql'
type Cost = Record<Side, number> & { number: number }

/** The queries of TPC-H as DataFrames beside the same in SQL. Each side has its own three peers, for its first run. */
export async function frames(figures: Figures, options: TablesOptions): Promise<void> {
  for (const scale of options.scales) {
    await using stack = new AsyncDisposableStack()
    const start = async (): Promise<BenchMesh> =>
      stack.use(await BenchMesh.start({ peers: 3, workers: 1, memory: '2gb' }))
    const benches = { frames: await start(), sql: await start() }
    const folder = await tpchFolder(options.tpch ?? benches.sql.directory, scale)
    const judge = stack.use(await Judge.open(2))
    for (const name of TABLES) {
      await judge.view(folder, name)
      for (const { mesh } of Object.values(benches)) {
        await mesh.fs.upload(join(folder, `${name}.parquet`), `/${name}.parquet`)
        mesh.registerTable(name, `/${name}.parquet`)
      }
    }
    // Both clients are in this process, so whichever came first would pay for loading the planner.
    for (const { mesh } of Object.values(benches))
      await mesh.sql('select count(*) from region', { tuning: { wholeBytes: 0 } }).steps()

    const frame = ({ number }: Question) => frameOf(benches.frames.mesh, number, scale, { tuning })
    const query = ({ sql }: Question): Table => benches.sql.mesh.sql(sql, { tuning, decimals: 'string' })
    let turn = 0
    const costOf = async (question: Question, wanted: Answer): Promise<Cost> => {
      const cost = { number: question.number, frames: 0, sql: 0 }
      const sides: Side[] = turn++ % 2 === 0 ? ['frames', 'sql'] : ['sql', 'frames']
      for (const side of sides) {
        cost[side] = await processorSeconds(benches[side], async () => {
          const rows = await (side === 'sql' ? query : frame)(question).collect()
          const wrong = rowsDifference(rows, wanted)
          assert.equal(wrong, undefined, `query ${question.number} as ${side}: ${wrong}`)
        })
      }
      return cost
    }

    const asked = new Map<Question, Answer>()
    for (const question of questions(scale))
      if (options.questions?.includes(question.number) ?? true)
        asked.set(question, await judge.answer(question.sql))
    const first: Cost[] = []
    for (const [question, wanted] of asked) first.push(await costOf(question, wanted))
    report(figures, `TPC-H ${scale} as DataFrames, first run`, first)

    const warm: Cost[] = []
    for (const [question, wanted] of asked) {
      const costs: Cost[] = []
      while (costs.length < options.rounds) costs.push(await costOf(question, wanted))
      const typical = (side: Side): number => median(costs.map(cost => cost[side]))
      warm.push({ number: question.number, frames: typical('frames'), sql: typical('sql') })
    }
    report(figures, `TPC-H ${scale} as DataFrames, warm`, warm)

    for (const question of asked.keys()) {
      figures.add({
        name: `TPC-H ${scale} as DataFrames, plan of query ${question.number}`,
        value: await planOf(frame(question).rdd),
        against: `SQL ${await planOf(query(question))}`,
      })
    }
  }
}

async function planOf(query: Pick<Table, 'steps'>): Promise<string> {
  const steps = await query.steps({ analyze: true })
  const exchangedBytes = steps.reduce((sum, { bytes = 0 }) => sum + bytes, 0)
  return `${steps.map(({ how }) => how).join(' → ')}, ${humanBytes(exchangedBytes)} exchanged`
}

function report(figures: Figures, name: string, costs: readonly Cost[]): void {
  const add = (what: string, some: readonly Cost[], hasTarget: boolean): void => {
    const totalMs = (side: Side): number => 1000 * some.reduce((sum, cost) => sum + cost[side], 0)
    figures.add({
      name: `${name}, ${what}`,
      value: `${ms(totalMs('frames'))} of processor`,
      against: `SQL ${ms(totalMs('sql'))}`,
      score: totalMs('frames') / totalMs('sql'),
      ...(hasTarget && { target: { atMost: TARGET } }),
    })
  }
  for (const cost of costs) add(`query ${cost.number}`, [cost], false)
  const alike = costs.filter(({ number }) => !REFORMULATED.includes(number))
  if (alike.length > 0) add(`${alike.length} queries without subqueries`, alike, true)
  add(`${costs.length} queries`, costs, true)
}
