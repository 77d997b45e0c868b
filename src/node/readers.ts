/** The part of this folder that `shoal reader` and the servers of a peer use. */
import { openAccess } from './client/client-access.ts'
import { findMesh } from './client/find-mesh.ts'
import type { ControlConnectOptions } from './control.ts'
import {
  changeReaders,
  listReaders,
  type ListedReader,
  type ReadersCommand,
} from './messages/reader-messages.ts'

export {
  PATTERNS_MAX,
  READER_NAME,
  TIMEOUT_MAX_MS,
  type ListedReader,
  type Reader,
  type Verifier,
} from './messages/reader-messages.ts'
export type { ReaderDirectory } from './peer/reader-service.ts'

export interface ReaderAdmin extends AsyncDisposable {
  list(): Promise<ListedReader[]>
  /** @throws ALREADY_EXISTS, NO_QUORUM */
  change(command: ReadersCommand): Promise<void>
}

export async function connectReaderAdmin(options: ControlConnectOptions): Promise<ReaderAdmin> {
  const { signal } = options
  const { access, close } = await openAccess({ ...options, ...(await findMesh(options)) })
  return {
    async list() {
      const readers: ListedReader[] = []
      for (;;) {
        const after = readers.at(-1)?.name ?? ''
        const { head } = await access.callAttached(listReaders, { after }, { signal })
        if (head.readers.length === 0) return readers
        readers.push(...head.readers)
      }
    },
    change: async command => void (await access.callAttached(changeReaders, command, { signal })),
    [Symbol.asyncDispose]: close,
  }
}
