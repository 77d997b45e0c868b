/** Formats sizes and times, and sorts names, for both the terminal and the web UI. Browsers load this file. */

const STEPS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

/** '1.5 MiB'; exact below 1 KiB. */
export function humanBytes(bytes: number): string {
  let value = bytes
  let step = 0
  // 1023.5 KiB would be shown as 1024 KiB.
  while (value >= 1023.5 && step < STEPS.length - 1) {
    value /= 1024
    step++
  }
  return step === 0 ? `${bytes} B` : `${value.toFixed(value < 100 ? 1 : 0)} ${STEPS[step]}`
}

/** '850 ms', '12.3 s', '4 min 05 s', '3 h 12 min', '2 d 4 h'. */
export function humanMs(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`
  if (ms < 59_950) return `${(ms / 1_000).toFixed(1)} s`
  const seconds = Math.round(ms / 1_000)
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return `${minutes} min ${two(seconds % 60)} s`
  const hours = Math.floor(minutes / 60)
  if (hours < 24) return `${hours} h ${two(minutes % 60)} min`
  return `${Math.floor(hours / 24)} d ${hours % 24} h`
}

/** '2026-11-22 17:04:05' in local time. */
export function humanTime(epochMs: number): string {
  const at = new Date(epochMs)
  const date = [at.getFullYear(), at.getMonth() + 1, at.getDate()].map(two).join('-')
  return `${date} ${[at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(':')}`
}

/** p2 comes before p10. */
export function byName(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true })
}

function two(value: number): string {
  return String(value).padStart(2, '0')
}

/** A count with its noun: '1 file', '2 files', '2 directories'. */
export function counted(count: number, thing: string): string {
  return `${count} ${nounFor(count, thing)}`
}

/** Like `counted`, with the digits in groups: '1,200 rows'. */
export function groupedCount(count: number, thing: string): string {
  return `${count.toLocaleString('en-US')} ${nounFor(count, thing)}`
}

function nounFor(count: number, thing: string): string {
  return count === 1 ? thing : `${thing.replace(/(?<=[^aeiou])y$/, 'ie')}s`
}

/** '1,200', or 'at least 1,200' for a count that may be too low. */
export function atLeast(count: number, isIncomplete: boolean): string {
  return `${isIncomplete ? 'at least ' : ''}${count.toLocaleString('en-US')}`
}

/** '1,200 calls finished, 3 failed, 16 waiting, 41.5/s'. Counts of 0 are left out. */
export function humanCalls(
  calls: Record<'finished' | 'failed' | 'retried' | 'waiting' | 'running' | 'perSecond', number> & {
    repeated?: number
    isIncomplete?: boolean
    isRepeatedIncomplete?: boolean
  },
): string {
  const { finished, perSecond, repeated = 0, isIncomplete = false, isRepeatedIncomplete = false } = calls
  const others = (['failed', 'retried', 'waiting', 'running'] as const)
    .filter(name => calls[name] > 0)
    .map(name => `${calls[name].toLocaleString('en-US')} ${name}`)
  if (repeated > 0) others.push(`${atLeast(repeated, isRepeatedIncomplete)} repeated`)
  else if (isRepeatedIncomplete) others.push('an unknown number repeated')
  const [amount, unit] = perSecond < 1 ? [perSecond * 60, 'min'] : [perSecond, 's']
  const rate = `${amount.toLocaleString('en-US', { maximumFractionDigits: 1 })}/${unit}`
  const first = `${atLeast(finished, isIncomplete)} ${finished === 1 ? 'call' : 'calls'} finished`
  return [first, ...others, rate].join(', ')
}
