import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { PeerProcess } from '../../support/cluster/peer-process.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Public addresses on the loopback interface of a network namespace, which leads nowhere else. */
const ADDRESSES = ['5.5.5.1', '5.5.5.2', '5.5.5.3']
const NAMESPACE = `shoalpub${process.pid}`

function ip(command: string): void {
  execFileSync('ip', command.split(' '), { stdio: 'pipe', timeout: 10_000 })
}

/** True when this process may make namespaces. */
function hasNamespace(): boolean {
  try {
    if (process.getuid?.() !== 0) return false
    ip(`netns add ${NAMESPACE}`)
    onTestFinished(() => ip(`netns del ${NAMESPACE}`))
    ip(`-n ${NAMESPACE} link set lo up`)
    for (const address of ADDRESSES) ip(`-n ${NAMESPACE} addr add ${address}/32 dev lo`)
    return true
  } catch {
    return false
  }
}

test('peers on public addresses discover each other, and elect a leader after the first one is killed', async context => {
  if (!hasNamespace()) return context.skip('needs root, and `ip` to make a network namespace')
  const directory = mkdtempSync(join(tmpdir(), 'shoal-public-'))
  const meshKeyHex = randomBytes(32).toString('hex')
  const peers = ADDRESSES.map((address, i) => {
    const name = `p${i + 1}`
    const joining = i === 0 ? {} : { join: [`/ip4/${ADDRESSES[0]}/tcp/4001`] }
    const settings = {
      name,
      host: name,
      workers: 1,
      meshKeyHex,
      dataDirectory: join(directory, name),
      ...joining,
    }
    const peer = new PeerProcess(settings, join(directory, `${name}.log`))
    peer.listenAt({ listen: [`/ip4/${address}/tcp/4001`], within: NAMESPACE })
    return peer
  })
  onTestFinished(async () => {
    await Promise.all(peers.map(peer => peer.kill()))
    rmSync(directory, { recursive: true, force: true })
  })
  const [first, ...others] = peers
  await first!.start()
  await Promise.all(others.map(peer => peer.start()))
  expect(first!.addresses).toEqual([`/ip4/5.5.5.1/tcp/4001/p2p/${first!.id}`])
  for (const peer of peers)
    await waitFor(`${peer.name} to know three voters`, async () => (await peer.status()).voters.length === 3)
  await first!.kill()
  await waitFor('the others to agree on a leader among them', async () => {
    const leaders = await Promise.all(others.map(async peer => (await peer.status()).leader))
    return leaders[0] === leaders[1] && others.some(({ id }) => id === leaders[0])
  })
})
