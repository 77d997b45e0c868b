import { randomBytes } from 'node:crypto'
import { afterAll, expect, test } from 'vitest'
import { below, shuffled } from '../../src/base/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { gatherBytes } from '../support/file-bytes.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const MIB = 2 ** 20
/** One block, much larger than the buffer of a pipeline. */
const BYTES = 16 * MIB
/** Writes that may begin before one has an owner at the wanted position: its writer is not an owner in two of five. */
const TRIES_MAX = 40

const cluster = useCluster(5, { throughProxies: true })
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

/** The peers that a block passes after its writer, by the bytes on their links from now on. */
function watchPipeline(writer: string): () => string[] {
  const { links, peers } = cluster()
  const names = peers.map(({ name }) => name)
  const before = new Map(names.flatMap(a => names.map(b => [`${a}>${b}`, links.sentBytes(a, b)])))
  const after = (from: string, seen: string[]): string[] => {
    const next = names.find(
      to => !seen.includes(to) && links.sentBytes(from, to) - before.get(`${from}>${to}`)! > MIB,
    )
    return next === undefined ? [] : [next, ...after(next, [...seen, next])]
  }
  return () => after(writer, [writer])
}

test.each([
  ['first', 0],
  ['middle', 1],
  ['last', 2],
])(
  'a put succeeds when the %s peer of its write pipeline is killed in the middle of a block',
  async (which, position) => {
    const failures = await report.run(
      `kill the ${which} of a pipeline`,
      Math.ceil(ROUNDS / 4),
      async ({ round, random, took }) => {
        const writer = shuffled(random, cluster().running())[0]!
        await using mesh = await cluster().connect(writer)
        const bytes = randomBytes(BYTES)
        const path = `/${which}-${round}`
        const killAt = (10 + below(random, 5)) * MIB
        let victim: string | undefined
        let killedMs = 0
        async function* source(): AsyncGenerator<Uint8Array, void> {
          const pipeline = watchPipeline(writer.name)
          for (let at = 0; at < BYTES; at += MIB) {
            // By then the writer has had acknowledgements, so the bytes have reached the last peer.
            if (at === killAt && pipeline().length === 3) {
              victim = pipeline()[position]!
              await cluster()
                .peers.find(({ name }) => name === victim)!
                .kill()
              killedMs = performance.now()
            }
            yield bytes.subarray(at, at + MIB)
          }
        }
        for (let tries = 0; tries < TRIES_MAX; tries++) {
          await mesh.fs.put(path, source(), { format: 'binary', overwrite: true })
          if (victim !== undefined) break
        }
        expect(victim).toBeDefined()
        took('rest of the put', performance.now() - killedMs)
        const [block] = await Array.fromAsync(mesh.fs.verify(path))
        expect(block!.replicas.filter(({ found }) => found === 'good').length).toBeGreaterThanOrEqual(2)
        expect((await gatherBytes(mesh.fs.get(path))).equals(bytes)).toBe(true)
        await cluster().heal()
        // Wait for repair, or its traffic would be mistaken for the next pipeline.
        await waitFor('three replicas', async () => (await mesh.fs.locate(path)).partitions[0]!.live >= 3)
        expect((await gatherBytes(mesh.fs.get(path))).equals(bytes)).toBe(true)
      },
      () => cluster().heal(),
    )
    expect(failures).toEqual([])
  },
)
