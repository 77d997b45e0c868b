import { ShoalError } from '../base/index.ts'
import type { ListedReader } from '../node/readers.ts'
import type { RunningQuery } from './query-process.ts'

/** Starts a query, and cancels it if it outlasts the timeout of its reader. */
export function withReaderTimeout(
  reader: ListedReader | undefined,
  signal: AbortSignal,
  start: (signal: AbortSignal) => RunningQuery,
): RunningQuery {
  if (reader?.timeoutMs === undefined) return start(signal)
  const { name, timeoutMs } = reader
  const expired = new AbortController()
  const running = start(AbortSignal.any([signal, expired.signal]))
  const timer = setTimeout(() => {
    const message = `the query was cancelled after ${timeoutMs / 1000} s, the timeout of the reader ${name}`
    expired.abort(new ShoalError('CANCELLED', { what: 'the query' }, message))
  }, timeoutMs)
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
