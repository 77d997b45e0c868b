import { expect, test, vi } from 'vitest'
import { ShoalError, silentLogger } from '../../../src/base/index.ts'
import { meshVersionFor, VersionGate } from '../../../src/node/jobs/version-gate.ts'
import { VersionMonitor, type KnownVersion } from '../../../src/node/leader/version-monitor.ts'
import { MESH_VERSION, MeshVersion } from '../../../src/node/log/mesh-version.machine.ts'
import { ReplicatedState } from '../../../src/node/log/replicated-state.machine.ts'
import { insideOf, sketch } from '../../../src/rdd/client.ts'
import { createLocal } from '../../../src/sql/index.ts'
import { SMALLEST_PLAN } from './jobs/smallest-plan.ts'

const context = { index: 1, term: 1, timeMs: 0 }

test.each<[claim: string, known: (number | undefined)[], proposed: number[]]>([
  ['all support a newer version', [8, 7, 7], [7]],
  ['one supports only the current version', [7, 6, 7], []],
  ['one does not answer', [7, undefined, 7], []],
])('the leader raises the version to the highest all peers support: %s', async (_claim, known, proposed) => {
  const version = new MeshVersion()
  version.apply({ type: 'raise-version', version: 6, program: '0.7.0' })
  const heard: number[] = []
  const keeper = new VersionMonitor({
    newest: 8,
    current: () => version.logged,
    known: () => Promise.resolve(known.map((each, at) => ({ name: `p${at + 1}`, version: each }))),
    propose: async command => {
      heard.push(command.version)
      await Promise.resolve(version.apply(command))
    },
    log: silentLogger,
  })
  await keeper.raise()
  await keeper.raise()
  expect(heard).toEqual(proposed)
})

test('a mesh stored by an old release uses version 6 at once, and logs it without asking its peers', async () => {
  const version = new MeshVersion()
  expect([version.number, version.logged]).toEqual([6, 1])
  const keeper = new VersionMonitor({
    newest: 6,
    current: () => version.logged,
    known: () => Promise.reject(new Error('a peer was asked')),
    propose: command => Promise.resolve(version.apply(command)),
    log: silentLogger,
  })
  await keeper.raise()
  expect(version.logged).toBe(6)
})

test('the leader reports the version while it still waits for a silent peer', async () => {
  const version = new MeshVersion()
  const peers = Promise.withResolvers<KnownVersion[]>()
  const monitor = new VersionMonitor({
    newest: 7,
    current: () => version.logged,
    known: () => peers.promise,
    propose: async command => version.apply(command),
    log: silentLogger,
  })
  const raised = monitor.raise()
  expect(monitor.status()).toEqual({ version: 6, outdated: [], silent: [] })
  peers.resolve([
    { name: 'p1', version: 6 },
    { name: 'p2', version: undefined },
  ])
  await raised
  expect(monitor.status()).toEqual({ version: 6, outdated: ['p1'], silent: ['p2'] })
})

test('a peer that is down delays a version upgrade only as long as a restart may take', async () => {
  using now = vi.spyOn(performance, 'now').mockReturnValue(0)
  const version = new MeshVersion()
  const monitor = new VersionMonitor({
    newest: 7,
    current: () => version.logged,
    known: async () => [
      { name: 'p1', version: 7 },
      { name: 'p2', version: undefined, isDown: true },
    ],
    propose: async command => version.apply(command),
    log: silentLogger,
  })
  await monitor.raise()
  expect(monitor.status()).toMatchObject({ version: 6, silent: ['p2'] })
  now.mockReturnValue(120_000)
  await monitor.raise()
  expect(monitor.status()).toMatchObject({ version: 7, silent: [] })
})

/** A client's gate, and a leader whose peers p1, p2, … support these versions at each request. */
function gateTo(...rounds: (number | undefined)[][]): { gate: VersionGate; requests: () => number } {
  let requests = 0
  const callLeader = async type => {
    const known = rounds[requests++]!
    const namesWith = version => known.flatMap((each, at) => (each === version ? [`p${at + 1}`] : []))
    const version = Math.min(...known.map(each => each ?? 2))
    return type.reply.parse({ version, outdated: namesWith(2), silent: namesWith(undefined) })
  }
  return { gate: new VersionGate({ callLeader }), requests: () => requests }
}

