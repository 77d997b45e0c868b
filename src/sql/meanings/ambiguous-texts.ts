import { containsType, type DataType } from '../../rows/types/data-type.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import type { ValueLineage } from '../lineage/flows.ts'
import { argumentsOf, calledName, castKind } from '../parser/nodes.ts'
import { groupsIn } from '../parser/operand-groups.ts'
import { ownExpressions, queriesIn, type Expression, type Query } from '../parser/tree.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/** These order texts too, but by their characters. */
const ORDERING = /^(?:min|max|greatest|least|median|COMPARE_(?:LESS|GREATER|(?:NOT_)?BETWEEN).*)$/
const ISO_DATE = /^\d{4}-\d\d-\d\d/

/** The error for using a value as a date or number, if it is that of a file's column which has stayed text because it has several readings. */
export function ambiguityIn(value: ValueLineage): string | undefined {
  const texts = value.flatMap(({ how, type, to }) =>
    how === 'passed' && to.length === 0 && type?.kind === 'text' ? type : [],
  )
  return texts.find(({ ambiguous }) => ambiguous !== undefined)?.ambiguous
}

/**
 * Refuses a query that takes a text such as 03/04/2026 or 1.200 for a date or number. It would get one of the readings, or the
 * order of the texts.
 * @throws SQL_INVALID
 */
export async function refuseAmbiguousTexts(query: CheckedQuery): Promise<void> {
  const { tree, tables, binder } = query
  const isAmbiguous = (type: DataType): boolean => type.kind === 'text' && type.ambiguous !== undefined
  if (![...tables.values()].flat().some(({ type }) => containsType(type, isAmbiguous))) return
  const types = new OperandTypes(query)
  const among = (operands: readonly Expression[]): string | undefined =>
    ambiguityIn(operands.flatMap(part => types.lineageOf({ part })))
  const refuse = (operands: readonly Expression[]): void => {
    const found = among(operands)
    if (found !== undefined) throw sqlInvalid(found)
  }
  const isTyped = async (part: Expression, scope: Query): Promise<boolean> =>
    ISO_DATE.test(types.textOf(part) ?? '') ||
    !['text', 'null', undefined].includes((await types.of({ part }, scope))?.kind)
  const calls: Expression[] = []
  for (const scope of queriesIn(tree)) {
    for (const modifier of scope.modifiers)
      if (modifier.type === 'ORDER_MODIFIER') refuse(modifier.orders.map(({ expression }) => expression))
    for (const site of ownExpressions(Object.values(scope))) {
      const groups = groupsIn(site)
      if (site.class === 'CAST' && castKind(site) !== 'text') refuse([site.child])
      if (site.class === 'WINDOW') refuse(site.orders.map(({ expression }) => expression))
      if (ORDERING.test(calledName(site) || site.type)) refuse([...argumentsOf(site), ...groups.flat()])
      for (const group of groups.filter(among))
        for (const other of group) if (await isTyped(other, scope)) refuse(group)
      if (calledName(site) && among(argumentsOf(site))) calls.push(site)
    }
  }
  // Functions of dates and numbers take no text.
  const failure = calls.length > 0 ? await binder.failureOf(tree) : undefined
  if (failure?.includes('VARCHAR'))
    refuse(calls.filter(call => failure.includes(calledName(call))).flatMap(argumentsOf))
}
