import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { blockDataPath, type CheckedFile } from '../../../src/dht/index.ts'
import type { FsckSums, Verdict } from '../../../src/cli/files/fsck.ts'
import type { BadReplica, VerifySums } from '../../../src/cli/files/verify.ts'
import { connect, type PeerStatus } from '../../../src/node/index.ts'
import type { MeshReport } from '../../../src/node/messages/report-messages.ts'
import { bytesOf, textOf as textOfFile } from '../../support/file-bytes.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { startShoal, type CommandResult } from '../../support/cli/cli-process.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { KEYS, TerminalSession } from '../../support/cli/terminal-session.ts'
import { waitFor } from '../../support/wait-for.ts'

/**
 * A mesh as an operator sees it. Six peers, five of which vote: so three holders of a file can be dead while the other three
 * are still a majority of the voters.
 */
const NAMES = ['p1', 'p2', 'p3', 'p4', 'p5', 'p6']
/** One partition each. There are enough that one is stored on the learner and two followers. */
const FILES = 24

const mesh = new CliMesh('operator')
const { cwd } = mesh
const peersDirectory = join(cwd, '.shoal', 'peers')

type StatusJson = PeerStatus & { peers: MeshReport['peers'] }
interface FsckJson {
  verdict: Verdict
  sums: FsckSums
  unheard: string[]
  files: CheckedFile[]
}

const run = (...args: string[]): Promise<CommandResult> => mesh.run(...args)

/** Returns the exit code instead of failing on it. */
async function fsck(path: string, ...peer: string[]): Promise<FsckJson & { code: number | null }> {
  const { code, stdout } = await run('fs', 'fsck', path, '--json', ...peer)
  return { code, ...(JSON.parse(stdout) as FsckJson) }
}

const textOf = (i: number): string => `file ${i}\n`.repeat(100)

beforeAll(async () => {
  await mesh.up('--peers', String(NAMES.length), '--workers', '1')
  await using client = await connect({ from: cwd })
  for (let i = 0; i < FILES; i++) await client.fs.put(`/data/${i}`, bytesOf(textOf(i)), { parents: true })
}, 180_000)

afterAll(() => mesh[Symbol.asyncDispose]())

test('status and report show the vitals of every peer, and how many voters may be lost', async () => {
  const status = await mesh.json<StatusJson>('status')
  expect(status.peers.map(({ name }) => name).toSorted()).toEqual(NAMES)
  for (const { vitals } of status.peers) {
    expect(vitals).toMatchObject({ space: 'ok', forgot: false, damagedLogs: 0, workers: 1 })
    expect(vitals!.store.freeBytes).toBeGreaterThan(0)
  }
  await waitFor('three copies of each file', async () => {
    const { peers } = await mesh.json<StatusJson>('status')
    return peers.reduce((sum, { vitals }) => sum + vitals!.store.blocks, 0) === FILES * 3
  })
  const slots = status.peers.reduce((sum, { vitals }) => sum + vitals!.slotsOwned, 0)
  expect(slots).toBe(4_096 * 3)

  const { stdout } = await run('status')
  expect(stdout).toMatch(/^5 voters \(.*\): ready; 2 may be lost$/m)
  expect(stdout).toMatch(/^replicas: all there$/m)
  const report = await run('report', '--peer', 'p4')
  for (const name of NAMES)
    expect(report.stdout).toMatch(new RegExp(`^${name}: up, (leader|voter|learner)$`, 'm'))
})

test('status --watch refreshes until it is interrupted, and then exits with 0', async () => {
  const watching = startShoal(['status', '--watch', '0.2', '--json'], { cwd })
  await waitFor('three looks', () => watching.output().split('\n').length > 3)
  watching.kill('SIGINT')
  const { code, stdout } = await watching.ended
  expect(code).toBe(0)
  for (const line of stdout.trim().split('\n'))
    expect((JSON.parse(line) as MeshReport).status.members).toHaveLength(NAMES.length)
  expect(await run('status', '--watch', 'never')).toMatchObject({ code: 2 })
})

test('fsck of a healthy mesh exits with 0, and lists replica locations with --locations', async () => {
  const { code, verdict, sums, files } = await fsck('/')
  expect({ code, verdict, files }).toEqual({ code: 0, verdict: 'healthy', files: [] })
  expect(sums).toMatchObject({ files: FILES, partitions: FILES, bad: 0 })
  const { stdout } = await run('fs', 'fsck', '/data/0', '--files', '--blocks', '--locations')
  expect(stdout).toMatch(/^\/data\/0: healthy, .*\n {2}partition 0: 3 of 3 replicas; good at p\d, p\d, p\d; /)
  expect(await run('fs', 'fsck', '/nothing')).toMatchObject({ code: 1, stdout: '' })
})

test('verify reports a corrupt replica and its peer, repairs it, and passes on the next run', async () => {
  const [file] = await checked('/data/0')
  const block = file!.blocks![0]!
  const { name } = block.holders[1]!
  const path = blockDataPath(join(peersDirectory, name), block.blockId)
  await flipByte(path)

  const found = await run('fs', 'verify', '/data', '--json')
  expect(found.code).toBe(1)
  const { sums, bad } = JSON.parse(found.stdout) as { sums: VerifySums; bad: BadReplica[] }
  expect(sums).toMatchObject({ files: FILES, good: FILES * 3 - 1, corrupt: 1, mended: 1 })
  expect(bad).toMatchObject([{ path: '/data/0', index: 0, name, found: 'corrupt', now: 'good' }])

  const again = await run('fs', 'verify', '/data/0', '/data/1')
  expect(again).toMatchObject({ code: 0 })
  expect(again.stdout).toBe('all 6 replicas are good: 2 files in 2 partitions\n')
  const report = await run('report')
  const [, ofPeer] = report.stdout.split(new RegExp(`^${name}: `, 'm'))
  expect(/bad replicas .*/.exec(ofPeer!)?.[0]).toMatch(/0 corrupt, 0 missing; (\d+) found and \1 repaired/)
})

