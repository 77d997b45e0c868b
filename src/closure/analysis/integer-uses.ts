import type { AnyNode, BinaryExpression } from 'acorn'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { siteOf, type Frame, type Origin, type Site, type Value, type Values } from './values.ts'

/** An expression that is a mistake if some parts of the arguments are bigints, and others numbers. */
export interface IntegerUse {
  kind: 'comparison' | 'division'
  bigints: Origin[]
  numbers: Origin[]
  /** The number of a comparison, if it is a constant. */
  constant?: number | undefined
}

/** Records the expressions in which a bigint silently acts unlike a number: `n === 2` is false, and `a / b` is whole. */
export class IntegerUses {
  readonly #comparisons = new Map<Site, [Values, Values]>()
  readonly #divisions = new Map<Site, { operands: Values; frame: Frame }>()
  /** The terms of each sum, difference, product and remainder, whose type it has. */
  readonly #sums = new Map<Site, Values>()
  /** The code asks for their type, so it is prepared for more than one. */
  readonly #tested = new Set<Value>()

  compare(site: Site, lefts: Values, rights: Values): void {
    this.#comparisons.set(site, [lefts, rights])
    const all = [...lefts, ...rights]
    if (all.some(value => value.kind === 'constant' && typeof value.value === 'bigint')) this.testType(all)
  }

  apply(node: BinaryExpression, frame: Frame, lefts: Values, rights: Values): void {
    if (!/^(?:[-+*/%]|[=!]==)$/.test(node.operator)) return
    const termsOf = (operand: AnyNode, values: Values): Values =>
      this.#sums.get(siteOf(operand, frame)) ?? values
    const first = termsOf(node.left, lefts)
    const second = termsOf(node.right, rights)
    const site = siteOf(node, frame)
    const operands = [...new Set([...first, ...second])]
    if (node.operator === '/') this.#divisions.set(site, { operands, frame })
    else if (node.operator.length === 1) this.#sums.set(site, operands)
    else this.compare(site, first, second)
  }

  testType(values: Values): void {
    for (const value of values) this.#tested.add(value)
  }

  /** For a finished analysis. It leaves out every operand that may be anything but a part of the arguments. */
  found(trace: (values: Values) => Origin[] | undefined): IntegerUse[] {
    const originsOf = (values: Values): Origin[] | undefined =>
      values.some(value => value.kind === 'input' && this.#tested.has(value)) ? undefined : trace(values)
    const comparison = (side: Values, others: Values): IntegerUse[] => {
      // In `(n ?? 0) === 2` the default does not matter, but `(n ?? 0) === 0` may be a test for null.
      const bigints = originsOf(side.filter(each => each.kind !== 'constant' || others.includes(each))) ?? []
      const numbers = originsOf(others.filter(({ kind }) => kind !== 'constant'))
      // No integer equals NaN or 0.5, so generic code may test for those.
      const constant = others
        .flatMap(each => (each.kind === 'constant' && typeof each.value === 'number' ? each.value : []))
        .find(Number.isInteger)
      if (bigints.length === 0 || numbers === undefined) return []
      return constant === undefined && numbers.length === 0
        ? []
        : [{ kind: 'comparison', bigints, numbers, constant }]
    }
    const divisions = [...this.#divisions.values()].flatMap(({ operands, frame }): IntegerUse[] => {
      const bigints = originsOf(operands) ?? []
      return bigints.length === 0 || knowsBigints(frame) ? [] : [{ kind: 'division', bigints, numbers: [] }]
    })
    const comparisons = [...this.#comparisons.values()]
    return [...comparisons.flatMap(([a, b]) => [...comparison(a, b), ...comparison(b, a)]), ...divisions]
  }
}

/** Whether the function, or one that calls or contains it, has a bigint literal or `BigInt`. */
function knowsBigints(frame: Frame): boolean {
  const frames = new Set([frame])
  for (const { caller, closure } of frames)
    for (const outer of [caller, closure.parent]) if (outer) frames.add(outer)
  return frames.values().some(({ closure }) => namesBigint(closure.code().syntax))
}

function namesBigint(node: AnyNode): boolean {
  if (node.type === 'Literal') return node.bigint !== undefined
  return node.type === 'Identifier' ? node.name === 'BigInt' : childrenOf(node).some(namesBigint)
}
