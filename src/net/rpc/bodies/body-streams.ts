import { bodyOf, WholeBody, type BodyClass } from '../../../base/index.ts'
import type { BodyBudget } from './body-budget.ts'
import type { ChannelLimits } from '../../config.ts'
import type { FrameWriter } from '../frame-writer.ts'
import { IncomingBodies, type IncomingBody, type IncomingBodyOptions } from './incoming-bodies.ts'
import { OutboundBody, type BodyCarrier } from './outbound-body.ts'

export type BodyBudgets = Record<BodyClass, BodyBudget>

export interface BodyStreamsOptions {
  writer: FrameWriter
  /** Creates the carrier of one outbound body. */
  carrier: (id: number, onDone: () => void) => BodyCarrier
  budgets: BodyBudgets
  limits: ChannelLimits
}

const NO_BODY = bodyOf()

/** Makes the two ends of bodies on a channel. */
export class BodyStreams {
  readonly #options: BodyStreamsOptions
  readonly #incoming: IncomingBodies

  constructor(options: BodyStreamsOptions) {
    this.#options = options
    this.#incoming = new IncomingBodies(options)
  }

  /** Returns the chunks of an in-memory body that is small enough to inline with its head. */
  inlineOf(body: AsyncIterable<Uint8Array> | undefined): readonly Uint8Array[] | undefined {
    if (!(body instanceof WholeBody)) return undefined
    return body.sizeBytes <= this.#options.limits.inlineBodyBytesMax ? body.chunks : undefined
  }

  /** @param onDone when no more of it will be sent, whatever the reason. */
  send(id: number, what: string, source: AsyncIterable<Uint8Array>, onDone: () => void): OutboundBody {
    const { carrier, limits } = this.#options
    const body = new OutboundBody({
      what,
      source,
      dataBytesMax: limits.dataBytesMax,
      idleTimeoutMs: limits.bodyIdleTimeoutMs,
      carrier: carrier(id, onDone),
    })
    body.start()
    return body
  }

  receive(id: number, options: IncomingBodyOptions): IncomingBody {
    return this.#incoming.receive(id, options)
  }
}

/** The body that came with its head. */
export function inlineBody(bytes: Uint8Array): WholeBody {
  return bytes.byteLength === 0 ? NO_BODY : bodyOf(bytes)
}

/** Closes the source of a body that will not be read. */
export function discard(body: AsyncIterable<Uint8Array> | undefined): void {
  if (body === undefined || body instanceof WholeBody) return
  Promise.resolve(body[Symbol.asyncIterator]().return?.()).catch(() => undefined)
}
