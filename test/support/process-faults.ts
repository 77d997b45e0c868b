import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { WRITE_THROUGH, type StoreFile } from '../../src/dht/store/store-fs.ts'
import { systemFs } from '../../src/dht/store/system-fs.ts'

/** Of what lies below these, syncs fail. */
let failing: readonly string[] = []
let clockOffsetMs = 0

const RealDate = Date

/**
 * Lets this process be given a disk that does not keep what it was told to keep, and a wall clock that somebody sets. Call it
 * before anything else: what was opened or read earlier is right. Monotonic clocks, file times and worker threads stay right.
 * Syncs that do not fail do nothing: tests kill processes, which lose nothing that the system has, and no machine.
 */
export function allowFaults(): void {
  const open = fs.open
  fs.open = async (path, ...rest) => withFaults(await open(path, ...rest), String(path))
  const openOfStore = systemFs.open.bind(systemFs)
  systemFs.open = async (path, flags) =>
    withFaults(await openOfStore(path, flags === WRITE_THROUGH ? 'wx' : flags), path)
  // What others have imported by name.
  syncBuiltinESMExports()
  globalThis.Date = class extends RealDate {
    constructor(...parts: unknown[]) {
      // With parts it is a date somebody names, without any it is now.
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

/** Sets the wall clock of this process so far forward, or back. */
export function setClock(offsetMs: number): void {
  clockOffsetMs = offsetMs
}

/** From now on nothing below these paths gets durable: every sync of it ends with EIO. */
export function failSyncs(paths: readonly string[]): void {
  failing = paths
}

function withFaults<Handle extends Pick<StoreFile, 'datasync' | 'sync'>>(
  handle: Handle,
  path: string,
): Handle {
  for (const operation of ['datasync', 'sync'] as const) {
    handle[operation] = async () => {
      if (failing.some(prefix => path.startsWith(prefix))) {
        throw Object.assign(new Error(`EIO: planted failure, ${operation} '${path}'`), { code: 'EIO' })
      }
    }
  }
  return handle
}
