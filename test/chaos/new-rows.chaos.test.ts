import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { copyFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { below, type Random } from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { resetMesh } from '../support/chaos/killed-run.ts'
import { commandEnvironment, shoal } from '../support/cli/cli-process.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { createProject } from '../support/docs/follow-blocks.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { waitFor } from '../support/wait-for.ts'

const PROGRAM = join(import.meta.dirname, '../fixtures/streams/label.ts')
const ROWS = 10_000
/** The program's `maxRows`. */
const BATCH_ROWS = 1_000
const RUN_MS = 600_000

const cluster = useCluster(3, { workers: 1 })
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

/** Answers `/ID/PID`, and counts the calls. */
class Service implements AsyncDisposable {
  readonly calls: { id: number; pid: number }[] = []
  readonly #server = createServer((request, response) => {
    const [id = -1, pid = -1] = request.url!.split('/').slice(1).map(Number)
    if (this.calls.push({ id, pid }) === this.#awaited?.count) this.#awaited.resolve()
    response.end(`label ${id}`)
  })
  #awaited: { count: number; resolve(): void } | undefined

  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  reached(count: number): Promise<void> {
    return new Promise(resolve => (this.#awaited = { count, resolve }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    await this.#server[Symbol.asyncDispose]()
  }
}

interface Scene {
  mesh: Mesh
  service: Service
  random: Random
  /** Starts the program as a process. */
  start: () => Promise<{ stderr: string }> & { child: ReturnType<typeof execFile> }
  /** @returns the id of the run */
  submit(): Promise<string>
}

/** Resolves within the tenth batch, after 90 % of the calls. */
async function late({ service, random }: Scene, running: Promise<unknown>): Promise<void> {
  const count = 0.9 * ROWS + 1 + below(random, BATCH_ROWS / 2)
  await Promise.race([service.reached(count), running.then(() => expect.unreachable())])
}

/** Each runs the program to its end. It returns the most calls that may be repeated, if that is not one batch. */
const FAULTS: Record<string, (scene: Scene) => Promise<number | void>> = {
  async 'nothing fails'({ start, service }) {
    expect((await start()).stderr).toBe('')
    expect(service.calls.length).toBe(ROWS)
    for (let at = 0; at < ROWS; at += BATCH_ROWS)
      expect(new Set(service.calls.slice(at, at + BATCH_ROWS).map(({ pid }) => pid)).size).toBe(3)
  },

  async 'the program is killed'(scene) {
    const running = scene.start()
    await late(scene, running)
    running.child.kill('SIGKILL')
    await expect(running).rejects.toMatchObject({ signal: 'SIGKILL' })
    await scene.start()
  },

  async 'a peer is killed'(scene) {
    const victim = (await cluster().followers())[below(scene.random, 2)]!
    const running = scene.start()
    await late(scene, running)
    await victim.kill()
    await running
  },

  async 'the leader is killed'(scene) {
    const victim = await cluster().leader()
    const running = scene.start()
    await late(scene, running)
    await victim.kill()
    await running
  },

  async 'the program stalls until another has finished'(scene) {
    const stalled = scene.start()
    await late(scene, stalled)
    stalled.child.kill('SIGSTOP')
    try {
      await scene.start()
    } finally {
      stalled.child.kill('SIGCONT')
    }
    await expect(stalled).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('cut off') })
    // The stalled job may begin again before its program has learnt that the lease is lost.
    return 2 * BATCH_ROWS
  },

  async 'the peer of the submitted program is killed'(scene) {
    const id = await scene.submit()
    const listing = async () => (await scene.mesh.jobs()).find(({ jobId }) => jobId === id)
    const hasEnded = async () => ((await listing())?.status ?? 'running') !== 'running'
    const ended = waitFor('the end of the run', hasEnded, RUN_MS)
    await late(scene, ended)
    const { peer } = (await listing())!.submitted!.attempts[0]!
    await cluster()
      .peers.find(each => each.id === peer)!
      .kill()
    await ended
    expect((await listing())?.status).toBe('done')
    // These are two faults: the program may repeat the task of its peer before it ends too.
    return BATCH_ROWS + Math.ceil(BATCH_ROWS / 3)
  },
}

test.for(Object.keys(FAULTS))('newRows stores each row once, and repeats few calls, if %s', async name => {
  const play = async ({ random }: { random: Random }): Promise<void> => {
    await using mesh = await cluster().connect()
    await using service = new Service()
    await using project = await tempFolder('new-rows')
    await createProject(project.path)
    await copyFile(PROGRAM, join(project.path, 'label.mts'))
    await mesh.execute(
      `create table texts as select range::int as id, 'text ' || range as text from range(${ROWS})`,
    )

    const args = ['label.mts', await service.listen(), 'labels']
    const peers = cluster().running()
    const env = {
      SHOAL_PEER: peers[below(random, peers.length)]!.addresses[0]!,
      SHOAL_KEY: join(peers[0]!.dataDirectory, 'mesh.key'),
    }
    const options = { cwd: project.path, env: commandEnvironment(env), timeout: RUN_MS }
    const repeatsMax = await FAULTS[name]!({
      mesh,
      service,
      random,
      start: () => promisify(execFile)(process.execPath, args, options),
      async submit() {
        const { code, stdout, stderr } = await shoal(['submit', ...args], { cwd: project.path, env })
        expect(code, stderr).toBe(0)
        return stdout.trim()
      },
    })

    expect(await mesh.sql('select id::int as id, label from labels order by id').collect()).toEqual(
      Array.from({ length: ROWS }, (_, id) => ({ id, label: `label ${id}` })),
    )
    console.log(`${name}: ${service.calls.length - ROWS} calls were repeated`)
    expect(service.calls.length - ROWS).toBeLessThanOrEqual(repeatsMax ?? BATCH_ROWS)
  }
  expect(await report.run(name, Math.ceil(ROUNDS / 20), play, () => resetMesh(cluster()))).toEqual([])
})
