import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, type TestContext } from 'vitest'
import type { PeerStatus } from '../../../src/node/index.ts'
import { commandEnvironment, PROGRAM } from '../../support/cli/cli-process.ts'
import { PrivateLan } from '../../support/net/private-lan.ts'
import { waitFor } from '../../support/wait-for.ts'

const SHOAL = [process.execPath, PROGRAM]
/** Port 5353 in the kernel's table of sockets. */
const MDNS_PORT = ':14E9 '

/** Two hosts at 10.9.0.N. Only here is mDNS on. */
async function setUp(context: TestContext) {
  if (!PrivateLan.isPossible()) context.skip('needs user namespaces, `unshare`, `nsenter` and `ip`')
  const lan = await PrivateLan.create(2)
  const directory = await mkdtemp(join(tmpdir(), 'shoal-lan-'))
  const stops: (() => Promise<unknown>)[] = []
  const stopAll = (): Promise<unknown> => Promise.all(stops.splice(0).map(stop => stop()))
  onTestFinished(async () => {
    await stopAll()
    lan[Symbol.dispose]()
    await rm(directory, { recursive: true, force: true, maxRetries: 3 })
  })
  const key = join(directory, 'p1', 'mesh.key')
  const moveAll = (network: string): void =>
    [1, 2].forEach(host => lan.setAddress(host, `${network}.${host}`))
  moveAll('10.9.0')

  /** @returns what the peer prints when it serves */
  const start = async (host: number, options: string, env = { SHOAL_NO_MDNS: '' }): Promise<string> => {
    const own = `peer --name p${host} --workers 1 --tasks threads --no-http ${options}`.split(' ')
    const keyed = host === 1 ? [] : ['--mesh-key', key]
    const [program, ...words] = [...lan.on(host), ...SHOAL, ...own, ...keyed]
    const peer = spawn(program!, [...words, '--data', join(directory, `p${host}`)], {
      env: commandEnvironment(env),
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const ended = once(peer, 'exit')
    stops.push(() => (peer.kill('SIGKILL'), ended))
    let printed = ''
    peer.stdout.on('data', (chunk: Buffer) => (printed += chunk.toString()))
    return await waitFor(`p${host} to serve`, () => printed.includes('join') && printed)
  }

  /** Waits until the learner has these addresses in its log, which only the leader can have sent. */
  const untilMembersAt = (network: string): Promise<unknown> =>
    waitFor(`both members to be in ${network}`, async () => {
      const asking = ['status', '--json', '--peer', '127.0.0.1:4001', '--key', key]
      const [program, ...words] = [...lan.on(2), ...SHOAL, ...asking]
      const { stdout } = await promisify(execFile)(program!, words, { env: commandEnvironment() })
      const { members }: PeerStatus = JSON.parse(stdout)
      expect(members.map(({ addresses }) => addresses)).toEqual(
        [1, 2].map(host => [expect.stringContaining(`/ip4/${network}.${host}/tcp/4001/`)]),
      )
      return true
    })
  const hasMdns = (host: number): boolean => lan.run(host, ['cat', '/proc/net/udp']).includes(MDNS_PORT)
  return { start, stopAll, moveAll, untilMembersAt, hasMdns }
}

test('peers on a LAN find each other after all addresses change, whether they were running or stopped', async context => {
  const { start, stopAll, moveAll, untilMembersAt, hasMdns } = await setUp(context)
  const printed = await start(1, '--listen 0.0.0.0:4001')
  expect(printed).toContain('10.9.0.1')
  expect(printed).not.toMatch(/(?:serves at|--join) .*127\.0\.0\.1/)
  await start(2, '--listen 0.0.0.0:4001 --join 10.9.0.1:4001')
  await untilMembersAt('10.9.0')
  expect(hasMdns(1)).toBe(true)
  moveAll('10.9.1')
  await untilMembersAt('10.9.1')
  await stopAll()
  moveAll('10.9.2')
  await Promise.all([1, 2].map(host => start(host, '--listen 0.0.0.0:4001')))
  await untilMembersAt('10.9.2')
})

test('mDNS is off for a peer on loopback, and with --no-mdns or SHOAL_NO_MDNS', async context => {
  const { start, stopAll, untilMembersAt, hasMdns } = await setUp(context)
  await start(1, '--listen 0.0.0.0:4001 --no-mdns')
  await start(2, '--listen 0.0.0.0:4001 --join 10.9.0.1:4001', { SHOAL_NO_MDNS: '1' })
  await untilMembersAt('10.9.0')
  expect([hasMdns(1), hasMdns(2)]).toEqual([false, false])
  await stopAll()
  await start(1, '--listen 127.0.0.1:4001')
  await start(2, '--listen 0.0.0.0:4001')
  await waitFor('the other peer, which started later, to open its socket', () => hasMdns(2))
  expect(hasMdns(1)).toBe(false)
})
