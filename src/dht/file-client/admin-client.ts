import { invariant, pushAll, type AbortOptions } from '../../base/index.ts'
import type { FileRequests, ReadOptions } from './file-requests.ts'
import {
  namespaceExpunge,
  namespaceOpenWrites,
  namespaceQuota,
  namespaceSetAttributes,
  namespaceSetQuota,
  namespaceSetReplication,
  namespaceSnapshot,
  namespaceSnapshots,
  namespaceTouch,
  namespaceTrash,
  namespaceUndelete,
  type OpenWriteEntry,
  type TrashEntry,
  type QuotaStatus,
  type SnapshotStatus,
} from '../messages/admin-messages.ts'
import {
  meshBlockHealth,
  replicationStatus,
  type MeshHealth,
  type ReplicationHealth,
} from '../messages/block-messages.ts'
import { fileCheck, fileVerify, type CheckedFile, type VerifiedBlock } from '../messages/file-messages.ts'

/** Blocks verified by one request, and how long that may take: each of them may be 2 GiB on a slow disk. */
const VERIFY_PAGE = 4
const VERIFY_TIMEOUT_MS = 600_000

/** The operations on the trash, quotas, snapshots, replication factors and attributes, and the checks of replicas. */
export class AdminClient {
  readonly #requests: FileRequests

  /** @internal */
  constructor(requests: FileRequests) {
    this.#requests = requests
  }

  /**
   * Lists what was removed in the last day, oldest first.
   * @example
   * await mesh.fs.put('/trashed.txt', 'one')
   * await mesh.fs.rm('/trashed.txt')
   * const entries = await mesh.fs.trash()
   * entries.some(entry => entry.path === '/trashed.txt') // → true
   */
  async trash(options: ReadOptions = {}): Promise<TrashEntry[]> {
    const { signal, ...head } = options
    const all: TrashEntry[] = []
    for (;;) {
      const last = all.at(-1)
      const after = last === undefined ? {} : { startAfterMs: last.deletedMs }
      const { entries, more } = await this.#requests.ask(namespaceTrash, { ...head, ...after }, signal)
      pushAll(all, entries)
      if (!more || entries.length === 0) return all
    }
  }

