import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../../src/node/index.ts'
import { useUniquePaths } from '../../../support/unique-path.ts'
import { useCluster } from '../../../support/cluster/use-cluster.ts'
import { waitFor } from '../../../support/wait-for.ts'

const own = useUniquePaths()
const cluster = useCluster(3, { workers: 1 })
let mesh: Mesh

beforeEach(async () => {
  await cluster().heal()
  mesh = await cluster().connect()
})

const filesAt = async (pattern: string): Promise<string[]> =>
  (await mesh.fs.glob(pattern)).filter(({ type }) => type === 'file').map(({ path }) => path)

test('concurrent attached and detached appends all write their rows to the partition folders', async () => {
  const path = own('/out')
  const options = { mode: 'append', partitionBy: ['key'] } as const
  const rows = (from: number) => mesh.range(from, from + 30, 1, 2).map(id => ({ id, key: `k/${id % 3}` }))
  await Promise.all([
    rows(0).saveAsParquet(path, options),
    rows(30).saveAsParquet(path, { ...options, columns: { key: 'STRING', id: 'DOUBLE' } }),
    rows(60)
      .detached()
      .saveAsParquet(path, options)
      .then(job => job.wait()),
  ])
  await expect(rows(0).saveAsCsv(path, options)).rejects.toThrow('it holds Parquet')
  await (await rows(0).detached().saveAsCsv(path, { mode: 'ignore' })).result()
  const read = await mesh.parquet<{ id: number }>(path, { folderColumns: true }).collect()
  expect(read.sort((a, b) => a.id - b.id)).toEqual(
    Array.from({ length: 90 }, (_, id) => ({ id, key: `k/${id % 3}` })),
  )
})

test('saveAsBinaryFiles saves files of all sizes, and a duplicate name fails without changing them', async () => {
  const path = own('/out')
  const sizeOf = (id: number): number => (id === 110 ? 3_000_000 : id)
  const files = mesh.range(0, 130, 1, 1).map(id => [`${id % 2}/${id}`, Buffer.alloc(sizeOf(id), id)] as const)
  await files.union(mesh.parallelize([], 1)).saveAsBinaryFiles(path)
  const twice = mesh.parallelize<[string, string]>(
    [
      ['x/y', '1'],
      ['x/y', '2'],
    ],
    2,
  )
  await expect(twice.saveAsBinaryFiles(path, { mode: 'overwrite' })).rejects.toThrow('"x/y" is saved twice')
  const isRight = ([name, bytes]: readonly [string, Uint8Array]): boolean => {
    const id = Number(name.split('/').at(-1))
    return Buffer.alloc(sizeOf(id), id).equals(bytes)
  }
  expect(await mesh.binaryFiles(path).map(isRight).collect()).toEqual(Array.from({ length: 130 }, () => true))
  await waitFor(
    'the staged files to go',
    async () => (await filesAt('/.sessions/*/*/**').catch(() => [])).length === 0,
  )
})

/** The peers' temporary files for blocks that are being written. */
const unfinishedFiles = (): string[] =>
  cluster().peers.flatMap(({ dataDirectory }) => readdirSync(join(dataDirectory, 'tmp')))

const LINE = 'x'.repeat(1_399)

/** 3 MB in one partition. The first attempt fails at the last line, when the earlier lines are in a draft. */
function linesWith(mishap: 'throws' | 'is killed' | 'hangs', marker: string) {
  const folders = cluster().peers.map(({ dataDirectory }) => join(dataDirectory, 'tmp'))
  return mesh.range(0, 2_100, 1, 1).map(id => {
    if (id !== 2_099 || existsSync(marker)) return LINE
    writeFileSync(marker, folders.flatMap(folder => readdirSync(folder, { recursive: true })).join())
    if (mishap === 'is killed') process.kill(process.pid, 'SIGKILL')
    if (mishap === 'hangs') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    throw new Error('the first attempt fails')
  })
}

test.each(['throws', 'is killed'] as const)(
  'an attempt that %s leaves no draft blocks behind',
  async mishap => {
    const [path, marker] = [own('/out'), join(cluster().directory, mishap)]
    await linesWith(mishap, marker).saveAsTextFile(path, { replication: 1 })
    expect(readFileSync(marker, 'utf8')).toMatch(/drafts-\w+\/0/)
    expect(
      await mesh
        .textFile(path)
        .filter(line => line === LINE)
        .count(),
    ).toBe(2_100)
    await waitFor('the drafts to go', async () => unfinishedFiles().length === 0)
  },
)

test('an append has each row once when the leader is killed during it', async () => {
  const path = own('/out')
  const rows = mesh.range(0, 120, 1, 6).map(id => ({ id, key: id % 4 }))
  const options = { mode: 'append', partitionBy: 'key' } as const
  const leader = await cluster().leader()
  const attached = rows.saveAsJsonLines(path, options)
  const job = await rows.detached().saveAsJsonLines(path, options)
  await leader.kill()
  await Promise.all([attached, job.wait()])
  const ids = await mesh
    .jsonLines<{ id: number }>(path)
    .map(({ id }) => id)
    .collect()
  expect(ids.sort((a, b) => a - b)).toEqual(Array.from({ length: 240 }, (_, at) => at >> 1))
})

