import { posix } from 'node:path'
import { collect, sleep, withFailover, type AbortOptions, type Revision } from '../../../base/index.ts'
import { MISSING_REVISION } from '../../../base/revision.ts'
import { FileClient, namespaceRm, namespaceWatch } from '../../../dht/client.ts'
import { checkSession, type FileStore, type PlaceOptions, type StoreEntry } from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { SESSION_FILES } from '../../config.ts'
import { unlessMissing } from '../../files/tree.ts'
import { peerStatus } from '../../messages/log-messages.ts'
import type { FailedStream } from '../../messages/run-messages.ts'

/** Files are read into memory. */
const FILE_BYTES_MAX = 256 * 2 ** 20
/** A peer answers a watch well within this time. */
const WATCH_TIMEOUT_MS = 20_000
/** A session that has neither renewed its lease nor ended within `waitMs` counts as alive. */
const SESSION_CHECK = { pollMs: 250, waitMs: 120_000 } as const

/**
 * Reads, writes and watches the small metadata files of SQL in the mesh: table logs, the catalog and checkpoints. They
 * get it as `MeshFiles.store`, and rely on each `put` and `rename` being atomic.
 */
export class MeshStore implements FileStore {
  /** Aborting it ends all calls of `watch`. */
  readonly closed = new AbortController()
  readonly #files: FileClient
  readonly #access: MeshAccess
  readonly #session: string

  constructor(files: FileClient, access: MeshAccess, session: string) {
    this.#files = files
    this.#access = access
    this.#session = session
  }

  async list(directory: string, { signal }: AbortOptions = {}): Promise<StoreEntry[]> {
    const entries = await unlessMissing(this.#files.ls(directory, { signal }))
    // `ls` of a file gives the file itself.
    return (entries ?? [])
      .filter(({ path }) => path !== posix.resolve('/', directory))
      .map(({ name, type, sizeBytes, modifiedMs }) => ({
        name,
        isDirectory: type !== 'file',
        sizeBytes,
        modifiedMs,
      }))
  }

  async modifiedMsOf(directory: string, { signal }: AbortOptions = {}): Promise<number | undefined> {
    return (await unlessMissing(this.#files.stat(directory, { signal })))?.modifiedMs
  }

  async read(path: string, { signal }: AbortOptions = {}): Promise<Uint8Array | undefined> {
    return await unlessMissing(collect(this.#files.get(path, { signal }), FILE_BYTES_MAX))
  }

  async put(path: string, content: Uint8Array, options: PlaceOptions = {}): Promise<void> {
    await this.#files.put(path, content, { ...options, format: 'binary' })
  }

  async rename(from: string, to: string, { parents = false, ...options }: PlaceOptions = {}): Promise<void> {
    if (parents) await this.#files.mkdir(posix.dirname(to), { parents, signal: options.signal })
    await this.#files.rename(from, to, options)
  }

  async remove(path: string, options: AbortOptions & { skipTrash?: boolean } = {}): Promise<boolean> {
    return (await unlessMissing(this.#files.rm(path, { ...options, recursive: true }))) !== undefined
  }

  async removeAll(
    paths: readonly string[],
    { signal, skipTrash = false }: AbortOptions & { skipTrash?: boolean } = {},
  ): Promise<void> {
    const requests = paths.map(path => ({ path, recursive: true, skipTrash }))
    const options = { signal, ignored: ['NOT_FOUND', 'NOT_A_DIRECTORY'] } as const
    for await (const _ of FileClient.changeEach(this.#files, namespaceRm, requests, options));
  }

  async watch(path: string, since: Revision | undefined, options: AbortOptions = {}): Promise<Revision> {
    const signal = AbortSignal.any([this.closed.signal, options.signal ?? []].flat())
    const limits = { signal, timeoutMs: WATCH_TIMEOUT_MS }
    const poll = () => this.#access.callAttached(namespaceWatch, { path, since: since?.id }, limits)
    const alsoRetryOn = ['NO_QUORUM', 'TIMEOUT', 'BUSY', 'DISK_FULL'] as const
    for (;;) {
      const reply = await withFailover(poll, { signal, triesMax: Infinity, alsoRetryOn })
      if (reply.head.id !== since?.id) return reply.head
    }
  }

  async revisionOf(path: string, { signal }: AbortOptions = {}): Promise<string | undefined> {
    const ask = () =>
      this.#access.callAttached(namespaceWatch, { path }, { signal, timeoutMs: WATCH_TIMEOUT_MS })
    const { head } = await withFailover(ask, { signal })
    return head.id === MISSING_REVISION ? undefined : head.id
  }

  async hasSessionEnded(path: string, { signal }: AbortOptions = {}): Promise<boolean> {
    const { folder } = SESSION_FILES
    const [session = ''] = posix.relative(folder, path).split('/')
    if (session === this.#session) return false
    const untilMs = performance.now() + SESSION_CHECK.waitMs
    const ask = () => this.#access.callLeader(checkSession, { session }, { signal })
    const first = await ask()
    for (let status = first; !status.hasEnded; status = await ask()) {
      if (!(await unlessMissing(this.#files.stat(`${folder}/${session}`, { signal })))) break
      const hasRenewed = status.renewedMs !== undefined && status.renewedMs !== first.renewedMs
      if (hasRenewed || performance.now() >= untilMs) return false
      await sleep(SESSION_CHECK.pollMs, { signal })
    }
    return true
  }

  async failedStreams({ signal }: AbortOptions = {}): Promise<FailedStream[]> {
    const { head } = await withFailover(() => this.#access.callAttached(peerStatus, {}, { signal }), {
      signal,
    })
    return head.failedStreams ?? []
  }

  async trash(options: AbortOptions = {}): Promise<{ path: string; trashPath: string }[]> {
    return await this.#files.trash(options)
  }
}
