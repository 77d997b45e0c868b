import type { FailedStream, RunRecord } from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'

/** Which run has used a checkpoint last. The log sees every record arrive, so no file is read to find a failed stream. */

/** Loops such as `mesh.newFiles` rename their records into this directory. */
export const CHECKPOINTS = '/tables/.checkpoints/'

/** The checkpoint that a loop advances with this rename. Other files, such as restored ones, come from other names. */
export function advancedCheckpoint({ from, to }: { from: string; to: string }): string | undefined {
  if (!to.startsWith(CHECKPOINTS) || !from.endsWith('/record')) return undefined
  return to.slice(CHECKPOINTS.length).split('/')[0]
}

/** @param owner Undefined for a program that was not submitted. */
export function assignCheckpoint(
  name: string,
  owner: RunRecord | undefined,
  runs: Iterable<RunRecord>,
): void {
  for (const run of runs)
    if (run.checkpoints?.includes(name)) run.checkpoints = run.checkpoints.filter(each => each !== name)
  if (owner !== undefined)
    owner.checkpoints = [...(owner.checkpoints ?? []), name].slice(-RUN_LIMITS.checkpointsMax)
}

export function failedStreamsOf(run: RunRecord, exists: (path: string) => boolean): FailedStream[] {
  const { jobId, status, checkpoints = [], endedMs = 0 } = run
  if (status !== 'failed') return []
  return checkpoints.filter(name => exists(CHECKPOINTS + name)).map(name => ({ name, jobId, endedMs }))
}