test('only packages from Windows need peers that convert their paths', () => {
  const versionFor = (root: string): number =>
    meshVersionFor({ ...SMALLEST_PLAN, packages: [{ name: 'a', root }] })
  expect(['/app/node_modules/a', 'C:\\app\\node_modules\\a'].map(versionFor)).toEqual([1, 7])
})

test('stopAfterFailures needs peers that honour it', async () => {
  await using local = createLocal()
  const versionFor = async (options: object): Promise<number> =>
    meshVersionFor(await sketch(insideOf(local.range(0, 1).mapBatches(rows => rows, options))))
  expect([await versionFor({ timeoutMs: 1 }), await versionFor({ stopAfterFailures: 1 })]).toEqual([6, 7])
})

test('a client asks for the version once for all its jobs, and not at all for plans of version 1', async () => {
  const { gate, requests } = gateTo([3, 3])
  await gate.admit(1, {})
  expect(requests()).toBe(0)
  await Promise.all([gate.admit(3, {}), gate.admit(3, {})])
  await gate.admit(3, {})
  expect(requests()).toBe(1)
})

test('a job is refused at once while a peer is outdated, and waits for a peer whose version is unknown', async () => {
  const { gate } = gateTo([3, 2, undefined], [3, 3, undefined], [3, 3])
  await expect(gate.admit(3, {})).rejects.toMatchObject({
    code: 'TOO_OLD',
    details: { version: 2, needed: 3 },
    message: expect.stringContaining('upgrade p2.'),
  })
  await gate.admit(3, {})
})

test('a feature with a fallback is used from its version on, and never waits for a silent peer', async () => {
  const { gate, requests } = gateTo([3, undefined], [3, 3])
  expect(await gate.allows(3, {})).toBe(false)
  expect(await gate.allows(3, {})).toBe(true)
  expect(await gate.allows(3, {})).toBe(true)
  expect(requests()).toBe(2)
})

test('VersionGate sends a request optimistically, and asks for the version only after a rejection', async () => {
  const taken = gateTo([3, 3])
  expect(await taken.gate.send(3, {}, () => Promise.resolve('taken'))).toBe('taken')
  await taken.gate.admit(3, {})
  expect(taken.requests()).toBe(0)

  const refusal = new ShoalError('TOO_OLD', { what: 'the mesh', version: 2, needed: 3 })
  const { gate } = gateTo([3, 2], [3, 3])
  await expect(gate.send(3, {}, () => Promise.reject(refusal))).rejects.toMatchObject({ code: 'TOO_OLD' })
  let tries = 0
  const refusedOnce = (): Promise<number> =>
    ++tries === 1 ? Promise.reject(refusal) : Promise.resolve(tries)
  expect(await gate.send(3, {}, refusedOnce)).toBe(2)
})

test('the mesh version never decreases, and an outdated peer rejects it, even after a snapshot restore', () => {
  const state = new ReplicatedState()
  const before = state.snapshot()
  expect(before[0]).not.toHaveProperty('mesh')
  const version = MESH_VERSION + 1
  const raise = (to: number): unknown =>
    state.apply({ part: 'mesh', command: { type: 'raise-version', version: to, program: '9.0.0' } }, context)
  expect(() => state.version.requireKnown('0.1.0')).not.toThrow()
  expect(raise(version)).toEqual({ ok: true, changed: true })
  expect(raise(version - 1)).toEqual({ ok: true, changed: false })
  const other = new ReplicatedState()
  other.restore(state.snapshot())
  for (const each of [state, other])
    expect(() => each.version.requireKnown('0.1.0')).toThrow(/runs shoal 0\.1\.0, .+ as shoal 9\.0\.0 does/)
  other.restore(before)
  expect(other.version.logged).toBe(1)
})
