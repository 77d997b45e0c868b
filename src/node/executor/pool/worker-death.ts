import { LINE_LOST_CODE } from '../worker/worker-protocol.ts'
import type { WorkerEnd } from './worker-link.ts'

/** What is known of a worker process that has ended. */
export interface DeadProcess {
  exitCode: number | null
  signal: NodeJS.Signals | null
  /** Why it could not start. */
  failure: Error | undefined
  /** The end of what it wrote to its streams. */
  lastWords: string
  /** Why its peer ended it: it held too much, or it sent what is no message. */
  verdict: { heldBytes: number; limitBytes: number } | { broken: string } | undefined
  heapBytes: number
}

const HEAP_FULL = /heap out of memory|Reached heap limit/i
const TOO_LARGE = /invalid (array|size|string length|table size)/i

/** Why a worker process died, in words for the user whose task it ran. */
export function workerDeath(dead: DeadProcess): WorkerEnd['cause'] {
  const { exitCode, signal, failure, lastWords, verdict, heapBytes } = dead
  if (failure !== undefined) return crash(`it could not start: ${failure.message}`)
  if (verdict !== undefined && 'heldBytes' in verdict) return { type: 'memory', ...verdict }
  if (verdict !== undefined || exitCode === LINE_LOST_CODE)
    return crash('a function closed descriptor 3, or wrote to it, which is the way to the peer')
  if (TOO_LARGE.test(lastWords)) return crash('V8 cannot make an array, map or text as large as it asked for')
  if (HEAP_FULL.test(lastWords)) return { type: 'memory', limitBytes: heapBytes }
  // Nobody but the system ends a worker so, when memory is short.
  if (signal === 'SIGKILL') return { type: 'memory', limitBytes: heapBytes }
  return crash(`its process ${signal === null ? `exited with code ${exitCode}` : `was ended by ${signal}`}`)
}

function crash(reason: string): WorkerEnd['cause'] {
  return { type: 'crash', reason }
}
