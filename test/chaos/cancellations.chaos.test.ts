import { setTimeout } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { below } from '../../src/base/index.ts'
import { udf } from '../../src/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'

const PEERS = 3
/** How many queries each of `PEERS` concurrent loops cancels in a round. */
const QUERIES = 8
const ENDLESS = 'from range(1000000000000000) t(i)'

function spin(): never {
  for (;;);
}

const functions = { spin: udf('INTEGER', spin), half: udf('DOUBLE', (n: bigint) => Number(n) / 2) }

describe.each(['processes', 'threads'] as const)('with tasks in %s', tasks => {
  const cluster = useCluster(PEERS, { tasks })

  test('queries that never end are cancelled at random moments', async () => {
    await using mesh = await cluster().connect()
    const select = (items: string) => mesh.sql(`select ${items} ${ENDLESS}`, { functions })
    const queries = [
      () => select('sum(spin(i))'),
      () => select('sum(half(i))'),
      () => select('max(hash(i))'),
      () => select('i, [i::text] as texts').filter(row => row['texts'] === null),
      () => select('i').map(spin),
      () => select('half(i)').map(spin),
      // The last row of a chunk spins while the next chunk is fetched.
      () => select('i').mapAsync(async row => (row['i'] === 2_047n ? setTimeout(0).then(spin) : 0)),
    ]
    const failures = await new ChaosRounds().run(
      `cancel queries in ${tasks}`,
      Math.ceil(ROUNDS / 4),
      async ({ random }) => {
        const choose = () => ({
          query: queries[below(random, queries.length)]!,
          afterMs: 50 + below(random, 1_800),
        })
        const cancelSome = async (): Promise<void> => {
          for (const { query, afterMs } of Array.from({ length: QUERIES }, choose)) {
            const signal = AbortSignal.timeout(afterMs)
            await expect(query().collect({ signal })).rejects.toMatchObject({ name: 'TimeoutError' })
          }
        }
        await Promise.all(Array.from({ length: PEERS }, cancelSome))
        // A peer whose only worker is still stuck runs none of these tasks.
        const peersAtWork = async (): Promise<number> => {
          const pids = mesh.parallelize([1, 2, 3, 4, 5, 6], 6).mapAsync(async () => {
            await setTimeout(200)
            return process.pid
          })
          return new Set(await pids.collect()).size
        }
        await expect.poll(peersAtWork, { timeout: 30_000 }).toBe(PEERS)
        expect(await mesh.sql('select half(3::bigint) as n', { functions }).collect()).toEqual([{ n: 1.5 }])
        expect(cluster().running()).toHaveLength(PEERS)
      },
      () => cluster().heal(),
    )
    expect(failures).toEqual([])
  })
})
