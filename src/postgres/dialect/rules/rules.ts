import { refuse } from '../refusal.ts'
import { opaqueRemedy, shownType } from '../values/source-types.ts'
import { cast, isArray, isOpaque, itemShape, Value, type Operand } from '../values/value.ts'
import { isCopyable, withVariables } from '../values/variables.ts'
import { AGGREGATES, WINDOWS } from './aggregates.ts'
import { ARRAYS } from './arrays/arrays.ts'
import { COMPARISONS } from './comparisons.ts'
import { JSON_RULES } from './json/json.ts'
import { MIRRORS } from './mirrors.ts'
import { NUMBER_CASTS } from './number-casts.ts'
import { NUMBERS } from './numbers.ts'
import { isOf, type Aggregator, type Rule } from './rule.ts'
import { TEXT } from './text/text.ts'
import { TIMES } from './times/times.ts'

/** All functions, operators and casts, by the headings of the guide. The first that fits applies, and all others are refused. */
export const RULES: Readonly<Record<string, readonly Rule[]>> = {
  Numbers: [...NUMBERS, ...NUMBER_CASTS],
  Text: TEXT,
  'Dates and times': TIMES,
  JSON: JSON_RULES,
  Arrays: ARRAYS,
  Comparisons: COMPARISONS,
  Aggregates: AGGREGATES,
  Windows: WINDOWS,
  'Types of mirrors': MIRRORS,
}

const BY_NAME = Map.groupBy(
  Object.values(RULES)
    .flat()
    .flatMap(rule => rule.names.map(name => ({ name, ...rule }))),
  ({ name }) => name,
)

const plainCall: Aggregator = (callee, ...args) => `${callee}(${args.join(', ')})`

/** Translates a call that PostgreSQL has resolved. @param type That of its result. */
export function call(name: string, args: readonly Value[], type: string, apply = plainCall): Value {
  const { print, kind } = ruleFor(name, args)
  const translate = (...given: Value[]): Value => valueOf(print({ name, type, call, apply }, ...given), type)
  const copied = translate(...args)
  const isVolatile = args.some(({ facts }) => facts.isVolatile)
  if (kind === 'lambda' || (kind === 'scalar' && !args.every(isCopyable))) {
    const bound = withVariables(args, translate)
    if (kind === 'lambda' || isVolatile || bound.length < copied.sql.length)
      return new Value(bound, copied.shape, { isVolatile })
  }
  const isStable = apply === plainCall && !copied.facts.isVolatile && args.every(each => each.isStable)
  return new Value(copied.sql, copied.shape, { ...copied.facts, isStable, ...(isVolatile && { isVolatile }) })
}

function ruleFor(name: string, args: readonly Value[]): Rule {
  const found = BY_NAME.get(name)?.find(({ signatures }) => signatures.some(each => fits(each, args)))
  if (found !== undefined) return found
  const types = args.map(({ type }) => shownType(type)).join(', ')
  if (name === 'output') refuse(`the text of the type ${types}`)
  if (name.startsWith('::')) refuse(`a cast from text to ${shownType(name.slice(2))}`)
  const opaque = args.find(({ shape }) => isOpaque(isArray(shape) ? itemShape(shape) : shape))
  return refuse(
    /^\w/.test(name) ? `the function ${name}(${types})` : `the operator ${name} (${types})`,
    opaque && opaqueRemedy(opaque.type),
  )
}

function fits(signature: readonly string[], args: readonly Value[]): boolean {
  const isVariadic = signature.at(-1) === '...'
  const families = isVariadic ? signature.slice(0, -1) : signature
  const hasCount = isVariadic ? args.length >= families.length : args.length === families.length
  return hasCount && families.every((family, at) => isOf(family, args[at]!))
}

/** The width of an integer decides where later arithmetic overflows. */
function valueOf(printed: Operand, type: string): Value {
  if (typeof printed !== 'string') return printed
  return new Value(isOf('int', { type }) ? cast(printed, type) : printed, type)
}
