import { Writable } from 'node:stream'
import { expect, test } from 'vitest'
import { markSingleWrite, writeAndFree } from '../../../../src/base/index.ts'

/** A stream whose writes complete only when `finish` is called. */
function stalled(): { stream: Writable; finish: (error?: Error) => void } {
  const pending: ((error?: Error) => void)[] = []
  const stream = new Writable({ write: (_bytes, _encoding, done) => void pending.push(done) })
  stream.on('error', () => {})
  return { stream, finish: error => pending.shift()!(error) }
}

test('a marked buffer is freed when the last of its bytes is written, and no sooner', () => {
  const { stream, finish } = stalled()
  const bytes = new Uint8Array(120)
  markSingleWrite(bytes.subarray(0, 100))
  writeAndFree(stream, bytes.subarray(0, 60))
  writeAndFree(stream, bytes.subarray(60, 100))
  finish()
  expect(bytes.buffer.detached).toBe(false)
  finish()
  expect(bytes.buffer.detached).toBe(true)
})

test.each(['unmarked', 'partly written', 'failed', 'cancelled'])('a buffer is not freed: %s', how => {
  const { stream, finish } = stalled()
  const bytes = new Uint8Array(100)
  if (how !== 'unmarked') markSingleWrite(bytes)
  writeAndFree(stream, how === 'partly written' ? bytes.subarray(1) : bytes)
  if (how === 'cancelled') stream.destroy()
  finish(how === 'failed' ? new Error('broken pipe') : undefined)
  expect(bytes.buffer.detached).toBe(false)
})
