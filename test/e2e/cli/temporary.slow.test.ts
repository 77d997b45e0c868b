import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { MeshDirectory, type PeerStatus } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal, startShoal, type RunningCommand } from '../../support/cli/cli-process.ts'
import { waitFor } from '../../support/wait-for.ts'

/** One permanent peer, and temporary ones that come and go. The tests run in order. */

const SMALL = ['--workers', '1', '--no-http']
const mesh = new CliMesh('temporary')
const guest = new CliMesh('temporary-guest')
const { cwd } = mesh
const keyFile = join(cwd, '.shoal/mesh.key')
const started: RunningCommand[] = []

beforeAll(() => mesh.up('--peers', '1', '--temporary', '1', ...SMALL))

afterAll(async () => {
  for (const command of started) command.kill('SIGKILL')
  await guest[Symbol.asyncDispose]()
  await mesh[Symbol.asyncDispose]()
})

async function recordOf(name: string) {
  return (await mesh.json<PeerStatus>('status', '--peer', 'p1')).members.findLast(
    member => member.name === name,
  )
}

async function untilState(name: string, state: string): Promise<void> {
  await waitFor(`${name} to be ${state}`, async () => (await recordOf(name))?.state === state)
}

async function seed(): Promise<string> {
  return (await new MeshDirectory(join(cwd, '.shoal')).peer('p1'))!.addresses[0]!
}

/** Runs `shoal peer` with a data directory outside the local mesh. */
async function runPeer(name: string, args: string[], env = {}): Promise<RunningCommand> {
  const place = ['--name', name, '--data', join(cwd, name), '--join', await seed(), '--mesh-key', keyFile]
  const command = startShoal(['peer', ...place, ...SMALL, ...args], { cwd, env, timeoutMs: 300_000 })
  started.push(command)
  return command
}

/** Starts a job whose tasks, one for each of two workers, last until `finish` is called. */
async function heldJob(name: string) {
  const folder = join(cwd, `job-${name}`)
  await mkdir(folder)
  // Only p1 and the peer of the test are left to run them.
  await mesh.run('stop', 't1')
  const client = await connect({ peer: await seed(), keyFile })
  const result = client
    .parallelize([0, 1], 2)
    .map(index => {
      const fs = process.getBuiltinModule('node:fs')
      fs.appendFileSync(`${folder}/starts`, String(index))
      while (!fs.existsSync(`${folder}/go`)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
      return index
    })
    .collect()
  const starts = (): Promise<string> => readFile(join(folder, 'starts'), 'utf8').catch(() => '')
  await waitFor('both tasks to start', async () => (await starts()).length === 2)
  return {
    /** @returns how many attempts were started */
    async finish(): Promise<number> {
      await writeFile(join(folder, 'go'), '')
      expect(await result).toEqual([0, 1])
      await client.close()
      return (await starts()).length
    },
  }
}

test('`shoal down` does not wait for jobs, and `up` and `start` keep the kind of each peer', async () => {
  expect(await recordOf('t1')).toMatchObject({ state: 'up', temporary: true, role: 'learner' })
  expect(await mesh.run('weigh', 't1', '2')).toMatchObject({
    stderr: expect.stringContaining('temporary peer'),
  })
  await mesh.up('--temporary', '2', ...SMALL)
  expect([...mesh.pids().keys()]).toEqual(['p1', 't1', 't2'])
  expect(await mesh.json('down')).toEqual({ stopped: ['p1', 't1', 't2'], killed: [] })
  expect(await readFile(join(cwd, '.shoal/log/t1.log'), 'utf8')).not.toContain('waiting for the jobs')

  const again = await shoal(['up', '--temporary', '1', ...SMALL], { cwd, env: { SHOAL_TEMPORARY: '1' } })
  expect(again).toMatchObject({ code: 0, stderr: '' })
  expect([...mesh.pids().keys()]).toEqual(['p1', 't1'])
  expect(await recordOf('p1')).not.toHaveProperty('temporary')
  await untilState('t2', 'left')

  expect(await mesh.run('stop', 't1')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/waiting up to .+ for the jobs/),
  })
  expect(await recordOf('t1')).toMatchObject({ state: 'left' })
  await mesh.run('start', 't1')
  await untilState('t1', 'up')
  expect(await recordOf('t1')).toMatchObject({ temporary: true, draining: false })
})

test('a peer that sleeps has left, returns when it wakes, and is not missed when it is killed', async () => {
  const pid = mesh.pids().get('t1')!
  process.kill(pid, 'SIGSTOP')
  await untilState('t1', 'left').finally(() => process.kill(pid, 'SIGCONT'))
  await untilState('t1', 'up')
  mesh.kill('t1')
  expect(await mesh.run('key', 'rotate')).toMatchObject({ code: 0 })
  await untilState('t1', 'left')
  const { stdout, stderr } = await mesh.run('status', '--check')
  expect(stdout + stderr).not.toContain('t1')
})

