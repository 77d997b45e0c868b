import { fromWire, type Logger, type Transport } from '../../base/index.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { changeReaders, listReaders, type Reader } from '../messages/reader-messages.ts'

const PAGE_READERS = 8

/** A peer's view of the readers, for its servers. */
export interface ReaderDirectory {
  find(name: string): Reader | undefined
  /** False once this reader has been removed. */
  has(reader: Reader): boolean
  /** Waits until the view has all acknowledged changes. @throws NO_QUORUM */
  catchUp(signal: AbortSignal): Promise<void>
}

export function readerDirectory(meshLog: MeshLog): ReaderDirectory {
  const { readers } = meshLog.state
  return {
    find: name => readers.find(name),
    has: reader => readers.has(reader),
    catchUp: signal => meshLog.readBarrier({ signal }),
  }
}

export function serveReaders(transport: Transport, meshLog: MeshLog, log: Logger): void {
  transport.handle(changeReaders, async ({ head: command, signal }) => {
    const result = await meshLog.proposeReaders(command, { signal })
    if (!result.ok) throw fromWire(result.error)
    if (command.type === 'remove-reader') log.info({ reader: command.name }, 'removed a reader')
    else log.info({ reader: command.reader.name, tables: command.reader.tables }, 'added a reader')
    return {}
  })
  transport.handle(listReaders, async ({ head: { after }, signal }) => {
    await meshLog.readBarrier({ signal })
    const later = meshLog.state.readers.all().filter(({ name }) => name > after)
    return { readers: later.slice(0, PAGE_READERS).map(({ verifier: _verifier, ...listed }) => listed) }
  })
}
