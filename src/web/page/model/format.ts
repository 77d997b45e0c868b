import { humanBytes, humanMs, humanTime } from '../../../base/units.ts'

/** Formatting of numbers, times and names. */

const NUMBERS = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const SMALL = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine']

export function whole(count: number): string {
  return NUMBERS.format(count)
}

/** `1 task`, `1,200 tasks` */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${whole(count)} ${count === 1 ? one : many}`
}

/** For sentences: `one task`, `seven tasks`, `1,200 tasks`. */
export function spelled(count: number, one: string, many = `${one}s`): string {
  return `${SMALL[count] ?? whole(count)} ${count === 1 ? one : many}`
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** `p1, p2 and p3`; of many the first three. */
export function listed(names: readonly string[]): string {
  const shown = names.length > 4 ? [...names.slice(0, 3), spelled(names.length - 3, 'other')] : names
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

/** Joins sentences, skipping falsy ones. */
export function sentences(...all: (string | false | undefined)[]): string {
  return all.filter(Boolean).join(' ')
}

export function bytes(count: number | undefined): string {
  return count === undefined ? '–' : humanBytes(Math.round(count))
}

export function took(ms: number | undefined): string {
  return ms === undefined ? '–' : humanMs(Math.max(0, ms))
}

/** Local time, with the date if it differs from that of `nowMs`. */
export function clock(timeMs: number, nowMs = timeMs): string {
  const text = humanTime(timeMs)
  return text.startsWith(humanTime(nowMs).slice(0, 10)) ? text.slice(11) : text.slice(0, 16)
}

/** Leaves out the middle. */
export function shorten(text: string, max: number): string {
  return text.length <= max
    ? text
    : `${text.slice(0, Math.ceil(max / 2) - 1)}…${text.slice(text.length - Math.floor(max / 2))}`
}

/** Host names differ in their first part, and there mostly at the end. */
export function shortName(name: string, max: number): string {
  const own = name.length <= max ? name : name.replace(/\.\D.*/, '')
  return own.length <= max ? own : `…${own.slice(1 - max)}`
}

const COLORS = new RegExp(`${String.fromCodePoint(0x1b)}\\[[\\d;]*m`, 'g')

/** Removes the escape sequences with which programs colour their output. */
export function withoutColors(text: string): string {
  return text.replaceAll(COLORS, '')
}
