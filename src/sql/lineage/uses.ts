import {
  anyOf,
  candidatesOf,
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
  readonly #read = new Map<Source, Set<Flow>>()
  readonly #extracted = new Map<Source, Set<Flow>>()
  readonly #groups = new Map<Source, Set<ValueLineage>>()

  /** The query computes with these values, sorts them or groups by them. */
  addRead(values: readonly ValueLineage[]): void {
    for (const flow of columnFlows(values.flat())) addTo(this.#read, flow.source, flow)
  }

  /** DuckDB converts these values to one type, to compare them or to choose among them. @returns any one of them */
  addCombined(values: readonly ValueLineage[]): ValueLineage {
    const group = anyOf(values)
    // NULL fits every type.
    if (values.filter(value => candidatesOf(value).length > 0).length > 1)
      for (const { source } of columnFlows(group)) addTo(this.#groups, source, group)
    return group
  }

  /** Like `addCombined`, for the operands of a comparison. */
  addCompared(values: readonly ValueLineage[]): ValueLineage {
    const group = this.addCombined(values)
    this.comparisons.push(group)
    return group
  }

  /** The query has this value somewhere. That is a use only if it is a part of a column, or is not passed on. */
  addValue(value: ValueLineage): void {
    for (const flow of columnFlows(value)) {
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

  /** The values that are converted to one type with the value at a path, including itself. */
  combinedWith(source: Source, path: Path): ValueLineage {
    return [...(this.#groups.get(source) ?? [])]
      .map(candidatesOf)
      .filter(group => group.some(flow => flow.source === source && overlaps(flow, path)))
      .flat()
  }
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
