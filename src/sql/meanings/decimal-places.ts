import { DECIMAL_DIGITS_MAX, isScalar, type DataType } from '../../rows/types/data-type.ts'
import { partTypes, type Flow, type ValueLineage } from '../lineage/flows.ts'
import { argumentsOf, constantValue, isCall, statedType, statesKind } from '../parser/nodes.ts'
import type { Operand } from '../parser/operand-groups.ts'
import { statedDecimal } from '../parser/stated-decimal.ts'
import { isExpression, type Expression, type FunctionCall, type WindowCall } from '../parser/tree.ts'

/** Bounds for all decimals in a value, also nested ones. */
export interface Places {
  /** At most this many digits after the point differ from zero. */
  used: number
  /** At least this many places fit into a DECIMAL beside the whole digits of its type. */
  room: number
  /** Otherwise the value has no decimal. */
  mayBeDecimal: boolean
}

const NO_NUMBER: Places = { used: 0, room: Infinity, mayBeDecimal: false }
const ANY_INTEGER: Places = { ...NO_NUMBER, room: 0 }
const ANY_DECIMAL: Places = { used: Infinity, room: 0, mayBeDecimal: true }
const ARITHMETIC = /^(?:[-+*%]|sum|abs|round|trunc)$/
const WITHOUT_DECIMALS = /^(?:\/|count|avg|mean)$/

/** Estimates the places of decimals from their lineage. Asking DuckDB would bind the whole query for each value. */
export class DecimalPlaces {
  readonly #lineageOf: (operand: Operand) => ValueLineage
  readonly #found = new Map<Expression, Places>()

  constructor(lineageOf: (operand: Operand) => ValueLineage) {
    this.#lineageOf = lineageOf
  }

  of(operand: Operand): Places {
    const { part } = operand
    return isExpression(part) ? this.#ofExpression(part) : this.#ofSources(operand)
  }

  #ofSources(operand: Operand): Places {
    return combined(this.#lineageOf(operand).map(flow => this.#ofFlow(flow)))
  }

  #ofFlow({ source, type, how }: Flow): Places {
    if (how === 'computed' || how === 'printed') return NO_NUMBER
    const own =
      type === undefined && source.kind === 'expression'
        ? this.#ofExpression(source.expression)
        : ofType(type)
    // The lineage of `a - b` does not show b.
    return how === 'passed' || own.room === Infinity ? own : ANY_DECIMAL
  }

  #ofExpression(expression: Expression): Places {
    if (!this.#found.has(expression)) {
      // An expression may be its own source.
      this.#found.set(expression, ANY_DECIMAL)
      this.#found.set(expression, this.#estimate(expression))
    }
    return this.#found.get(expression)!
  }

  #estimate(expression: Expression): Places {
    const stated = ofType(statedDecimal(expression) ?? statedType(expression))
    if (expression.class === 'CONSTANT') {
      const digits = JSON.stringify(expression.value.value ?? 0)
      const zeros = digits === '0' ? stated.used : /0*$/.exec(digits.slice(-DECIMAL_DIGITS_MAX))![0].length
      return { ...stated, used: Math.max(0, stated.used - zeros) }
    }
    if (expression.class === 'CAST') {
      if (!stated.mayBeDecimal) return statesKind(expression, 'decimal') ? ANY_DECIMAL : stated
      const { child } = expression
      const given = this.#ofExpression(child)
      const isExact = given.mayBeDecimal || statedType(child)?.kind === 'integer'
      return isExact ? { ...stated, used: Math.min(given.used, stated.used) } : stated
    }
    if (!isCall(expression)) return this.#ofSources({ part: expression })
    if (ARITHMETIC.test(expression.function_name)) return this.#ofArithmetic(expression)
    if (WITHOUT_DECIMALS.test(expression.function_name)) return ANY_INTEGER
    const isOwn = ({ source, type }: Flow): boolean =>
      type === undefined && source.kind === 'expression' && source.expression === expression
    if (!this.#lineageOf({ part: expression }).some(isOwn)) return this.#ofSources({ part: expression })
    // The lineage has no rule for this function.
    return argumentsOf(expression).some(each => this.#ofExpression(each).mayBeDecimal)
      ? ANY_DECIMAL
      : ANY_INTEGER
  }

  #ofArithmetic(call: FunctionCall | WindowCall): Places {
    const name = call.function_name
    const operands = argumentsOf(call).map(each => this.#ofExpression(each))
    const all = combined(operands)
    if (!all.mayBeDecimal) return ANY_INTEGER
    let { used } = all
    if (name === '*') used = operands.reduce((sum, each) => sum + each.used, 0)
    if (name === 'round' || name === 'trunc') {
      const [, digits] = argumentsOf(call)
      const kept = digits === undefined ? 0 : constantValue(digits)
      if (typeof kept !== 'number') return ANY_DECIMAL
      used = Math.max(0, Math.min(used, kept))
    }
    // The result may have all 38 digits.
    return { used, room: all.used === Infinity ? 0 : used, mayBeDecimal: true }
  }
}

function ofType(type: DataType | undefined): Places {
  if (type === undefined) return NO_NUMBER
  if (!isScalar(type)) return combined([...partTypes(type).values()].map(ofType))
  if (type.kind === 'integer') return { ...NO_NUMBER, room: roomOf(type) }
  return type.kind === 'decimal' ? { used: type.scale, room: roomOf(type), mayBeDecimal: true } : NO_NUMBER
}

/** How many places fit into a DECIMAL beside the whole digits of a type. */
export function roomOf(type: DataType): number {
  if (type.kind === 'decimal') return DECIMAL_DIGITS_MAX - type.precision + type.scale
  return type.kind === 'integer'
    ? Math.max(0, DECIMAL_DIGITS_MAX - Math.ceil(type.bits * Math.log10(2)))
    : Infinity
}

export function combined(all: readonly Places[]): Places {
  return all.reduce(
    (a, b) => ({
      used: Math.max(a.used, b.used),
      room: Math.min(a.room, b.room),
      mayBeDecimal: a.mayBeDecimal || b.mayBeDecimal,
    }),
    NO_NUMBER,
  )
}
