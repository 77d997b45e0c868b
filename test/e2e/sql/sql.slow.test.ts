import { existsSync, readdirSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { blockDataPath } from '../../../src/dht/worker.ts'
import { peerWarnings } from '../../../src/node/control.ts'
import { Duck } from '../../support/sql/duckdb.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Cases that need a mesh: multi-block files, corrupt replicas, memory limits, dead or mismatched peers. */
describe('SQL on a mesh', () => {
  const cluster = useCluster(3, { workers: 1, tasks: 'processes', memoryBytes: 384 * 2 ** 20 })
  const tuning = { wholeBytes: 0, mergeRows: 0, parts: 4, reuse: false }
  const stored = { partitionBytes: 256 * 1024, replication: 2 }
  const groups = from => `select id % 7 as k, sum(id) as s, count(distinct note) as n from ${from} group by k`
  const sorted = rows => rows.toSorted((a, b) => Number(a.k) - Number(b.k))
  let duck, mesh, expected

  beforeAll(async () => {
    duck = await Duck.open()
    mesh = await cluster().connect()
    await duck.query(
      `create table t as select range as id, 'a "b",' || chr(10) || md5(range::varchar)[:9] as note from range(40000)`,
    )
    for (const [ending, format, options] of [
      ['csv', 'csv', ''],
      ['jsonl', 'lines', '(format json)'],
      ['parquet', 'binary', '(row_group_size 4096)'],
    ]) {
      const path = duck.newPath(`.${ending}`)
      await duck.query(`copy t to '${path}' ${options}`)
      await mesh.fs.put(`/t.${ending}`, await readFile(path), { ...stored, format })
      if (format === 'binary')
        await mesh.fs.put('/everywhere.parquet', await readFile(path), { ...stored, format, replication: 3 })
    }
    expected = sorted(await duck.query(groups('t')))
  })
  afterAll(() => duck[Symbol.asyncDispose]())

  /** The directories of fragments that run. */
  const scratch = () =>
    cluster()
      .running()
      .flatMap(({ dataDirectory }) => {
        const kept = join(dataDirectory, 'output', 'kept')
        return existsSync(kept) ? readdirSync(kept).filter(name => /^process-\d+-.{36}$/.test(name)) : []
      })

  test.each(['csv', 'jsonl', 'parquet'])(
    'the blocks of a %s file are read in parallel, and rows keep their order',
    async ending => {
      expect(sorted(await mesh.sql(groups(`'/t.${ending}'`), { tuning }).collect())).toEqual(expected)
      const some = mesh.sql(`from '/t.${ending}' where id % 999 = 0`, { tuning })
      expect(await some.collect()).toEqual(await duck.query('from t where id % 999 = 0'))
      expect(await some.getNumPartitions()).toBeGreaterThan(2)
    },
  )

  test('an invalid CSV value is reported with its line number in the file, not in its block', async () => {
    await mesh.fs.put('/bad.csv', Buffer.from(`a,b\r\n${'1234,5678\r\n'.repeat(90_000)}x,1\r\n`), stored)
    await expect(mesh.sql(`select sum(a) from '/bad.csv'`, { tuning }).collect()).rejects.toThrow(
      /\/bad.csv: .*Line: 90002/,
    )
  })

  test('a query joins a mesh file, a local file and a dataset, and its saved result can be read', async () => {
    const path = duck.newPath('.csv')
    await writeFile(path, 'id,town\n3,Oslo\n4,Rome\n')
    const tables = { even: mesh.range(0, 9, 2, 2).map(id => ({ id })) }
    await mesh
      .sql(`select town from '/t.parquet' join 'file:${path}' using (id) semi join even using (id)`, {
        tables,
        tuning,
      })
      .saveAsParquet('/out')
    expect(await mesh.parquet('/out').collect()).toEqual([{ town: 'Rome' }])
    expect(await mesh.sql(`from '/out'`).collect()).toEqual([{ town: 'Rome' }])
  })

  test('a query does not read a corrupt local replica', async () => {
    const { partitions } = await mesh.fs.locate('/t.csv')
    for (const { blockId, holders } of partitions) {
      const path = blockDataPath(
        cluster()
          .running()
          .find(({ id }) => id === holders[0]).dataDirectory,
        blockId,
      )
      await writeFile(path, (await readFile(path, 'utf8')).replaceAll('1', '2'))
    }
    expect(sorted(await mesh.sql(groups(`'/t.csv'`), { tuning }).collect())).toEqual(expected)
  })

  test('DISTINCT spills to disk when it exceeds memory, and list() fails with TASK_MEMORY', async () => {
    const wide = `(select repeat('x', 100) || range as text from range(2500000))`
    expect(await mesh.sql(`select distinct text from ${wide}`).count()).toBe(2_500_000)
    await expect(mesh.sql(`select len(list(text)) from ${wide}`).collect()).rejects.toMatchObject({
      code: 'TASK_MEMORY',
    })
  })

  test("a fragment's scratch directory is removed when its worker dies or it is cancelled", async () => {
    await waitFor('earlier fragments to end', () => scratch().length === 0)
    const stop = new AbortController()
    const ended = mesh
      .sql('select sum(hash(range)) from range(10000000000000)')
      .collect({ signal: stop.signal })
      .catch(error => error)
    const first = await waitFor('the fragment to begin', () => scratch()[0])
    process.kill(Number(first.split('-')[1]), 'SIGKILL')
    await waitFor('another attempt', () => scratch().some(name => name !== first))
    stop.abort(new Error('enough'))
    expect(await ended).toMatchObject({ message: 'enough' })
    await waitFor('their directories to go', () => scratch().length === 0)
  })

  test("a query survives the loss of a peer's shuffle data, and avoids a peer with another DuckDB version", async () => {
    const table = mesh.sql(groups(`'/t.parquet'`), { tuning })
    await table.explain({ analyze: true })
    const victim = await cluster().leader()
    await victim.kill()
    expect(sorted(await table.collect())).toEqual(expected)

    const preload = duck.newPath('.cjs')
    const manifest = createRequire(import.meta.url).resolve('@duckdb/node-api/package.json')
    await writeFile(preload, `require(${JSON.stringify(manifest)}).version = '9.9.9'`)
    vi.stubEnv('NODE_OPTIONS', `--require ${JSON.stringify(preload)}`)
    await victim.start().finally(() => vi.unstubAllEnvs())
    await waitFor('status to name it', async () =>
      peerWarnings(await mesh.report()).some(({ text }) => text.includes(`${victim.name} with 9.9.9`)),
    )
    const events = []
    const isRefused = () => JSON.stringify(events).includes('PACKAGE_MISSING')
    using _events = mesh.onJobEvent(event => events.push(event))
    // Tasks follow the replicas, and once in 27 runs the peer has none of a file with two.
    for (let round = 0; round < 20 && !isRefused(); round++)
      expect(sorted(await mesh.sql(groups(`'/everywhere.parquet'`), { tuning }).collect())).toEqual(expected)
    expect(isRefused()).toBe(true)
  })
})
