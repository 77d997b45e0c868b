import { WholeBody } from '../../base/index.ts'

/** Observes one request that a peer serves. */
export interface RequestWatch {
  /** `in` is the request's body, `out` the reply's. */
  onBytes(direction: 'in' | 'out', bytes: number): void
  /** Called once, when the reply and its body are over. */
  onEnd(error?: unknown): void
}

/** Called with the message name of each request. Returns undefined to ignore it. */
export type RequestWatcher = (type: string) => RequestWatch | undefined

/** The same body, counted as it is read. A reader that leaves early ends it without an error. */
export function watchedBody(
  body: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
  onEnd?: (error?: unknown) => void,
): AsyncIterable<Uint8Array> {
  // It must remain a `WholeBody` to be inlined with its head.
  if (body instanceof WholeBody) {
    onBytes(body.sizeBytes)
    onEnd?.()
    return body
  }
  let isOver = false
  const end = (error?: unknown): void => {
    if (!isOver) onEnd?.(error)
    isOver = true
  }
  const chunks = body[Symbol.asyncIterator]()
  // A generator would not pass on a `return` that comes before its first step, or while it waits.
  const watched: AsyncIterator<Uint8Array> = {
    async next() {
      try {
        const step = await chunks.next()
        if (step.done === true) end()
        else onBytes(step.value.byteLength)
        return step
      } catch (error) {
        end(error)
        throw error
      }
    },
    async return() {
      end()
      await chunks.return?.()
      return { done: true, value: undefined }
    },
  }
  return { [Symbol.asyncIterator]: () => watched }
}
