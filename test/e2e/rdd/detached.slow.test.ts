import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import { shoal } from '../../support/cli/cli-process.ts'
import { callsIn, countedRows } from '../../support/rdd/counted-calls.ts'
import { textOf } from '../../support/file-bytes.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'
import { useUniquePaths } from '../../support/unique-path.ts'

const own = useUniquePaths()
const cluster = useCluster(3)
// Restarts the peers that an earlier test has killed.
beforeEach(async () => await cluster().heal())

const FINISH = { timeoutMs: 90_000 }

/** Runs of each partition, as the tasks themselves wrote them down. */
function runsIn(log: string): Map<number, number> {
  const runs = new Map<number, number>()
  for (const line of readFileSync(log, 'utf8').split('\n')) {
    if (line !== '') runs.set(Number(line), (runs.get(Number(line)) ?? 0) + 1)
  }
  return runs
}

test('detached actions give the same results as attached ones, stored until a client fetches them', async () => {
  const [mesh, other] = await cluster().clients(2)
  const numbers = mesh!.range(1, 1_001, 1, 6)
  const jobs = {
    collect: await numbers
      .filter(each => each % 100 === 0)
      .detached()
      .collect(),
    count: await numbers.detached({ name: 'how many' }).count(),
    reduce: await numbers
      .map(String)
      .detached()
      .reduce((left, right) => (left.length > 4 ? left : `${left}${right}`)),
    fold: await numbers.detached().fold(0, (left, right) => left + right),
    aggregate: await numbers.detached().aggregate(
      [0, 0],
      ([count = 0, sum = 0], each) => [count + 1, sum + each],
      ([count = 0, sum = 0], [more = 0, others = 0]) => [count + more, sum + others],
    ),
    nothing: await mesh!
      .emptyRDD<number>()
      .detached()
      .fold(7, (left, right) => left + right),
    empty: await mesh!
      .emptyRDD<number>()
      .detached()
      .reduce((left, right) => left + right),
  }
  await mesh!.close()
  const resultOf = async (name: keyof typeof jobs): Promise<unknown> =>
    await other!.detachedJob(jobs[name].jobId).result()
  expect(await resultOf('collect')).toEqual([100, 200, 300, 400, 500, 600, 700, 800, 900, 1_000])
  expect(await resultOf('count')).toBe(1_000)
  expect(await resultOf('reduce')).toBe('12345')
  expect(await resultOf('fold')).toBe(500_500)
  expect(await resultOf('aggregate')).toEqual([1_000, 500_500])
  expect(await resultOf('nothing')).toBe(7)
  await expect(resultOf('empty')).rejects.toMatchObject({ code: 'EMPTY_RDD' })
  // Fetching a result deletes it from the mesh.
  await expect(resultOf('count')).rejects.toMatchObject({ code: 'RESULT_GONE' })
  await expect(other!.detachedJob('nobody/1').wait()).rejects.toMatchObject({ code: 'JOB_UNKNOWN' })
  const listed = (await other!.jobs()).find(({ jobId }) => jobId === jobs.count.jobId)
  expect(listed).toMatchObject({ name: 'how many', status: 'done' })
  const stays = new Set([jobs.empty.jobId].map(jobId => jobId.replace('/', '-')))
  await waitFor('directories of jobs to be removed', async () =>
    (await other!.fs.ls('/.jobs')).every(({ name }) => stays.has(name)),
  )
})

test('detached forEach and forEachPartition finish after their client has closed', async () => {
  await using folder = await tempFolder('done')
  const { path } = folder
  const [mesh, other] = await cluster().clients(2)
  const numbers = mesh!.range(0, 6, 1, 3)
  const jobs = [
    await numbers.detached().forEach(each => {
      process.getBuiltinModule('node:fs').writeFileSync(`${path}/${each}`, '')
    }),
    await numbers.detached().forEachPartition(each => {
      process.getBuiltinModule('node:fs').writeFileSync(`${path}/${[...each].join('-')}`, '')
    }),
  ]
  await mesh!.close()
  for (const { jobId } of jobs) expect(await other!.detachedJob(jobId).result()).toBeUndefined()
  expect(readdirSync(path).toSorted()).toEqual(['0', '0-1', '1', '2', '2-3', '3', '4', '4-5', '5'])
})