describe('saves with cancellation, large parts, save modes and failures', () => {
  test('a cancelled save leaves no draft blocks behind', async () => {
    const marker = join(cluster().directory, 'hangs')
    const stop = new AbortController()
    const saved = linesWith('hangs', marker).saveAsTextFile(own('/out'), { signal: stop.signal })
    await waitFor('the draft', async () => existsSync(marker))
    stop.abort()
    await expect(saved).rejects.toThrow()
    await waitFor('the drafts to go', async () => unfinishedFiles().length === 0)
  })

  test.each([1, 3])(
    'parts of several blocks are saved with %i replicas, also in folders',
    async replication => {
      const text = LINE.repeat(4)
      const rows = mesh
        .range(0, 8_000, 1, 1)
        .map(id => ({ id, key: id < 7_000 ? 'large' : String(id % 20), text }))
      await rows.saveAsCsv(own('/csv'), { replication, header: true })
      await rows.saveAsJsonLines(own('/json'), { replication, partitionBy: 'key' })
      for (const read of [
        mesh.csv<{ id: unknown }>(own('/csv'), { header: true }),
        mesh.jsonLines<{ id: unknown }>(own('/json')),
      ])
        expect(await read.map(({ id }) => Number(id)).sum()).toBe((7_999 * 8_000) / 2)
      await waitFor('the drafts to go', async () => unfinishedFiles().length === 0)
    },
  )

  test('a query is saved with partitionBy, and a detached save in ignore mode writes to a new path', async () => {
    await mesh
      .sql('select range as id, range % 3 as key from range(9)')
      .saveAsCsv(own('/table'), { partitionBy: 'key' })
    const sums = mesh.sql(`select sum(id)::int as sum from '${own('/table')}' where key = 1`)
    expect(await sums.collect()).toEqual([{ sum: 12 }])
    await (await mesh.range(0, 4, 1, 2).detached().saveAsTextFile(own('/text'), { mode: 'ignore' })).wait()
    await mesh.range(4, 6).saveAsTextFile(own('/text'), { mode: 'append' })
    expect((await mesh.textFile(own('/text')).collect()).sort().join('')).toBe('012345')
    await expect(mesh.range(1).saveAsObjectFile(own('/text'), { mode: 'append' })).rejects.toThrow(
      'it holds text',
    )
  })

  test('a detached save of many files survives a peer that is killed between its parts', async () => {
    const path = own('/out')
    const files = mesh.range(0, 440, 1, 4).map(id => [`${id % 7}/${id}.txt`, String(id)] as const)
    const job = await files.detached().saveAsBinaryFiles(path)
    await waitFor('a part', async () => (await job.status()).parts.done > 0)
    await (await cluster().leader()).kill()
    await job.wait()
    expect(
      await mesh
        .wholeTextFiles(path)
        .map(([, text]) => Number(text))
        .sum(),
    ).toBe((439 * 440) / 2)
    expect(await filesAt(`${path}/*/*`)).toHaveLength(440)
  })

  test.each(['folders', 'binary'])(
    'a failed detached append (%s) can be resumed, and writes each row once',
    async kind => {
      const path = own(`/${kind}`)
      const mayFail = join(cluster().directory, `${kind}.may-fail`)
      const isRepaired = join(cluster().directory, `${kind}.repaired`)
      // The last partition fails after it has staged a batch of binary files.
      const ids = mesh.range(0, 260, 1, 2).mapPartitions(async function* (all) {
        for (const id of all) {
          if (id === 259 && !existsSync(isRepaired)) {
            while (!existsSync(mayFail)) await sleep(20)
            throw new Error('HTTP 503')
          }
          yield id
        }
      })
      const detaching = { speculation: false }
      const job = await (kind === 'binary'
        ? ids
            .map(id => [`${id % 3}/${id}`, JSON.stringify({ id })] as const)
            .detached(detaching)
            .saveAsBinaryFiles(path, { mode: 'append' })
        : ids
            .map(id => ({ id, key: id % 3 }))
            .detached(detaching)
            .saveAsJsonLines(path, { mode: 'append', partitionBy: 'key' }))
      await waitFor('a part', async () => (await job.status()).parts.done === 1, 90_000)
      writeFileSync(mayFail, '')
      await expect(job.wait()).rejects.toThrow('HTTP 503')
      await expect(mesh.fs.stat(path)).rejects.toMatchObject({ code: 'NOT_FOUND' })
      writeFileSync(isRepaired, '')
      await job.resume()
      await job.wait()
      const read = await mesh.jsonLines<{ id: number }>(path).collect()
      expect(read.map(({ id }) => id).sort((a, b) => a - b)).toEqual(
        Array.from({ length: 260 }, (_, id) => id),
      )
    },
  )
})
