import { exact, type Fraction } from '../../../sql/serving.ts'
import { digitsOf } from './long-numerics.ts'
import { letting } from './lists.ts'
import { cast, FLOATING, type Facts, type Value } from './value.ts'

/** The exact fractions that accompany a quotient. Their parts are integers of 128 bits, and NULL in a row where they overflow. */

export type Fractions = Pick<Facts, 'fraction' | 'trimmedFraction'>

/** The SQL of a fraction can double with each step. A longer one is dropped. */
const CHARS_MAX = 8_000
/** The SQL of one long product has thousands of characters. */
const WIDE_CHARS_MAX = 40_000
/** With more decimals than this, the product of three numerics overflows even if each is 1. */
const UNTRIMMED_SCALE_MAX = 12

/** The exact value of a calculation, if all its operands have one. */
export function combined(
  operands: readonly Value[],
  combine: (...fractions: Fraction[]) => Fraction,
): Fractions {
  const hasWide = operands.some(each => isWide(each) || each.facts.trimmedFraction !== undefined)
  const from = (read: (number: Value) => Fraction | undefined): Fraction | undefined => {
    const fractions = operands.flatMap(each => read(each) ?? [])
    const result = fractions.length === operands.length ? combine(...fractions) : undefined
    return result && exact.sizeOfFraction(result) <= (hasWide ? WIDE_CHARS_MAX : CHARS_MAX)
      ? result
      : undefined
  }
  return { fraction: from(fractionOf), trimmedFraction: hasWide ? from(trimmedFractionOf) : undefined }
}

function isWide({ shape: { scale, isLong }, facts }: Value): boolean {
  return (
    facts.constant === undefined && scale !== FLOATING && (isLong === true || scale > UNTRIMMED_SCALE_MAX)
  )
}

/** 19.99 at a scale of 18 is 19990000000000000000 / 10^18. Equal scales cancel in a quotient. */
function fractionOf(number: Value): Fraction | undefined {
  const { fraction, constant } = number.facts
  const { scale, isLong } = number.shape
  if (constant !== undefined) return exact.constantFraction(constant)
  if (scale === FLOATING || fraction !== undefined) return fraction
  if (isLong) return exact.fractionOfSql(hugeintOrNull(digitsOf(number)), scale)
  return exact.fractionOfSql(`CAST(${scale === 0 ? number : digitsOf(number)} AS HUGEINT)`, scale)
}

/** 19.99 at any scale is 1999 / 100, with a divisor that depends on the row. */
function trimmedFractionOf(number: Value): Fraction | undefined {
  const { trimmedFraction } = number.facts
  if (trimmedFraction !== undefined || !isWide(number)) return trimmedFraction ?? fractionOf(number)
  const { scale } = number.shape
  const zeros = (digits: string): string =>
    `least(${scale}, strlen(${digits}) - strlen(rtrim(${digits}, '0')))`
  const part = (text: (digits: string) => string): Fraction =>
    exact.fractionOfSql(
      letting(digitsOf(number), digits => hugeintOrNull(text(digits))),
      0,
    )
  return exact.divideFractions(
    part(digits => `left(${digits}, greatest(1, strlen(${digits}) - ${zeros(digits)}))`),
    part(digits => `rpad('1', ${cast(`${scale + 1} - ${zeros(digits)}`, 'int4')}, '0')`),
  )
}

/** A HUGEINT holds some integers of 39 digits, but the arithmetic of fractions counts on 38. */
function hugeintOrNull(digits: string): string {
  return `CAST(TRY_CAST(${digits} AS DECIMAL(38, 0)) AS HUGEINT)`
}