  /**
   * Restores a file or directory from the trash, and creates missing parents. `path` is its original path, which may be
   * inside a removed directory.
   * @example
   * await mesh.fs.put('/undelete.txt', 'one')
   * await mesh.fs.rm('/undelete.txt')
   * await mesh.fs.undelete('/undelete.txt')
   * await mesh.textFile('/undelete.txt').collect() // → [ 'one' ]
   */
  async undelete(
    path: string,
    options: AbortOptions & {
      /** Selects a removal by its `deletedMs` in the trash. @default the latest that contains the path */
      deletedMs?: number
      /** Where to restore it. @default its original path */
      to?: string
    } = {},
  ): Promise<{
    /** The restored path. */
    path: string
  }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceUndelete, { path, ...head }, signal)
  }

  /** Empties the trash permanently. Jobs that still read a removed or truncated file can then fail. */
  async expunge(
    options: AbortOptions & {
      /** Deletes only entries of at least this age. @default 0 */
      ageMs?: number
    } = {},
  ): Promise<{
    /** The number of trash entries deleted. */
    entries: number
    /** The number of files in them. */
    files: number
  }> {
    const { signal, ageMs = 0 } = options
    const total = { entries: 0, files: 0 }
    for (;;) {
      const request = { ageMs }
      const { entries, files, more } = await this.#requests.change(namespaceExpunge, request, signal)
      total.entries += entries
      total.files += files
      if (!more) return total
    }
  }

  /**
   * Returns the quotas of a directory, and how much of them is used.
   * @example
   * await mesh.fs.put('/quota/a.txt', 'one', { parents: true })
   * const { names } = await mesh.fs.quota('/quota')
   * names.used // → 2
   */
  async quota(path: string, options: ReadOptions = {}): Promise<QuotaStatus> {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceQuota, { path, ...head }, signal)
  }

  /**
   * Sets the quotas of a directory tree. `null` clears a limit, and an omitted one is unchanged.
   * @example
   * await mesh.fs.mkdir('/set-quota')
   * await mesh.fs.setQuota('/set-quota', { names: 1 })
   * await mesh.fs.put('/set-quota/a.txt', 'one').catch(error => error.code) // → 'QUOTA_EXCEEDED'
   */
  async setQuota(
    path: string,
    limits: {
      /** The maximum number of files and directories, including this one. */
      names?: number | null
      /** The maximum of the file sizes times their replication factors. */
      bytes?: number | null
    },
    options: AbortOptions = {},
  ): Promise<void> {
    await this.#requests.change(namespaceSetQuota, { path, ...limits }, options.signal)
  }

  /**
   * Creates a read-only snapshot at `<directory>/.snapshot/<name>`. It copies no data. The default name is the time in
   * UTC.
   * @example
   * await mesh.fs.put('/snap/a.txt', 'old', { parents: true })
   * await mesh.fs.createSnapshot('/snap', 'monday')
   * await mesh.fs.put('/snap/a.txt', 'new', { overwrite: true })
   * await mesh.textFile('/snap/.snapshot/monday/a.txt').collect() // → [ 'old' ]
   */
  async createSnapshot(
    directory: string,
    name: string = snapshotName(),
    options: AbortOptions = {},
  ): Promise<{
    /** Where the snapshot can be read. */
    path: string
    /** The name of the snapshot. */
    name: string
  }> {
    const request = { path: directory, name, action: 'create' as const }
    const { path } = await this.#requests.change(namespaceSnapshot, request, options.signal)
    invariant(path !== undefined, 'a new snapshot has a path')
    return { path, name }
  }

  /** Renames a snapshot of a directory. */
  async renameSnapshot(
    directory: string,
    name: string,
    to: string,
    options: AbortOptions = {},
  ): Promise<void> {
    const request = { path: directory, name, to, action: 'rename' as const }
    await this.#requests.change(namespaceSnapshot, request, options.signal)
  }

  /** Deletes a snapshot, which frees the data that only it refers to. */
  async deleteSnapshot(directory: string, name: string, options: AbortOptions = {}): Promise<void> {
    const request = { path: directory, name, action: 'delete' as const }
    await this.#requests.change(namespaceSnapshot, request, options.signal)
  }

  /**
   * Lists the snapshots of a directory, oldest first.
   * @example
   * await mesh.fs.mkdir('/snapshots')
   * await mesh.fs.createSnapshot('/snapshots', 'monday')
   * const [{ path }] = await mesh.fs.snapshots('/snapshots')
   * path // → '/snapshots/.snapshot/monday'
   */
  async snapshots(directory: string, options: ReadOptions = {}): Promise<SnapshotStatus[]> {
    const { signal, ...head } = options
    return (await this.#requests.ask(namespaceSnapshots, { path: directory, ...head }, signal)).snapshots
  }

  /**
   * Sets the replication factor, from 1 to 16. Replicas are added or removed in the background.
   * @example
   * await mesh.fs.put('/setrep.txt', 'one')
   * await mesh.fs.setReplication('/setrep.txt', 2)
   * const { replication } = await mesh.fs.stat('/setrep.txt')
   * replication // → 2
   */
  async setReplication(
    path: string,
    replication: number,
    options: AbortOptions & {
      /** Changes all files below a directory, which is required for one. @default false */
      recursive?: boolean
    } = {},
  ): Promise<{
    /** The number of files changed. */
    files: number
  }> {
    const { signal, ...head } = options
    const request = { path, replication, ...head }
    return this.#requests.change(namespaceSetReplication, request, signal)
  }

  /**
   * Sets the mode, owner, group or modification time. Permissions are stored but not enforced.
   * @example
   * await mesh.fs.put('/owned.txt', 'one')
   * await mesh.fs.setAttributes('/owned.txt', { owner: 'reports', mode: 0o640 })
   * const { owner } = await mesh.fs.stat('/owned.txt')
   * owner // → 'reports'
   */
  async setAttributes(
    path: string,
    attributes: {
      /** The permission bits, such as `0o644`. */
      mode?: number
      /** The owner. An empty string clears it. */
      owner?: string
      /** The group. An empty string clears it. */
      group?: string
      /** The modification time, in epoch milliseconds. */
      modifiedMs?: number
      /** Also changes everything below a directory. @default false */
      recursive?: boolean
    },
    options: AbortOptions = {},
  ): Promise<{
    /** The number of files and directories changed. */
    entries: number
  }> {
    const request = { path, ...attributes }
    return this.#requests.change(namespaceSetAttributes, request, options.signal)
  }

  /**
   * Sets the modification time, or creates an empty file.
   * @example
   * const { created } = await mesh.fs.touch('/touched')
   * created // → true
   */
  async touch(
    path: string,
    options: AbortOptions & {
      /** The time, in epoch milliseconds. @default now */
      modifiedMs?: number
      /** Creates a missing file, instead of failing with NOT_FOUND. @default true */
      create?: boolean
    } = {},
  ): Promise<{
    /** True if the file was created. */
    created: boolean
  }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceTouch, { path, ...head }, signal)
  }

  /** Lists the unfinished writes and appends at or below a path. */
  async openWrites(
    path: string,
    options: ReadOptions & {
      /** Returns only the resumable write with this token, including its blocks. */
      token?: string
    } = {},
  ): Promise<OpenWriteEntry[]> {
    const { signal, ...head } = options
    const all: OpenWriteEntry[] = []
    for (let startAt = 0; ;) {
      const { writes, more } = await this.#requests.ask(
        namespaceOpenWrites,
        { path, ...head, startAt },
        signal,
      )
      const first = all[0]
      if (head.token !== undefined && first !== undefined) pushAll(first.blocks, writes[0]?.blocks ?? [])
      else pushAll(all, writes)
      startAt += head.token === undefined ? writes.length : (writes[0]?.blocks.length ?? 0)
      if (!more || writes.length === 0) return all
    }
  }

  /**
   * Returns the replication health of all files, as the attached peer sees it.
   * @example
   * const { missing } = await mesh.fs.health()
   * missing // → 0
   */
  async health(
    options: AbortOptions & {
      /** The maximum length of `worst`, up to 1,000. @default 100 */
      worstMax?: number
    } = {},
  ): Promise<ReplicationHealth> {
    const { signal, ...head } = options
    return this.#requests.ask(replicationStatus, head, signal)
  }

  /**
   * Yields the replication state of each file at or below a path, sorted by name. Unlike `verify`, it reads no data.
   * @example
   * await mesh.fs.put('/fsck.txt', 'one')
   * const [file] = await Array.fromAsync(mesh.fs.fsck('/fsck.txt'))
   * file.missing // → 0
   */
  async *fsck(
    path: string,
    options: ReadOptions & {
      /** Also lists each file's blocks and their holders. @default false */
      blocks?: boolean
    } = {},
  ): AsyncGenerator<CheckedFile, void> {
    const { signal, ...head } = options
    let startAfter: { startAfter: string } | undefined
    for (;;) {
      const { files, more, next } = await this.#requests.ask(
        fileCheck,
        { path, ...head, ...startAfter },
        signal,
      )
      for (const file of files) {
        if (head.blocks === true) await this.#allBlocks(file, head, signal)
        yield file
      }
      if (!more || next === undefined) return
      startAfter = { startAfter: next }
    }
  }

  /**
   * Fetches the remaining pages of a large file's blocks. The list may stay partial if the file is replaced meanwhile.
   */
  async #allBlocks(
    { path, partitions: blockCount, blocks = [] }: CheckedFile,
    head: Omit<ReadOptions, 'signal'>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    while (blocks.length < blockCount) {
      const request = { path, ...head, blocks: true, startBlock: blocks.length }
      const { files } = await this.#requests.ask(fileCheck, request, signal)
      const next = files[0]?.blocks ?? []
      if (next.length === 0) return
      pushAll(blocks, next)
    }
  }

  /**
   * Makes all holders check their replicas of a file against its checksums, and repair bad ones. Yields each partition.
   * @example
   * await mesh.fs.put('/verify.txt', 'one', { replication: 1 })
   * const [block] = await Array.fromAsync(mesh.fs.verify('/verify.txt'))
   * block.replicas.map(replica => replica.found) // → [ 'good' ]
   */
  async *verify(path: string, options: ReadOptions = {}): AsyncGenerator<VerifiedBlock, void> {
    const { signal, ...head } = options
    for (let startAt = 0; ;) {
      const { blocks, more } = await this.#requests.ask(
        fileVerify,
        { path, ...head, startAt, limit: VERIFY_PAGE },
        signal,
        VERIFY_TIMEOUT_MS,
      )
      yield* blocks
      if (!more || blocks.length === 0) return
      startAt += blocks.length
    }
  }

  /**
   * Returns the state of each live peer's block store: disk space, bad replicas and the block scanner's progress.
   * @example
   * const { peers } = await mesh.fs.blockHealth()
   * peers.some(peer => (peer.health?.freeBytes ?? 0) > 0) // → true
   */
  async blockHealth(options: AbortOptions = {}): Promise<MeshHealth> {
    return this.#requests.ask(meshBlockHealth, {}, options.signal)
  }
}

/** Sorts chronologically: `20261122T190000.123Z`. */
function snapshotName(): string {
  return new Date().toISOString().replaceAll(/[-:]/g, '')
}
