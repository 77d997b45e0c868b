import { z } from 'zod'
import { ShoalError } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf, type Action } from './actions.ts'
import { commitName, listingOf, LOG_FOLDER } from './log-files.ts'
import { contentsOf, filesBelow, isMissing } from './table-files.ts'

/** The protocol allows any JSON in `commitInfo`, so a malformed field counts as absent. */
const whole = z.int().nonnegative().optional().catch(undefined)
const commitInfo = z.looseObject({ inCommitTimestamp: whole, timestamp: whole, readVersion: whole }).catch({})

type CommitInfo = z.output<typeof commitInfo>
type Commit = CommitInfo & { version: number }

export function commitInfoOf(actions: readonly Action[]): CommitInfo {
  return commitInfo.parse(actions.find(action => action.commitInfo !== undefined)?.commitInfo)
}

/** The commits, oldest first, with increasing times. These come from their content: a copy resets those of files. */
export async function historyOf(files: FileResolver, path: string, options: AbortOptions): Promise<Commit[]> {
  const read = async (): Promise<Commit[]> => {
    const names = await files.namesIn?.(`${path}/${LOG_FOLDER}`, Infinity, options)
    const versions = [...listingOf(names ?? []).commits].sort((a, b) => a - b)
    const below = versions.map(version => `${LOG_FOLDER}/${commitName(version)}`)
    const found = await filesBelow(files, path, below, options)
    const commits: Commit[] = []
    let lastMs = -1
    for await (const { file, content } of contentsOf(files, found, options)) {
      const info = commitInfoOf(actionsOf(file.path, content))
      const recordedMs = info.inCommitTimestamp ?? info.timestamp
      const timestamp = recordedMs === undefined ? undefined : Math.max(recordedMs, lastMs + 1)
      lastMs = timestamp ?? lastMs
      commits.push({ ...info, version: versions[commits.length]!, timestamp })
    }
    return commits
  }
  // VACUUM may remove commits after the listing.
  return await read().catch((error: unknown) => (isMissing(error) ? read() : Promise.reject(error)))
}

/** The version that was the latest at a time. @throws NOT_FOUND if the history does not tell */
export function versionAt(path: string, history: readonly Commit[], atMs: number): number {
  const index = history.findLastIndex(({ timestamp = Infinity }) => timestamp <= atMs)
  const [found, next] = [history[index], history[index + 1]]
  if (found !== undefined && (next === undefined || next.timestamp !== undefined)) return found.version
  const reason = next?.timestamp === undefined ? 'a commit records no time' : 'its log begins later'
  const message = `${path} has no version for ${new Date(atMs).toJSON()}: ${reason}; see DESCRIBE HISTORY`
  throw new ShoalError('NOT_FOUND', { path }, message)
}
