import { readFile, mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createPeer } from '../../../src/node/index.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'

/** Replaces the machine's interfaces, for peers that listen on all of them. Every 127.x address leads here. */
function setInterfaces(addresses: readonly string[]): void {
  const rest = { netmask: '255.0.0.0', family: 'IPv4', mac: '', internal: false, cidr: null } as const
  const eth0 = addresses.map(address => ({ address, ...rest }))
  vi.spyOn(os, 'networkInterfaces').mockReturnValue({ eth0 })
}

test('a peer with more addresses than its member record holds can join, and a new address replaces them', async () => {
  const dataDirectory = await mkdtemp(join(os.tmpdir(), 'shoal-moving-'))
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await rm(dataDirectory, { recursive: true, force: true })
  })
  await using mesh = await InProcessMesh.start(1)
  const first = mesh.peers[0]!
  setInterfaces(Array.from({ length: 10 }, (_, i) => `127.0.7.${i + 1}`))
  await using laptop = await createPeer({
    dataDirectory,
    listen: ['0.0.0.0:0'],
    join: first.addresses(),
    meshKey: first.meshKey(),
    workers: 1,
    tasks: 'threads',
  })
  await laptop.ready({ peers: 2 })
  setInterfaces(['127.0.8.1'])
  const moved = laptop.addresses()
  expect(moved).toEqual([expect.stringContaining('/127.0.8.1/')])
  await expect.poll(async () => (await first.mesh.status()).members.at(-1)?.addresses).toEqual(moved)
  const stored = (): Promise<string> => readFile(join(mesh.dataDirectory(first), 'addresses.json'), 'utf8')
  await expect.poll(stored).toContain('/127.0.8.1/')
  // Addresses that did not fit in the member record were sent only in the hello message.
  await expect.poll(stored).not.toMatch(/127\.0\.7\.[1-8]\//)
})
