import { randomUUID } from 'node:crypto'
import { copyFileSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { connectControl, MeshDirectory, rotateKey, type PeerStatus } from '../../../src/node/control.ts'
import { connect } from '../../../src/node/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { waitFor } from '../../support/wait-for.ts'

const NAMES = ['p1', 'p2', 'p3']
const cli = new CliMesh('keys')
const from = cli.cwd
const local = new MeshDirectory(join(from, '.shoal'))

beforeAll(async () => {
  await cli.up('--peers', '3', '--workers', '1')
})
beforeEach(isWhole)
afterAll(() => cli[Symbol.asyncDispose]())

async function isWhole(): Promise<void> {
  await waitFor('all peers see each other and a leader', async () => {
    await using mesh = await connectControl({ from })
    const { members } = await mesh.status()
    const views: PeerStatus[] = await Promise.all(members.map(({ peerId }) => mesh.statusOf(peerId)))
    return views.every(
      view => view.leader !== undefined && view.members.every(({ liveness }) => liveness === 'alive'),
    )
  })
}

function copyOfKey(): string {
  const path = join(from, randomUUID())
  copyFileSync(local.keyFile, path)
  return path
}

async function admitting(keyFile: string): Promise<string[]> {
  const names = []
  for (const peer of NAMES) {
    const { code, stderr } = await cli.run('jobs', '--peer', peer, '--key', keyFile)
    if (code === 0) names.push(peer)
    else expect(stderr).toContain('NOT_ADMITTED')
  }
  return names
}

async function kill(name: string): Promise<void> {
  cli.kill(name)
  await waitFor(`${name} is gone`, async () => (await local.peers()).every(peer => peer.name !== name))
}

async function start(name: string): Promise<void> {
  expect(await cli.run('start', name)).toMatchObject({ code: 0 })
  await isWhole()
}

test('after a rotation the old key and its clients are rejected, while a job of the owner continues', async () => {
  const old = copyOfKey()
  await using outsider = await connectControl({ from, keyFile: old, waitMs: 0 })
  await using owner = await connect({ from })
  const job = owner
    .parallelize([1, 2, 3], 3)
    .map(x => x * 2)
    .collect()
  expect(await cli.json('key', 'rotate')).toEqual({ keyFile: local.keyFile, peers: NAMES, without: [] })
  expect(await job).toEqual([2, 4, 6])
  expect(await owner.parallelize([1, 2, 3], 3).count()).toBe(3)
  await expect(outsider.statusOf((await owner.status()).peerId)).rejects.toThrow('not admitted')
  expect(await admitting(old)).toEqual([])
  expect(await admitting(local.keyFile)).toEqual(NAMES)
})

test('the HTTP token changes with the key', async () => {
  const url = await waitFor('the door', async () => (await local.peers())[0]?.http)
  const token = async () => (await cli.run('token')).stdout.trim()
  const isRefused = async (given: string) =>
    (await fetch(url, { method: 'HEAD', headers: { authorization: `Bearer ${given}` } })).status === 401
  const old = await token()
  await rotateKey({ from })
  expect([await isRefused(old), await isRefused(await token())]).toEqual([true, false])
})

test('the key is neither printed nor in any log', async () => {
  const ran = await cli.run('key', 'rotate')
  expect(ran.code).toBe(0)
  const key = Buffer.from(await local.meshKey())
  const logs = [join(local.path, 'log'), join(local.dataDirectory('p1'), 'meta')].flatMap(folder =>
    readdirSync(folder)
      .filter(name => name.includes('log'))
      .map(name => readFileSync(join(folder, name))),
  )
  const all = Buffer.concat([Buffer.from(ran.stdout + ran.stderr), ...logs])
  expect([all.includes('key rotation'), all.includes(key), all.includes(key.toString('hex'))]).toEqual([
    true,
    false,
    false,
  ])
})

test.for(['offer', 'use'])(
  'a rotation interrupted after the %s step leaves its keys valid, and the next one retires them',
  async last => {
    const keyFile = copyOfKey()
    const onStep = (step: string) => {
      if (step === last) throw new Error('interrupted')
    }
    await expect(rotateKey({ from, keyFile, onStep })).rejects.toThrow('interrupted')
    await kill('p3').then(() => start('p3'))
    const between = copyOfKey()
    expect(await admitting(keyFile)).toEqual(NAMES)
    expect(await admitting(between)).toEqual(NAMES)
    await rotateKey({ from, keyFile })
    expect(await admitting(between)).toEqual([])
    expect(await admitting(keyFile)).toEqual(NAMES)
  },
)

test.for([
  [['--without', 'p9'], 'no member is called p9; there are p1, p2, p3'],
  [['--without', 'p2', '--without', 'p3'], 'no majority'],
  [['--without', 'p1'], 'name another peer with --peer'],
] as const)('key rotate %j is refused, and the key is unchanged', async ([args, text]) => {
  const before = await local.meshKey()
  expect((await cli.run('key', 'rotate', '--peer', 'p1', ...args)).stderr).toContain(text)
  expect(await local.meshKey()).toEqual(before)
})

test('a dead peer blocks a remote rotation, but a local rotation writes the key to its data directory', async () => {
  const afar = { from: '/', peer: (await local.peers())[0]!.addresses[0]!, keyFile: local.keyFile }
  await expect(rotateKey({ ...afar, onStep: () => kill('p3') })).rejects.toThrow(/p3 does not answer.*again/)
  await cli.run('fs', 'mkdir', `/${randomUUID()}`)
  await expect(rotateKey(afar)).rejects.toThrow(/Nothing has changed.*--without p3/)
  expect((await rotateKey({ from })).peers).toEqual(NAMES)
  await start('p3')
})

test('a peer excluded by --without is disconnected, and rejoins with a copy of the new key', async () => {
  expect((await cli.run('key', 'rotate', '--peer', 'p1', '--without', 'p3')).stdout).toContain(
    'p3 is shut out',
  )
  await using mesh = await connectControl({ from, peer: 'p1' })
  const { peerId } = (await mesh.status()).members.find(({ name }) => name === 'p3')!
  await expect(mesh.statusOf(peerId)).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
  await kill('p3')
  copyFileSync(local.keyFile, join(local.dataDirectory('p3'), 'mesh.key'))
  await start('p3')
})
