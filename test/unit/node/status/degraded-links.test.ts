import { describe, expect, test } from 'vitest'
import { asPeerId, type Link } from '../../../../src/base/index.ts'
import { degradedLinks } from '../../../../src/node/status/degraded-links.ts'

describe('the degraded links of a peer', () => {
  const of = (links: Record<string, Link | 'unreachable' | 'unneeded'>): unknown =>
    degradedLinks(
      {
        linkTo: peer => {
          const link = links[peer]
          return typeof link === 'string' ? undefined : link
        },
        isUnreachable: peer => links[peer] === 'unreachable',
      },
      Object.keys(links).map(asPeerId),
    )

  test('include broken and relayed links, but not unused ones', () => {
    expect(of({ a: {}, b: 'unreachable', c: 'unneeded', d: { relay: asPeerId('a') } })).toEqual([
      { peer: 'b', state: 'broken' },
      { peer: 'd', state: 'relayed', relay: 'a' },
    ])
  })

  test("include links that are much slower than the peer's other links", () => {
    const good = { bytesPerSecond: 2_400_000, rttMs: 1 }
    expect(of({ a: good, b: { ...good, bytesPerSecond: 240_000 } })).toEqual([
      { peer: 'b', state: 'slow', bytesPerSecond: 240_000 },
    ])
    expect(of({ a: good, b: {}, c: { rttMs: 300 } })).toEqual([{ peer: 'c', state: 'slow', rttMs: 300 }])
  })

  test('are empty if all links are alike, only a same-machine link is faster, or the slowest is still fast', () => {
    const far = { bytesPerSecond: 200_000, rttMs: 300 }
    expect(of({ a: far, b: far })).toEqual([])
    expect(of({ a: far, b: far, c: { bytesPerSecond: 5e8, rttMs: 0.1 } })).toEqual([])
    expect(of({ a: { bytesPerSecond: 5e8, rttMs: 0.1 }, b: { bytesPerSecond: 1e7, rttMs: 20 } })).toEqual([])
  })
})
