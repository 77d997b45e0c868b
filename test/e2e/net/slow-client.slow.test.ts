import { randomBytes } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const TEXT_BYTES = 1_000_000
/** The plan takes 13 s: two lease renewals, and more than the timeout of a call to the leader. */
const BYTES_PER_SECOND = 75_000

describe('a large plan', () => {
  const cluster = useCluster(2, { throughProxies: true })

  test.each(['client', 'relay'])('is sent only once over a slow link from the %s', async slow => {
    const { links } = cluster()
    const leader = await cluster().leader()
    const [relay] = await cluster().followers()
    await using mesh = await cluster().connect(relay)
    const [from, to] = slow === 'client' ? ['client', relay!.name] : [relay!.name, leader.name]
    links.heal()
    links.set(from, to, { bytesPerSecond: BYTES_PER_SECOND })
    const before = links.sentBytes(from, to)
    const text = randomBytes(TEXT_BYTES / 2).toString('hex')
    const lengths = await mesh
      .parallelize([1], 1)
      .map(() => text.length)
      .collect()
    expect(lengths).toEqual([TEXT_BYTES])
    expect(links.sentBytes(from, to) - before).toBeLessThan(1.2 * TEXT_BYTES)
  })
})
