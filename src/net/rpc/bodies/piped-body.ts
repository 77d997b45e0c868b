import { fromWire, toWire } from '../../../base/index.ts'
import { unmarkSingleWrite } from '../../../base/transport/single-write.ts'
import { InboundBody } from './inbound-body.ts'

export interface PipedBodyOptions {
  /** Names the body in errors. */
  what: string
  source: AsyncIterable<Uint8Array>
  /** Bytes pulled ahead of the reader. */
  windowBytes: number
  idleTimeoutMs: number
  /** Called when the reader has taken bytes. */
  onProgress?: (() => void) | undefined
  /** Called when the reader gave up, or the idle limit has passed. */
  onCancel?(): void
  /** Called when no chunk is held any more, however the body ended. */
  onSettled?(): void
}

/** A body that stays in the process. It has the window, the idle limit and the errors of one from the network. */
export function pipedBody(options: PipedBodyOptions): InboundBody {
  const { source, windowBytes } = options
  const iterator = source[Symbol.asyncIterator]()
  let queuedBytes = 0
  let wake: (() => void) | undefined
  let finished = false
  const full = (): boolean => queuedBytes >= windowBytes
  const body = new InboundBody({
    what: options.what,
    idleTimeoutMs: options.idleTimeoutMs,
    onTake: bytes => {
      queuedBytes -= bytes
      options.onProgress?.()
      wake?.()
    },
    onCancel: () => options.onCancel?.(),
    onSettled: () => {
      wake?.()
      // Not awaited, because a busy source closes only after its current step.
      if (!finished) Promise.resolve(iterator.return?.()).catch(() => undefined)
      options.onSettled?.()
    },
  })
  const pump = async (): Promise<void> => {
    while (body.open) {
      const step = await iterator.next()
      if (step.done === true) {
        finished = true
        body.end()
        return
      }
      queuedBytes += step.value.byteLength
      unmarkSingleWrite(step.value)
      body.push(step.value)
      while (full() && body.open) {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
    }
  }
  pump().catch((error: unknown) => {
    finished = true
    body.fail(fromWire(toWire(error)))
  })
  return body
}
