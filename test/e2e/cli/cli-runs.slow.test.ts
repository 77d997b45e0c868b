import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { RunDetails } from '../../../src/cli/mesh/jobs/run-report.ts'
import type { Schedule } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal, startShoal } from '../../support/cli/cli-process.ts'

const mesh = new CliMesh('runs')
const { cwd } = mesh
/** The program does not end while this file exists. */
const GATE = join(cwd, 'gate')
const PATIENT = { timeout: 90_000, interval: 250 }

beforeAll(async () => {
  writeFileSync(
    join(cwd, 'job.mjs'),
    `import { existsSync } from 'node:fs'
    export default async (mesh, [code]) => {
      console.log('counted', await mesh.range(0, 5, 1, 1).count())
      console.error('attempt', process.env.SHOAL_RUN_ATTEMPT)
      while (existsSync(${JSON.stringify(GATE)})) await new Promise(resolve => setTimeout(resolve, 50))
      process.exitCode = Number(code)
    }`,
  )
  await mesh.up('--peers', '1', '--workers', '1')
})
afterAll(() => mesh[Symbol.asyncDispose]())

async function submit(...args: string[]): Promise<string> {
  const { stdout, stderr, code } = await shoal(['submit', 'job.mjs', ...args], { cwd })
  expect(code, stderr).toBe(0)
  return stdout.trim()
}

function closeGate(): void {
  writeFileSync(GATE, '')
  onTestFinished(() => rmSync(GATE, { force: true }))
}

test('shoal job and shoal jobs show a run with its jobs, output and exit code', async () => {
  const id = await submit('3')
  const followed = await shoal(['job', '--follow'], { cwd })
  expect(followed).toMatchObject({ code: 3, stdout: 'counted 5\n' })
  expect(followed.stderr).toContain(`attempt 1\nrun ${id} failed`)
  expect(await shoal(['job', 'result', id], { cwd })).toMatchObject({ code: 3, stdout: 'counted 5\n' })
  expect(await shoal(['job', id, '--output'], { cwd })).toMatchObject({
    code: 0,
    stdout: 'counted 5\n',
    stderr: 'attempt 1\n',
  })

  const { jobs, output, submitted } = await mesh.json<RunDetails>('job', id)
  expect(submitted.attempts).toMatchObject([{ end: { outcome: 'failed', exitCode: 3 } }])
  expect(output).toContainEqual({ attempt: 1, stream: 'stdout', text: 'counted 5\n' })
  expect(jobs).toMatchObject([{ status: 'done', startedBy: { runId: id, attempt: 1 } }])
  const { jobId } = jobs[0]!
  expect((await mesh.run('jobs')).stdout).toMatch(
    new RegExp(`^${id} +failed .*\\(run\\)\n${jobId} +done `, 'm'),
  )
  expect((await mesh.run('job', id, '--timeline')).stdout).toMatch(
    /^run .* failed in [^]* p1 +failed [^]*counted 5[^]*timeline/,
  )
  expect((await mesh.run('job', jobId)).stdout).toContain(`part of run ${id}, attempt 1`)
  expect((await mesh.run('job', id, '--events')).stdout).toContain('"type":"job-ended"')

  for (const [args, message] of [
    [['job', 'resume', id], 'starts from the top'],
    [['job', jobId, '--output'], 'is not a run'],
    [['cancel', id], 'is waiting or running'],
    [['job', '000000000000/0', '--follow'], 'does not remember a run'],
  ] as const)
    expect((await mesh.run(...args)).stderr).toContain(message)
})

