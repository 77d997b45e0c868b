import { expect, test } from 'vitest'
import { advisedPeers, machineShares } from '../../../src/cli/peer/machine-shares.ts'

const GIB = 2 ** 30
const MACHINE = { cores: 30, memoryBytes: 128 * GIB }
const FOUR = [undefined, undefined, undefined, undefined]

test('peers on one machine split cores and memory, get consecutive ports, and do not duplicate resources', () => {
  const announce = ['[2001:db8::1]:5001', '/ip6/::1/tcp/6001']
  const given = {
    memory: 64 * GIB,
    listen: '0.0.0.0',
    http: '4040',
    announce,
    resources: { gpu: 2 },
    zone: 'z',
  }
  const shares = machineShares(MACHINE, given, FOUR)
  expect(shares.map(({ workers }) => workers)).toEqual([8, 8, 7, 7])
  expect(shares[0]).toMatchObject({ listen: '0.0.0.0:4001', resources: { gpu: 2 } })
  expect(shares[3]).toEqual({
    workers: 7,
    memory: 16 * GIB,
    listen: '0.0.0.0:4004',
    http: '127.0.0.1:4043',
    announce: ['[2001:db8::1]:5004', '/ip6/::1/tcp/6004'],
    zone: 'z',
  })
  expect(machineShares(MACHINE, {}, shares)).toEqual(shares)
})

test('a new peer gets a share of the workers and memory of the first peer', () => {
  const first = { workers: 6, memory: 2 * GIB, listen: '10.0.0.1:7000' }
  expect(machineShares(MACHINE, {}, [first, undefined])).toEqual([
    { workers: 3, memory: GIB, listen: '10.0.0.1:7000' },
    { workers: 3, memory: GIB, listen: '10.0.0.1:7001' },
  ])
})

test.each([
  [{ workers: 3 }, '4 peers need a worker each'],
  [{ workers: 4, memory: GIB / 16 }, '--memory is divided among 4 peers'],
  [{ listen: '0.0.0.0:65534' }, 'beyond 65535'],
])('the settings %o cannot be divided among four peers', (given, message) => {
  expect(() => machineShares(MACHINE, given, FOUR)).toThrow(message)
})

test('several peers are recommended for 16 or more workers', () => {
  expect([0, 15, 16, 64].map(advisedPeers)).toEqual([1, 1, 2, 8])
})
