import { ShoalError } from '../base/index.ts'
import type { ListedReader } from '../node/readers.ts'
import type { QueryListener, RunningQuery } from './query-process.ts'

/**
 * Starts a query, and cancels it if it outlasts the timeout of its reader. The start of its process does not count: a
 * cancellation ends that process, so each retry would time out too. Neither does a pause, which another user may cause.
 */
export function withReaderTimeout(
  reader: ListedReader | undefined,
  signal: AbortSignal,
  start: (signal: AbortSignal, timing: Pick<QueryListener, 'onReady' | 'onPause'>) => RunningQuery,
): RunningQuery {
  if (reader?.timeoutMs === undefined) return start(signal, {})
  const { name, timeoutMs } = reader
  const expired = new AbortController()
  const expire = (): void => {
    const message = `the query was cancelled after ${timeoutMs / 1000} s, the timeout of the reader ${name}`
    expired.abort(new ShoalError('CANCELLED', { what: 'the query' }, message))
  }
  let timer: NodeJS.Timeout | undefined
  let remainingMs = timeoutMs
  let readyAtMs = 0
  const running = start(AbortSignal.any([signal, expired.signal]), {
    onReady() {
      readyAtMs = performance.now()
      timer ??= setTimeout(expire, remainingMs)
    },
    onPause() {
      remainingMs = Math.max(0, remainingMs - (performance.now() - readyAtMs))
      clearTimeout(timer)
      timer = undefined
    },
  })
  void running.finished.then(() => clearTimeout(timer))
  return { ...running, pieces: untilExpired(running.pieces, expired.signal) }
}

/** A client that was not reading at that moment would otherwise learn of a cancellation, but not of its cause. */
async function* untilExpired(pieces: RunningQuery['pieces'], expired: AbortSignal): RunningQuery['pieces'] {
  for await (const piece of pieces) {
    yield piece
    expired.throwIfAborted()
  }
}
