import { randomUUID } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { orUndefined } from '../../base/fallbacks.ts'
import { requesterInput } from '../../rdd/io/formats/file-input.ts'
import { blocksWithin, sizeOf } from '../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { isRemoteBlock } from '../../rdd/plan/remote-access.ts'
import type { StoredFile } from '../../rdd/plan/stored-file.ts'
import type { NativePorts, PeerFiles } from '../../rdd/plan/task.ts'
import { withoutPeer, type FragmentHost } from '../duckdb/fragment-host.ts'
import { expireCopies } from '../duckdb/parquet/copy-cache.ts'
import { temporaryPrefix } from '../duckdb/temporary-folders.ts'

/** The limit of a program's copies. Its temporary directory may be in memory. */
const PROGRAM_COPIES_BYTES_MAX = 256 * 2 ** 20

/** The folders of this process that are not closed. */
const folders = new Set<string>()

export interface LocalQuery {
  resolver: Pick<FileResolver, 'readStored' | 'readSmall'>
  memoryBytes: number
  /** Limits the bytes that are neither cached nor in the peer's own blocks. */
  fetchBytesMax: number
  warn: FragmentHost['warn']
  /** Gets the bytes that are read, wherever they come from. */
  countRead: FragmentHost['countRead']
  signal: AbortSignal
}

/** A query was about to fetch more than it may. What it has fetched stays in the cache. */
export class FetchLimitExceeded extends Error {}

/** Gives stored files to the queries that a process runs itself, as a peer does to its tasks. */
export class QueryFiles {
  readonly #peer: PeerFiles | undefined
  readonly #closing = new AbortController()
  #folder: string | undefined

  /** @param peer Its blocks and copies are used. Without one, copies are kept in the temporary directory. */
  constructor(peer?: PeerFiles) {
    this.#peer = peer
  }

  /** Whether the block is on this process's own peer. */
  holds(blockId: string): boolean {
    return (
      this.#peer !== undefined && !isRemoteBlock(blockId) && existsSync(this.#peer.blocks.pathOf(blockId))
    )
  }

  /** The services for one query. Its reads throw `FetchLimitExceeded`, and the errors of the resolver. */
  host({ resolver, memoryBytes, fetchBytesMax, warn, countRead, signal }: LocalQuery): FragmentHost {
    const native: NativePorts = { ...withoutPeer('query', memoryBytes), ...(this.#peer ?? this.#ownCopies()) }
    let fetchedBytes = 0
    const charge = (file: StoredFile, start: number, end: number): void => {
      countRead(end - start)
      if (blocksWithin(file, { start, end }).every(({ blockId }) => this.holds(blockId))) return
      fetchedBytes += end - start
      if (fetchedBytes > fetchBytesMax) throw new FetchLimitExceeded(`over ${fetchBytesMax} bytes to fetch`)
    }
    const charging: Pick<FileResolver, 'readStored'> = {
      readStored(file, start, end, options) {
        charge(file, start, end)
        return resolver.readStored(file, start, end, options)
      },
    }
    return {
      partition: 0,
      partitions: 1,
      operator: 'sql',
      native,
      open: file => requesterInput(file, charging, { signal }),
      readSmall(files) {
        if (resolver.readSmall === undefined) return undefined
        for (const file of files) charge(file, 0, sizeOf(file.blocks))
        return resolver.readSmall(files, { signal })
      },
      readParent: () => Promise.reject(new Error('a query that runs in its own process has no earlier step')),
      reserve: bytes => bytes <= memoryBytes,
      awaitMemory: async bytes => bytes <= memoryBytes,
      economize() {},
      free() {},
      warn,
      countRead,
    }
  }

  /** Removes a program's copies. Running queries keep their own links. */
  close(): void {
    this.#closing.abort()
    if (this.#folder !== undefined) remove(this.#folder)
  }

  #ownCopies(): Pick<NativePorts, 'copiesDirectory' | 'copiesBytesMax'> {
    if (this.#closing.signal.aborted) return {}
    if (this.#folder === undefined) {
      this.#folder = `${temporaryPrefix()}copies-${randomUUID()}`
      if (folders.add(this.#folder).size === 1) process.on('exit', removeAll)
      expireCopies(this.#folder, this.#closing.signal)
    }
    return { copiesDirectory: this.#folder, copiesBytesMax: PROGRAM_COPIES_BYTES_MAX }
  }
}

function remove(folder: string): void {
  orUndefined(() => rmSync(folder, { recursive: true, force: true }))
  if (folders.delete(folder) && folders.size === 0) process.off('exit', removeAll)
}

function removeAll(): void {
  folders.forEach(remove)
}
