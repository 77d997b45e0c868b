import { setTimeout } from 'node:timers/promises'
import { Client } from 'pg'
import { expect } from 'vitest'
import type { Mesh } from '../../../src/index.ts'
import type { CliMesh } from '../cli/cli-mesh.ts'
import { PROGRAM } from '../cli/cli-process.ts'
import { runs } from '../seeds.ts'
import { run } from './use-releases.ts'

const WAYS = ['library', 'listener'] as const

/**
 * Asks small queries in a loop, through a client of this release and the listener of an upgraded peer. Disposal stops the loop,
 * and throws its first failure.
 */
export async function startSmallQueries(mesh: CliMesh, client: Mesh, peer: string) {
  await client.execute(
    'create table squares as select i::int as n, (i * i)::int as square from range(100) r(i)',
  )
  const printed = await run(PROGRAM, mesh, 'postgres', 'url', '--json', '--dialect', 'shoal', '--peer', peer)
  const listener = new Client(JSON.parse(printed).url).on('error', () => {})
  await listener.connect()
  let turn = 0
  /** @returns the text of each query, which no result cache has seen */
  const ask = async (): Promise<string[]> => {
    const n = ++turn % 100
    const texts = WAYS.map(way => `select square as ${way}, ${turn} as turn from squares where n = ${n}`)
    expect(await client.sql(texts[0]!).collect()).toMatchObject([{ library: n * n }])
    expect((await listener.query(texts[1]!)).rows).toMatchObject([{ listener: n * n }])
    return texts
  }
  let isOver = false
  const running = (async () => {
    for (; ; await setTimeout(runs(2_000, 200))) {
      if (isOver) return
      await ask()
    }
  })()
  running.catch(() => {})
  return {
    /** Asks both once more, and tells how the history lists them. */
    async paths(): Promise<('job' | 'short')[]> {
      const texts = await ask()
      const listed = async () => {
        const jobs = await client.jobs()
        return texts.flatMap(text => jobs.find(({ query }) => query?.text === text) ?? [])
      }
      await expect.poll(listed, { timeout: 60_000 }).toHaveLength(WAYS.length)
      return (await listed()).map(({ small }) => (small === undefined ? 'job' : 'short'))
    },
    async [Symbol.asyncDispose]() {
      isOver = true
      await running.finally(() => listener.end())
    },
  }
}
