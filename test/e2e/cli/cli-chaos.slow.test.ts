import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { restartPeer } from '../../../src/cli/chaos/faults.ts'
import { readStartRecord } from '../../../src/cli/peer/start-record.ts'
import { MeshDirectory } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { runs } from '../../support/seeds.ts'

const ROUNDS = runs(2, 10)
const BUDGET = ['--resources', 'gpu=2', '--cache-disk', '1g']

const mesh = new CliMesh('chaos')
// On a busy machine, a round that starts a peer again takes 15 s.
const at = { cwd: mesh.cwd, timeoutMs: 60_000 + ROUNDS * 30_000 }
vi.setConfig({ testTimeout: 2 * at.timeoutMs })

beforeAll(async () => void (await mesh.up('--peers', '3', '--workers', '1', '--allow-chaos', ...BUDGET)))
afterAll(() => mesh[Symbol.asyncDispose]())

test('shoal chaos injects faults, finds no violation, and writes a history that can be checked', async () => {
  const args = ['--rounds', String(ROUNDS), '--clients', '3', '--seed', '11', '--actions', 'kill,cut,corrupt']
  const ran = await shoal(['chaos', ...args, '--history', 'h.jsonl', '--yes', '--json'], at)
  expect(ran.stderr).toContain(`seed 11: ${ROUNDS} rounds of kill, cut, corrupt on 3 peers`)
  expect(JSON.parse(ran.stdout)).toMatchObject({
    kept: true,
    seed: 11,
    rounds: ROUNDS,
    lost: [],
    wrongBytes: 0,
    linearizable: 'linearizable',
    problems: [],
  })
  expect(ran.code).toBe(0)

  const checked = await shoal(['chaos', 'check', 'h.jsonl'], at)
  expect(checked.stdout).toMatch(/^linearizable: \d+ operations/)
  expect(checked.code).toBe(0)

  // The same history with one answer falsified.
  const lines = (await readFile(join(mesh.cwd, 'h.jsonl'), 'utf8')).split('\n')
  const lie = lines.findIndex(line => line.includes('"op":"read"') && line.includes('"output":{"ok":'))
  lines[lie] = lines[lie]!.replace(/"output":\{"ok":"[^"]*"\}/, '"output":{"ok":"a lie"}')
  await writeFile(join(mesh.cwd, 'lie.jsonl'), lines.join('\n'))
  const caught = await shoal(['chaos', 'check', 'lie.jsonl'], at)
  expect(caught.stdout).toContain('"a lie"')
  expect(caught.code).toBe(1)
})

test('killing a worker during a job neither changes the result nor restarts a peer', async () => {
  const before = mesh.pids()
  const args = ['--rounds', String(ROUNDS), '--clients', '1', '--actions', 'kill-worker', '--yes', '--json']
  const ran = await shoal(['chaos', ...args], at)
  const killed = ran.stderr.match(/killed worker \d+ of p\d during a job, whose answer is right/g)
  expect(killed, ran.stderr).toHaveLength(ROUNDS)
  expect(new Set(killed).size).toBe(ROUNDS)
  expect(JSON.parse(ran.stdout)).toMatchObject({ kept: true, rounds: ROUNDS, problems: [] })
  expect(ran.code).toBe(0)
  expect(mesh.pids()).toEqual(before)
})

test('shoal chaos refuses to run without --yes when it cannot prompt for confirmation', async () => {
  const ran = await shoal(['chaos', '--rounds', '1'], at)
  expect(ran.code).toBe(2)
  expect(ran.stderr).toContain('--yes')
})

test('shoal chaos refuses a mesh that is not local', async () => {
  const ran = await shoal(['chaos', '--yes', '--peer', '/ip4/127.0.0.1/tcp/1'], at)
  expect(ran.code).toBe(2)
  expect(ran.stderr).toContain('local mesh only')
})

test('a peer that shoal chaos restarts keeps the options of its last start', async () => {
  const directory = MeshDirectory.find(mesh.cwd)!
  const before = await readStartRecord(directory, 'p3')
  expect(before).toMatchObject({ resources: { gpu: 2 }, cacheDisk: 2 ** 30 })
  await mesh.run('stop', 'p3', '--kill')
  await restartPeer({ directory, workers: 2, allowChaos: false }, 'p3')
  expect(await readStartRecord(directory, 'p3')).toEqual(before)
})
