import { randomBytes } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { composeServices, Containers, kubernetesPods } from '../../support/net/containers.ts'
import { PrivateLan } from '../../support/net/private-lan.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const ALL = [0, 1, 2]
const newKey = () => `${randomBytes(32).toString('hex')}\n`
const KEY = newKey()
const POLLING = { timeout: 120_000, interval: 1_000 }

async function expectLog(containers: Containers, index: number, text: string) {
  await expect.poll(() => containers.logs[index], POLLING).toContain(text)
}

/** Waits until all three are ready, and are the voters of one mesh. @returns its id */
async function formedMesh(containers: Containers): Promise<string> {
  for (const index of ALL) {
    await expectLog(containers, index, 'web UI')
    await expect.poll(() => containers.probe(index), POLLING).toBeUndefined()
  }
  let status
  const liveVoters = async () => {
    status = JSON.parse(await containers.exec(0, 'shoal', 'status', '--json'))
    return status.members.filter(
      ({ peerId, liveness }) => liveness === 'alive' && status.voters.includes(peerId),
    )
  }
  await expect.poll(liveVoters, POLLING).toHaveLength(3)
  return status.meshId
}

describe.runIf(PrivateLan.isPossible())('the containers of examples/service', { timeout: 480_000 }, () => {
  test('Compose: the founders wait for the last one, whose wrong key can be corrected', async () => {
    using lan = await PrivateLan.create(3)
    await using folder = await tempFolder('compose')
    await using containers = new Containers(lan, folder.path, composeServices())
    for (const index of [0, 2]) containers.start(index, KEY)
    for (const index of [0, 2]) await expectLog(containers, index, 'shoal-1/tcp/4001 does not answer')
    await expect(containers.probe(0)).rejects.toMatchObject({ code: 1 })

    containers.start(1, newKey())
    await expectLog(containers, 1, 'Is mesh.key the same')
    await containers.stop(1)
    containers.start(1, KEY)
    await formedMesh(containers)
  })

  test('Kubernetes: the first pod, with an empty disk, joins the others at their new addresses', async () => {
    using lan = await PrivateLan.create(3)
    await using folder = await tempFolder('kubernetes')
    await using containers = new Containers(lan, folder.path, kubernetesPods())
    for (const index of ALL) containers.start(index, KEY)
    const meshId = await formedMesh(containers)
    await containers.exec(0, 'shoal', 'fs', 'put', '/etc/nsswitch.conf', '/stored')
    expect(await Promise.all(ALL.map(index => containers.stop(index)))).toEqual([0, 0, 0])

    containers.removeVolume(0)
    containers.start(0, KEY)
    await expectLog(containers, 0, 'waiting for the founders')
    for (const index of [2, 1]) containers.start(index, KEY)
    await expectLog(containers, 0, 'web UI')
    await expect.poll(() => containers.exec(0, 'shoal', 'forget', 'shoal-0'), POLLING).toContain('shoal-0')
    expect(await formedMesh(containers)).toBe(meshId)
    expect(await containers.exec(0, 'shoal', 'fs', 'cat', '/stored')).toBe('hosts: files\n')
  })

  test('Kubernetes: a pod of the Deployment joins as a temporary peer, and has left after SIGTERM', async () => {
    using lan = await PrivateLan.create(4)
    await using folder = await tempFolder('deployment')
    const pods = [...kubernetesPods(), ...kubernetesPods('kubernetes-temporary.yaml')]
    await using containers = new Containers(lan, folder.path, pods)
    // Its seeds do not resolve yet.
    for (const index of [3, ...ALL]) containers.start(index, KEY)
    await formedMesh(containers)
    await expect.poll(() => containers.probe(3), POLLING).toBeUndefined()
    const temporary = async () => {
      const { members } = JSON.parse(await containers.exec(0, 'shoal', 'status', '--json'))
      return members.find(({ name }) => name === 'shoal-temporary-0')
    }
    await expect.poll(temporary, POLLING).toMatchObject({ state: 'up', temporary: true })
    expect(await containers.stop(3)).toBe(0)
    await expect.poll(temporary, POLLING).toMatchObject({ state: 'left' })
    expect(await containers.exec(0, 'shoal', 'status', '--check')).toMatch(/^well/)
  })
})
