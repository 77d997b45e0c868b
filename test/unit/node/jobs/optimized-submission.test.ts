import { createHash } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import { ShoalError, silentLogger } from '../../../../src/base/index.ts'
import type { MeshAccess } from '../../../../src/node/access/mesh-access.ts'
import { JobClient } from '../../../../src/node/jobs/requester/job-client.ts'
import { meshVersion } from '../../../../src/node/messages/log-messages.ts'
import { decodePlan, JOBS, submitJob, type Plan, type Pruning } from '../../../../src/rdd/client.ts'
import { SMALLEST_PLAN } from './smallest-plan.ts'

const PRUNED: Pruning = { fields: ['id'] }

/** A client whose leader has a silent peer, and refuses plans that need more than `version`. */
class Scene {
  version: number
  /** The client's requests about plans and versions. */
  readonly requests: string[] = []
  readonly hashes: string[] = []
  readonly #client: JobClient
  #onLeaderChange = (): void => {}

  constructor(version: number) {
    this.version = version
    const access: MeshAccess = {
      requester: () => ({ client: 'client', relay: 'relay', epoch: 0 }),
      callLeader: async (type, head, { body } = {}) => type.reply.parse(this.#reply(type.name, head, body)),
      callPeer: () => Promise.reject(new Error('not in this test')),
      callAttached: () => Promise.reject(new Error('not in this test')),
      handle: () => {},
      onLeaderChange: listener => void (this.#onLeaderChange = listener),
      onReattached: () => {},
    }
    this.#client = new JobClient(access, silentLogger)
    this.#client.start()
  }

  #reply(name: string, head: unknown, body: unknown): object {
    if (name === meshVersion.name) {
      this.requests.push('version')
      return { version: this.version, outdated: [], silent: ['p3'] }
    }
    if (name !== submitJob.name) return { unknown: [] }
    const { meshVersion: needed = 1, planHash } = submitJob.request.parse(head)
    if (needed > this.version) {
      this.requests.push('refused')
      throw new ShoalError('TOO_OLD', { what: 'the mesh', version: this.version, needed })
    }
    this.hashes.push(planHash)
    if (body instanceof Uint8Array) {
      expect(createHash('sha256').update(body).digest('hex')).toBe(planHash)
      this.requests.push(decodePlan(body).nodes[0]!.pruning === undefined ? 'unoptimized' : 'optimized')
    } else this.requests.push('hash')
    return { term: 1 }
  }

  submit(pruning: Pruning, labelChars = 1): Promise<string[]> {
    const node = { ...SMALLEST_PLAN.nodes[0]!, label: 'x'.repeat(labelChars) }
    const unoptimized: Plan = { ...SMALLEST_PLAN, version: 2, nodes: [node] }
    const plan = { ...unoptimized, nodes: [{ ...node, pruning }] }
    return this.#untilAccepted(() => {
      // The job has no results, so closing the client rejects it.
      this.#client
        .run(plan, { ordered: true, unoptimized })
        .next()
        .catch(() => {})
    })
  }

  changeLeader(): Promise<string[]> {
    return this.#untilAccepted(this.#onLeaderChange)
  }

  async #untilAccepted(act: () => void): Promise<string[]> {
    const before = this.hashes.length
    act()
    await vi.waitFor(() => expect(this.hashes.length).toBeGreaterThan(before), {
      interval: 1,
      timeout: 10_000,
    })
    return this.requests.splice(0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.close()
  }
}

test('the first optimized job of a client takes one request', async () => {
  await using scene = new Scene(4)
  expect(await scene.submit(PRUNED)).toEqual(['optimized'])
})

test('a plan that only names what needs whole rows runs on peers of 0.4.0', async () => {
  await using scene = new Scene(3)
  expect(await scene.submit({ wholeFor: 'describe (job.ts:12)' })).toEqual(['optimized'])
})

describe.each([
  { size: 'small', labelChars: 1, old: ['refused', 'unoptimized'], upgraded: ['optimized'] },
  {
    size: 'large',
    labelChars: JOBS.inlinePlanBytes,
    old: ['version', 'unoptimized'],
    upgraded: ['version', 'optimized'],
  },
])('a $size plan', ({ labelChars, old, upgraded }) => {
  test('is sent unoptimized without waiting, until the mesh is upgraded', async () => {
    await using scene = new Scene(3)
    expect(await scene.submit(PRUNED, labelChars)).toEqual(old)
    scene.version = 4
    expect(await scene.submit(PRUNED, labelChars)).toEqual(upgraded)
  })

  test.each([3, 4])(
    'that was accepted at version %i is resubmitted unchanged at version 4',
    async version => {
      await using scene = new Scene(version)
      await scene.submit(PRUNED, labelChars)
      scene.version = 4
      await scene.changeLeader()
      expect(scene.hashes).toEqual([scene.hashes[0], scene.hashes[0]])
    },
  )
})
