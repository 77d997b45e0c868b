import { folded } from '../../duckdb/sql-text.ts'
import { bareName, column, columnPath, positionOf, select, signature, star } from '../../parser/nodes.ts'
import { ownExpressions, rewritten, type Expression, type Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { PlannerContext } from '../planner-context.ts'
import { originOf, type Scope } from '../scope.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

/**
 * The grouping keys of a SELECT, with ordinals, aliases and ALL resolved to expressions over its FROM. In
 * `SELECT a + 1 AS k, sum(x) FROM t`, each of `GROUP BY 1`, `GROUP BY k` and `GROUP BY ALL` has the key `a + 1`.
 */
export class Grouping {
  readonly keys: Expression[]
  /** Indexes of keys. More than one for ROLLUP, CUBE and GROUPING SETS. */
  readonly sets: number[][]
  readonly #items: readonly Expression[]
  readonly #scope: Scope
  /** Folded names of the columns of FROM. */
  readonly #columns: ReadonlySet<string>

  private constructor(
    query: Select,
    scope: Scope,
    columns: ReadonlySet<string>,
    { functions }: PlannerContext,
  ) {
    this.#items = query.select_list
    this.#scope = scope
    this.#columns = columns
    const items = this.withoutAliases(query.select_list)
    if (query.aggregate_handling === 'STANDARD_HANDLING') {
      this.keys = query.group_expressions.map(key => items[positionOf(key) ?? -1] ?? this.withoutAliases(key))
      this.sets = query.group_sets
      return
    }
    const plain = items.filter(item => functions.aggregatesIn(item).length === 0)
    // A window cannot be a key, and only binding tells whether a subquery uses the row, and so is one.
    if (ownExpressions(plain).some(each => each.class === 'SUBQUERY' || each.class === 'WINDOW'))
      throw new NotDistributable('it has GROUP BY ALL beside a subquery or a window')
    this.keys = plain.filter(item => !isConstant(item))
    this.sets = this.keys.length === 0 ? [] : [[...this.keys.keys()]]
    // With neither a key nor an aggregate, the tasks would have no column to return.
    if (this.keys.length === 0 && plain.length === items.length)
      throw new NotDistributable('it groups by constants')
  }

  /** @throws NotDistributable */
  static async of(query: Select, scope: Scope, planning: PlannerContext): Promise<Grouping> {
    // Only binding tells which columns these stand for.
    const isStarOrPosition = (each: Expression): boolean =>
      each.class === 'STAR' || each.class === 'POSITIONAL_REFERENCE'
    if (ownExpressions([query.select_list, query.group_expressions, query.having]).some(isStarOrPosition))
      throw new NotDistributable('it has * or COLUMNS beside aggregates')
    const columns = scope.leaves.some(({ isOpen }) => isOpen)
      ? (await planning.binder.describe(select([star()], query.from_table))).map(({ name }) => folded(name))
      : scope.leaves.flatMap(leaf => [...leaf.columns.keys()])
    return new Grouping(query, scope, new Set(columns), planning)
  }

  /** The keys in every grouping set. Rows that differ in one of them are never in the same group. */
  get commonKeys(): Expression[] {
    return this.keys.filter((_, index) => this.sets.every(set => set.includes(index)))
  }

  /**
   * Inlines select aliases, unless an input column has the same name.
   * @param open The items that are being inlined.
   * @throws NotDistributable
   */
  withoutAliases<Tree>(tree: Tree, open: readonly Expression[] = []): Tree {
    return rewritten(tree, each => {
      if (each.class === 'LAMBDA') return each
      const name = folded(bareName(each) ?? '')
      const item = this.#columns.has(name) ? undefined : this.aliased(each)
      if (item === undefined) return undefined
      // The alias refers to itself, or a table has its name.
      if (open.includes(item) || this.#scope.leaves.some(({ alias }) => alias === name))
        throw new NotDistributable(`${name} may mean two things`)
      return this.withoutAliases(item, [...open, item])
    })
  }

  /** The item of the SELECT that has this name. */
  aliased(expression: Expression): Expression | undefined {
    const name = bareName(expression)
    const [item, other] = this.#items.filter(
      ({ alias }) => name !== undefined && folded(alias) === folded(name),
    )
    if (other !== undefined) throw new NotDistributable(`it has two columns named ${name}`)
    return item
  }

  /** Equal for expressions that differ only in how they name their columns. */
  meaningOf(expression: Expression): string {
    return signature(
      rewritten({ ...expression, alias: '' }, each => {
        if (each.class === 'LAMBDA') return each
        const origin = originOf(each, this.#scope)
        if (origin !== undefined) return column(`${origin.occurrence.name} ${origin.column.name}`)
        return each.class === 'COLUMN_REF' ? columnPath(each.column_names.map(folded)) : undefined
      }),
    )
  }
}

export function isConstant(expression: Expression): boolean {
  return !ownExpressions(expression).some(
    each => each.class === 'COLUMN_REF' || each.class === 'SUBQUERY' || isMethodCall(each),
  )
}
