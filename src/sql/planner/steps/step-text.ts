import { groupedCount } from '../../../base/units.ts'
import { fractionOf, sumOf } from './loads.ts'
import type { Load, ProfiledStep, StepInput } from './step.ts'
import { profileLines } from '../../../rdd/events/job-profile.ts'
import { printable } from '../../../base/printable.ts'

/** The maximum number of table names shown per input. */
const TABLES_MAX = 3

/** The text of `explain()`. @param withLoads Each step gets further lines, with what its tasks read and did. */
export function planText(steps: readonly ProfiledStep[], withLoads: boolean): string {
  const lines = steps.flatMap((step, index) => {
    const { how, what, parts, rows, bytes = 0, inputs = [], fullestTask, operations, profile } = step
    const number = `${index + 1}. `
    const output = rows === undefined ? '' : ` → ${loadText({ rows, bytes })}`
    const name = operations === undefined ? '' : `[${operations.join(', ')}] `
    const line = `${number}${name}${how} (${groupedCount(parts, 'task')}): ${what}${output}`
    if (!withLoads) return [line]
    const indent = ' '.repeat(number.length)
    const times = (profile ? profileLines(profile) : ['not profiled: it ran earlier']).map(
      each => indent + printable(each),
    )
    if (fullestTask === undefined) return [line, ...times]
    const whole = sumOf(inputs.filter(({ isBroadcast }) => !isBroadcast))
    const loads = [
      `fullest task: ${parts === 1 ? loadText(fullestTask) : fractionText(fullestTask, whole)}`,
      ...inputs
        .filter(({ isBroadcast }) => isBroadcast)
        .map(input => `broadcast: ${loadText(input)} from ${tablesText([input])}`),
    ]
    return [line, indent + loads.join('; '), ...times]
  })
  return lines.join('\n')
}

export function loadText({ rows, bytes }: Load): string {
  return rows === undefined ? sizeText(bytes) : `${groupedCount(rows, 'row')}, ${sizeText(bytes)}`
}

export function fractionText(load: Load, whole: Load): string {
  const amounts =
    load.rows === undefined || whole.rows === undefined
      ? `${sizeText(load.bytes)} of ${sizeText(whole.bytes)}`
      : `${load.rows.toLocaleString('en-US')} of ${groupedCount(whole.rows, 'row')}`
  return `${amounts} (${Math.round(100 * fractionOf(load, whole))}%)`
}

export function tablesText(inputs: readonly StepInput[]): string {
  const tables = [...new Set(inputs.flatMap(input => input.tables))]
  const more = tables.length > TABLES_MAX ? ` and ${tables.length - TABLES_MAX} more` : ''
  return (tables.slice(0, TABLES_MAX).join(', ') || 'an earlier step') + more
}

function sizeText(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 1024)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
