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

interface QueryOptions extends AbortOptions {
  /** `stale` reads one peer's local state, and works without a leader. @default 'linearizable' */
  consistency?: 'linearizable' | 'stale'
}

/** The administrative part of `FileClient`: trash, quotas, snapshots, replication and attributes. */
export class AdminClient {
  readonly #requests: FileRequests

  constructor(requests: FileRequests) {
    this.#requests = requests
  }

  /** Lists the trash, oldest first. */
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
   * Restores an entry from the trash to its original path, or to `to`, creating missing directories.
   * @param path the original path, which may be inside a removed directory
   * @param options.deletedMs selects the removal. @default the latest that contains the path
   */
  async undelete(
    path: string,
    options: AbortOptions & { deletedMs?: number; to?: string } = {},
  ): Promise<{ path: string }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceUndelete, { path, ...head }, signal)
  }

  /** Permanently deletes trash entries of at least this age. @param options.ageMs @default 0: all of them */
  async expunge(
    options: AbortOptions & { ageMs?: number } = {},
  ): Promise<{ entries: number; files: number }> {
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

  async quota(path: string, options: QueryOptions = {}): Promise<QuotaStatus> {
    const { signal, ...head } = options
    return this.#requests.ask(namespaceQuota, { path, ...head }, signal)
  }

  /**
   * Sets the quotas of a directory tree. Null clears a limit, and an omitted one is unchanged.
   * @param limits.names files and directories, including this one
   * @param limits.bytes file sizes times their replication factors
   */
  async setQuota(
    path: string,
    limits: { names?: number | null; bytes?: number | null },
    options: AbortOptions = {},
  ): Promise<void> {
    await this.#requests.change(namespaceSetQuota, { path, ...limits }, options.signal)
  }

  /** Creates a read-only snapshot at `<directory>/.snapshot/<name>`. @param name @default the time in UTC */
  async createSnapshot(
    directory: string,
    name: string = snapshotName(),
    options: AbortOptions = {},
  ): Promise<{ path: string; name: string }> {
    const request = { path: directory, name, action: 'create' as const }
    const { path } = await this.#requests.change(namespaceSnapshot, request, options.signal)
    invariant(path !== undefined, 'a new snapshot has a path')
    return { path, name }
  }

  async renameSnapshot(
    directory: string,
    name: string,
    to: string,
    options: AbortOptions = {},
  ): Promise<void> {
    const request = { path: directory, name, to, action: 'rename' as const }
    await this.#requests.change(namespaceSnapshot, request, options.signal)
  }

  async deleteSnapshot(directory: string, name: string, options: AbortOptions = {}): Promise<void> {
    const request = { path: directory, name, action: 'delete' as const }
    await this.#requests.change(namespaceSnapshot, request, options.signal)
  }

  /** Oldest first. */
  async snapshots(directory: string, options: QueryOptions = {}): Promise<SnapshotStatus[]> {
    const { signal, ...head } = options
    return (await this.#requests.ask(namespaceSnapshots, { path: directory, ...head }, signal)).snapshots
  }

  /** Sets the replication factor, 1–16; repair then adds or removes replicas. A directory needs `recursive`. */
  async setReplication(
    path: string,
    replication: number,
    options: AbortOptions & { recursive?: boolean } = {},
  ): Promise<{ files: number }> {
    const { signal, ...head } = options
    const request = { path, replication, ...head }
    return this.#requests.change(namespaceSetReplication, request, signal)
  }

  /** Sets metadata that is stored but not enforced. An empty owner or group clears it. */
  async setAttributes(
    path: string,
    attributes: { mode?: number; owner?: string; group?: string; modifiedMs?: number; recursive?: boolean },
    options: AbortOptions = {},
  ): Promise<{ entries: number }> {
    const request = { path, ...attributes }
    return this.#requests.change(namespaceSetAttributes, request, options.signal)
  }

  /** Sets the modification time (@default the current log time), or creates an empty file. */
  async touch(
    path: string,
    options: AbortOptions & { modifiedMs?: number; create?: boolean } = {},
  ): Promise<{ created: boolean }> {
    const { signal, ...head } = options
    return this.#requests.change(namespaceTouch, { path, ...head }, signal)
  }

  /** Lists the open writes at or below a path. With a token, returns only that write, including its blocks. */
  async openWrites(path: string, options: QueryOptions & { token?: string } = {}): Promise<OpenWriteEntry[]> {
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
