import { createHmac, randomUUID, timingSafeEqual } from 'node:crypto'
import type { Frames } from './zmtp-frames.ts'
import { parseJson } from '../../../base/fallbacks.ts'

export const PROTOCOL_VERSION = '5.4'

export type Content = Record<string, unknown>

export interface Message {
  type: string
  header: Content
  /** The header of the request that caused it. */
  parent: Content
  content: Content
  /** ZeroMQ routing prefix, which the reply must repeat. */
  route: Frames
}

export interface Signing {
  /** An empty key disables signing. */
  key: string
  hash: string
}

const DELIMITER = Buffer.from('<IDS|MSG>')

/** Signs, checks and reads Jupyter's messages. It uses no schemas, so that the guard's thread stays small. */
export class Wire {
  readonly #signing: Signing
  readonly #session = randomUUID()

  constructor(signing: Signing) {
    this.#signing = signing
  }

  encode(type: string, content: Content, parent: Content = {}, id: string = randomUUID()): Buffer[] {
    const header = {
      msg_id: id,
      msg_type: type,
      session: this.#session,
      username: 'shoal',
      date: new Date().toISOString(),
      version: PROTOCOL_VERSION,
    }
    const parts = [header, parent, {}, content].map(part => Buffer.from(JSON.stringify(part, wellFormed)))
    return [DELIMITER, this.#sign(parts), ...parts]
  }

  /** Undefined if the message is malformed or its signature is wrong. */
  decode(frames: Frames): Message | undefined {
    const at = frames.findIndex(frame => DELIMITER.equals(frame))
    const [signature, ...parts] = frames.slice(at + 1, at + 6)
    const wanted = this.#sign(parts)
    if (at < 0 || signature?.length !== wanted.length || !timingSafeEqual(signature, wanted)) return undefined
    const [header, parent = {}, , content] = parts.map(objectIn)
    if (typeof header?.['msg_type'] !== 'string' || content === undefined) return undefined
    return { type: header['msg_type'], header, parent, content, route: frames.slice(0, at) }
  }

  #sign(parts: Frames): Buffer {
    const { key, hash } = this.#signing
    if (key === '') return Buffer.alloc(0)
    const hmac = createHmac(hash, key)
    for (const part of parts) hmac.update(part)
    return Buffer.from(hmac.digest('hex'))
  }
}

/** Python cannot save a notebook that has half of a surrogate pair in it. */
function wellFormed(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? value.toWellFormed() : value
}

function objectIn(frame: Uint8Array): Content | undefined {
  const value = parseJson(Buffer.from(frame).toString())
  return typeof value === 'object' && value !== null ? { ...value } : undefined
}
