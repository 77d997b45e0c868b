import { folded } from '../duckdb/sql-text.ts'
import { stepsOf } from '../lineage/flows.ts'
import { argumentsOf, column, constant, itemName, operationName, signature } from '../parser/nodes.ts'
import { groupsIn, operandGroups, type Operand } from '../parser/operand-groups.ts'
import {
  isExpression,
  replaceNode,
  type Expression,
  type Pivot,
  type Query,
  type SetOperation,
} from '../parser/tree.ts'
import type { QueryPart } from '../parser/binding/type-probe.ts'
import type { OperandTypes } from './operand-types.ts'

/** The parts of a query in which DuckDB gives several numbers a common type that may not hold them all. */

/** These combine or compare their arguments, or the items of those that are lists. */
const COMBINING = new Set([
  ...'OPERATOR_COALESCE ARRAY_CONSTRUCTOR greatest least if contains ||'.split(' '),
  ...'value pack append prepend push_back push_front concat cat contains has has_any has_all position indexof intersect'
    .split(' ')
    .flatMap(name => [`list_${name}`, `array_${name}`]),
])

/**
 * The groups of values that get one type in a part of a query, such as the arguments of `coalesce(a, b)`, or each column of
 * `SELECT a, b UNION SELECT c, d`.
 * @param scope The innermost query that has the part.
 * @param isSuspect Whether such values are worth asking DuckDB for the columns of their tables.
 */
export async function combinedIn(
  site: QueryPart,
  scope: Query,
  types: OperandTypes,
  isSuspect: (values: readonly Operand[]) => boolean,
): Promise<Operand[][]> {
  const columnNames = async (part: QueryPart): Promise<string[]> =>
    (await types.columnsOf(part, scope)).map(({ name }) => name)
  if (isExpression(site))
    return site.class === 'SUBQUERY'
      ? await operandGroups(site, columnNames)
      : combinedOperands(site, types).map(asOperands)
  if (site.type === 'EXPRESSION_LIST')
    return site.values[0]!.map((_, at) => asOperands(site.values.flatMap(row => row[at] ?? [])))
  if (site.type === 'JOIN')
    return site.join_type === 'FULL' || site.join_type === 'OUTER'
      ? await operandGroups(site, columnNames)
      : []
  // Any two columns of one table may meet.
  if (site.type === 'PIVOT' && site.unpivot_names.length > 0)
    return isSuspect([{ part: site.source }, { part: site.source }])
      ? [await unpivoted(site, columnNames)]
      : []
  if (site.type !== 'SET_OPERATION_NODE') return []
  const branches = branchesOf(site)
  const isByName = site.setop_type === 'UNION_BY_NAME'
  const names = new Set<string | number>()
  for (const part of branches) {
    const known = types.lineage.namesOf(part)
    const branchNames =
      known === undefined || (isByName && known.includes('')) ? await columnNames(part) : known
    for (const [at, name] of branchNames.entries()) names.add(isByName ? folded(name) : at)
  }
  return Array.from(names, name => branches.map(part => ({ part, column: name })))
}

function combinedOperands(site: Expression, types: OperandTypes): Expression[][] {
  if (COMBINING.has(operationName(site))) return [argumentsOf(site)]
  if (site.class === 'CASE') return groupsIn(site)
  if (!site.type.startsWith('COMPARE_')) return []
  // DuckDB compares plain decimals with all their places, but not those in rows and lists.
  const first = site.class === 'COMPARISON' ? site.left : argumentsOf(site)[0]
  return first !== undefined && stepsOf(types.lineageOf({ part: first })).length > 0 ? groupsIn(site) : []
}

function asOperands(parts: readonly Expression[]): Operand[] {
  return parts.map(part => ({ part }))
}

/** The columns of an UNPIVOT's source that become its values. */
async function unpivoted(
  site: Pivot,
  columnNames: (part: QueryPart) => Promise<string[]>,
): Promise<Operand[]> {
  const made = new Set([site, ...site.pivots].flatMap(each => each.unpivot_names))
  const kept = new Set(await columnNames({ ...site, column_name_alias: [] })).difference(made)
  const names = await columnNames(site.source)
  return names.filter(name => !kept.has(name)).map(name => ({ part: site.source, column: name }))
}

/** Whether a side of a set operation is a further link of its chain, as in `a UNION b UNION c`. */
export function continuesChain(side: Query, operation: SetOperation): side is SetOperation {
  return (
    side.type === 'SET_OPERATION_NODE' &&
    side.setop_type === operation.setop_type &&
    side.modifiers.length === 0
  )
}

function branchesOf(operation: SetOperation): Query[] {
  return [operation.left, operation.right].flatMap(side =>
    continuesChain(side, operation) ? branchesOf(side) : side,
  )
}

/**
 * A sort key of a set operation may be spelled as an item of a branch, which a cast around that branch would hide.
 *
 *   SELECT a + 1 AS n … UNION … ORDER BY a + 1  →  SELECT a + 1 AS n … UNION … ORDER BY 1
 */
export function pinSortKeys(operation: SetOperation): void {
  const keys = operation.modifiers.flatMap(each => (each.type === 'ORDER_MODIFIER' ? each.orders : []))
  const lists = branchesOf(operation).map(each => (each.type === 'SELECT_NODE' ? each.select_list : []))
  const names = new Set(lists.flat().map(item => signature(column(itemName(item)))))
  for (const { expression: key } of keys.filter(each => !names.has(signature(each.expression))))
    for (const items of lists) {
      const at = items.findIndex(item => signature({ ...item, alias: '' }) === signature(key))
      if (at < 0 || key.class === 'CONSTANT') continue
      replaceNode(
        key,
        operation.setop_type === 'UNION_BY_NAME' ? column(itemName(items[at]!)) : constant(at + 1),
      )
      break
    }
}
