import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { KERNEL_SPEC } from '../../src/cli/notebook/kernel-spec.ts'
import { GossipTopics } from '../../src/net/libp2p/gossip-topics.ts'

/** The private interfaces of docs/internals/architecture.md whose loss no other test would notice. */

const source = path => readFileSync(new URL(`../../src/${path}`, import.meta.url), 'utf8')

test('V8 supports the flags that Shoal sets at run time', () => {
  const known = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })
  const text = source('node/garbage-collection.ts') + source('base/process/garbage.ts')
  const flags = Array.from(text.matchAll(/setFlagsFromString\(.--(?:no-)?([a-z-]+)/g), ([, flag]) => flag)
  expect(flags.length).toBeGreaterThan(3)
  expect(flags.filter(flag => !known.includes(`  --${flag} `))).toEqual([])
})

test('Node supports the flag that the notebook kernel starts with', () => {
  expect(process.allowedNodeEnvironmentFlags.has(KERNEL_SPEC.argv[1])).toBe(true)
})

test('readline passes each key through _ttyWrite, where the REPL intercepts it', () => {
  const input = new PassThrough()
  const lines = createInterface({ input, output: new PassThrough(), terminal: true })
  const held = []
  expect(Reflect.get(lines, '_ttyWrite')).toBeTypeOf('function')
  Reflect.set(lines, '_ttyWrite', text => held.push(text))
  input.emit('data', Buffer.from('ab'))
  lines.close()
  expect([held, lines.line]).toEqual([['a', 'b'], ''])
})

test.for([
  { member: 'heartbeat', pubsub: { getMeshPeers: () => [] } },
  { member: 'getMeshPeers', pubsub: { heartbeat: async () => {} } },
])('a gossipsub without $member is reported when the peer starts', ({ member, pubsub }) => {
  expect(() => new GossipTopics({ services: { pubsub } }, 1_000, silentLogger)).toThrow(
    expect.objectContaining({
      code: 'PACKAGE_MISSING',
      message: expect.stringContaining(`lacks \`${member}\``),
    }),
  )
})
