import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { keyword, sizeOf, type Fraction, type Sql } from '../tree/sql.ts'
import { decimalFraction, roundedDigits } from './fractions.ts'
import { constant, type Rounding } from './integers.ts'

/** Exact fractions for code that holds its SQL as text. */

export {
  absoluteFraction,
  addFractions,
  divideFractions,
  multiplyFractions,
  negateFraction,
} from './fractions.ts'

/** @param text Such as `-1.25`. */
export function constantFraction(text: string): Fraction {
  const [whole, decimals = ''] = text.split('.')
  return decimalFraction(constant(BigInt(whole + decimals)), decimals.length)
}

/** @param digits A HUGEINT with all digits of a decimal. */
export function fractionOfSql(digits: string, scale: number): Fraction {
  return decimalFraction({ sql: keyword(digits), digits: DECIMAL_DIGITS_MAX }, scale)
}

/** The approximate length of a fraction's SQL, in characters. */
export function sizeOfFraction({ numerator, divisor }: Fraction): number {
  return sizeOf(numerator.sql) + sizeOf(divisor.sql)
}

/** See `roundedDigits`. */
export function roundedDigitsSql(fraction: Fraction, places: number, rounding: Rounding): string {
  const variables = new Map<Sql, string>()
  const print = (node: Sql | string): string => {
    if (typeof node === 'string') return node
    if (node.kind === 'composite') return node.parts.map(print).join('')
    return variables.getOrInsertComputed(node, () => `__f${variables.size}`)
  }
  return print(roundedDigits(fraction, places, rounding).sql)
}
