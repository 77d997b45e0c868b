import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { shoal } from '../../support/cli/cli-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(1, { workers: 1 })

afterEach(() => {
  vi.unstubAllEnvs()
})

const connect = envVars => cluster().connectWith({ runtimeEnv: { envVars }, onWarning() {} })
const seenBy = mesh =>
  mesh
    .range(1)
    .map(() => ({ rate: process.env.SHOAL_TEST_RATE ?? 'unset', pid: process.pid }))
    .first()

test('programs have isolated environment variables, and two that alternate reuse their workers', async () => {
  vi.stubEnv('SHOAL_TEST_RATE', 'not named')
  await using a = await connect({ SHOAL_TEST_RATE: '19' })
  await using b = await connect({ SHOAL_TEST_RATE: '7' })
  await using plain = await connect({ SHOAL_TEST_RATE: undefined })
  const first = [await seenBy(a), await seenBy(b)]
  expect(first.map(({ rate }) => rate)).toEqual(['19', '7'])
  expect([await seenBy(a), await seenBy(b)]).toEqual(first)
  const together = await Promise.all([plain, a, b].map(seenBy))
  expect(together.map(({ rate }) => rate)).toEqual(['unset', '19', '7'])
})

test('SHOAL_ENV_VARS selects the environment variables that a command sends to tasks', async () => {
  const [peer] = cluster().running()
  const place = { SHOAL_PEER: peer.addresses[0], SHOAL_KEY: join(peer.dataDirectory, 'mesh.key') }
  const repl = env =>
    shoal(['repl'], {
      cwd: cluster().directory,
      env: { ...place, SHOAL_ENV_VARS: 'RATE', ...env },
      input: 'await mesh.range(1).map(() => `rate ${process.env.RATE}`).collect()',
    })
  expect((await repl({ RATE: '19' })).stdout).toContain('rate 19')
  expect((await repl({})).stderr).toContain('it names RATE, which is not set')
})

test('tasks run in the time zone of the program', async () => {
  await using mesh = await connect({})
  const midnight = () => new Date(2026, 0, 1).toISOString()
  for (const [zone, expected] of [
    ['Asia/Kathmandu', '2025-12-31T18:15:00.000Z'],
    ['America/Chicago', '2026-01-01T06:00:00.000Z'],
  ]) {
    vi.stubEnv('TZ', zone)
    expect(await mesh.range(1).map(midnight).collect()).toEqual([expected])
  }
})

test('a detached job keeps its variables across a restart, and its plan, events and logs hide them', async () => {
  const secret = 'sesame-4711'
  const gate = join(cluster().directory, 'gate')
  await using mesh = await connect({ SHOAL_TEST_TOKEN: secret })
  const job = await mesh
    .range(0, 2, 1, 2)
    .mapAsync(async () => {
      while (!existsSync(gate)) await sleep(50)
      return process.env.SHOAL_TEST_TOKEN?.toUpperCase()
    })
    .detached()
    .collect()
  const plan = Buffer.concat(
    await Array.fromAsync(mesh.fs.get((await mesh.fs.glob('/.jobs/*/plan'))[0].path)),
  )
  expect(plan.includes('encryptedVariables')).toBe(true)
  expect(plan.includes(secret)).toBe(false)
  await mesh.close()
  await cluster().running()[0].kill()
  await cluster().heal()
  writeFileSync(gate, '')

  await using later = await connect({})
  expect(await later.detachedJob(job.jobId).result()).toEqual(['SESAME-4711', 'SESAME-4711'])
  const shown =
    JSON.stringify([await later.jobs(), await later.jobHistory(job.jobId)]) + cluster().logs(10_000)
  expect(shown).toContain(job.jobId)
  expect(shown).not.toMatch(/sesame|variablesKey/)
})

test('a task that misses a file at a relative path names the option that sends files', async () => {
  await using mesh = await cluster().connectWith({ onWarning() {} })
  const read = mesh.parallelize(['words.txt']).map(path => readFileSync(path, 'utf8'))
  await expect(read.collect()).rejects.toThrow(/ENOENT.*runtimeEnv\.files/)
})
