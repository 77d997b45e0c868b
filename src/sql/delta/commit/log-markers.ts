import { randomUUID } from 'node:crypto'
import { fallingBackTo } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { LOG_FOLDER } from '../log/log-files.ts'
import { inBatches } from '../log/table-files.ts'

/** Files in a table's log through which writers coordinate. Delta readers ignore names that have no version. */

const VACUUM_PREFIX = '_vacuum-'

export async function namesInLog(
  files: FileResolver,
  table: string,
  prefix: string,
  { signal }: AbortOptions,
): Promise<string[]> {
  const names = await files.namesIn?.(`${table}/${LOG_FOLDER}`, Infinity, { signal, startAfter: prefix })
  return (names ?? []).filter(name => name.startsWith(prefix))
}

export async function removeFromLog(
  { store }: FileResolver,
  table: string,
  names: readonly string[],
  { signal }: AbortOptions,
): Promise<void> {
  const paths = names.map(name => `${table}/${LOG_FOLDER}/${name}`)
  await store.removeAll(paths, { signal, skipTrash: true })
}

/** Lists the files that a VACUUM may remove at any time. It never expires, because a stalled VACUUM may resume. */
interface VacuumMarker {
  name: string
  /** Relative to the table. */
  paths: string[]
}

/** @returns its name */
export async function putVacuumMarker(
  { store }: FileResolver,
  table: string,
  paths: readonly string[],
  options: AbortOptions,
): Promise<string> {
  const name = VACUUM_PREFIX + randomUUID()
  await store.put(`${table}/${LOG_FOLDER}/${name}`, Buffer.from(paths.join('\0')), options)
  return name
}

export async function vacuumMarkers(
  files: FileResolver,
  table: string,
  options: AbortOptions,
): Promise<VacuumMarker[]> {
  return await inBatches(await namesInLog(files, table, VACUUM_PREFIX, options), async name => {
    const content = await files.store.read(`${table}/${LOG_FOLDER}/${name}`, options)
    return { name, paths: new TextDecoder().decode(content).split('\0') }
  })
}

/**
 * An empty file whose name tells all writers, and later programs, of the last attempt at automatic maintenance. It only
 * saves work: two attempts at once are safe.
 */
export class AttemptMarker {
  readonly #files: FileResolver
  readonly #options: AbortOptions
  readonly #table: string
  readonly #prefix: string
  readonly #name: string

  /** @param value What later attempts compare themselves with, such as the time. */
  constructor(
    { files, signal }: AbortOptions & { files: FileResolver },
    table: string,
    task: 'compact' | 'vacuum',
    value: number,
  ) {
    this.#files = files
    this.#options = { signal }
    this.#table = table
    this.#prefix = `_auto-${task}-`
    this.#name = `${this.#prefix}${value}`
  }

  /** Replaces the markers of earlier attempts, unless one is recent. @returns whether this attempt may begin */
  async claim(isRecent: (value: number) => boolean): Promise<boolean> {
    const earlier = await namesInLog(this.#files, this.#table, this.#prefix, this.#options)
    if (earlier.some(name => isRecent(Number(name.slice(this.#prefix.length))))) return false
    const isFirst = await this.#files.store
      .put(`${this.#table}/${LOG_FOLDER}/${this.#name}`, new Uint8Array(), this.#options)
      .then(() => true, fallingBackTo(false, 'ALREADY_EXISTS', 'WRITE_CONFLICT'))
    if (isFirst) await removeFromLog(this.#files, this.#table, earlier, this.#options)
    return isFirst
  }

  async remove(): Promise<void> {
    await removeFromLog(this.#files, this.#table, [this.#name], this.#options)
  }
}
