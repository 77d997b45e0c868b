import { column } from '../../parser/nodes.ts'
import { rewritten, type Expression } from '../../parser/tree.ts'
import { isConstant, type Grouping } from './grouping.ts'

/** The columns that the tasks of an aggregation compute for its merge. Equal expressions share one, such as `__a0`. */
export class PartialColumns {
  readonly items: Expression[] = []
  readonly #names = new Map<string, string>()
  readonly #prefix: string
  readonly #grouping: Grouping

  constructor(prefix: string, grouping: Grouping) {
    this.#prefix = prefix
    this.#grouping = grouping
  }

  get names(): string[] {
    return this.items.map(({ alias }) => alias)
  }

  find(expression: Expression): string | undefined {
    return this.#names.size === 0 ? undefined : this.#names.get(this.#grouping.meaningOf(expression))
  }

  add(expression: Expression): string {
    const known = this.find(expression)
    if (known !== undefined) return known
    const alias = this.#prefix + this.items.length
    this.#names.set(this.#grouping.meaningOf(expression), alias)
    this.items.push({ ...expression, alias })
    return alias
  }

  /** Adds the operands of an aggregate, and returns it over their columns: `sum(a * b)` becomes `sum(__d0)`. */
  addOperands(aggregate: Expression): Expression {
    return rewritten(aggregate, each => {
      if (each === aggregate) return undefined
      return isConstant(each) ? each : column(this.add(each))
    })
  }
}
