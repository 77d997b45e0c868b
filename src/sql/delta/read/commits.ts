import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf, type Add } from '../log/actions.ts'
import { commitName, LOG_FOLDER } from '../log/log-files.ts'
import { decodedPath, LogReplay, type Snapshot } from '../log/snapshot.ts'
import { contentsOf, filesBelow } from '../log/table-files.ts'
import { schemaChangeOf, type SchemaChange } from './schema-changes.ts'

const COMMITS_AT_ONCE = 64

/** The files whose rows a commit has added and removed. Many rows may be among both. */
export interface Commit extends SchemaChange {
  /** The table afterwards. Reading later commits changes its `files`. */
  table: Snapshot
  added: Add[]
  /** As they were added, since a `remove` action may lack partition values and statistics. */
  removed: Add[]
}

/** The commits up to version `last`. @param base Undefined to begin with version 0. */
export async function* commitsAfter(
  files: FileResolver,
  base: Snapshot | undefined,
  { path, version: last }: Pick<Snapshot, 'path' | 'version'>,
  options: AbortOptions & { overtaken: (error: unknown) => never },
): AsyncGenerator<Commit, void> {
  const replay = new LogReplay(path, base && { ...base, tombstones: new Map() })
  let table = base
  for (let version = (base?.version ?? -1) + 1; version <= last;) {
    const length = Math.min(COMMITS_AT_ONCE, last - version + 1)
    const names = Array.from({ length }, (_, at) => `${LOG_FOLDER}/${commitName(version + at)}`)
    const found = await filesBelow(files, path, names, options).catch(options.overtaken)
    for (const { file, content } of await Array.fromAsync(contentsOf(files, found, options))) {
      const actions = actionsOf(file.path, content)
      const touched = actions.flatMap(({ add, remove }) => add ?? remove ?? [])
      const changed = touched.some(({ dataChange }) => dataChange) ? touched : []
      const paths = [...new Set(changed.map(action => decodedPath(path, action)))]
      const live = (): Add[] => paths.flatMap(each => table?.files.get(each) ?? [])
      const before = table
      const removed = live()
      replay.apply(actions)
      table = replay.finish(version++, undefined)
      yield { table, added: live(), removed, ...(before && schemaChangeOf(before, table, actions)) }
    }
  }
}
