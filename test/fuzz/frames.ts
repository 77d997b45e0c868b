import assert from 'node:assert/strict'
import { hasCode } from '../../src/base/errors.ts'
import { below, type Random } from '../../src/base/random.ts'
import { CHANNEL_LIMITS } from '../../src/net/config.ts'
import {
  decodeCredit,
  decodeReply,
  decodeRequest,
  encodeCredit,
  encodeFrame,
  encodeReply,
  encodeRequest,
  FRAME,
  FrameParser,
} from '../../src/net/rpc/frame-codec.ts'
import { damaged, inChunks } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'

function bytesOf(random: Random, lengthMax: number): Uint8Array {
  return Uint8Array.from({ length: below(random, lengthMax + 1) }, () => below(random, 256))
}

function frameOf(random: Random): Uint8Array {
  const id = below(random, 2 ** 32)
  const inline = [bytesOf(random, 30)]
  switch (below(random, 6)) {
    case 0:
      return encodeRequest(FRAME.request, id, 'some.type', bytesOf(random, 30), inline, false)
    case 1:
      return encodeRequest(FRAME.note, id, 'ä', bytesOf(random, 30), [], true)
    case 2:
      return encodeReply(id, bytesOf(random, 30), inline, false)
    case 3:
      return encodeFrame(FRAME.data, id, Uint8Array.of(1, ...bytesOf(random, 60)))
    case 4:
      return encodeCredit(id, below(random, 2 ** 32))
    default:
      return encodeFrame(FRAME.ping, id)
  }
}

interface Seen {
  frame: string
  hex: string
}

/**
 * Parses the chunks into frames. Consecutive data of one body is joined, so that chunking does not affect the result.
 */
function read(chunks: readonly Uint8Array[]): Seen[] {
  const seen: Seen[] = []
  const parser = new FrameParser(CHANNEL_LIMITS, {
    onFrame(kind, id, payload) {
      if (kind === FRAME.request || kind === FRAME.note) decodeRequest(payload, CHANNEL_LIMITS)
      if (kind === FRAME.reply) decodeReply(payload, CHANNEL_LIMITS)
      if (kind === FRAME.credit) decodeCredit(payload)
      seen.push({ frame: `${kind} ${id}`, hex: Buffer.from(payload).toString('hex') })
    },
    onData(id, bytes) {
      const frame = `data ${id}`
      const hex = Buffer.from(bytes).toString('hex')
      const last = seen.at(-1)
      if (last?.frame === frame) last.hex += hex
      else seen.push({ frame, hex })
    },
  })
  for (const chunk of chunks) parser.push(chunk)
  return seen
}

/** Parsing does not depend on chunk boundaries, and corrupt input fails only with BAD_MESSAGE or TOO_LARGE. */
export const frames: FuzzTarget = {
  name: 'frames',
  play(random) {
    const stream = Buffer.concat(Array.from({ length: below(random, 8) }, () => frameOf(random)))
    assert.deepEqual(read(inChunks(random, stream)), read([stream]))
    try {
      read(inChunks(random, damaged(random, stream)))
    } catch (error) {
      if (!hasCode(error, 'BAD_MESSAGE') && !hasCode(error, 'TOO_LARGE')) throw error
    }
  },
}
