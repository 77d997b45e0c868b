import { isDropping, type BadRecordOptions } from '../io/formats/bad-record-options.ts'
import type { Tolerance } from '../shared/drop-report.ts'
import { invalid } from './arguments.ts'

/** The field of a source's lineage that these options set; none for the defaults. @throws PLAN_INVALID */
export function toleranceOf(operator: string, options: BadRecordOptions): { tolerance?: Tolerance } {
  const { mode = 'failFast', maxErrors = Infinity, ignoreCorruptFiles = false } = options
  const refuse = (reason: string): Error => invalid(`${operator}(): ${reason}`)
  if (typeof mode !== 'string' || !/^(?:failFast|dropMalformed)$/i.test(mode))
    throw refuse(`mode is 'failFast' or 'dropMalformed', not ${JSON.stringify(mode)}`)
  if (maxErrors !== Infinity && !(Number.isSafeInteger(maxErrors) && maxErrors >= 0))
    throw refuse(`maxErrors is a whole number from 0 on, not ${String(maxErrors)}`)
  if (options.maxErrors !== undefined && !isDropping(options))
    throw refuse(
      `maxErrors needs { mode: 'dropMalformed' }; without it the first malformed record fails the job`,
    )
  if (typeof ignoreCorruptFiles !== 'boolean')
    throw refuse(`ignoreCorruptFiles is true or false, not ${JSON.stringify(ignoreCorruptFiles)}`)
  if (!isDropping(options) && !ignoreCorruptFiles) return {}
  return {
    tolerance: {
      ...(maxErrors !== Infinity && { maxErrors }),
      ...(ignoreCorruptFiles && { ignoresCorruptFiles: true }),
    },
  }
}
