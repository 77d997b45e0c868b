import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { connectTo } from '../../support/postgres/use-listener.ts'
import { childrenOf } from '../../support/processes.ts'
import { waitFor } from '../../support/wait-for.ts'

const UP = ['--peers', '3', '--workers', '1', '--no-http', '--postgres', '--no-result-cache']
const PARTS = 6
const PART_ROWS = 1_000
/** Queries of each client between two faults. */
const TURNS = 2 * PARTS

test('small queries give their answers while a query process, a holder and the leader are killed', async () => {
  await using mesh = new CliMesh('small-query-faults')
  await mesh.up(...UP)
  await using client = await connect({ from: mesh.cwd })
  const namesOf = async (role: string): Promise<string[]> =>
    (await client.status()).members.filter(each => each.role === role).map(({ name }) => name)
  const [gateway] = await namesOf('voter')
  const part = (at: number): string =>
    `select i::int as id, (7 * i)::int as value from range(${at * PART_ROWS}, ${(at + 1) * PART_ROWS}) r(i)`
  await client.execute(`create table facts as ${part(0)}`)
  for (let at = 1; at < PARTS; at++) await client.execute(`insert into facts ${part(at)}`)
  const { url } = await mesh.json<{ url: string }>('postgres', 'url', '--peer', gateway!)
  const queryProcesses = (): number[] => childrenOf(mesh.pids().get(gateway!)!, 'query-main')
  // The listener has started it ahead of any query.
  expect(queryProcesses()).toHaveLength(1)

  const [own, translated] = [await connectTo(url, 'shoal'), await connectTo(url, 'shoal_pg')]
  const ways = [
    async (sql: string) => (await client.sql(sql).collect()).flatMap(Object.values),
    own.values,
    translated.values,
  ]
  const turns = ways.map(() => 0)
  let isOver = false
  const load = Promise.all(
    ways.map(async (ask, way) => {
      for (; ; await sleep(20)) {
        if (isOver) return
        const id = (++turns[way]! * (PART_ROWS + 1)) % (PARTS * PART_ROWS)
        const values = await ask(`select value as way${way} from facts where id = ${id}`)
        expect(values.map(Number)).toEqual([7 * id])
      }
    }),
  )
  const goesOn = async (): Promise<void> => {
    const before = [...turns]
    const hasGoneOn = () => turns.every((count, way) => count >= before[way]! + TURNS)
    await Promise.race([load, waitFor('more answers', hasGoneOn, 120_000)])
  }

  try {
    await goesOn()
    for (const pid of queryProcesses()) process.kill(pid, 'SIGKILL')
    await goesOn()
    // With three peers, each holds every block.
    mesh.kill((await namesOf('voter')).find(name => name !== gateway)!)
    await goesOn()
    await mesh.up(...UP)
    const [leader] = await namesOf('leader')
    expect(leader).not.toBe(gateway)
    mesh.kill(leader!)
    await goesOn()
  } finally {
    isOver = true
    await load
  }

  const lastPaths = async () => {
    const jobs = await client.jobs()
    return ways.map((_, way) => jobs.findLast(({ query }) => query?.text.includes(`way${way}`))?.small?.rows)
  }
  await expect.poll(lastPaths, { timeout: 30_000 }).toEqual([1, 1, 1])
}, 600_000)