test('a peer that missed a key rotation says so, and joins with the current key', async () => {
  const peer = await runPeer('away', [], { SHOAL_TEMPORARY: '1' })
  await untilState('away', 'up')
  peer.kill('SIGKILL')
  expect((await peer.ended).stderr).not.toContain('will store data')
  expect(await mesh.run('key', 'rotate')).toMatchObject({ code: 0 })
  const refused = await (await runPeer('away', [])).ended
  expect(refused.stderr).toContain('this peer stays temporary')
  expect(refused.stderr).toMatch(/error NOT_ADMITTED: .*shoal key rotate.*Copy the current key over/)

  await untilState('away', 'left')
  await copyFile(keyFile, join(cwd, 'away/mesh.key'))
  const back = await runPeer('away', [])
  await untilState('away', 'up')
  back.kill('SIGTERM')
  expect(await back.ended).toMatchObject({ code: 0 })
})

test('after SIGTERM a peer waits for its job, and no task runs twice', async () => {
  const peer = await runPeer('waiting', ['--temporary'])
  await untilState('waiting', 'up')
  const job = await heldJob('waiting')
  peer.kill('SIGTERM')
  await waitFor('the drain', async () => (await recordOf('waiting'))?.draining)
  // An idle peer would be gone by then.
  await new Promise(resolve => setTimeout(resolve, 3_000))
  const during = await recordOf('waiting')
  expect([await job.finish(), during?.state]).toEqual([2, 'up'])
  expect(await peer.ended).toMatchObject({ code: 0 })
  expect(await recordOf('waiting')).toMatchObject({ state: 'left' })
})

test('a cancelled drain begins again after SIGTERM', async () => {
  const peer = await runPeer('firm', ['--temporary'])
  await untilState('firm', 'up')
  const job = await heldJob('firm')
  peer.kill('SIGTERM')
  await waitFor('the drain', async () => (await recordOf('firm'))?.draining)
  expect((await mesh.run('drain', 'firm', '--cancel')).stdout).toContain('unless it has had SIGTERM')
  await waitFor('the second drain', async () => (await recordOf('firm'))?.draining)
  expect(await job.finish()).toBe(2)
  expect(await peer.ended).toMatchObject({ code: 0 })
})

test('the notice ends the wait for a job', async () => {
  const peer = await runPeer('brief', ['--temporary'], { SHOAL_NOTICE: '2s' })
  await untilState('brief', 'up')
  const job = await heldJob('brief')
  peer.kill('SIGTERM')
  expect(await peer.ended).toMatchObject({ code: 0 })
  expect(await job.finish()).toBe(3)
})

test('a second signal ends the wait, and the next start does not continue the drain', async () => {
  const peer = await runPeer('hasty', ['--temporary'])
  await untilState('hasty', 'up')
  const job = await heldJob('hasty')
  peer.kill('SIGTERM')
  await waitFor('the drain', async () => (await recordOf('hasty'))?.draining)
  peer.kill('SIGTERM')
  expect(await peer.ended).toMatchObject({ code: 130 })
  await job.finish()
  const next = await runPeer('hasty', [])
  await waitFor('its return', async () => (await recordOf('hasty'))?.draining === false)
  expect(await recordOf('hasty')).toMatchObject({ state: 'up' })
  next.kill('SIGINT')
  expect(await next.ended).toMatchObject({ code: 0 })
})

test('`shoal join` follows an invitation for a temporary peer, and changes the kind only on request', async () => {
  const line = (await mesh.run('invite', '--temporary', '--address', await seed())).stdout
  expect(line).toMatch(/^shoal join \w+ --temporary\n$/)
  const words = line.trim().split(' ').slice(2)
  const joins = (...args: string[]) => shoal(['join', '--dir', guest.cwd, ...args], { cwd: guest.cwd })
  expect((await joins(...words, '--weight', '2')).stderr).toContain('a temporary peer stores no data')
  expect(existsSync(join(guest.cwd, '.shoal'))).toBe(false)
  expect(await joins(...words, '--name', 'guest', '--notice', '5s', ...SMALL)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('guest has joined the mesh as a temporary peer'),
    stderr: '',
  })
  expect((await joins()).stdout).toContain('shoal join --dir .   start it again')
  expect((await guest.run('stop', 'guest')).stderr).toMatch(/waiting up to 5(\.0+)? s/)

  expect(await joins('--no-temporary', '--weight', '2')).toMatchObject({ code: 0 })
  expect(await recordOf('guest')).toMatchObject({ state: 'up', weight: 2 })
  await waitFor('its slots', async () => (await guest.json<PeerStatus>('status')).files.slotsOwned > 0)
  await guest.run('down')
  expect((await joins('--temporary')).stderr).toMatch(/error CONFIG_INVALID: .*guest stores data/)
  expect(await joins()).toMatchObject({ code: 0 })
  expect(await recordOf('guest')).not.toHaveProperty('temporary')
  expect(await mesh.run('drain', 'guest', '--degraded')).toMatchObject({ code: 0 })
})

test('a peer that joins as usual says once that it will store data', async () => {
  for (const count of [1, 0]) {
    const peer = await runPeer('usual', [])
    await waitFor('the peer to serve', () => peer.output().includes('serves at'))
    peer.kill('SIGTERM')
    const lines = (await peer.ended).stderr.split('\n')
    expect(lines.filter(line => /^usual will store data.*--temporary/.test(line))).toHaveLength(count)
  }
})

test('without a leader, SIGTERM ends a temporary peer before its notice is over', async () => {
  const peer = await runPeer('orphan', ['--temporary', '--notice', '1h'])
  await untilState('orphan', 'up')
  mesh.kill('p1')
  peer.kill('SIGTERM')
  expect(await peer.ended).toMatchObject({ code: 0 })
})
