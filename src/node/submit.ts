/** The entry point for `shoal submit`, and for `shoal schedule export` and `import`. */
import type { AbortOptions } from '../base/index.ts'
import { processTimeZone } from '../rdd/client.ts'
import { openAccess } from './client/client-access.ts'
import { findMesh } from './client/find-mesh.ts'
import { withLeaderRetry } from './client/leader-retry.ts'
import { MeshControl } from './client/mesh-control.ts'
import type { ControlConnectOptions } from './control.ts'
import { nextDueMs } from './jobs/runs/due-times.ts'
import { ScheduleBackup } from './jobs/runs/schedule-backup.ts'
import { submitProgram, type Submission } from './jobs/runs/submit-program.ts'

export { withNamedVariables } from './client/connect.ts'
export { replacedBy } from './messages/run-messages.ts'
export { nextStoredDueMs, pastDueTimes } from './jobs/runs/due-times.ts'

export interface Submitter extends MeshControl {
  /** @returns the id of the run; undefined for a schedule */
  submit(submission: Submission, options: AbortOptions): Promise<string | undefined>
  backup: ScheduleBackup
}

/** As `connectControl`, and the result can submit programs. */
export async function connectToSubmit(options: ControlConnectOptions): Promise<Submitter> {
  const opened = await openAccess({ ...options, ...(await findMesh(options)) })
  const access = withLeaderRetry(opened.access, options)
  const control = new MeshControl(access, { ...options, onClose: opened.close })
  const submit: Submitter['submit'] = (...given) => submitProgram(access, control.fs, ...given)
  return Object.assign(control, { submit, backup: new ScheduleBackup(access, control) })
}

/** Checks the parts that are given. @throws CONFIG_INVALID */
export function checkTimetable({ cron, timeZone }: Pick<Submission, 'cron' | 'timeZone'>): void {
  if (cron === undefined && timeZone === undefined) return
  nextDueMs({ cron: cron ?? '@daily', timeZone: timeZone ?? processTimeZone() }, Date.now())
}
