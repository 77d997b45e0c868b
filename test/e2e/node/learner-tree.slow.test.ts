import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Three voters and one learner, which is in the tree. */
const cluster = useCluster(4, { raft: { directPeersMax: 2 } })

async function learnerInTree() {
  const mesh = await cluster().connect(await cluster().leader())
  await waitFor(
    'the leader to feed only voters',
    async () => (await mesh.leaderWhy()).here.followers.length === 2,
  )
  const { voters } = await mesh.status()
  return { mesh, learner: cluster().peers.find(({ id }) => !voters.includes(id))! }
}

test('reads, writes and tasks on a learner in the replication tree see the latest log entries', async () => {
  const { mesh, learner } = await learnerInTree()
  const attached = await cluster().connect(learner)
  for (let round = 0; round < 3; round++) {
    await mesh.fs.put(`/lines-${round}`, Buffer.from('line\n'.repeat(4_000)), { partitionBytes: 1_024 })
    expect(await mesh.textFile(`/lines-${round}`).count()).toBe(4_000)
    await mesh.fs.mkdir(`/theirs-${round}`)
    await attached.fs.stat(`/theirs-${round}`)
    await attached.fs.mkdir(`/own-${round}`)
    await attached.fs.stat(`/own-${round}`, { consistency: 'stale' })
  }
})

test('a learner rejoins the replication tree after a restart', async () => {
  await (await learnerInTree()).learner.kill()
  await cluster().heal()
  const { mesh, learner } = await learnerInTree()
  await mesh.fs.mkdir('/pushed')
  const { appliedIndex } = await mesh.status()
  await waitFor('the batch to arrive', async () => (await learner.status()).appliedIndex >= appliedIndex)
})
