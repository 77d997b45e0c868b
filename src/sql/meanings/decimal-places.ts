import { DECIMAL_DIGITS_MAX, type DataType } from '../../rows/types/data-type.ts'
import type { ValueLineage } from '../lineage/flows.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import { argumentsOf, constantValue, statedType } from '../parser/nodes.ts'
import { statedDecimal } from '../parser/stated-decimal.ts'
import type { Expression, FunctionCall, WindowCall } from '../parser/tree.ts'

export interface Places {
  /** How many digits after the point may differ from zero. */
  used: number
  /** How many places fit into a DECIMAL beside the type's whole digits. Only decimals limit this. */
  room: number
  /** Otherwise `used` is a lower bound. */
  isKnown: boolean
}

const WHOLE: Places = { used: 0, room: Infinity, isKnown: true }
const UNKNOWN: Places = { ...WHOLE, isKnown: false }

/** Estimates the places of decimals from their lineage. Asking DuckDB would bind the whole query for each value. */
export class DecimalPlaces {
  readonly #lineage: QueryLineage
  readonly #found = new Map<Expression, Places>()

  constructor(lineage: QueryLineage) {
    this.#lineage = lineage
  }

  /** If it uses more places than it has room for, then its sources have no common type that holds them all. */
  of(value: ValueLineage): Places {
    const flows = value.filter(({ how, to }) => to.length === 0 && (how === 'passed' || how === 'adjusted'))
    return combined(
      flows.map(({ source, type }) =>
        source.kind === 'column' ? ofType(type) : this.#ofExpression(source.expression),
      ),
    )
  }

  #ofExpression(expression: Expression): Places {
    if (!this.#found.has(expression)) {
      // An expression may be its own source.
      this.#found.set(expression, UNKNOWN)
      this.#found.set(expression, this.#estimate(expression))
    }
    return this.#found.get(expression)!
  }

  #estimate(expression: Expression): Places {
    // COLUMNS(…) stands for values of several types.
    if (expression.class === 'STAR') return UNKNOWN
    const stated = ofType(statedDecimal(expression) ?? statedType(expression))
    if (expression.class === 'CONSTANT') {
      const digits = JSON.stringify(expression.value.value ?? 0)
      const zeros = digits === '0' ? stated.used : /0*$/.exec(digits.slice(-DECIMAL_DIGITS_MAX))![0].length
      return { ...stated, used: Math.max(0, stated.used - zeros) }
    }
    if (expression.class === 'CAST') {
      const { used, isKnown } = this.#ofExpression(expression.child)
      return isKnown ? { ...stated, used: Math.min(used, stated.used) } : stated
    }
    const isCall = expression.class === 'FUNCTION' || expression.class === 'WINDOW'
    return (
      (isCall ? this.#ofArithmetic(expression) : undefined) ?? this.of(this.#lineage.ofExpression(expression))
    )
  }

  #ofArithmetic(call: FunctionCall | WindowCall): Places | undefined {
    const name = call.function_name
    if (!/^(?:[-+*%]|sum|abs|round|trunc)$/.test(name)) return undefined
    const operands = argumentsOf(call).map(each => this.#ofExpression(each))
    const all = combined(operands)
    let { used } = all
    if (name === '*') used = operands.reduce((sum, each) => sum + each.used, 0)
    if (name === 'round' || name === 'trunc')
      used = Math.min(used, Number(constantValue(argumentsOf(call)[1])) || 0)
    // The result may have all 38 digits.
    return { ...all, used, room: all.room === Infinity ? Infinity : used }
  }
}

function ofType(type: DataType | undefined): Places {
  if (type?.kind !== 'decimal') return type?.kind === 'integer' || type?.kind === 'null' ? WHOLE : UNKNOWN
  return { used: type.scale, room: DECIMAL_DIGITS_MAX - type.precision + type.scale, isKnown: true }
}

function combined(all: readonly Places[]): Places {
  return all.reduce(
    (a, b) => ({
      used: Math.max(a.used, b.used),
      room: Math.min(a.room, b.room),
      isKnown: a.isKnown && b.isKnown,
    }),
    WHOLE,
  )
}
