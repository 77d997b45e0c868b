import { pushAll } from '../../base/arrays.ts'
import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  FLOAT,
  isScalar,
  scaleOf,
  type DataType,
} from '../../rows/types/data-type.ts'
import { castName, isSameType } from '../../rows/types/duckdb-types.ts'
import { LOSSES } from '../conversions/losses.ts'
import { folded } from '../duckdb/sql-text.ts'
import { ELEMENTS, MAP_KEYS, MAP_VALUES, partTypes, stepToField, type Flow } from '../lineage/flows.ts'
import { column, isNullLiteral, statedType, statesKind, withColumns } from '../parser/nodes.ts'
import type { Operand } from '../parser/operand-groups.ts'
import { statedDecimal } from '../parser/stated-decimal.ts'
import {
  expressionsIn,
  isExpression,
  queriesIn,
  replaceNode,
  type Expression,
  type Query,
} from '../parser/tree.ts'
import { inBindOrder, withReplaced, type QueryPart } from '../parser/binding/type-probe.ts'
import { combinedIn, continuesChain, pinSortKeys } from './combined-values.ts'
import { combined, DecimalPlaces, roomOf } from './decimal-places.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/** A value, and the type that it must get. */
type Cast = [Operand, DataType]

/** A FLOAT holds all integers up to this one. */
const FLOAT_EXACT_MAX = 2 ** 24

/**
 * Where decimals would need more than 38 digits, DuckDB's common type gives up places. In a UNION, it also prefers a FLOAT
 * to any exact type. This casts the values that would narrow the type:
 *
 *   coalesce(sum(fee), sum(price))    →  coalesce(sum(fee), sum(price)::DECIMAL(38,4))
 *   SELECT share UNION SELECT count   →  SELECT share UNION SELECT * REPLACE (count::DOUBLE AS count) FROM (SELECT count)
 */
export class CommonNumbers {
  readonly #query: CheckedQuery
  readonly #types: OperandTypes
  readonly #places: DecimalPlaces

  constructor(query: CheckedQuery) {
    this.#query = query
    this.#types = new OperandTypes(query)
    this.#places = new DecimalPlaces(operand => this.#types.lineageOf(operand))
  }

