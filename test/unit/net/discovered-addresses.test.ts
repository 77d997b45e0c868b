import { expect, test } from 'vitest'
import { asMeshId, type Link } from '../../../src/base/index.ts'
import { serviceTag } from '../../../src/net/lan/lan-discovery.ts'
import { DiscoveredAddresses } from '../../../src/net/lan/discovered-addresses.ts'

const at = (ip: string): string => `/ip4/${ip}/tcp/4001`
const ofMember = (ip: string): string => `${at(ip)}/p2p/member`

/** An address book that knows one member, at 10.0.0.1. */
function setUp(link?: Link): { finds: DiscoveredAddresses; book: Map<string, string[]> } {
  const book = new Map([['member', [ofMember('10.0.0.1')]]])
  const addressesOf = (peer: string): string[] => book.get(peer) ?? []
  const finds = new DiscoveredAddresses({
    addressesOf,
    addAddresses: (peer, added) => book.set(peer, [...new Set([...addressesOf(peer), ...added])]),
    forgetAddresses: (peer, stale) => {
      const rest = addressesOf(peer).filter(address => !stale.includes(address))
      book.set(peer, rest)
    },
    linkTo: () => link,
  })
  return { finds, book }
}

test('an mDNS reply replaces the previous one, but not the addresses that the member announced', () => {
  const { finds, book } = setUp()
  finds.take('member', [at('10.0.0.1'), ...Array.from({ length: 50 }, (_, i) => at(`10.1.0.${i}`))])
  expect(book.get('member')).toHaveLength(4)
  finds.take('member', [at('192.168.1.5')])
  expect(book.get('member')).toEqual([ofMember('10.0.0.1'), ofMember('192.168.1.5')])
})

test('mDNS replies are ignored for non-members, connected members and non-private addresses', () => {
  const { finds, book } = setUp()
  const before = structuredClone(book)
  finds.take('stranger', [at('10.0.0.9')])
  finds.take('member', [at('127.0.0.1'), at('192.0.2.1'), at('172.32.0.1'), '/dns/name.example/tcp/1'])
  expect(book).toEqual(before)
  const connected = setUp({})
  connected.finds.take('member', [at('10.0.0.9')])
  expect(connected.book).toEqual(before)
})

test('each mesh has its own valid mDNS service name', () => {
  const tags = ['a', 'b'].map(digit => serviceTag(asMeshId(digit.repeat(32))))
  expect(tags[0]).not.toBe(tags[1])
  for (const tag of tags) expect(tag).toMatch(/^_[a-z\d-]{1,15}\._udp\.local$/)
})
