import { humanBytes, humanMs } from '../../base/units.ts'
import type { JobEvent } from './job-event.ts'
import { addProfiles, type StepProfile } from '../plan/schema/step-profile.ts'

/**
 * The profile of the step that a query's job runs. Earlier stages only recompute lost outputs of other steps. Undefined
 * until the step ends, and if its output was reused. Tasks that ended under a leader that failed may be missing.
 */
export function profileOf(events: readonly JobEvent[]): StepProfile | undefined {
  const ends = events.filter(event => event.type === 'stage-ended')
  const stages = events.findLast(event => event.type === 'job-started')?.stages
  const own = stages?.findLast(({ runsSql }) => runsSql)
  const ownEnds = ends.filter(({ stage }) => stage === own?.id)
  // A later leader has only repeated some of these tasks.
  const whole = ownEnds.findLast(({ finished }) => finished === own?.tasks)
  if (whole !== undefined) return whole.profile
  // A stage that runs again reports its earlier tasks of that term too.
  const byTerm = new Map<number, StepProfile>()
  for (const { term, profile } of ownEnds) if (profile) byTerm.set(term, profile)
  return byTerm.values().reduce<StepProfile | undefined>(addProfiles, undefined)
}

/** One line for each operator and udf, in columns. */
export function profileLines({ operators, udfs, spilledBytes }: StepProfile): string[] {
  const line = (ms: number, count: number, unit: string, name: string): string =>
    `${humanMs(ms).padStart(9)} ${count.toLocaleString('en-US').padStart(13)} ${(count === 1 ? unit : `${unit}s`).padEnd(5)}  ${name}`.trimEnd()
  return [
    ...operators.map(({ ms, rows, name, detail }) => line(ms, rows, 'row', `${name} ${detail}`)),
    ...udfs.map(({ ms, calls, name }) => line(ms, calls, 'call', `udf ${name}`)),
    ...(spilledBytes > 0 ? [`spilled ${humanBytes(spilledBytes)} to disk`] : []),
  ]
}