test('a detached job can read a broadcast after its client has closed', async () => {
  const [mesh, other] = await cluster().clients(2)
  const names = mesh!.broadcast(new Map([[1, { name: 'one' }]]))
  const named = mesh!.range(0, 2, 1, 2).map(each => names.value.get(each)?.name ?? 'none')
  const job = await named
    .map(name => [name, names.value.size] as const)
    .reduceByKey((a, b) => a + b)
    .detached()
    .collect()
  names.destroy()
  await expect(named.detached().collect()).rejects.toMatchObject({ code: 'BROADCAST_DESTROYED' })
  await mesh!.close()
  const result = await other!.detachedJob<[string, number][]>(job.jobId).result()
  expect(result.toSorted(([a], [b]) => a.localeCompare(b))).toEqual([
    ['none', 1],
    ['one', 1],
  ])
})

test('a detached save uses the requested replication factor', async () => {
  const [mesh] = await cluster().clients(1)
  const numbers = mesh!.range(0, 4, 1, 2)
  const replicationIn = async (path: string): Promise<(number | undefined)[]> => {
    const parts = (await mesh!.fs.ls(path)).filter(({ name }) => name.startsWith('part-'))
    return await Promise.all(
      parts.map(async ({ name }) => (await mesh!.fs.stat(`${path}/${name}`)).replication),
    )
  }
  await (await numbers.detached().saveAsTextFile(own('/thin'), { replication: 1 })).wait()
  await (await numbers.detached().saveAsObjectFile(own('/as-ever'))).wait()
  expect(await replicationIn(own('/thin'))).toEqual([1, 1])
  expect(await replicationIn(own('/as-ever'))).toEqual([3, 3])
})

test('the CLI submits a returned dataset as a detached job, lists it, and fetches its result', async () => {
  const cwd = cluster().directory
  const [peer] = cluster().running()
  const env = {
    SHOAL_PEER: peer!.addresses[0]!,
    SHOAL_KEY: join(peer!.dataDirectory, 'mesh.key'),
  }
  const run = async (...args: string[]) => await shoal(args, { cwd, env })
  writeFileSync(
    join(cwd, 'squares.ts'),
    `import type { Mesh } from 'shoal'
export default (mesh: Mesh, [last = '0']: string[]) => mesh.range(1, Number(last) + 1, 1, 3).map(each => each * each)
`,
  )
  const handed = await run('run', '--detach', 'squares.ts', '5')
  expect(handed, handed.stderr).toMatchObject({ code: 0 })
  const jobId = handed.stdout.trim()
  expect(jobId).toMatch(/^[0-9a-f]{12}\/1$/)
  const kept = await run('job', 'result', jobId, '--keep')
  expect(kept, kept.stderr).toMatchObject({ code: 0, stdout: '1\n4\n9\n16\n25\n' })
  const jobs = await run('jobs')
  expect(jobs.stdout).toMatch(new RegExp(`${jobId} +done .*collect \\(detached, its result expires in .+\\)`))
  const taken = await run('job', 'result', jobId, '--json')
  expect(JSON.parse(taken.stdout)).toEqual({ result: [1, 4, 9, 16, 25] })
  const saved = await run('run', '--json', '--detach', '--save', own('/squares'), 'squares.ts', '5')
  const { jobId: other } = JSON.parse(saved.stdout) as { jobId: string }
  expect(await run('job', 'result', other)).toMatchObject({
    code: 0,
    stdout: `saved in ${own('/squares')}\n`,
  })
})

