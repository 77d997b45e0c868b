import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect, createPeer, viewJob } from '../../../src/index.ts'
import { StoredMesh, unpackFixture } from '../../support/releases/stored-mesh.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'
import { WebHdfsClient } from '../../support/web/webhdfs-client.ts'

/** docs/reference/compatibility.md: what 0.1.0 and 0.2.0 stored stays readable. */

describe('a mesh of 0.2.0', () => {
  let stored: StoredMesh
  const TOKENS = { present: 'ee6f1980076a60141fb17c49c41d43a6', former: '08d26494d5776f5afc6aa05a763fd9eb' }
  const TOWNS = ['Faro', 'Brno', 'Ys, Bay']
  const SUMS = TOWNS.toSorted().map(town => ({ town, litres: 4_950 }))

  beforeAll(async () => {
    stored = new StoredMesh('mesh-0.2')
    await stored.open()
  })
  afterAll(() => stored[Symbol.asyncDispose]())

  test('files keep their content, also in snapshots', async () => {
    await stored.expectChecksums(6)
  })

  test('attributes set through WebHDFS are preserved, and a file it removed can be restored', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const { fs } = mesh
    expect(await fs.stat('/web/use.csv')).toMatchObject({
      owner: 'ann',
      mode: 0o640,
      modifiedMs: 1.6e12,
      format: 'csv',
    })
    expect(await fs.stat('/web/long é.txt')).toMatchObject({ replication: 2, partitions: 3 })
    expect(await fs.quota('/web')).toMatchObject({ names: { limit: 50 } })
    await stored.succeed('fs', 'undelete', '/web/removed.csv')
    const { sizeBytes } = await fs.stat('/web/removed.csv')
    expect((await stored.succeed('fs', 'cat', '/web/removed.csv')).stdoutBytes).toHaveLength(sizeBytes)
    // Puts the file back in the trash, for a retry of this test.
    await fs.rm('/web/removed.csv')
  })

  test('datasets saved by SQL and by jobs keep their rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    expect(await mesh.sql("from '/sql/parquet' order by id").collect()).toEqual(
      Array.from({ length: 300 }, (_, n) => ({
        id: BigInt(n),
        town: TOWNS[n % 3],
        price: ((n * 7) % 100) / 4,
        day: new Date(Date.UTC(2020, 0, 1 + n)),
        pair: [BigInt(n), null],
        box: { n: BigInt(n) },
        rest: n % 5 === 0 ? null : BigInt(n % 5),
      })),
    )
    expect(await mesh.parquet('/sql/parquet').count()).toBe(300)
    expect(await mesh.sql("from '/sql/csv'", { integers: 'number' }).collect()).toEqual(SUMS)
    expect(await mesh.jsonLines('/sql/jsonl').collect()).toEqual(SUMS)
    expect(await mesh.objectFile('/saved/objects').collect()).toEqual(
      Array.from({ length: 50 }, (_, n) => [
        n,
        { big: BigInt(n) ** 15n, when: new Date(n), set: new Set([`s${n}`]) },
      ]),
    )
  })

  test('unfetched results of detached jobs and their events are preserved', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const sums = mesh.detachedJob<[number, number][]>('b7b87e977e15/1')
    await waitFor('its expiry to be postponed', async () => {
      const { keptUntilMs = 0 } = await sums.status()
      return keptUntilMs > Date.now()
    })
    expect((await sums.result({ keep: true })).toSorted(([a], [b]) => a - b)).toEqual([
      [0, 1_683],
      [1, 1_617],
      [2, 1_650],
    ])
    expect(await mesh.detachedJob('c75660275a33/1').result({ keep: true })).toEqual(SUMS)
    const { events } = await mesh.jobHistory(sums.jobId)
    expect([events.length, events[0]?.type, events.at(-1)?.type]).toEqual([24, 'job-started', 'job-ended'])
  })

  test('unfinished detached jobs complete with the right rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    // Three of its four parts were saved already, so keys must go to the partitions that they went to then.
    await mesh.detachedJob('ef63c8f745af/1').wait()
    const joined = await mesh.jsonLines<[number, unknown]>('/later/join').collect()
    expect(joined.toSorted(([a], [b]) => a - b)).toEqual(
      Array.from({ length: 40 }, (_, n) => [n, [n * n, n * n]]),
    )
    await mesh.detachedJob('bf2525be41c1/1').wait()
    expect(await mesh.jsonLines('/later/query').collect()).toEqual(SUMS)
  })

  test('WebHDFS accepts only the token of the current key, and the key can be rotated again', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const url = await waitFor('HTTP', async () => (await mesh.report()).peers[0]?.vitals?.http)
    const statusWith = async (token: string): Promise<number> => {
      const answer = await new WebHdfsClient(url, token).ask('GET', '/web/use.csv', 'OPEN')
      await answer.arrayBuffer()
      return answer.status
    }
    expect([await statusWith(TOKENS.present), await statusWith(TOKENS.former)]).toEqual([200, 401])
    await stored.succeed('key', 'rotate')
    const { token } = await stored.json<{ token: string }>('token')
    expect([await statusWith(token), await statusWith(TOKENS.present)]).toEqual([200, 401])
  })
})

