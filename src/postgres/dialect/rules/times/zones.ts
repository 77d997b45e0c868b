import { orUndefined } from '../../../../base/fallbacks.ts'
import { failure } from '../../../errors.ts'
import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen } from '../../values/checks.ts'
import { cast, Value, type Operand } from '../../values/value.ts'
import { partsOf } from './intervals.ts'
import { HOUR, MINUTE, SECOND } from './micros.ts'

/** Converts between instants and local times. DuckDB's conversions resolve gaps and overlaps as PostgreSQL's do. */

/** Abbreviations such as CET have daylight saving in DuckDB, and none in PostgreSQL. */
const NAME = 'utc|gmt|[a-z]+/[a-z0-9_/+-]+'
const NAME_ADVICE = 'use a name such as Europe/Oslo'
const POSIX_OFFSET = /^(?:utc|gmt)?([+-]?)(\d\d?)(?::([0-5]\d))?$/i

/** In the session's zone, unless another is given. Types other than `timestamptz` are local already. */
export function localOf(time: Value, zone?: Value): Value {
  if (time.type !== 'timestamptz') return time
  if (zone === undefined) return new Value(cast(time, 'timestamp'), 'timestamp')
  const offset = fixedOffset(zone)
  return new Value(
    offset ? `(timezone('UTC', ${time}) + ${offset})` : `timezone(${nameOf(zone)}, ${time})`,
    'timestamp',
  )
}

/** @param local A TIMESTAMP. */
export function instantOf(local: Operand, zone?: Value): Value {
  if (zone === undefined) return new Value(cast(local, 'timestamptz'), 'timestamptz')
  const offset = fixedOffset(zone)
  return new Value(
    offset ? `timezone('UTC', ${local} - ${offset})` : `timezone(${nameOf(zone)}, ${local})`,
    'timestamptz',
  )
}

/** East of Greenwich, in the session's zone. */
export function offsetSeconds(stamp: Value): string {
  return `((epoch_us(${localOf(stamp)}) - epoch_us(${stamp})) // ${SECOND})`
}

/** Such as `+00:53:28`. */
export function offsetText(stamp: Value): string {
  const seconds = offsetSeconds(stamp)
  return `(if(${seconds} < 0, '-', '+') || ${cast(`to_seconds(abs(${seconds}))`, 'text')})`
}

/** An interval that counts eastward, whereas an offset in a text counts westward. */
function fixedOffset(zone: Value): string | undefined {
  if (zone.type === 'interval') {
    const { months, days } = partsOf(zone)
    const message = 'an interval time zone must not include months or days'
    return checked(
      `to_seconds(epoch_us(${zone}) // ${SECOND})`,
      failWhen(`${months} <> 0 OR ${days} <> 0`, 'invalidValue', message),
    )
  }
  const [, sign, hours, minutes = 0] = POSIX_OFFSET.exec(zone.facts.constant ?? '') ?? []
  return (
    hours && `to_microseconds(${(sign === '-' ? 1 : -1) * (Number(hours) * HOUR + Number(minutes) * MINUTE)})`
  )
}

function nameOf(zone: Value): Operand {
  const timeZone = zone.facts.constant
  if (timeZone === undefined)
    return checked(
      zone,
      refuseWhen(
        `NOT regexp_full_match(${zone}, '(?i)${NAME}')`,
        'a computed time zone of this form',
        NAME_ADVICE,
      ),
    )
  if (/^(z|utc)$/i.test(timeZone)) return `'UTC'`
  if (!new RegExp(`^(${NAME})$`, 'i').test(timeZone)) refuse(`the time zone "${timeZone}"`, NAME_ADVICE)
  if (orUndefined(() => new Intl.DateTimeFormat('en', { timeZone })) === undefined)
    throw failure('invalidValue', `time zone "${timeZone}" not recognized`)
  return zone
}
