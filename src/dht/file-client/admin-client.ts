import { invariant, type AbortOptions } from '../../base/index.ts'
import type { FileRequests } from './file-requests.ts'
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

/** The options of calls that read metadata. */
interface QueryOptions extends AbortOptions {
  /** `stale` reads the attached peer's local metadata, and works without a leader. @default 'linearizable' */
  consistency?: 'linearizable' | 'stale'
}

/** The operations on the trash, quotas, snapshots, replication factors and attributes. */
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
  async trash(options: QueryOptions = {}): Promise<TrashEntry[]> {
    const { signal, ...head } = options
    const all: TrashEntry[] = []
    for (;;) {
      const last = all.at(-1)
      const after = last === undefined ? {} : { startAfterMs: last.deletedMs }
      const { entries, more } = await this.#requests.ask(namespaceTrash, { ...head, ...after }, signal)
      all.push(...entries)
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
  async quota(path: string, options: QueryOptions = {}): Promise<QuotaStatus> {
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
  async snapshots(directory: string, options: QueryOptions = {}): Promise<SnapshotStatus[]> {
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
    options: QueryOptions & {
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
      if (head.token !== undefined && first !== undefined) first.blocks.push(...(writes[0]?.blocks ?? []))
      else all.push(...writes)
      startAt += head.token === undefined ? writes.length : (writes[0]?.blocks.length ?? 0)
      if (!more || writes.length === 0) return all
    }
  }
}

/** Sorts chronologically: `20261122T190000.123Z`. */
function snapshotName(): string {
  return new Date().toISOString().replaceAll(/[-:]/g, '')
}
