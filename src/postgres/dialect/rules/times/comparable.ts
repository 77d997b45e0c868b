import { unified } from '../../values/common-shape.ts'
import { cast, Value } from '../../values/value.ts'
import { reusing } from '../../values/variables.ts'
import { instantOf } from './zones.ts'

/** Where DuckDB would compare times differently. */

/** DuckDB would count the padding of a `char(n)`. */
export function orderingOf(value: Value): Value {
  return hasOwnOrdering(value) ? new Value(`rtrim(${value}, ' ')`, 'text') : value
}

/** Whether its `orderingOf` is another value. */
export function hasOwnOrdering({ type }: Value): boolean {
  return type === 'bpchar'
}

/** DuckDB's optimizer moves casts and `date_trunc` to the constant side of a comparison, and mishandles NULL and infinity there. */
export function unoptimized(time: string): string {
  return `greatest(${time})`
}

/** For comparing the first value with the others. A column that meets stable values stays bare, for data skipping. */
export function comparableTimes(values: readonly Value[]): Value[] {
  if (!values.some(({ type }) => type === 'date')) return values.map(orderingOf)
  if (values.length === 2 && values.some(({ facts }) => facts.constant?.endsWith('infinity')))
    return values.map(each => new Value(unoptimized(cast(each, 'timestamp')), 'timestamp'))
  const instants = values.filter(({ type }) => type === 'timestamptz')
  // DuckDB's optimizer would compare a date with a constant instant by its time of day in UTC.
  if (instants.every(each => each.isStable))
    return values.map(each => (each.type === 'timestamptz' ? amongDates(each) : each))
  return values.map(each => (each.type === 'date' ? instantOf(cast(each, 'timestamp')) : each))
}

/** A TIMESTAMP that has the instant's place among the starts of days, even if a zone skips or repeats midnight. */
function amongDates(instant: Value): Value {
  const day = cast(cast(instant, 'date'), 'timestamp')
  const side = `coalesce(sign(epoch_us(${instant}) - epoch_us(${instantOf(day)})), 0)`
  return new Value(`(${day} + to_seconds(${side}))`, 'timestamp')
}

/** Whether `extremeOf` must replace DuckDB's `greatest` and `least`, which also put `1 day` above `100 hours`. */
export function hasOwnExtreme(value: Value): boolean {
  return hasOwnOrdering(value) || value.type === 'interval' || value.type === '_interval'
}

/** Of equal values, it takes the first. */
export function extremeOf(callee: 'greatest' | 'least', given: readonly Value[]): Value {
  const values = unified(given)
  const sql = reusing(values, (...all) => {
    const keys = all.map(orderingOf).join(', ')
    return `list_extract([${all.join(', ')}], list_position([${keys}], ${callee === 'least' ? 'list_min' : 'list_max'}([${keys}])))`
  })
  return new Value(sql, values[0]!.shape)
}