test('a failure, a cancellation and an existing output are reported to any client, and leave nothing behind', async () => {
  const [mesh] = await cluster().clients(1)
  const broken = await mesh!
    .range(0, 4, 1, 2)
    .map(each => {
      if (each === 3) throw Object.assign(new RangeError('not three'), { code: 'E3', body: 'x'.repeat(1e5) })
      return each
    })
    .detached()
    .saveAsTextFile(own('/broken'))
  await expect(broken.result()).rejects.toMatchObject({
    code: 'TASK_FAILED',
    message: expect.stringContaining('not three') as string,
    cause: { name: 'RangeError', message: 'not three', code: 'E3' },
  })
  const endless = await mesh!
    .range(0, 3, 1, 3)
    .map(each => {
      for (;;) if (each < 0) return each
    })
    .detached()
    .count()
  await waitFor('the job to run', async () => (await endless.status()).status === 'running')
  await endless.cancel('no more')
  await expect(endless.wait()).rejects.toMatchObject({
    code: 'JOB_CANCELLED',
    message: expect.stringContaining('no more') as string,
  })
  // Every worker was in an endless loop, so this finishes only if they were freed.
  expect(await mesh!.range(0, 300, 1, 6).count()).toBe(300)
  const words = mesh!.parallelize(['a', 'b'], 2)
  await (await words.detached().saveAsJsonLines(own('/words'))).wait()
  expect((await mesh!.fs.ls(own('/words'))).map(({ name }) => name)).toEqual([
    '_SUCCESS',
    'part-00000.jsonl',
    'part-00001.jsonl',
  ])
  await expect(words.detached().saveAsTextFile(own('/words'))).rejects.toMatchObject({
    code: 'ALREADY_EXISTS',
  })
  await (await words.detached().saveAsTextFile(own('/words'), { overwrite: true })).wait()
  expect(await textOf(mesh!.fs.get(own('/words/part-00001')))).toBe('b\n')
  await expect(mesh!.fs.stat(own('/broken'))).rejects.toMatchObject({ code: 'NOT_FOUND' })
  // Otherwise the failed save keeps its parts for a day.
  await broken.cancel()
  await waitFor('all workers to be free and all directories gone', async () => {
    const running = (await mesh!.jobs()).filter(({ status }) => status === 'running')
    const left = await mesh!.fs.ls('/.jobs')
    return running.length === 0 && left.length <= 1
  })
})

test('a detached job survives the death of the leader and of all peers without rerunning finished parts', async () => {
  const [mesh] = await cluster().clients(1)
  const log = join(cluster().directory, 'runs')
  writeFileSync(log, '')
  const parts = 18
  // However slow the machine: six can be finished from the beginning, six more once the leader is gone, and the rest when all
  // peers were down. Which they are is not known: nothing says that parts are made in their order.
  const gates = ['leader', 'all'].map(name => join(cluster().directory, `gone-${name}`))
  const job = await mesh!
    .range(0, 10 * parts, 1, 4)
    .map(each => [each % 60, 1] as const)
    .reduceByKey((left, right) => left + right, parts)
    .mapPartitionsWithIndex((part, pairs) => {
      const { appendFileSync, existsSync, readFileSync: read } = process.getBuiltinModule('node:fs')
      const made = read(log, 'utf8').split('\n').length - 1
      const gate = gates[Math.floor(made / 6) - 1] ?? log
      const still = new Int32Array(new SharedArrayBuffer(4))
      for (let waited = 0; !existsSync(gate) && waited < 2_000; waited++) Atomics.wait(still, 0, 0, 50)
      appendFileSync(log, `${part}\n`)
      return pairs.map(([key, count]) => `${key} ${count}`)
    })
    .detached({ name: 'long' })
    .saveAsTextFile(own('/long'))
  await mesh!.close()
  const finished = async (least: number): Promise<number[]> => {
    const asked = await cluster().connect()
    const directory = `/.jobs/${job.jobId.replace('/', '-')}/out`
    return await waitFor(
      `${least} finished parts`,
      async () => {
        const names = (await asked.fs.ls(directory)).map(({ name }) => Number(name.slice('part-'.length)))
        return names.length >= least ? names : undefined
      },
      FINISH.timeoutMs,
    )
  }
  const first = await finished(3)
  const early = runsIn(log)
  await (await cluster().leader()).kill()
  writeFileSync(gates[0]!, '')
  const second = await finished(first.length + 1)
  await Promise.all(cluster().peers.map(peer => peer.kill()))
  const before = runsIn(log)
  writeFileSync(gates[1]!, '')
  await cluster().heal()
  const again = await cluster().connect()
  await again.detachedJob(job.jobId).wait()
  const lines = (await again.textFile(own('/long')).collect()).map(line => line.split(' ').map(Number))
  expect(lines.toSorted(([a = 0], [b = 0]) => a - b)).toEqual(
    Array.from({ length: 60 }, (_, key) => [key, 3]),
  )
  const runs = runsIn(log)
  expect(first.filter(part => runs.get(part) !== early.get(part))).toEqual([])
  expect(second.filter(part => runs.get(part) !== before.get(part))).toEqual([])
  expect(second.length).toBeLessThan(parts)
  expect(runs.size).toBe(parts)
  // Exactly the output: the parts and the marker.
  expect((await again.fs.ls(own('/long'))).length).toBe(parts + 1)
  expect(await again.detachedJob(job.jobId).status()).toMatchObject({
    status: 'done',
    path: own('/long'),
    parts: { done: parts, of: parts },
  })
})

