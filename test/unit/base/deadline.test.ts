import { describe, expect, it } from 'vitest'
import { hasCode, raceAbort, sleep, untilAborted, withDeadline } from '../../../src/base/index.ts'

describe('deadlines', () => {
  it('reject with a TIMEOUT error that names the operation', async () => {
    using deadline = withDeadline('the tide', 5)
    const error: unknown = await sleep(10_000, { signal: deadline }).catch((reason: unknown) => reason)
    expect(hasCode(error, 'TIMEOUT') && error.details.what).toBe('the tide')
  })

  it('accept an infinite timeout', async () => {
    using never = withDeadline('the last tide', Infinity)
    await sleep(20)
    expect(never.aborted).toBe(false)
  })

  it("propagate the abort reason of the caller's signal", async () => {
    const caller = new AbortController()
    using deadline = withDeadline('the tide', 60_000, caller.signal)
    caller.abort(new Error('changed my mind'))
    await expect(raceAbort(new Promise(() => {}), deadline)).rejects.toThrow('changed my mind')
  })

  it('cause no unhandled rejection when the signal is already aborted', async () => {
    const unhandled: unknown[] = []
    const onUnhandled = (reason: unknown): void => void unhandled.push(reason)
    process.on('unhandledRejection', onUnhandled)
    try {
      const late = Promise.withResolvers<void>()
      await expect(raceAbort(late.promise, AbortSignal.abort(new Error('too late')))).rejects.toThrow(
        'too late',
      )
      late.reject(new Error('nobody waits for this'))
      // Rejections are reported once the microtasks of a turn are done.
      await new Promise<void>(resolve => {
        setImmediate(resolve)
      })
      expect(unhandled).toEqual([])
    } finally {
      process.off('unhandledRejection', onUnhandled)
    }
  })

  it('interrupt and close a stalled iterator on abort', async () => {
    const stop = new AbortController()
    let stopped = false
    const source: AsyncIterable<number> = {
      [Symbol.asyncIterator]: () => ({
        next: async () => {
          stop.abort(new Error('enough waited'))
          return new Promise<never>(() => {})
        },
        return: async () => {
          stopped = true
          return { done: true, value: undefined }
        },
      }),
    }
    await expect(drain(untilAborted(source, stop.signal))).rejects.toThrow('enough waited')
    expect(stopped).toBe(true)
  })

  it('do not close an iterator that has thrown', async () => {
    let stopped = 0
    const failing: AsyncIterable<number> = {
      [Symbol.asyncIterator]: () => ({
        next: async () => {
          throw new Error('no more of this')
        },
        return: async () => {
          stopped++
          return { done: true, value: undefined }
        },
      }),
    }
    const { signal } = new AbortController()
    await expect(drain(untilAborted(failing, signal))).rejects.toThrow('no more of this')
    expect(stopped).toBe(0)
  })
})

async function drain(source: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of source);
}