describe('a mesh of 0.1.0', () => {
  let stored: StoredMesh
  /** Where its peers listened, and will look for each other first. */
  const OLD_PORTS = [33_851, 37_155, 45_437]
  const DETACHED_JOB = '47473b823c11/1'
  const ROWS = Array.from({ length: 200 }, (_, n) => ({
    n,
    square: n * n,
    text: `row ${n} é 漢 "q"`,
    odd: n % 2 === 1,
  }))
  const strangers: Server[] = []

  /** Holds an old port and never answers, so that the peers dial this test and not an unrelated program. */
  async function takePort(port: number): Promise<void> {
    await waitFor(`port ${port} of this machine, which another program has`, async () => {
      const server = createServer().listen(port, '127.0.0.1')
      await once(server, 'listening')
      return strangers.push(server)
    })
  }

  beforeAll(async () => {
    await Promise.all(OLD_PORTS.map(takePort))
    stored = new StoredMesh('mesh-0.1')
    await stored.open()
  })

  afterAll(async () => {
    for (const server of strangers) server.close()
    await stored[Symbol.asyncDispose]()
  })

  test('files keep their content, also in snapshots', async () => {
    await stored.expectChecksums(4)
  })

  test('saved datasets of every format keep their rows', async () => {
    await using mesh = await connect({ from: stored.cwd })
    const objects = await mesh.objectFile<{ n: number }>('/saved/objects').collect()
    expect(objects.toSorted((a, b) => a.n - b.n)).toEqual(
      ROWS.map(row => ({
        ...row,
        text: `${row.text}, \t`,
        when: new Date(1.6e12 + row.n * 86_400_000),
        big: BigInt(row.n) ** 20n,
        none: row.n % 3 === 0 ? null : row.n / 3,
      })),
    )
    expect(await mesh.objectFile('/saved/odd-objects').collect()).toEqual([
      new Map([['a', new Set([1, 2])]]),
      new Float64Array([1.5, -0]),
      [undefined, Number.NaN, -0],
      'x'.repeat(3_000),
    ])
    const byNumber = mesh.parquet('/saved/parquet').sortBy(row => row['n'])
    expect(await byNumber.collect()).toEqual(ROWS)
    expect(await mesh.jsonLines('/saved/jsonl').collect()).toEqual(ROWS)
    for (const path of ['/saved/text', '/saved/text-gz'])
      expect(await mesh.textFile(path).collect()).toEqual(
        Array.from({ length: 1_000 }, (_, n) => `line ${n}`),
      )
  })

  test('the unfetched result of a detached job and job events are preserved', async () => {
    const { stdout } = await stored.succeed('job', 'result', DETACHED_JOB, '--keep', '--json')
    const result = Array.from({ length: 10 }, (_, n) => ({ n, when: new Date(n * 1_000).toISOString() }))
    expect(JSON.parse(stdout)).toEqual({ result })
    await using mesh = await connect({ from: stored.cwd })
    expect(await mesh.jobs()).toContainEqual(
      expect.objectContaining({ jobId: DETACHED_JOB, name: 'collect', status: 'done' }),
    )
    const { events } = await mesh.jobHistory('a60b6efb20d7/1')
    expect(viewJob('a60b6efb20d7/1', events)).toMatchObject({
      name: 'saveAsObjectFile',
      status: 'done',
      stages: [{ tasks: 4 }],
    })
  })

  test('the trash, a quota, a snapshot and replication factors are preserved', async () => {
    await stored.succeed('fs', 'undelete', '/saved/csv/part-00000.csv')
    await using mesh = await connect({ from: stored.cwd })
    const cells = ROWS.map(({ n, square, text, odd }) => [String(n), String(square), text, String(odd)])
    expect(await mesh.csv('/saved/csv').collect()).toEqual(cells)
    // Puts the file back in the trash, for a retry of this test.
    await mesh.fs.rm('/saved/csv/part-00000.csv')
    expect(await mesh.fs.quota('/books')).toMatchObject({
      names: { limit: 50 },
      bytes: { limit: 10 * 2 ** 30 },
    })
    expect(await mesh.fs.snapshots('/books')).toMatchObject([{ name: 'first' }])
    expect(await mesh.fs.ls('/books')).toMatchObject([
      { name: 'n.txt', replication: 3, partitions: 7, mode: 0o640 },
      { name: 'odd name é.txt', replication: 2, partitions: 1 },
    ])
  })
})

test('a killed peer of 0.1.0 recovers from its snapshot and log, and finishes a detached job', async () => {
  await using alone = await tempFolder('compatibility-alone')
  await unpackFixture('peer-0.1/peer.tar.zst', alone.path)
  // The last part of the job waits for this variable, which worker threads inherit.
  process.env['RELEASED'] = 'yes'
  await using peer = await createPeer({ dataDirectory: alone.path, workers: 1 })
  await peer.ready()
  const { fs } = peer.mesh
  const namesIn = async (path: string): Promise<string[]> => (await fs.ls(path)).map(({ name }) => name)
  const result = await peer.mesh.detachedJob<[string, number][]>('8d830130f7de/1').result()
  expect(result.toSorted(([a], [b]) => a.localeCompare(b))).toEqual([
    ['0', 6],
    ['1', 3],
    ['4', 3],
    ['5', 3],
    ['6', 3],
    ['7', 3],
  ])
  expect(await namesIn('/kept')).toEqual(['0.txt', '4.txt', '5.txt', '6.txt', '7.txt', 'one.txt'])
  expect(await namesIn('/kept/.snapshot/before')).toContain('3.txt')
  expect(await peer.mesh.textFile('/kept/0.txt').collect()).toEqual(['0 file', '0 more'])
  expect(await peer.mesh.textFile('/kept/.snapshot/before/0.txt').collect()).toEqual(['0 file'])
  expect(await fs.quota('/kept')).toMatchObject({ names: { limit: 100 } })
  expect((await peer.mesh.textFile('/later/*.txt').collect()).map(Number).toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: 30 }, (_, n) => n),
  )
})
