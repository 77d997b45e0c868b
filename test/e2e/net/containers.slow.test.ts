import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text as textOf } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { composeServices, Containers, kubernetesPods } from '../../support/net/containers.ts'
import { PrivateLan } from '../../support/net/private-lan.ts'
import { CHECKOUT, PACKAGE } from '../../support/package/tested-package.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const ALL = [0, 1, 2]
const newKey = () => `${randomBytes(32).toString('hex')}\n`
const KEY = newKey()
const POLLING = { timeout: 120_000, interval: 1_000 }

/** For each line of its input, it runs a job that lasts until a file has appeared. */
const HOST_PROGRAM = `
import { appendFileSync, existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { connect } from ${JSON.stringify(join(PACKAGE, 'bin/library.js'))}
await using mesh = await connect()
await mesh.fs.put('/stored', Buffer.alloc(3e6))
for await (const gate of createInterface({ input: process.stdin })) {
  const job = mesh.range(0, 6, 1, 6).map(x => {
    appendFileSync(gate + '.started', '')
    while (!existsSync(gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    return x
  })
  console.log(await job.sum(), (await buffer(mesh.fs.get('/stored'))).length)
}
`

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

  test('Compose: a program on the host survives the loss of each container in turn', async () => {
    using lan = await PrivateLan.create(4)
    await using folder = await tempFolder('published')
    await using containers = new Containers(lan, folder.path, composeServices())
    for (const index of ALL) containers.start(index, KEY)
    await containers.publishPorts()
    await formedMesh(containers)
    const guide = readFileSync(join(CHECKOUT, 'docs/guides/containers.md'), 'utf8')
    const env = { SHOAL_PEER: /^export .*SHOAL_PEER=(\S+)/m.exec(guide)![1]!, SHOAL_KEY: 'mesh.key' }
    writeFileSync(join(folder.path, 'mesh.key'), KEY)
    writeFileSync(join(folder.path, 'program.mjs'), HOST_PROGRAM)
    const program = containers.nodeOnHost(['program.mjs'], env)
    const errors = textOf(program.stderr)
    const lines = createInterface({ input: program.stdout })[Symbol.asyncIterator]()

    for (const index of ALL) {
      const gate = join(folder.path, `gate-${index}`)
      program.stdin.write(`${gate}\n`)
      await expect.poll(() => existsSync(`${gate}.started`), POLLING).toBe(true)
      await containers.stop(index, 'SIGKILL')
      writeFileSync(gate, '')
      expect((await lines.next()).value ?? (await errors)).toBe('15 3000000')
      const newcomer = containers.nodeOnHost([PROGRAM, 'fs', 'ls', '/'], env)
      expect(await textOf(newcomer.stdout)).toContain('stored')
      containers.start(index, KEY)
      await formedMesh(containers)
    }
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