test('results expire while the mesh runs, and not while it is down', async () => {
  await using alone = await LocalCluster.start(1)
  const numbers = (await alone.connect()).range(0, 100)
  const long = await numbers.detached({ ttlMs: 600_000 }).count()
  await long.wait()
  const short = await numbers.detached({ ttlMs: 5_000 }).count()
  await short.wait()
  for (const peer of alone.peers) {
    await peer.kill()
    peer.setClock(5 * 365 * 86_400_000)
  }
  await alone.heal()
  const mesh = await alone.connect()
  await waitFor('the short one to expire', async () => {
    const { keptUntilMs } = await mesh.detachedJob(short.jobId).status()
    return keptUntilMs === undefined
  })
  expect(await mesh.detachedJob(long.jobId).result()).toBe(100)
})

test('a detached save infers its columns without its client, and computes each row once', async () => {
  const mesh = await cluster().connect()
  const file = join(cluster().directory, own('/calls'))
  const gate = `${file}.open`
  const rows = countedRows(mesh, file).mapAsync(async ({ id }) => {
    while (!existsSync(gate)) await sleep(10)
    return id < 100 ? [] : [id < 599 ? { id } : { id, late: new URL('https://example.org/') }]
  })
  const flat = rows.flatMap(some => some)
  const csv = await flat.detached().saveAsCsv(own('/csv'), { header: true })
  const parquet = await flat.detached().saveAsParquet(own('/parquet'))
  await mesh.close()
  writeFileSync(gate, '')
  const other = await cluster().connect()
  for (const { jobId } of [csv, parquet]) await other.detachedJob(jobId).wait()
  expect(callsIn(file)).toBe(2 * 600)
  const expected = (empty: string | null): unknown[] =>
    Array.from({ length: 500 }, (_, i) => [100 + i, i < 499 ? empty : 'https://example.org/'])
  const records = other.csv(own('/csv'), { header: true })
  expect(await records.map(row => [Number(row['id']), row['late']]).collect()).toEqual(expected(''))
  expect(await other.parquet(own('/parquet')).map(Object.values).collect()).toEqual(expected(null))
})

test('an attached save that infers its columns computes each row once', async () => {
  const file = join(cluster().directory, own('/calls'))
  await countedRows(await cluster().connect(), file).saveAsParquet(own('/out'))
  expect(callsIn(file)).toBe(600)
})
