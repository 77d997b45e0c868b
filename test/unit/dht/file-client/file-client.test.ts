import { expect, test } from 'vitest'
import { bodyOf, ShoalError, type Reply } from '../../../../src/base/index.ts'
import { FileClient } from '../../../../src/dht/index.ts'
import type { FileClientPort } from '../../../../src/dht/file-client/file-requests.ts'
import { bytesOf } from '../../../support/dht/dht-mesh.ts'

const STOPPING = new ShoalError('CANCELLED', { what: 'the replicated log' }, 'this peer is stopping')
const FILE = '0123456789abcdef0123456789abcdef'

/** Peers in turn: each answers one call. */
function portOf(...answers: (() => Reply<unknown>)[]): FileClientPort {
  return {
    call: async () => answers.shift()!() as Reply<never>,
  }
}

async function* brokenOff(bytes: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(bytes)
  throw STOPPING
}

const head = { fileId: FILE, bytes: 10, start: 0, sizeBytes: 10, partitions: 1 }

test('a read fails over to another peer when its peer stops before or during the transfer', async () => {
  const files = new FileClient(
    portOf(
      () => {
        throw STOPPING
      },
      () => ({ head, body: brokenOff('first') }),
      () => ({ head: { ...head, start: 5, bytes: 5 }, body: bodyOf(Buffer.from(' last')) }),
    ),
  )
  expect(String(await bytesOf(files.get('/f')))).toBe('first last')
})

test('a read that the caller cancels fails with the abort reason', async () => {
  const over = new AbortController()
  const files = new FileClient(
    portOf(() => {
      over.abort(new Error('enough'))
      throw STOPPING
    }),
  )
  await expect(bytesOf(files.get('/f', { signal: over.signal }))).rejects.toThrow('enough')
})

test('put accepts strings, bytes and iterables of them, and rejects other content', async () => {
  const stored: string[] = []
  const port: FileClientPort = {
    call: async (_type, _head, options) => {
      stored.push(String(await bytesOf(options!.body as AsyncIterable<Uint8Array>)))
      return { head: {} } as Reply<never>
    },
  }
  const files = new FileClient(port)
  async function* pieces() {
    yield 'grün '
    yield Buffer.from('oder so')
  }
  for (const content of ['grün', Buffer.from('grün'), pieces(), ['a', 'b']]) await files.put('/f', content)
  expect(stored).toEqual(['grün', 'grün', 'grün oder so', 'ab'])
  await expect(files.put('/f', [1] as never)).rejects.toMatchObject({ code: 'VALUE_REFUSED' })
  await expect(files.put('/f', { a: 1 } as never)).rejects.toMatchObject({ code: 'VALUE_REFUSED' })
})
