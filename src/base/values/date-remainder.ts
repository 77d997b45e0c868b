/**
 * A `Date` has milliseconds, and a timestamp may have six more digits. A `Date` that was read from one carries these as
 * its remainder, in nanoseconds. Codecs, writers and comparisons of keys use it while the `Date` has its first time.
 */

const MS_NS = 1_000_000

/** A subclass initializes its fields on whatever its base constructor returns. */
// oxlint-disable-next-line typescript/no-extraneous-class
class Returning {
  constructor(target: object) {
    return target
  }
}

/** Adds its private fields to the `Date` that it is given, which costs far less than an entry of a WeakMap. */
class Remainder extends Returning {
  readonly #ms: number
  readonly #ns: number

  constructor(date: Date, ns: number) {
    super(date)
    this.#ms = date.getTime()
    this.#ns = ns
  }

  static of(date: object): number {
    return #ms in date && date.#ms === Date.prototype.getTime.call(date) ? date.#ns : 0
  }
}

/** @param ns From 0 to 999,999. */
export function dateWithRemainder(ms: number, ns: number): Date {
  const date = new Date(ms)
  if (ns !== 0) void new Remainder(date, ns)
  return date
}

/** The nanoseconds after a date's millisecond. */
export function remainderOf(date: object): number {
  return Remainder.of(date)
}

export function copyDate(date: Date): Date {
  return dateWithRemainder(Date.prototype.getTime.call(date), remainderOf(date))
}

/** @param perMs The units of `count` in a millisecond. */
export function dateOfTimestamp(count: bigint, perMs: bigint, keepsRemainder: boolean): Date {
  const rest = Number(count % perMs)
  const ns = rest * (MS_NS / Number(perMs)) + (rest < 0 ? MS_NS : 0)
  return dateWithRemainder(Number(count / perMs) - (rest < 0 ? 1 : 0), keepsRemainder ? ns : 0)
}

/** Like `toISOString`, with three, six or nine digits after the point. */
export function exactIsoText(date: Date): string {
  const digits = String(remainderOf(date)).padStart(6, '0')
  return `${date.toISOString().slice(0, -1)}${digits.replace(/(?:000)+$/, '')}Z`
}
