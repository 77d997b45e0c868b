import { messageOf } from '../../../base/caught-value.ts'
import { hasCode } from '../../../base/errors.ts'
import { inParallel } from '../../../base/parallel.ts'
import { beginStep } from '../../../rdd/plan/write-origin.ts'
import { AttemptMarker } from '../../delta/commit/log-markers.ts'
import { AUTO_COMPACT, AUTO_VACUUM, isEnabled } from '../../delta/log/properties.ts'
import { vacuumIntervalMs } from '../../delta/log/retention.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { REQUESTS_AT_ONCE } from '../../delta/log/table-files.ts'
import { cachedSnapshot, loadSnapshot } from '../../delta/log/table-log.ts'
import { autoCompactionBatches } from '../../delta/read/small-files.ts'
import { vacuum } from '../../delta/write/vacuum.ts'
import { checkWritable } from '../../delta/write/writer-features.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Session } from '../session.ts'
import { compactBatch } from './optimize.ts'

export interface FinishedWrite {
  path: string
  version: number
  /** Overrides the table's property. */
  autoCompact?: boolean | undefined
}

/** Compacts and vacuums a table, if that is enabled and due. The write is committed, so errors become warnings. */
export async function maintainTable(session: Session, write: FinishedWrite): Promise<void> {
  const { files, signal } = session
  const { path, version, autoCompact } = write
  if (version <= 0 && autoCompact !== true) return
  const tasks = [
    { command: 'OPTIMIZE', run: compactIfDue, property: AUTO_COMPACT, option: autoCompact },
    { command: 'VACUUM', run: vacuumIfDue, property: AUTO_VACUUM, option: undefined },
  ]
  // The commit has just validated these properties, so a table without maintenance costs no request.
  let table = cachedSnapshot(files, path)
  for (const { command, run, property, option } of tasks) {
    const isWanted = ({ metadata }: Snapshot): boolean => option ?? isEnabled(metadata, property)
    if (table !== undefined && !isWanted(table)) continue
    try {
      table = await loadSnapshot(files, path, { signal })
      if (table !== undefined && isWanted(table)) await run(session, table)
    } catch (error) {
      session.warn(
        `version ${version} of ${path} was written, but its automatic ${command} did not finish (${reasonOf(error)}). ` +
          `Do not repeat the write: a later one tries again, or run ${command} ${literal(path)}`,
      )
    }
  }
}

function reasonOf(error: unknown): string {
  // Its own message advises repeating the write.
  if (hasCode(error, 'WRITE_CONFLICT')) return 'another write has changed the table'
  return messageOf(error).split('\n')[0]!
}

/** It neither reruns after a conflict nor reserves the table for that: other writes come first. */
async function compactIfDue(session: Session, table: Snapshot): Promise<void> {
  const batches = autoCompactionBatches(table)
  if (batches.length === 0) return
  const count = batches.flat().length
  // After an attempt that has failed or still runs, the files must double, so failures cost a constant per file.
  const marker = new AttemptMarker(session, table.path, 'compact', count)
  const isClaimed = await marker.claim(earlier => earlier <= count && count < 2 * earlier)
  if (!isClaimed) return
  checkWritable(table, false)
  using _step = beginStep('compact')
  // A backlog is spread over several writes.
  await inParallel(batches.slice(0, REQUESTS_AT_ONCE), REQUESTS_AT_ONCE, undefined, async batch => {
    await compactBatch(session, table, batch, { parameters: { auto: 'true' } })
  })
  await marker.remove()
}

async function vacuumIfDue(session: Session, table: Snapshot): Promise<void> {
  const nowMs = Date.now()
  const marker = new AttemptMarker(session, table.path, 'vacuum', nowMs)
  // A writer whose clock was far ahead must not suspend it.
  const isClaimed = await marker.claim(earlierMs => Math.abs(nowMs - earlierMs) < vacuumIntervalMs(table))
  if (isClaimed) await vacuum(session.files, table.path, { signal: session.signal })
}
