import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { shoal } from '../../support/cli/cli-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { ASCENDING, contentOf } from '../../support/temporal-values.ts'
import { useUniquePaths } from '../../support/unique-path.ts'

const own = useUniquePaths()
const cluster = useCluster(3)
const day = Temporal.PlainDate.from('2025-01-02')

test('values are captured, broadcast, cached, shuffled, sorted, stored and accumulated', async () => {
  const mesh = await cluster().connect()
  const values = [...ASCENDING]
  const shared = mesh.broadcast(values)
  const later = (a: Temporal.PlainDate, b: Temporal.PlainDate) =>
    Temporal.PlainDate.compare(a, b) > 0 ? a : b
  const latest = mesh.accumulator({ zero: day, add: later, merge: later })
  const pairs = mesh
    .range(0, 6, 1, 6)
    .flatMap(n => {
      latest.add(day.add({ days: n }))
      return (n % 2 === 0 ? values : shared.value).map(value => [value, 1] as const)
    })
    .cache()
  expect(await pairs.count()).toBe(6 * values.length)
  expect(latest.value.toString()).toBe('2025-01-07')
  const path = own('/objects')
  await pairs
    .reduceByKey((a, b) => a + b, 4)
    .sortByKey()
    .saveAsObjectFile(path)
  expect(contentOf(await mesh.objectFile(path).collect())).toEqual(contentOf(values.map(value => [value, 6])))
})

test('tasks get parameters, and a detached append keeps text', async () => {
  const mesh = await cluster().connect()
  const days = mesh.range(0, 9, 1, 3).map(n => ({ day: day.add({ days: n }) }))
  const [dates, texts] = [own('/dates'), own('/texts')]
  await mesh.parallelize([{ day: '2025-01-01' }]).saveAsParquet(texts)
  for (const path of [dates, texts])
    await (await days.detached().saveAsParquet(path, { mode: 'append' })).result()
  expect(
    await mesh
      .parquet(texts)
      .map(row => row['day'])
      .max(),
  ).toBe('2025-01-10')
  const values = [dates, day, Temporal.Duration.from('P1W')]
  const later = mesh.sql('select day from read_parquet($1) where day > $2 + $3', { values })
  expect(await later.collect()).toEqual([{ day: new Date('2025-01-10') }])
})

test('the command line prints their content', async () => {
  await using folder = await tempFolder('temporal')
  const file = join(folder.path, 'job.mjs')
  await writeFile(
    file,
    `export default mesh => mesh.range(1).map(() => {
      console.log([Temporal.Duration.from('PT1H')])
      return { day: Temporal.PlainDate.from('2025-01-02') }
    }).collect()`,
  )
  const peer = cluster().peers[0]!
  const place = ['--peer', peer.addresses[0]!, '--key', join(peer.dataDirectory, 'mesh.key')]
  const run = (...args: string[]) =>
    shoal(['run', '--print', ...args, ...place, file], { cwd: cluster().directory })
  const { stdout, stderr } = await run()
  expect(stdout, stderr).toContain('{ day: Temporal.PlainDate 2025-01-02 }')
  expect(stdout + stderr).toContain('[ Temporal.Duration PT1H ]')
  expect(JSON.parse((await run('--json')).stdout)).toMatchObject({ result: [{ day: '2025-01-02' }] })
})