  /** Changes the tree. */
  async convert(): Promise<void> {
    const { tree } = this.#query
    if (!mayHaveFractions(this.#query)) return
    const operations = queriesIn(tree).filter(each => each.type === 'SET_OPERATION_NODE')
    const links = new Set<QueryPart>(
      operations.flatMap(each => [each.left, each.right].filter(side => continuesChain(side, each))),
    )
    for (const [site, scope] of inBindOrder(tree, tree)) {
      // The outermost operation of `a UNION b UNION c` handles all its branches.
      if (links.has(site)) continue
      const isOperation = site.type === 'SET_OPERATION_NODE'
      // INTERSECT and EXCEPT compare, and the decimal 0.1 equals that FLOAT only as a FLOAT.
      const isUnion = isOperation && site.setop_type.startsWith('UNION')
      const casts: Cast[] = []
      for (const group of await combinedIn(site, scope, this.#types, values => this.#mayLosePlaces(values)))
        if (this.#mayLosePlaces(group) || (isUnion && this.#mayLoseDigits(group)))
          pushAll(casts, await this.#castsOf(group, scope, isUnion))
      if (casts.length === 0) continue
      if (isOperation) pinSortKeys(site)
      await this.#apply(casts, scope)
    }
  }

  /** Whether one decimal may need more places than fit beside the whole digits of another. */
  #mayLosePlaces(group: readonly Operand[]): boolean {
    if (group.length < 2) return false
    const each = group.map(operand => this.#places.of(operand))
    const { used, room } = combined(each)
    return used > room && each.filter(({ mayBeDecimal }) => mayBeDecimal).length > 1
  }

  /** Whether a FLOAT meets a value that may be of another type. */
  #mayLoseDigits(group: readonly Operand[]): boolean {
    const hasFloat = ({ type }: Flow): boolean => type !== undefined && containsType(type, isFloat)
    const values = group.map(operand => this.#types.lineageOf(operand))
    return values.flat().some(hasFloat) && values.some(flows => flows.length === 0 || !flows.every(hasFloat))
  }

  /** Whether it is certainly a constant that a FLOAT holds. Beside one, a FLOAT stays one. */
  #fitsFloat(operand: Operand): boolean {
    const flows = this.#types.lineageOf(operand)
    const fits = ({ source, how }: Flow): boolean => {
      if (source.kind === 'column' || how !== 'passed') return false
      let { expression } = source
      while (expression.class === 'CAST') expression = expression.child
      // A decimal constant has its digits as an integer.
      return isNullLiteral(expression) || Math.abs(Number(this.#types.valueOf(expression))) <= FLOAT_EXACT_MAX
    }
    return flows.length > 0 && flows.every(fits)
  }

  async #castsOf(group: readonly Operand[], scope: Query, widensFloats: boolean): Promise<Cast[]> {
    const typed: Cast[] = []
    for (const operand of group) {
      const type = await this.#typeOf(operand, scope)
      if (type !== undefined) typed.push([operand, type])
    }
    const byPath = new Map<string, NumbersAtPath>()
    for (const [operand, type] of typed) {
      const { used } = this.#places.of(operand)
      for (const [path, leaf] of leavesOf(type)) {
        const others = byPath.getOrInsertComputed(path, () => ({
          used: 0,
          scales: new Set(),
          floats: new Set(),
        }))
        if (leaf.kind === 'float') others.floats.add(leaf.bits)
        if (leaf.kind !== 'decimal') continue
        others.used = Math.max(others.used, Math.min(used, leaf.scale))
        others.scales.add(leaf.scale)
      }
    }
    const all = typed.flatMap(([, type]) => leavesOf(type))
    // The common type may drop places that hold only zeros, as those of `0.000`.
    const rounded = new Set(
      all.filter(([path, leaf]) => roomOf(leaf) < byPath.get(path)!.used).map(([path]) => path),
    )
    return typed.flatMap(([operand, type]): Cast[] => {
      const mayBeDouble = widensFloats && !this.#fitsFloat(operand)
      const wider = withLeaves(type, '', (leaf, path) => {
        const { scales, floats } = byPath.get(path)!
        if (floats.size > 0)
          return mayBeDouble && !floats.has(64) && LOSSES.digitsInFloat.applies(leaf, FLOAT) ? DOUBLE : leaf
        const scale = Math.max(scaleOf(leaf), ...scales)
        const narrows = rounded.has(path) && scales.size > 1 && roomOf(leaf) < scale
        return narrows ? decimalType(DECIMAL_DIGITS_MAX, scale) : leaf
      })
      return isSameType(type, wider) ? [] : [[operand, wider]]
    })
  }

  async #typeOf(operand: Operand, scope: Query): Promise<DataType | undefined> {
    const { part } = operand
    if (!isExpression(part)) return await this.#types.of(operand, scope)
    // VALUES may have thousands of constants.
    return statedDecimal(part) ?? statedType(part) ?? (await this.#types.of(operand, scope))
  }

  async #apply(casts: readonly Cast[], scope: Query): Promise<void> {
    const cast = async (operand: Expression, type: DataType): Promise<Expression> =>
      withColumns(await this.#query.binder.expression(`operand::${castName(type)}`), { operand })
    const changed: [QueryPart, QueryPart][] = []
    for (const [part, castsOfPart] of Map.groupBy(casts, ([operand]) => operand.part)) {
      if (isExpression(part)) {
        changed.push([part, { ...(await cast(part, castsOfPart[0]![1])), alias: part.alias }])
        continue
      }
      const names = (await this.#types.columnsOf(part, scope)).map(({ name }) => name)
      const list = []
      for (const [{ column: given = '' }, type] of castsOfPart) {
        const key =
          typeof given === 'number' ? names[given] : names.find(name => folded(name) === folded(given))
        if (key !== undefined) list.push({ key, value: await cast(column(key), type) })
      }
      changed.push([part, withReplaced({ ...part }, list)])
    }
    for (const [part, other] of changed) replaceNode(part, other)
  }
}

/** The numbers that meet at one path of the combined values. */
interface NumbersAtPath {
  /** The most places that any of them needs. */
  used: number
  scales: Set<number>
  /** The bits of those that are floats. */
  floats: Set<number>
}

/** Spares most queries the pass. */
function mayHaveFractions({ tree, tables, binder }: CheckedQuery): boolean {
  const isFraction = (type: DataType): boolean => containsKind(type, 'decimal') || containsType(type, isFloat)
  const statesOne = (each: Expression): boolean => statesKind(each, 'decimal') || statesKind(each, 'float')
  return (
    binder.udfs.length > 0 ||
    [...tables.values()].flat().some(({ type }) => isFraction(type)) ||
    expressionsIn(tree).some(statesOne)
  )
}

function isFloat(type: DataType): boolean {
  return isSameType(type, FLOAT)
}

/** The scalars of a type, with their paths. A list has the path of its items, which a function may combine with a scalar. */
function leavesOf(type: DataType, path = ''): [string, DataType][] {
  if (isScalar(type)) return [[path, type]]
  return [...partTypes(type)].flatMap(([step, part]) =>
    leavesOf(part, step === ELEMENTS ? path : path + step),
  )
}

function withLeaves(
  type: DataType,
  path: string,
  change: (leaf: DataType, path: string) => DataType,
): DataType {
  if (isScalar(type)) return change(type, path)
  if (type.kind === 'list') return { ...type, item: withLeaves(type.item, path, change) }
  if (type.kind === 'map')
    return {
      ...type,
      key: withLeaves(type.key, path + MAP_KEYS, change),
      value: withLeaves(type.value, path + MAP_VALUES, change),
    }
  const fields = type.fields.map((field, at) => ({
    ...field,
    type: withLeaves(field.type, path + stepToField(field.name, at), change),
  }))
  return { ...type, fields }
}
