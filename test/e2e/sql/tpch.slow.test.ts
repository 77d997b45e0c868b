import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { answerOf, difference, type Judge } from '../../../scripts/bench/tpch/judge.ts'
import { killInStep, stepTimesMs } from '../../../scripts/bench/tpch/kill-in-step.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { QUESTIONS, smallTpch, tables } from '../../support/sql/small-tpch.ts'
import { WAYS } from '../../support/sql/ways.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { inRotation } from '../../support/seeds.ts'

describe('TPC-H on three peers', () => {
  const cluster = useCluster(3)
  const stack = new AsyncDisposableStack()
  let judge: Judge
  let mesh: Mesh

  beforeAll(async () => {
    const tpch = await smallTpch(stack)
    judge = tpch.judge
    mesh = await cluster().connect()
    // Row groups cross the ends of such partitions, and no peer has them all.
    for (const path of Object.values(tables))
      await mesh.fs.upload(tpch.folder + path, path, { partitionBytes: 256 * 1024, replication: 2 })
  })
  beforeEach(() => cluster().heal())
  afterAll(() => stack.disposeAsync())

  async function check(sql: string, way: keyof typeof WAYS): Promise<void> {
    const given = await answerOf(
      mesh.sql(sql, { tables, asText: true, tuning: { ...WAYS[way], reuse: false } }),
    )
    expect(difference(given, await judge.answer(sql))).toBeUndefined()
  }

  test.for(QUESTIONS)('query $number gives the same result as a single DuckDB', async ({ number, sql }) => {
    await check(sql, (['by key', 'by range', 'in place'] as const)[number % 3]!)
  })

  test("a query with a subquery, shuffles by key and a merge survives a peer's death in any step", async () => {
    const ask = () => check(QUESTIONS[17]!.sql, 'by key')
    const times = await stepTimesMs(mesh, ask)
    expect(times.length).toBeGreaterThan(2)
    for (const [step, tookMs] of inRotation([...times.entries()], 1, 4)) {
      const victim = cluster().peers[step % 3]!
      let death: Promise<void> | undefined
      await killInStep(mesh, { step, afterMs: tookMs / 2, kill: () => void (death = victim.kill()) }, ask)
      await death
      await cluster().heal()
    }
  })

  test("groups that a filter divides survive a peer's death", async () => {
    const sql = 'select l_suppkey % 7, count(distinct l_partkey), sum(l_quantity) from lineitem group by 1'
    const tuning = { ...WAYS['in place'], groupsByFilter: true, network: true, reuse: false }
    const table = mesh.sql(sql, { tables, asText: true, tuning })
    expect(await table.explain()).toContain('without a shuffle')
    let death: Promise<void> | undefined
    const kill = (): void => void (death = cluster().peers[1]!.kill())
    const given = await killInStep(mesh, { step: 0, afterMs: 20, kill }, () => answerOf(table))
    await death
    expect(difference(given, await judge.answer(sql), { isOrdered: false })).toBeUndefined()
  })
})
