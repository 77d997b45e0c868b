import { expect, test } from 'vitest'
import { BroadcastChain } from '../../../../src/node/broadcast/chain.machine.ts'
import { BROADCAST } from '../../../../src/rdd/index.ts'
import { below, seededRandom } from '../../../../src/base/index.ts'

const SIZE = 24e6
/** Bytes per ms: 20 Mbit/s. */
const RATE = 2_500
const T = SIZE / RATE
const TICK_MS = 10
const PEERS = ['p1', 'p2', 'p3', 'p4', 'p5', 'p6', 'p7', 'p8', 'p9']

interface Host {
  up?: number
  down?: number
  startMs?: number
  /** The time at which the host stops responding. */
  silentMs?: number
}

/** Runs a broadcast in virtual time. p1 is the tracker; the followers of a host share its uplink. */
function spread(hosts: Record<string, Host> = {}): {
  doneMs: Map<string, number>
  sent: Map<string, number>
} {
  const chain = new BroadcastChain('p1', SIZE, 0, 0)
  const have = new Map(PEERS.map(peer => [peer, 0]))
  const sources = new Map<string, string>()
  const doneMs = new Map<string, number>()
  const sent = new Map<string, number>()
  for (let nowMs = 0; nowMs < 30 * T; nowMs += TICK_MS) {
    const isUp = (peer: string): boolean =>
      nowMs >= (hosts[peer]?.startMs ?? 0) && nowMs < (hosts[peer]?.silentMs ?? Infinity)
    const open = PEERS.filter(peer => isUp(peer) && !doneMs.has(peer))
    const before = new Map(have)
    for (const peer of open) {
      const source = peer === 'p1' ? 'client' : sources.get(peer)
      if (source !== undefined && isUp(source)) {
        const sharers = Math.max(
          1,
          open.filter(other => other !== 'p1' && sources.get(other) === source).length,
        )
        const rate = Math.min((hosts[source]?.up ?? RATE) / sharers, hosts[peer]?.down ?? RATE)
        const bytes = Math.max(0, Math.min(rate * TICK_MS, (before.get(source) ?? SIZE) - have.get(peer)!))
        have.set(peer, have.get(peer)! + bytes)
        sent.set(source, (sent.get(source) ?? 0) + bytes)
      }
      const receivedBytes = have.get(peer)!
      if (receivedBytes >= SIZE) doneMs.set(peer, nowMs)
      else if (nowMs % BROADCAST.reportMs !== 0) continue
      sources.set(peer, chain.step({ peer, receivedBytes, failed: [] }, nowMs))
      chain.assertInvariants()
    }
  }
  return { doneMs, sent }
}

function lastMs(doneMs: ReadonlyMap<string, number>, ...except: string[]): number {
  return Math.max(...PEERS.filter(peer => !except.includes(peer)).map(peer => doneMs.get(peer) ?? Infinity))
}

test('on equal links, each peer uploads the value at most once, even with late joiners', () => {
  const { doneMs, sent } = spread({ p8: { startMs: 5_000 }, p9: { startMs: 20_000 } })
  expect(lastMs(doneMs, 'p8', 'p9')).toBeLessThan(1.05 * T)
  expect(doneMs.get('p9')).toBeLessThan(20_000 + 1.05 * T)
  expect(Math.max(...sent.values())).toBe(SIZE)
})

test.each([
  ['a slow peer', { p3: { up: RATE / 10, down: RATE / 10 } }, ['p3']],
  ['a slow first follower', { p2: { down: RATE / 10 } }, ['p2']],
  ['a slow uplink', { p3: { up: RATE / 10 } }, ['p3', 'p4']],
  ['an unresponsive peer', { p3: { silentMs: 2_000 } }, ['p3']],
])('%s does not delay the peers further down the chain', (_, hosts, affected) => {
  const { doneMs } = spread(hosts)
  expect(lastMs(doneMs, ...affected)).toBeLessThan(1.6 * T)
  if (!('p3' in hosts && 'silentMs' in hosts.p3)) expect(lastMs(doneMs)).toBeLessThan(11 * T)
})

test('a tracker on the same host as its client does not end up serving all peers', () => {
  const { doneMs, sent } = spread({ client: { up: 100 * RATE }, p1: { down: 100 * RATE } })
  expect(lastMs(doneMs)).toBeLessThan(1.2 * T)
  expect(sent.get('p1')).toBeLessThan(1.2 * SIZE)
})

test('a peer is assigned the nearest source that it has not failed to read from', () => {
  const chain = new BroadcastChain('p1', SIZE, 0, 0)
  const ask = (peer: string, ...failed: string[]): string => chain.step({ peer, receivedBytes: 0, failed }, 0)
  expect([ask('p2'), ask('p3'), ask('p4')]).toEqual(['p1', 'p2', 'p3'])
  expect([ask('p4', 'p3'), ask('p4', 'p3', 'p2', 'p1')]).toEqual(['p2', 'p1'])
})

/** Peer `b2` is on host `b`. */
function chainOverHosts(): BroadcastChain {
  return new BroadcastChain('a1', SIZE, 0, 0, peer => peer[0])
}

test.each([1, 2, 3, 4, 5])(
  'each host downloads and uploads once, in any order of arrival (seed %i)',
  seed => {
    const random = seededRandom(seed)
    const chain = chainOverHosts()
    const waiting = ['a', 'b', 'c', 'd', 'e'].flatMap(host => [2, 3, 4, 5].map(number => host + number))
    const hops: string[] = []
    while (waiting.length > 0) {
      const [peer = ''] = waiting.splice(below(random, waiting.length), 1)
      const source = chain.step({ peer, receivedBytes: 0, failed: [] }, 0)
      if (source[0] !== peer[0]) hops.push(`${source[0]}${peer[0]}`)
      chain.assertInvariants()
    }
    expect(hops.map(hop => hop.slice(1)).sort()).toEqual(['b', 'c', 'd', 'e'])
    expect(new Set(hops.map(hop => hop[0])).size).toBe(4)
  },
)

test('the peers of a slow host move to the end of the chain together, and still download once', () => {
  const chain = chainOverHosts()
  let sources: string[] = []
  let nowMs = 0
  for (; nowMs < T / 2; nowMs += BROADCAST.reportMs)
    sources = ['a1', 'b1', 'b2', 'c1'].map(peer =>
      chain.step({ peer, receivedBytes: nowMs * (peer[0] === 'b' ? RATE / 10 : RATE), failed: [] }, nowMs),
    )
  expect(sources).toEqual(['a1', 'c1', 'b1', 'a1'])
  expect(chain.step({ peer: 'b3', receivedBytes: 0, failed: [] }, nowMs)).toBe('b2')
  expect(chain.step({ peer: 'b2', receivedBytes: 0, failed: ['b1'] }, nowMs)).toBe('c1')
})
