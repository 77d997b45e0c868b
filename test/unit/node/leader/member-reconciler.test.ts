import { expect, test } from 'vitest'
import { asPeerId, silentLogger } from '../../../../src/base/index.ts'
import type { MemberCommand, MemberRecord } from '../../../../src/gossip/index.ts'
import { MEMBER_RECONCILER } from '../../../../src/node/config.ts'
import { MemberReconciler } from '../../../../src/node/leader/member-reconciler.ts'

const record = (name: string, state: MemberRecord['state'], agoMs: number): MemberRecord => ({
  peerId: asPeerId(name),
  name,
  addresses: [],
  labels: { host: '', zone: '' },
  directoryId: name,
  weight: 1,
  draining: false,
  state,
  sinceMs: Date.now() - agoMs,
  joinedIndex: 1,
})

test('a peer that left is removed from the log when it was listed long enough; one that is down stays', () => {
  const long = MEMBER_RECONCILER.leftListedMs + 1_000
  const proposed: MemberCommand[] = []
  const reconciler = new MemberReconciler({
    self: asPeerId('self'),
    records: () => [
      record('gone', 'left', long),
      record('lately', 'left', 1_000),
      record('down', 'down', long),
    ],
    member: () => undefined,
    mayProposeDown: () => false,
    probe: () => {},
    introduce: () => {},
    propose: command => {
      proposed.push(command)
      return Promise.resolve({ ok: true, changed: true })
    },
    log: silentLogger,
  })
  reconciler.start()
  reconciler.stop()
  expect(proposed).toEqual([{ type: 'peer-remove', peerId: 'gone' }])
})