test('while all holders of a file are dead, its read error and fsck name them and other files still work', async () => {
  const status = await mesh.json<PeerStatus>('status')
  const nameOf = (peer: string): string => status.members.find(({ peerId }) => peerId === peer)!.name
  const leader = nameOf(status.leader!)
  const voters = status.voters.map(nameOf)
  const silent = NAMES.filter(name => !voters.includes(name))
  const files = await checked('/data')
  const holdersOf = (file: CheckedFile): string[] => file.blocks![0]!.holders.map(({ name }) => name)
  const lost = files.find(file => {
    const holders = holdersOf(file)
    return holders.includes(silent[0]!) && !holders.includes(leader)
  })!
  const dead = holdersOf(lost).toSorted()
  const kept = files.filter(file => holdersOf(file).some(name => !dead.includes(name)))
  expect(kept.length).toBeGreaterThan(FILES / 2)
  const via = ['--peer', leader]

  for (const name of dead) mesh.kill(name)
  await waitFor('the leader to take them for dead', async () => {
    const { files: health, members } = await mesh.json<PeerStatus>('status', ...via)
    return health.missing > 0 && members.filter(({ liveness }) => liveness === 'alive').length === 3
  })

  // Only this path fails, and the error names the peers to start.
  const failed = await run('fs', 'cat', lost.path, ...via)
  expect(failed).toMatchObject({ code: 1, stdout: '' })
  expect(failed.stderr).toMatch(/^error BLOCK_UNAVAILABLE: /)
  for (const name of dead) expect(failed.stderr).toContain(name)

  {
    await using client = await connect({ from: cwd, peer: leader })
    for (const { path } of kept)
      expect(await textOfFile(client.fs.get(path)), path).toBe(textOf(Number(path.split('/').at(-1))))
  }
  const written = uniquePath('written')
  const put = await mesh.runWithInput('written meanwhile\n', 'fs', 'put', '-', written, ...via)
  expect(put, put.stderr).toMatchObject({ code: 0 })
  expect((await run('fs', 'cat', written, ...via)).stdout).toBe('written meanwhile\n')
  const moved = uniquePath('moved')
  const moving = await run('fs', 'mv', lost.path, moved, ...via)
  expect(moving, moving.stderr).toMatchObject({ code: 0 })

  const { code, verdict, files: bad } = await fsck('/', ...via)
  expect({ code, verdict }).toEqual({ code: 1, verdict: 'damaged' })
  const [found] = bad.filter(({ path }) => path === moved)
  expect(found).toMatchObject({ missing: 1, blocks: [{ index: 0 }] })
  expect(found!.blocks![0]!.holders.map(({ name, state }) => `${name} ${state}`).toSorted()).toEqual(
    dead.map(name => `${name} dead`),
  )
  const text = await run('fs', 'fsck', moved, ...via)
  expect(text.stdout).toMatch(/^\/moved-\w+: 1 partition MISSING/)
  for (const name of dead) expect(text.stdout).toMatch(new RegExp(`0 of 3 replicas; .*${name}.* are down`))

  // The two dead voters give up their votes.
  const shown = await waitFor(
    'three voters',
    async () => {
      const { stdout } = await run('status', ...via)
      return /^3 voters .*: ready; 1 may be lost$/m.test(stdout) ? stdout : undefined
    },
    60_000,
  )
  expect(shown).toMatch(/^replicas: \d+ partitions? missing \(shoal fs fsck \/ lists them\)/m)

  // With all of them back everything is as it was.
  await mesh.up()
  await waitFor('a healthy mesh', async () => (await fsck('/')).verdict === 'healthy', 90_000)
  expect((await run('fs', 'cat', moved)).stdout).toMatch(/^(file \d+\n){100}$/)
  await waitFor('five voters', async () =>
    /^5 voters \(.*\): ready; 2 may be lost$/m.test((await run('status')).stdout),
  )
  expect(await run('fs', 'mv', moved, lost.path)).toMatchObject({ code: 0 })
  expect(await run('fs', 'rm', '--skip-trash', written)).toMatchObject({ code: 0 })
}, 180_000)

test('the REPL has the commands .status, .report and .fsck', async () => {
  await using session = new TerminalSession(['repl'], { cwd, env: { SHOAL_HISTORY: join(cwd, 'history') } })
  await session.expect(/shoal> /)
  session.type('.status')
  await session.expect(/5 voters \(.*\): ready[^]*shoal> /)
  session.type('.fsck /data/1')
  await session.expect(/\/data\/1: HEALTHY[^]*shoal> /)
  session.type('.fsck nowhere')
  await session.expect(/error INVALID_PATH[^]*shoal> /)
  session.type('.report')
  await session.expect(/^p6: up[^]*shoal> /m)
  session.type('(await mesh.report()).peers.length')
  await session.expect(/\b6\b[^]*shoal> /)
  session.press(KEYS.ctrlD)
  expect(await session.exitCode()).toBe(0)
})

async function checked(path: string): Promise<CheckedFile[]> {
  const { files } = JSON.parse((await run('fs', 'fsck', path, '--blocks', '--json')).stdout) as FsckJson
  return files
}

async function flipByte(path: string): Promise<void> {
  await using file = await open(path, 'r+')
  const byte = Buffer.alloc(1)
  await file.read(byte, 0, 1, 10)
  byte[0]! ^= 0xff
  await file.write(byte, 0, 1, 10)
  await file.sync()
}
