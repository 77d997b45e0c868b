import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect, test } from 'vitest'
import { lenientWrites } from '../../../../src/net/libp2p/lenient-writes.ts'

test('lenientWrites discards a write to a closed connection, where libp2p would throw', () => {
  const [strict] = multiaddrConnectionPair()
  strict.abort(new Error('gone'))
  expect(() => strict.send(Buffer.from('late'))).toThrow('closed')

  const [lenient] = multiaddrConnectionPair()
  lenientWrites(lenient)
  lenient.abort(new Error('gone'))
  expect(lenient.send(Buffer.from('late'))).toBe(true)
})

test('lenientWrites delivers writes while the connection is open', async () => {
  const [near, far] = multiaddrConnectionPair()
  lenientWrites(near)
  const heard = new Promise<string>(resolve => {
    far.addEventListener('message', event => resolve(Buffer.from(event.data.subarray()).toString()))
  })
  near.send(Buffer.from('hello'))
  expect(await heard).toBe('hello')
})
