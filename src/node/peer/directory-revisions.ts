import { randomUUID } from 'node:crypto'
import type { MeshLog } from '../log/mesh-log.ts'

/** Lets a peer's servers notice changes in its own copy of the namespace. */
export interface DirectoryRevisions {
  /** Changes with everything below the directory, and never returns to an earlier value. Undefined if it is missing. */
  of(path: string): string | undefined
  /** The log time of the copy's latest change, on the clock of `modifiedMs`. */
  timeMs(): number
  /** Waits until the copy has all acknowledged changes. @throws NO_QUORUM */
  catchUp(signal: AbortSignal): Promise<void>
}

export function directoryRevisions(meshLog: MeshLog): DirectoryRevisions {
  return {
    of(path) {
      const { namespace } = meshLog.state
      return namespace.exists(path) ? namespace.revisionOf(path, undefined, randomUUID).id : undefined
    },
    timeMs: () => meshLog.state.namespace.timeMs,
    catchUp: signal => meshLog.readBarrier({ signal }),
  }
}
