import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { checkOf } from '../../../src/cli/mesh/mesh-check.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { recordAttempt, readAttempts } from '../../support/rdd/attempt-log.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Without relays, so that a cut pair stays broken. */
const cluster = useCluster(3, { throughProxies: true, relay: false })

afterEach(async () => {
  await cluster().heal()
})

test('a peer that is cut off from the leader is reported by the others, and its client fails over', async () => {
  const leader = await cluster().leader()
  const [cutOff, witness] = await cluster().followers()
  const [stranded, watching] = await Promise.all([cluster().connect(cutOff), cluster().connect(witness)])
  cluster().links.between([leader.name], [cutOff!.name], { cut: true })
  await stranded.fs.mkdir(uniquePath('made'))
  expect((await stranded.status()).name).not.toBe(cutOff!.name)
  const report = await waitFor('the pair to be reported', async () => {
    const now = await watching.report()
    // An overloaded peer may miss its leader for longer before it is named.
    const isNamed = checkOf(now).reasons.join().includes('cannot hear the leader')
    return isNamed && now.connectivity.pairs.some(({ state }) => state === 'broken') && now
  })
  expect(report.connectivity.pairs).toContainEqual({
    peers: [leader.name, cutOff!.name].sort(),
    state: 'broken',
  })
  expect(report.connectivity).toMatchObject({ mayBeLost: 0, indispensable: [witness!.name] })
  expect(checkOf(report).reasons.join('\n')).toContain(`${cutOff!.name} cannot hear the leader`)
  cluster().links.heal()
  await waitFor('the mesh to be well', async () => checkOf(await watching.report()).state === 'well')
})

test('a client and its running job fail over when the links of their peer to all others stall', async () => {
  const [attached] = await cluster().followers()
  const mesh = await cluster().connect(attached)
  const events: string[] = []
  mesh.onJobEvent(({ type }) => void events.push(type))
  const record = join(cluster().directory, 'isolated')
  const job = mesh
    .range(0, 240, 1, 24)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'only', partition)
      sleepSync(300)
      return numbers
    })
    .count()
  await waitFor('some tasks to have run', () => readAttempts(record).length >= 4)
  const others = cluster().peers.flatMap(peer => (peer === attached ? [] : [peer.name]))
  cluster().links.between([attached!.name], others, { stall: true })
  expect(await job).toBe(240)
  expect(events).toContain('reattached')
})
