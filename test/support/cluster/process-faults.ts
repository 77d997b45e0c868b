import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { WRITE_THROUGH, type StoreFile } from '../../../src/dht/store/store-fs.ts'
import { systemFs } from '../../../src/dht/store/system-fs.ts'

/** Syncs fail below these paths. */
let failing: readonly string[] = []
let failure = 'EIO'
let clockOffsetMs = 0

const RealDate = Date

/**
 * Patches this process so that tests can make fsync fail and offset the wall clock. Call it first: files that are
 * already open are unaffected, as are monotonic clocks, file times and worker threads. Successful syncs are skipped,
 * because killing a process does not lose the page cache.
 */
export function enableFaultInjection(): void {
  const open = fs.open
  fs.open = async (path, ...rest) => withFaults(await open(path, ...rest), String(path))
  const openOfStore = systemFs.open.bind(systemFs)
  systemFs.open = async (path, flags) =>
    withFaults(await openOfStore(path, flags === WRITE_THROUGH ? 'wx' : flags), path)
  // Updates the named imports of other modules.
  syncBuiltinESMExports()
  globalThis.Date = class extends RealDate {
    constructor(...parts: unknown[]) {
      // Only a call without arguments reads the clock.
      super(...((parts.length === 0 ? [now()] : parts) as [number]))
    }

    static override now(): number {
      return now()
    }
  } as DateConstructor
}

function now(): number {
  return RealDate.now() + clockOffsetMs
}

/** Offsets the wall clock of this process. */
export function setClock(offsetMs: number): void {
  clockOffsetMs = offsetMs
}

/** From now on, every sync below these paths fails with this code. */
export function failSyncs(paths: readonly string[], code = 'EIO'): void {
  failure = code
  failing = paths
}

function withFaults<Handle extends Pick<StoreFile, 'datasync' | 'sync'>>(
  handle: Handle,
  path: string,
): Handle {
  for (const operation of ['datasync', 'sync'] as const) {
    handle[operation] = async () => {
      if (failing.some(prefix => path.startsWith(prefix))) {
        throw Object.assign(new Error(`${failure}: planted failure, ${operation} '${path}'`), {
          code: failure,
        })
      }
    }
  }
  return handle
}
