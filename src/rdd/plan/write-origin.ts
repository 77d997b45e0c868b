import { AsyncLocalStorage } from 'node:async_hooks'
import type { QueryTrace } from './query-trace.ts'

/** Connects a save or statement with the jobs that it starts. Both fields are cleared when it ends. */
export interface WriteOrigin {
  /** After an `await`, the stack no longer has the line of the call. */
  callSite?: string | undefined
  /** The query of its latest job, unless that job has failed. */
  lastQuery?: QueryTrace | undefined
}

/** That of the write which the running code is part of. */
export const writeOrigin = new AsyncLocalStorage<WriteOrigin | undefined>()
