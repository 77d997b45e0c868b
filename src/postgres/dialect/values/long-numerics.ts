import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { letting, transformed } from './lists.ts'
import { cast, Value, type Operand } from './value.ts'
import { pairLambda, withVariables } from './variables.ts'

/**
 * A long numeric is one whose decimals would leave a DECIMAL too few whole digits, such as the product of two
 * DECIMAL(38, 18). It is a BIGNUM of its digits without the point, so 1.5 at a scale of 36 is 15 and 35 zeros.
 * DuckDB can add, subtract, compare, sort and group BIGNUMs of any length. All else goes through their text.
 * Its own `sum` gives wrong results for them, so only this file prints that.
 */

/** The product of two numbers of this many digits fits a HUGEINT. */
const LIMB_DIGITS = 18
/** A power of ten with this many zeros has 65 bytes, so a sum of such terms fills only half of its buffer of 128. */
const BIAS_ZEROS = 155

/** The text of an integer or a numeric of fixed scale, without the point. It may have leading zeros. */
export function digitsOf(number: Value): string {
  const { scale, isLong } = number.shape
  if (isLong || scale === 0) return cast(number, 'text')
  return `replace(${cast(cast(number, number.shape), 'text')}, '.', '')`
}

/** The long form of an integer or a numeric of fixed scale. @param scale At least the number's own. */
export function lengthened(number: Value, scale = number.shape.scale): Value {
  const shape = { ...number.shape, type: 'numeric', scale, isLong: true }
  const zeros = '0'.repeat(scale - number.shape.scale)
  if (number.shape.isLong && zeros === '') return number
  return new Value(cast(`${digitsOf(number)} || '${zeros}'`, shape), shape)
}

/** The text of a long numeric, with all its decimals. */
export function longText(number: Value): string {
  const { scale } = number.shape
  if (scale === 0) return digitsOf(number)
  const padded = `regexp_replace(${digitsOf(number)}, '^-?', '\\0${'0'.repeat(scale)}')`
  return letting(
    padded,
    text =>
      String.raw`regexp_replace(left(${text}, -${scale}), '^(-?)0*(\d)', '\1\2') || '.' || right(${text}, ${scale})`,
  )
}

/**
 * DuckDB loses a carry when it merges a partial sum that fills its buffer, whose bytes are a power of two. So each term gets
 * a large bias, which keeps all partial sums far from such a size.
 * @param apply Prints a call of an aggregate.
 */
export function longSum(apply: (callee: string, term: Operand) => string, term: Value): string {
  // A second aggregate would get other values, and a list is summed in one part.
  if (term.facts.isVolatile) return `list_sum(${apply('list', term)})`
  const zeros = BIAS_ZEROS * 2 ** Math.ceil(Math.log2(Math.max(1, term.shape.scale / BIAS_ZEROS)))
  const bias = (count: string): string => cast(`${count} || repeat('0', ${zeros})`, term.shape)
  const biased = `${term} + ${bias(`'1'`)}`
  return `(${apply('sum', biased)} - ${bias(apply('count', biased))})`
}

/** The exact product of integers and numerics of fixed scale. */
export function longProduct(operands: readonly Value[]): Value {
  // In `a * b * c`, the product of a and b never becomes a BIGNUM.
  const factors = operands.flatMap(each => each.facts.factors ?? each)
  const scale = factors.reduce((sum, { shape }) => sum + shape.scale, 0)
  const shape = { type: 'numeric', scale, isLong: true }
  const texts = factors.map(each => new Value(digitsOf(each), 'text'))
  return new Value(cast(withVariables(texts, productText), shape), shape, { factors })
}

/** Most digits of a stored price are final zeros. Without them, a product nearly always fits a HUGEINT. */
function productText(...texts: Value[]): string {
  const length = texts.map(text => `strlen(trim(${text}, '-0'))`).join(' + ')
  const zeros = texts.map(text => `strlen(${text}) - strlen(rtrim(${text}, '0'))`).join(' + ')
  const product = texts.map(text => `CAST(${withoutFinalZeros(text)} AS HUGEINT)`).join(' * ')
  const short = `${cast(product, 'text')} || repeat('0', ${zeros})`
  const long = `list_reduce([${texts.join(', ')}], ${pairLambda(longMultiplication)})`
  return `if(${length} > ${DECIMAL_DIGITS_MAX}, ${long}, ${short})`
}

function withoutFinalZeros(text: Operand): string {
  return `if(rtrim(${text}, '0') = '', '0', rtrim(${text}, '0'))`
}

/** Multiplies two integers as on paper, but with groups of digits (limbs) in the place of single ones. */
function longMultiplication(a: string, b: string): string {
  const offsets = (text: string): string => `range(0, strlen(ltrim(${text}, '-')), ${LIMB_DIGITS})`
  const limb = (text: string, offset: string): string =>
    `CAST(right(ltrim(left(${text}, strlen(${text}) - ${offset}), '-'), ${LIMB_DIGITS}) AS HUGEINT)`
  const terms = transformed(offsets(a), i =>
    transformed(offsets(b), j => `CAST(${limb(a, i)} * ${limb(b, j)} || repeat('0', ${i} + ${j}) AS BIGNUM)`),
  )
  return `if(starts_with(${a}, '-') = starts_with(${b}, '-'), '', '-') || list_sum(flatten(${terms}))`
}
