import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { below } from '../../src/base/index.ts'
import { udf } from '../../src/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { readAttempts, recordAttempt } from '../support/rdd/attempt-log.ts'
import { sleepSync } from '../support/sleep-sync.ts'
import { WAYS } from '../support/sql/ways.ts'
import { waitFor } from '../support/wait-for.ts'

const [FILES, ROWS, GROUPS] = [6, 6_000, 7]
const SQL = `select group_of(a.n) as g, sum(b.n) as total from '/numbers/*' a
  join '/numbers/*' b on mirror(a.n) = b.n group by 1 order by 1`

const expected = Array.from({ length: GROUPS }, (_, g) => ({ g, total: 0 }))
for (let n = 0; n < ROWS; n++) expected[n % GROUPS]!.total += ROWS - 1 - n

describe.each(['processes', 'threads'] as const)('with tasks in %s', tasks => {
  const cluster = useCluster(3, { tasks })

  test('a query with functions survives the death of the leader while they run', async () => {
    await using mesh = await cluster().connect()
    for (let file = 0; file < FILES; file++) {
      const lines = Array.from({ length: ROWS / FILES }, (_, at) => at * FILES + file)
      await mesh.fs.put(`/numbers/${file}.csv`, `n\n${lines.join('\n')}\n`, { parents: true })
    }
    const failures = await new ChaosRounds().run(
      `kill the leader during functions in ${tasks}`,
      Math.ceil(ROUNDS / 4),
      async ({ round, random }) => {
        await using client = await cluster().connect(...cluster().running())
        const record = join(cluster().directory, `calls-${round}`)
        const groups = client.broadcast(GROUPS)
        const functions = {
          group_of: udf('INTEGER', (n: bigint) => Number(n) % groups.value),
          mirror: udf('BIGINT', (n: bigint) => {
            if (n < FILES) {
              recordAttempt(record, 'mirror', Number(n))
              sleepSync(200)
            }
            return ROWS - 1 - Number(n)
          }),
        }
        const leader = await cluster().leader()
        const calls = 1 + below(random, FILES)
        const killed = waitFor('calls', () => readAttempts(record).length >= calls).then(() => leader.kill())
        const query = client.sql(SQL, { functions, integers: 'number', tuning: WAYS['by key'] })
        const [rows] = await Promise.all([query.collect(), killed])
        expect(rows).toEqual(expected)
      },
      () => cluster().heal(),
    )
    expect(failures).toEqual([])
  })
})
