import type { Expression } from '../parser/tree.ts'
import {
  anyOf,
  candidatesOf,
  isOfOneType,
  startsWith,
  type Flow,
  type Path,
  type Source,
  type ValueLineage,
} from './flows.ts'

/** What a query does with the columns of its tables besides passing them on. Each use relies on the column's type. */
export class Uses {
  /** The operands of each comparison and join key, as one value. */
  readonly comparisons: ValueLineage[] = []
  /** The expressions that the query computes with, so that a cast around them would change no other value. */
  readonly operands = new Map<Expression, ValueLineage>()
  /** The calls of `min` and `max`, by their argument. That is among the operands, although the call passes it on. */
  readonly extremes = new Map<Expression, Expression>()
  /** A set operation tells the values of its branches apart, as all but UNION ALL do. */
  comparesBranches = false
  /** The uses that are neither operands nor keys. */
  readonly #typed = new Map<Source, Set<Flow>>()
  readonly #read = new Map<Source, Set<Flow>>()
  readonly #extracted = new Map<Source, Set<Flow>>()
  readonly #groups = new Map<Source, Set<ValueLineage>>()

  /** The query computes with these values, sorts them or groups by them. */
  addRead(values: readonly ValueLineage[]): void {
    this.addKeys(values)
    this.#addTyped(values.flat())
  }

  /** Like `addRead`, where the query only tells these values apart, as it could their texts. */
  addKeys(values: readonly ValueLineage[]): void {
    for (const flow of columnFlows(values.flat())) addTo(this.#read, flow.source, flow)
  }

  /** Like `addRead`, for a value that does not reach the result from there. */
  addOperand(expression: Expression, value: ValueLineage): void {
    this.addKeys([value])
    this.#addOperand(expression, value)
  }

  /** DuckDB converts these values to one type, to choose among them. @returns any one of them */
  addCombined(values: readonly ValueLineage[]): ValueLineage {
    if (areSeveral(values)) this.#addTyped(values.flat())
    return this.#addGroup(values)
  }

  /** Like `addCombined`, for a comparison. @param operands Those of the first values, if they are expressions. */
  addCompared(values: readonly ValueLineage[], operands: readonly Expression[] = []): ValueLineage {
    for (const [at, operand] of operands.entries()) this.#addOperand(operand, values[at]!)
    this.#addTyped(values.slice(operands.length).flat())
    const group = this.#addGroup(values)
    this.comparisons.push(group)
    return group
  }

  /** The query has this value somewhere. That is a use only if it is a part of a column, or is not passed on. */
  addValue(value: ValueLineage): void {
    for (const flow of columnFlows(value)) {
      if (flow.how === 'unknown') addTo(this.#typed, flow.source, flow)
      if (flow.how !== 'passed') addTo(this.#read, flow.source, flow)
      else if (flow.from.length > 0) addTo(this.#extracted, flow.source, flow)
    }
  }

  /** Whether the query reads the value at a path, or takes it apart. */
  reads(source: Source, path: Path): boolean {
    const isBelow = ({ from }: Flow): boolean => from.length > path.length && startsWith(from, path)
    return (
      [...(this.#read.get(source) ?? [])].some(flow => overlaps(flow, path)) ||
      [...(this.#extracted.get(source) ?? [])].some(isBelow)
    )
  }

  /** Whether the scalar at a path could be read as text, if its `operands` were cast back. */
  acceptsText(source: Source, path: Path): boolean {
    const isOwn = (flow: Flow): boolean => flow.source === source && hasValue(flow) && overlaps(flow, path)
    if (this.#typed.get(source)?.values().some(isOwn)) return false
    return this.operands
      .entries()
      .every(
        ([operand, value]) =>
          !value.some(isOwn) || isText(value) || (operand.class !== 'STAR' && isOfOneType(value)),
      )
  }

  /** The values that are converted to one type with the value at a path, including itself. */
  combinedWith(source: Source, path: Path): ValueLineage {
    return [...(this.#groups.get(source) ?? [])]
      .map(candidatesOf)
      .filter(group => group.some(flow => flow.source === source && overlaps(flow, path)))
      .flat()
  }

  #addOperand(expression: Expression, value: ValueLineage): void {
    if (!value.some(hasValue)) return
    this.operands.set(expression, [...(this.operands.get(expression) ?? []), ...value])
  }

  #addTyped(value: ValueLineage): void {
    for (const flow of value.filter(hasValue)) addTo(this.#typed, flow.source, flow)
  }

  #addGroup(values: readonly ValueLineage[]): ValueLineage {
    const group = anyOf(values)
    if (areSeveral(values)) for (const { source } of columnFlows(group)) addTo(this.#groups, source, group)
    return group
  }
}

/** A union with a text column is text. */
function isText(value: ValueLineage): boolean {
  return value.some(flow => hasValue(flow) && flow.to.length === 0 && flow.type?.kind === 'text')
}

/** Whether it may be a column's own value. Any other has been made by a use of that. */
function hasValue({ source, how }: Flow): boolean {
  return source.kind === 'column' && (how === 'passed' || how === 'unknown')
}

/** NULL fits every type. */
function areSeveral(values: readonly ValueLineage[]): boolean {
  return values.filter(value => candidatesOf(value).length > 0).length > 1
}

function columnFlows(value: ValueLineage): ValueLineage {
  return candidatesOf(value).filter(({ source }) => source.kind === 'column')
}

function overlaps({ from }: Flow, path: Path): boolean {
  return startsWith(from, path) || startsWith(path, from)
}

function addTo<Item>(sets: Map<Source, Set<Item>>, source: Source, item: Item): void {
  sets.getOrInsertComputed(source, () => new Set()).add(item)
}
