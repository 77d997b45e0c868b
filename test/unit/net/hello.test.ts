import { expect, test } from 'vitest'
import { checkRelease, HELLO_VERSION, type Role } from '../../../src/net/hello.ts'
import { MESH_VERSION_MIN } from '../../../src/node/log/mesh-version.machine.ts'

const check = (role: Role, version: number) => () =>
  checkRelease({ role, version, name: 'p1', addresses: [] })

test.for([
  { hello: 1, release: '0.4.0 or older', version: 3 },
  { hello: 2, release: '0.5.0', version: 4 },
  { hello: 3, release: '0.6.0', version: 5 },
])('a peer of $release is refused by name, and its client is accepted', ({ hello, release, version }) => {
  expect(check('peer', hello)).toThrow(
    expect.objectContaining({
      code: 'TOO_OLD',
      details: { what: 'peer p1', version, needed: MESH_VERSION_MIN },
      message: expect.stringContaining(`runs Shoal ${release},`),
    }),
  )
  expect(check('client', hello)).not.toThrow()
})

test('peers of the previous, this and the next release are accepted', () => {
  for (const step of [-1, 0, 1]) expect(check('peer', HELLO_VERSION + step)).not.toThrow()
})
