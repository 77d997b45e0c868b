import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Mesh } from '../../src/node/index.ts'
import { useOwnPaths } from '../support/own-path.ts'
import { isFull } from '../support/thorough.ts'
import { useCluster } from '../support/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const own = useOwnPaths()
const cluster = useCluster(3, { workers: 1 })
let mesh: Mesh

beforeEach(async () => {
  await cluster().heal()
  mesh = await cluster().connect()
})

const filesAt = async (pattern: string): Promise<string[]> =>
  (await mesh.fs.glob(pattern)).filter(({ type }) => type === 'file').map(({ path }) => path)

test('attached and detached appends at the same time all arrive in their folders', async () => {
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

test('binary files of all sizes are saved, and a duplicate name leaves nothing', async () => {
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

describe.runIf(isFull)('in full', () => {
  test('a table is saved in folders, and a detached save ignores nothing that is new', async () => {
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
    'a failed detached append of %s resumes with each row once',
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
