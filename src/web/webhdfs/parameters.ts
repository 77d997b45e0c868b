import { ShoalError } from '../../base/index.ts'

/** The namespace's limit on owner and group names. */
const NAME_CHARS_MAX = 64

/**
 * Query parameters. As in Hadoop, names are case-insensitive and an empty value counts as absent. All methods throw
 * CONFIG_INVALID for an invalid value.
 */
export class Parameters {
  readonly #values: ReadonlyMap<string, string>

  constructor(query: URLSearchParams) {
    this.#values = new Map(Array.from(query, ([name, value]) => [name.toLowerCase(), value]))
  }

  text(name: string): string | undefined {
    const value = this.#values.get(name)
    return value === '' ? undefined : value
  }

  required(name: string): string {
    const value = this.text(name)
    if (value === undefined) throw invalidParameter(name, 'it is missing')
    return value
  }

  flag(name: string, otherwise = false): boolean {
    const value = this.matching(name, /^(true|false)$/i, 'true or false')
    return value === undefined ? otherwise : value.toLowerCase() === 'true'
  }

  /** Java's clients send the largest 64-bit number for "all", so there is no upper bound unless one is given. */
  integer(name: string, min = 0, max = Infinity): number | undefined {
    const value = this.#number(name, /^-?\d{1,19}$/, 'a whole number')
    if (value === undefined) return undefined
    if (Number(value) < min) throw invalidParameter(name, `${value} is less than ${min}`)
    if (Number(value) > max) throw invalidParameter(name, `${value} is more than ${max}`)
    return Number(value)
  }

  /** The name of a user or a group. */
  name(name: string): string | undefined {
    const value = this.matching(name, /^\P{Cc}+$/u, 'a name')
    if (value !== undefined && value.length > NAME_CHARS_MAX)
      throw invalidParameter(name, `it has more than ${NAME_CHARS_MAX} characters`)
    return value
  }

  get mode(): number | undefined {
    const value = this.#number('permission', /^0?[01]?[0-7]{1,3}$/, 'an octal mode such as 644')
    return value === undefined ? undefined : Number.parseInt(value, 8)
  }

  /** `stale=true` reads from this peer's local state, even without a leader. */
  get consistency(): 'stale' | 'linearizable' {
    return this.flag('stale') ? 'stale' : 'linearizable'
  }

  get replication(): number | undefined {
    return this.integer('replication', 1, 16)
  }

  /** Hadoop writes `null` for a number that it leaves out. */
  #number(name: string, form: RegExp, what: string): string | undefined {
    return this.text(name) === 'null' ? undefined : this.matching(name, form, what)
  }

  matching(name: string, form: RegExp, what: string): string | undefined {
    const value = this.text(name)
    if (value === undefined || form.test(value)) return value
    throw invalidParameter(name, `${JSON.stringify(value)} is not ${what}`)
  }
}

/** Hadoop's client looks for the beginning of this message when it finds out which operations a server has. */
export function invalidParameter(option: string, reason: string): ShoalError {
  const message = `Invalid value for webhdfs parameter "${option}": ${reason}`
  return new ShoalError('CONFIG_INVALID', { option, reason }, message)
}
