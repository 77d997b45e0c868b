import { createHmac } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Wire } from '../../../../src/cli/notebook/protocol/wire.ts'
import {
  encodeMessage,
  greeting,
  identityIn,
  ready,
  ZmtpReader,
} from '../../../../src/cli/notebook/protocol/zmtp-frames.ts'

const bytes = text => Buffer.from(text, 'latin1')

/** By the grammar of ZMTP 3.0. */
const GREETING = `\xff${'\0'.repeat(8)}\x7f\x03\0NULL${'\0'.repeat(48)}`
const READY = '\x04\x2b\x05READY\x0bSocket-Type\0\0\0\x06DEALER\x08Identity\0\0\0\x02me'
const MESSAGE = `\x01\x02hi\x03\0\0\0\0\0\0\x01\0${'x'.repeat(256)}\0\0`

function read(...chunks) {
  const all = []
  const reader = new ZmtpReader(each =>
    all.push(each.type === 'message' ? each.frames.map(String) : `${each.name} ${identityIn(each.body)}`),
  )
  for (const chunk of chunks) reader.push(bytes(chunk))
  return all
}

test('encoded greetings, commands and messages match the ZMTP specification', () => {
  expect(greeting()).toEqual(bytes(GREETING))
  expect(ready('PUB')).toEqual(bytes('\x04\x19\x05READY\x0bSocket-Type\0\0\0\x03PUB'))
  expect(encodeMessage(['hi', 'x'.repeat(256), ''].map(bytes))).toEqual(bytes(MESSAGE))
})

test('incoming frames are parsed the same wherever the bytes are split', async () => {
  const all = GREETING + READY + MESSAGE + MESSAGE
  const frames = ['hi', 'x'.repeat(256), '']
  const property = fc.property(fc.array(fc.nat(all.length)), places => {
    const cuts = [0, ...places.toSorted((a, b) => a - b)]
    expect(read(...cuts.map((cut, i) => all.slice(cut, cuts[i + 1])))).toEqual(['READY me', frames, frames])
  })
  await fc.assert(property, { seed: 1, examples: [[Array.from(all, (_, i) => i)]] })
})

test.each([
  ['another protocol', 'GET / HTTP/1.1\r\n'.repeat(4), 'BAD_MESSAGE'],
  ['encryption', GREETING.replace('NULL\0', 'CURVE'), 'BAD_MESSAGE'],
  ['an oversized frame before its body arrives', `${GREETING}\x02\0\0\0\0\x01\0\0\x01`, 'TOO_LARGE'],
  ['a message with too many frames', GREETING + '\x01\0'.repeat(2_000), 'TOO_LARGE'],
])('a connection rejects %s', (_what, sent, code) => {
  expect(() => read(sent)).toThrow(expect.objectContaining({ code }))
})

test('only a complete message with a valid signature is decoded', () => {
  const wire = new Wire({ key: 'secret', hash: 'sha256' })
  const signed = (key, parts) =>
    ['proxy', '<IDS|MSG>', createHmac('sha256', key).update(parts.join('')).digest('hex'), ...parts].map(
      bytes,
    )
  const parts = ['{"msg_type":"execute_request"}', '{}', '{}', '{"code":"1"}']
  expect(wire.decode(signed('secret', parts))).toMatchObject({
    type: 'execute_request',
    content: { code: '1' },
    route: [bytes('proxy')],
  })
  const wrong = [
    [],
    signed('other', parts),
    signed('secret', parts).with(6, bytes('{"code":"2"}')),
    signed('secret', parts).with(2, bytes('')),
    signed('secret', parts.slice(0, 3)),
    signed('secret', parts.with(0, 'null')),
    signed('secret', parts.with(3, '{')),
  ]
  expect(wrong.filter(frames => wire.decode(frames) !== undefined)).toEqual([])
})
