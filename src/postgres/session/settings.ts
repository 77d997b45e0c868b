import { orUndefined } from '../../base/fallbacks.ts'
import { SERVER_VERSION } from '../config.ts'
import { failure } from '../errors.ts'

/** The settings of a connection. One that would change results without having that effect here is refused. */

interface Setting {
  initial: string
  /** The value to store, or undefined if this one is not supported. @default only the initial value is */
  check?: (value: string) => string | undefined
  /** The client is told of each change. */
  isReported?: true
}

const VALUE_CHARS_MAX = 256
const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/** It is stored, and has no effect. */
const inert = (initial: string): Setting => ({ initial, check: value => value })
/** Each value that matches means the initial one. */
const fixed = (initial: string, pattern: RegExp): Setting => ({
  initial,
  check: value => (pattern.test(value) ? initial : undefined),
})

export const SETTINGS: Readonly<Record<string, Setting>> = {
  TimeZone: { initial: 'UTC', check: timeZoneName, isReported: true },
  statement_timeout: { initial: '0', check: value => (durationMs(value) >= 0 ? value : undefined) },
  application_name: { ...inert(''), isReported: true },
  client_encoding: { ...fixed('UTF8', /^'?(?:utf-?8|unicode|sql_ascii)'?$/i), isReported: true },
  DateStyle: { ...fixed('ISO, MDY', /^iso(?:, *(?:mdy|ymd|us))?$/i), isReported: true },
  default_transaction_read_only: { ...fixed('on', /./), isReported: true },
  in_hot_standby: { initial: 'on', isReported: true },
  integer_datetimes: { initial: 'on', isReported: true },
  IntervalStyle: { initial: 'postgres', isReported: true },
  is_superuser: { initial: 'off', isReported: true },
  server_encoding: { initial: 'UTF8', isReported: true },
  server_version: { initial: SERVER_VERSION.text, isReported: true },
  standard_conforming_strings: { initial: 'on', isReported: true },
  bytea_output: { initial: 'hex' },
  default_transaction_isolation: { initial: 'read committed', check: isolationLevel },
  transaction_isolation: { initial: 'read committed', check: isolationLevel },
  transaction_read_only: fixed('on', /./),
  max_identifier_length: { initial: '63' },
  server_version_num: { initial: SERVER_VERSION.number },
  client_min_messages: inert('notice'),
  extra_float_digits: inert('1'),
  idle_in_transaction_session_timeout: inert('0'),
  jit: inert('off'),
  lock_timeout: inert('0'),
  // postgres_fdw sets pg_catalog, and qualifies all of its tables.
  search_path: fixed('public', /\bpublic\b|^pg_catalog$/i),
  work_mem: inert('4MB'),
}

/** The name as `SETTINGS` spells it. */
export function settingName(given: string): string {
  const name = Object.keys(SETTINGS).find(each => each.toLowerCase() === given.toLowerCase())
  if (name !== undefined) return name
  if (/^(?:role|session_authorization)$/i.test(given))
    throw failure(
      'notSupported',
      'SET ROLE and SET SESSION AUTHORIZATION are not supported: connect as the other user',
    )
  throw failure('unknownObject', `unrecognized configuration parameter "${given}"`)
}

export function settingValue(name: string, given: string): string {
  const { initial, check = value => (value.toLowerCase() === initial.toLowerCase() ? initial : undefined) } =
    SETTINGS[name]!
  // A copy, because a slice would retain the whole text of its statement.
  const value = check(Buffer.from(given.slice(0, VALUE_CHARS_MAX)).toString())
  if (value !== undefined) return value
  if (name === 'TimeZone' && /^(?:GMT|UTC)?[+-]?\d[\d.:]*$/i.test(given))
    throw failure(
      'notSupported',
      `the time zone "${given}" is not supported: an offset must be whole hours, at most 12 west or 14 east of UTC. Use a name such as Asia/Kolkata`,
    )
  if (name === 'TimeZone')
    throw failure('invalidValue', `the time zone "${given}" is unknown: use a name such as Europe/Oslo`)
  if (name === 'statement_timeout')
    throw failure('invalidValue', `${name} is a time such as 30s, not "${given}"`)
  const other = check === isolationLevel ? ' or "repeatable read"' : ''
  throw failure('notSupported', `${name} can only be "${initial}"${other}`)
}

function isolationLevel(given: string): string | undefined {
  const level = given.toLowerCase().replace('uncommitted', 'committed')
  return ['read committed', 'repeatable read'].includes(level) ? level : undefined
}

/** NaN for other text than `500`, `30s` and the like. */
export function durationMs(text: string): number {
  const [, amount, unit] = /^(\d+(?:\.\d+)?) *(ms|s|min|h|d)?$/.exec(text) ?? []
  return Number(amount) * UNIT_MS[unit ?? 'ms']!
}

/** As in PostgreSQL, a bare number counts hours east of UTC, but POSIX's `GMT+2` and `+02:00` count west. */
function timeZoneName(given: string): string | undefined {
  const posix = /^(?:GMT|UTC)?([+-]?\d\d?)(?::00|:00:00|\.0+)?$/i.exec(given)
  const hoursWest = /^[+-]?[\d.]+$/.test(given) ? -Number(given) : Number(posix?.[1])
  const timeZone = posix === null ? given : `Etc/GMT${hoursWest < 0 ? '' : '+'}${hoursWest}`
  const resolved = orUndefined(() => new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone)
  if (resolved === undefined || /^[+-]/.test(resolved)) return undefined
  // It has the right case, but may also be an outdated alias, such as Asia/Calcutta.
  return resolved === 'UTC' || resolved.toLowerCase() === timeZone.toLowerCase() ? resolved : timeZone
}