test('a schedule is paused, triggered, resumed and removed, and its run is cancelled', async () => {
  await submit('0', '--name', 'yearly', '--schedule', '0 3 29 2 *', '--time-zone', 'UTC')
  expect((await mesh.run('schedule', 'pause', 'yearly')).stdout).toBe('schedule yearly is paused\n')
  expect(await shoal(['schedule', 'trigger', 'yearly', '--wait'], { cwd })).toMatchObject({
    code: 0,
    stdout: 'counted 5\n',
  })
  expect((await mesh.run('schedule')).stdout).toMatch(
    /^yearly +0 3 29 2 \* +UTC +paused +\w+\/0 done +job.mjs$/m,
  )

  closeGate()
  const { jobId } = await mesh.json<{ jobId: string }>('schedule', 'trigger', 'yearly')
  expect((await mesh.run('schedule', 'trigger', 'yearly')).stderr).toContain('do not overlap')
  expect(await mesh.json('schedule', 'resume', 'yearly')).toEqual({ name: 'yearly', resumed: true })
  expect(await mesh.json<Schedule[]>('schedule', 'list')).toMatchObject([
    { running: jobId, nextMs: expect.any(Number) },
  ])
  expect((await mesh.run('schedule', 'remove', 'yearly')).stderr).toContain(`shoal cancel ${jobId}`)
  expect((await mesh.run('cancel', jobId, '--reason', 'enough')).stdout).toBe(`run ${jobId} is cancelled\n`)
  expect(await shoal(['job', jobId, '--wait'], { cwd })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`run ${jobId} was cancelled: enough`),
  })
  expect((await mesh.run('schedule', 'pause', 'yearly')).stderr).toContain('there is no schedule')
})

test('a backfill runs past due times in order, stops at a failure, and writes each time once', async () => {
  writeFileSync(
    join(cwd, 'visits.mjs'),
    `import { existsSync } from 'node:fs'
    export default async mesh => {
      const time = process.env.SHOAL_RUN_SCHEDULED_AT
      const txn = { txnAppId: 'visits ' + time, txnVersion: 0 }
      const { skipped } = await mesh.parallelize([{ time }]).saveAsTable('visits', { mode: 'append', ...txn })
      console.log(time, skipped)
      if (existsSync(${JSON.stringify(GATE)})) process.exitCode = 3
    }`,
  )
  const times = ['--schedule', '0 3 29 2 *', '--time-zone', 'Europe/Berlin']
  await mesh.run('submit', 'visits.mjs', '--name', 'visits', ...times)
  onTestFinished(async () => void (await mesh.run('schedule', 'remove', 'visits')))
  const trigger = (...args: string[]) => shoal(['schedule', 'trigger', 'visits', ...args], { cwd })
  closeGate()
  await trigger('--wait')
  const failed = await trigger('--from', '2020-01-01', '--to', '2024-02-29')
  expect(failed).toMatchObject({ code: 3, stdout: '2020-02-29T02:00:00.000Z false\n' })

  rmSync(GATE)
  const rest = /to continue: shoal schedule trigger 'visits' (.+)/.exec(failed.stderr)![1]!
  expect(await trigger(...rest.split(' '))).toMatchObject({
    code: 0,
    stdout: '2020-02-29T02:00:00.000Z true\n2024-02-29T02:00:00.000Z false\n',
  })
  expect((await mesh.run('status')).stdout).toContain('the last run of visits failed')
})

test('--follow continues through a restart of the whole mesh', async () => {
  closeGate()
  const id = await submit('0')
  const following = startShoal(['job', id, '--follow'], { cwd, timeoutMs: 200_000 })
  onTestFinished(() => following.kill('SIGKILL'))
  await expect.poll(() => following.output(), PATIENT).toContain('attempt 1\n')
  mesh.kill('p1')
  await expect.poll(() => mesh.pids().size, PATIENT).toBe(0)
  await mesh.up()
  await expect.poll(() => following.output(), PATIENT).toContain('attempt 2\n')
  rmSync(GATE)
  const { code, stdout, stderr } = await following.ended
  expect({ code, stdout }).toEqual({ code: 0, stdout: 'counted 5\ncounted 5\n' })
  expect(stderr).toMatch(/attempt 1 of run .* was interrupted[^]*starts from the top, on p1\nattempt 2\n/)
})
