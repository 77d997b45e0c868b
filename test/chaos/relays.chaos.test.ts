import { createHash, randomBytes } from 'node:crypto'
import { afterAll, expect, test } from 'vitest'
import { shuffled } from '../../src/base/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { ClusterLoad } from '../support/chaos/cluster-load.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const FILE_BYTES = 12_000_000
const PARTITION_BYTES = 1_000_000
/** Slow enough that the kill comes in mid-transfer. */
const BYTES_PER_SECOND = 4_000_000

const cluster = useCluster(5, { throughProxies: true })
const report = new ChaosRounds()

afterAll(() => console.log(`\n${report.table()}`))

async function digest(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

test('a relay is killed in mid-transfer: another takes over, and nothing acknowledged is lost', async () => {
  const failures = await report.run(
    'kill a relay during a put',
    Math.ceil(ROUNDS / 4),
    async ({ round, random, took }) => {
      const { links } = cluster()
      const leader = await cluster().leader()
      const [writer, relay, spare, far] = shuffled(random, await cluster().followers())
      if (writer === undefined || relay === undefined || spare === undefined || far === undefined)
        throw new Error('five peers are needed')
      const mesh = await cluster().connect(writer)
      // The writer reaches only the relay: the leader and nearly all owners are behind it.
      links.between([writer.name], [leader.name, spare.name, far.name], { cut: true })
      links.set(writer.name, relay.name, { bytesPerSecond: BYTES_PER_SECOND })
      const acknowledged = new Map<string, string>()
      const put = async (name: string): Promise<void> => {
        const bytes = randomBytes(FILE_BYTES)
        const path = `/relayed-${round}-${name}`
        await mesh.fs.put(path, ReadableStream.from([bytes]), {
          format: 'binary',
          partitionBytes: PARTITION_BYTES,
        })
        acknowledged.set(path, await digest([bytes]))
      }
      await waitFor('the leader through the relay', () => mesh.fs.ls('/').catch(() => undefined))
      await put('before')
      await using load = new ClusterLoad(cluster(), {
        name: `relay/${round}`,
        clients: 4,
        random,
        operationTimeoutMs: 15_000,
      })
      const sent = (): number => links.sentBytes(writer.name, relay.name)
      const before = sent()
      // This put may fail, but if it succeeds its file must be complete.
      const during = put('during').catch(() => undefined)
      await waitFor('a part of the file to pass the relay', async () => sent() - before > FILE_BYTES / 4)
      links.between([writer.name], [spare.name], {})
      await relay.kill()
      const killMs = performance.now()
      await waitFor('the leader through another relay', () => mesh.fs.ls('/').catch(() => undefined))
      took('another relay works', performance.now() - killMs)
      await during
      await put('after')
      await mesh.close()
      const reader = await cluster().connect(far)
      for (const [path, sum] of acknowledged) expect(await digest(reader.fs.get(path))).toBe(sum)
      await reader.close()
      await load.stop()
      await cluster().heal()
      await load.audit()
    },
    () => cluster().heal(),
  )
  expect(failures).toEqual([])
})
