import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createPeer } from '../../../src/index.ts'
import { decideFounding, type FounderAnswer } from '../../../src/node/peer/joining/founders.machine.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const FOUNDERS = ['a', 'b', 'c']
const PEERS = [...FOUNDERS, 'd']

/** Peers that ask one founder at a time, so that they decide on answers of different ages. */
class Deployment {
  readonly meshOf = new Map<string, number>()
  /** The running peers, with the answers of their current round. */
  readonly #rounds = new Map<string, Map<string, FounderAnswer>>()
  readonly #earlierRounds = new Map<string, Map<string, FounderAnswer>>()
  /** An empty disk gives a peer a new id. */
  readonly #ids = new Map(PEERS.map(peer => [peer, peer]))
  #meshes = 0

  stop(peer: string): void {
    this.#rounds.delete(peer)
    this.#earlierRounds.delete(peer)
  }

  /** Does nothing to the last founder that has the mesh. */
  wipe(peer: string): void {
    if (this.meshOf.has(peer) && !FOUNDERS.some(other => other !== peer && this.meshOf.has(other))) return
    this.stop(peer)
    this.meshOf.delete(peer)
    this.#ids.set(peer, `${this.#ids.get(peer)}'`)
  }

  advance(peer: string): void {
    const answers = this.#rounds.get(peer) ?? new Map()
    this.#rounds.set(peer, answers)
    if (this.meshOf.has(peer)) return
    const asked = FOUNDERS[answers.size]
    if (asked !== undefined) return void answers.set(asked, this.#answer(asked, peer))
    const decision = decideFounding(answers, this.#earlierRounds.get(peer))
    this.#earlierRounds.set(peer, new Map(answers))
    answers.clear()
    if (decision.action === 'found') this.meshOf.set(peer, ++this.#meshes)
    if (decision.action === 'join' && this.#answer(decision.seed, peer).state === 'member')
      this.meshOf.set(peer, this.meshOf.get(decision.seed)!)
  }

  assertInvariants(): void {
    if (this.#meshes > 1) throw new Error('a second mesh was founded')
  }

  #answer(asked: string, by: string): FounderAnswer {
    if (!this.#rounds.has(asked)) return { state: 'silent', reason: '' }
    return this.meshOf.has(asked)
      ? { state: 'member' }
      : { state: 'waiting', peerId: this.#ids.get(asked), isSelf: asked === by, founders: FOUNDERS }
  }
}

test('peers that start, stop and lose their disks in any order form exactly one mesh', async () => {
  const action = fc.oneof({ arbitrary: fc.constant('advance'), weight: 8 }, fc.constantFrom('stop', 'wipe'))
  const steps = fc.array(fc.tuple(action, fc.constantFrom(...PEERS)), { minLength: 200 })
  await fc.assert(
    fc.property(steps, all => {
      const deployment = new Deployment()
      for (const [method, peer] of all) {
        deployment[method](peer)
        deployment.assertInvariants()
      }
      for (let round = 0; round < 24; round++) for (const peer of PEERS) deployment.advance(peer)
      expect([...deployment.meshOf.values()]).toEqual([1, 1, 1, 1])
    }),
  )
})

test('no second mesh is founded if the mesh moves between two founders while the first asks them', () => {
  const deployment = new Deployment()
  const untilMember = (peer: string): void => {
    while (!deployment.meshOf.has(peer)) deployment.advance(peer)
  }
  for (const peer of FOUNDERS) deployment.advance(peer)
  untilMember('a')
  untilMember('c')
  deployment.wipe('a')
  // It asks itself and b.
  deployment.advance('a')
  deployment.advance('a')
  untilMember('b')
  deployment.wipe('c')
  deployment.advance('c')
  untilMember('a')
  expect(deployment.meshOf.get('a')).toBe(1)
})

test('a founder with another list is named, and no mesh is founded', () => {
  const answers = new Map<string, FounderAnswer>([
    ['a', { state: 'waiting', peerId: 'a', isSelf: true, founders: ['a', 'b'] }],
    ['b', { state: 'waiting', peerId: 'b', isSelf: false, founders: ['b', 'c'] }],
  ])
  expect(decideFounding(answers)).toEqual({
    action: 'wait',
    reason: expect.stringContaining('b lists other founders (b, c)'),
  })
})

test.for([
  [{ founders: ['localhost'] }, 'not a host and port'],
  [{ founders: ['127.0.0.1:0'], join: ['127.0.0.1:0'] }, 'leave out the option join'],
  [{ founders: ['127.0.0.1:0'] }, 'all peers need one key'],
] as const)('%j is refused', async ([options, message]) => {
  await using folder = await tempFolder('founders')
  await expect(createPeer({ dataDirectory: folder.path, ...options })).rejects.toThrow(message)
})
