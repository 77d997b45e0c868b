import { randomUUID } from 'node:crypto'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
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
  await inBatches(names, name => store.remove(`${table}/${LOG_FOLDER}/${name}`, { signal, skipTrash: true }))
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
