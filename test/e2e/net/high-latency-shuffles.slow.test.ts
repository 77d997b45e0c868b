import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(3, { throughProxies: true })

const ROWS = 6_000
const KEYS = 97

/** Delay makes executors queue tasks and prefetch buckets, and this many rows stay with the client. */
test("a shuffle of large rows over high-latency links survives the attached peer's death while reducing", async () => {
  const { peers, links } = cluster()
  const [attached] = await cluster().followers()
  const mesh = await cluster().connect(attached)
  for (const from of peers)
    for (const to of peers) if (from !== to) links.set(from.name, to.name, { delayMs: 20 })
  const rows = Array.from({ length: ROWS }, () => ({ text: randomBytes(750).toString('base64') }))
  const wanted = new Map<number, string>()
  for (const [at, { text }] of rows.entries())
    wanted.set(at % KEYS, (wanted.get(at % KEYS) ?? '') + text.slice(0, 4))
  const source = mesh.parallelize(rows, 12)
  // The RDD has the rows as they were at the call.
  for (const row of rows) row.text = ''
  const texts = source
    .zipWithIndex()
    .map(([{ text }, at]): [number, [number, string]] => [at % KEYS, [at, text.slice(0, 4)]])
    .groupByKey(48)
    .mapValues(parts =>
      [...parts]
        .sort(([a], [b]) => a - b)
        .map(([, part]) => part)
        .join(''),
    )
    .mapAsync(pair => new Promise<[number, string]>(resolve => void setTimeout(resolve, 20, pair)))
  const found: [number, string][] = []
  for await (const pair of texts.toLocalIterator()) if (found.push(pair) === 1) await attached!.kill()
  expect(found).toHaveLength(KEYS)
  expect(new Map(found)).toEqual(wanted)
  expect(new Map(await texts.collect())).toEqual(wanted)
}, 120_000)
