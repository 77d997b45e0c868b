/**
 * Macros that hide the built-in functions of the same names, and keep the results that those have in Shoal's dialect. Every
 * instance has them, so they apply to any SQL, and column names stay as they are. Each evaluates its arguments once: DuckDB
 * folds `typeof`, and uses only the type of the last arguments of `cast_to_type` and `replace_type`.
 */

function replaced(value: string, from: string, to: string): string {
  return `replace_type(${value}, NULL::${from}, NULL::${to})`
}

/** Overloads by type would be simpler, but DuckDB cannot choose among them for an aggregate. */
const MICROSECONDS =
  `CASE typeof(x) WHEN 'TIMESTAMP WITH TIME ZONE' THEN epoch_us(x::TIMESTAMPTZ) ` +
  `WHEN 'TIMESTAMP_NS' THEN epoch_ns(x::TIMESTAMP_NS) // 1000 ELSE epoch_us(x::TIMESTAMP) END`

const PLAIN_TIME = ['S', 'MS', 'NS'].reduce((x, unit) => replaced(x, `TIMESTAMP_${unit}`, 'TIMESTAMP'), 'x')

const MACROS = [
  // It would round 23:59:59.9995 into the next day, and fail for TIMESTAMP_NS and TIMESTAMP_MS.
  `epoch_ms(x) AS CASE WHEN typeof(x) LIKE 'TIMESTAMP%' ` +
    `THEN cast_to_type((${MICROSECONDS}) // 1000, system.main.epoch_ms(x)) ELSE system.main.epoch_ms(x) END`,
  // These would return a TIMESTAMPTZ_NS, which neither rows nor tables can hold. AT TIME ZONE calls the first.
  `timezone(z, x) AS system.main.timezone(z, ${PLAIN_TIME}), (x) AS system.main.timezone(x)`,
  ...['strptime', 'try_strptime'].map(
    name => `${name}(x, f) AS ${replaced(`system.main.${name}(x, f)`, 'TIMESTAMPTZ_NS', 'TIMESTAMPTZ')}`,
  ),
  // These would keep the type of an integer or a decimal.
  ...['round_even', 'roundbankers'].map(
    name => `${name}(x, n) AS cast_to_type(system.main.round_even(x, n), x / 2)`,
  ),
]

/** The statements that define them. */
export const DIALECT_MACROS = MACROS.map(macro => `CREATE MACRO ${macro}`).join('; ')
