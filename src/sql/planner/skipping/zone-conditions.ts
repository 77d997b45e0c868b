import { textKey, type ColumnStatistics, type Key } from '../../../rdd/plan/inputs/may-match.ts'
import {
  FLOAT,
  isDateOrTimestamp,
  isNumeric,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType, parseSqlType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literalList } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { argumentsOf, bareName, calledName, constantValue, select, statedType } from '../../parser/nodes.ts'
import { ownExpressions, type Expression } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { Zone, ZoneMap } from './zone.ts'

/** The rows of a zone that satisfy a condition. `some` promises nothing. */
type Match = 'none' | 'some' | 'all'
type ZoneTest = (zone: Zone) => Match
type Operator = '=' | '<' | '<=' | '>' | '>='

/** A constant, cast to the type of a column. */
interface Constant {
  low: Key
  high: Key
  /** The cast has not rounded it. */
  isExact: boolean
}

/** A column's comparison with expressions that may be constant. */
interface Comparison {
  operand: Expression | undefined
  given: readonly Expression[]
  /** One operator per constant, all of which must hold; or membership among the constants, or in one list. */
  how: readonly Operator[] | 'among' | 'in list'
}

const UNKNOWN: ZoneTest = () => 'some'
const OPPOSITES: Record<Operator, Operator[]> = {
  '=': ['<', '>'],
  '<': ['>='],
  '<=': ['>'],
  '>': ['<='],
  '>=': ['<'],
}
/** With the column on the left, and on the right. */
const OPERATORS = new Map<string, [Operator, Operator]>([
  ['COMPARE_EQUAL', ['=', '=']],
  ['COMPARE_LESSTHAN', ['<', '>']],
  ['COMPARE_LESSTHANOREQUALTO', ['<=', '>=']],
  ['COMPARE_GREATERTHAN', ['>', '<']],
  ['COMPARE_GREATERTHANOREQUALTO', ['>=', '<=']],
])
/** Each zone is tested against all constants of a list. */
const CONSTANTS_MAX = 1_000
/** Around a daylight saving transition, local times sort differently from their instants. */
const ZONE_SLACK_MS = 86_400_000

/**
 * Tests the conditions on one table against partition values and statistics. What DuckDB has evaluated for the files is
 * reused for their row groups. Both files and row groups are called zones.
 *
 *   WHERE x > 10
 *
 *   no row matches in a zone with x from 1 to 10, some may with 5 to 20, and all do with 11 to 20 and no NULL
 */
export class ZoneConditions {
  readonly #binder: Binder
  readonly #hasLimit: boolean
  /** For each condition, its result by partition values. */
  readonly #partitionResults = new Map<Expression, Map<string | null, Match>>()
  readonly #constants = new Map<Expression, Promise<Constant[] | undefined>>()

  /** @param hasLimit A LIMIT also gains from knowing that all rows match. */
  constructor(binder: Binder, hasLimit: boolean) {
    this.#binder = binder
    this.#hasLimit = hasLimit
  }

  /** The test is valid for the zones of this map. */
  async of(condition: Expression, map: ZoneMap): Promise<ZoneTest> {
    if (map.zones.length === 0) return UNKNOWN
    try {
      const names = columnsIn(condition)
      const used = map.partitions.filter(({ name }) => names.has(name))
      return used.length === names.size
        ? await this.#byPartition(condition, used, map)
        : await this.#byStatistics(condition, map)
    } catch (error) {
      // The query will raise the error itself if it evaluates this predicate.
      if (error instanceof DuckError || error instanceof NotDistributable) return UNKNOWN
      throw error
    }
  }

  /** DuckDB evaluates the condition once for each combination of values. */
  async #byPartition(condition: Expression, used: readonly TypedColumn[], map: ZoneMap): Promise<ZoneTest> {
    const places = used.map(column => map.partitions.indexOf(column))
    const partitionKey = ({ values }: Zone): string | null =>
      places.length === 1 ? values[places[0]!]! : JSON.stringify(places.map(at => values[at]))
    const results = this.#partitionResults.getOrInsertComputed(
      condition,
      () => new Map<string | null, Match>(),
    )
    const test: ZoneTest = zone => results.get(partitionKey(zone))!
    const distinct = new Map(map.zones.map(zone => [partitionKey(zone), zone]))
    const examples = [...distinct.values()].filter(zone => !results.has(partitionKey(zone)))
    if (examples.length === 0) return test
    const number = identifier(`__${used.map(({ name }) => name).join('')}`)
    const items = used.map(({ name, type }, at) => {
      const values = literalList(examples.map(zone => zone.values[places[at]!] ?? null))
      return `unnest(${values}::VARCHAR[])::${sqlName(type)} AS ${identifier(name)}`
    })
    const all = `SELECT ${[`unnest(range(${examples.length}))::INTEGER AS ${number}`, ...items].join(', ')}`
    const rows = await this.#binder.database.rows<[number]>(
      `SELECT ${number} FROM (${all}) WHERE ${await this.#binder.printExpression(condition)}`,
    )
    const matching = new Set(rows.flat())
    for (const [at, zone] of examples.entries())
      results.set(partitionKey(zone), matching.has(at) ? 'all' : 'none')
    return test
  }

  async #byStatistics(condition: Expression, map: ZoneMap): Promise<ZoneTest> {
    const { type } = condition
    if (type === 'CONJUNCTION_AND' || type === 'CONJUNCTION_OR') {
      const tests: ZoneTest[] = []
      for (const child of argumentsOf(condition)) tests.push(await this.of(child, map))
      return zone => (type === 'CONJUNCTION_AND' ? allOf : anyOf)(tests.map(test => test(zone)))
    }
    if (type !== 'OPERATOR_IS_NULL' && type !== 'OPERATOR_IS_NOT_NULL')
      return await this.#compared(condition, map)
    const column = storedColumn(argumentsOf(condition)[0], map)
    if (column === undefined) return UNKNOWN
    return zone => {
      const { hasNoNulls, hasOnlyNulls } = zone.statistics(column)
      if (!hasNoNulls && !hasOnlyNulls) return 'some'
      return hasOnlyNulls === (type === 'OPERATOR_IS_NULL') ? 'all' : 'none'
    }
  }

  async #compared(condition: Expression, map: ZoneMap): Promise<ZoneTest> {
    const comparison = comparisonOf(condition)
    const column = storedColumn(comparison?.operand, map)
    if (comparison === undefined || column === undefined) return UNKNOWN
    const { given, how } = comparison
    const { type } = column
    const areConstants = columnsIn(given).size === 0
    if (!areConstants || given.length > CONSTANTS_MAX) return UNKNOWN
    let constants = plainLiterals(comparison, type)
    if (constants === undefined) {
      // Evaluating the constants takes a call of DuckDB.
      const mayGain =
        map.savesLookups || this.#hasLimit || this.#constants.has(condition) || isClustered(column, map)
      if (mayGain)
        constants = await this.#constants.getOrInsertComputed(condition, () =>
          this.#evaluated(comparison, type),
        )
    }
    if (constants === undefined) return UNKNOWN
    return zone => {
      const bounds = zone.statistics(column)
      if (bounds.hasOnlyNulls) return 'none'
      if (typeof how !== 'string')
        return allOf(how.map((operator, at) => matchOf(operator, bounds, constants[at]!, type)))
      const candidate = constants.find(constant => mayHold('=', bounds, constant))
      return candidate === undefined ? 'none' : matchOf('=', bounds, candidate, type)
    }
  }

  /** Undefined unless DuckDB compares all of them with the column in the order of its statistics. */
  async #evaluated({ given, how }: Comparison, type: DataType): Promise<Constant[] | undefined> {
    const key = keyExpression('k', type)
    if (key === undefined) return undefined
    const query = await this.#binder.print(select(given.map(each => ({ ...each, alias: '' }))))
    const items = query.slice('SELECT '.length)
    // Several constants get one type with the column: alone, `[DATE '…', '… 12:00']` would be two dates.
    const list =
      how === 'in list' ? items : given.length > 1 ? `[NULL::${sqlName(type)}, ${items}][2:]` : `[${items}]`
    const values = `SELECT unnest(list_slice(${list}, 1, ${CONSTANTS_MAX + 1})) AS v`
    const rows = await this.#binder.constantRows<[string, Key | null, boolean | null]>(
      `SELECT typeof(v), ${key}, k = v FROM (SELECT v, TRY_CAST(v AS ${sqlName(type)}) AS k FROM (${values}))`,
    )
    const constants: Constant[] = []
    for (const [typeName, value, isExact] of rows) {
      const constantType = parseSqlType(typeName)
      // NULL, a failed cast and NaN have no place between a minimum and a maximum.
      if (value === null || Number.isNaN(value)) return undefined
      if (!keepsOrder(type, constantType)) return undefined
      const slackMs = constantType.kind === 'timestamptz' && type.kind !== 'timestamptz' ? ZONE_SLACK_MS : 0
      const [low, high] =
        typeof value === 'string' ? [textKey(value), textKey(value)] : [value - slackMs, value + slackMs]
      constants.push({ low, high, isExact: isExact === true })
    }
    return constants.length > CONSTANTS_MAX ? undefined : constants
  }
}

function comparisonOf(condition: Expression): Comparison | undefined {
  const [forward, backward] = OPERATORS.get(condition.type) ?? []
  if (forward && backward && condition.class === 'COMPARISON')
    return bareName(condition.left) === undefined
      ? { operand: condition.right, given: [condition.left], how: [backward] }
      : { operand: condition.left, given: [condition.right], how: [forward] }
  if (condition.class === 'BETWEEN')
    return { operand: condition.input, given: [condition.lower, condition.upper], how: ['>=', '<='] }
  const [first, ...rest] = argumentsOf(condition)
  if (condition.type === 'COMPARE_IN') return { operand: first, given: rest, how: 'among' }
  // `x IN $list` and `x IN [1, 2]`
  return calledName(condition) === 'contains' && first
    ? { operand: rest[0], given: [first], how: 'in list' }
    : undefined
}

function storedColumn(expression: Expression | undefined, { stored }: ZoneMap): TypedColumn | undefined {
  const name = expression && bareName(expression)
  return stored.find(column => column.name === name)
}

/** Integers and strings need no evaluation for a column of their own kind. Undefined if there are other constants. */
function plainLiterals({ given, how }: Comparison, { kind }: DataType): Constant[] | undefined {
  const keys = given.flatMap((each): Key[] => {
    const value = constantValue(each)
    if (value === undefined || how === 'in list' || statedType(each)?.kind !== kind) return []
    if (kind === 'text' && typeof value === 'string') return [textKey(value)]
    return kind === 'integer' && Number.isSafeInteger(value) ? [Number(value)] : []
  })
  return keys.length === given.length ? keys.map(key => ({ low: key, high: key, isExact: true })) : undefined
}

/** Whether some zone ends before another begins. If all overlap, few constants would exclude any. */
function isClustered(column: TypedColumn, { zones }: ZoneMap): boolean {
  let lastStart: Key | undefined
  let firstEnd: Key | undefined
  return zones.some(zone => {
    const { min, max, hasOnlyNulls } = zone.statistics(column)
    if (min === undefined || max === undefined) return hasOnlyNulls
    if (lastStart === undefined || min > lastStart) lastStart = min
    if (firstEnd === undefined || max < firstEnd) firstEnd = max
    return firstEnd <= lastStart
  })
}

function allOf(matches: readonly Match[]): Match {
  return matches.includes('none') ? 'none' : matches.includes('some') ? 'some' : 'all'
}

function anyOf(matches: readonly Match[]): Match {
  return matches.includes('all') ? 'all' : matches.includes('some') ? 'some' : 'none'
}

function matchOf(operator: Operator, bounds: ColumnStatistics, constant: Constant, type: DataType): Match {
  // NaN is greater than the maximum.
  const isPossible = (each: Operator): boolean =>
    (type.kind === 'float' && each[0] === '>') || mayHold(each, bounds, constant)
  if (!isPossible(operator)) return 'none'
  return bounds.hasNoNulls && !OPPOSITES[operator].some(isPossible) ? 'all' : 'some'
}

function columnsIn(tree: unknown): Set<string> {
  return new Set(
    ownExpressions(tree).flatMap(each => (each.class === 'COLUMN_REF' ? each.column_names.join('.') : [])),
  )
}

/** SQL for a value as a `Key`. Undefined for types without statistics. */
function keyExpression(value: string, type: DataType): string | undefined {
  if (type.kind === 'text') return value
  if (isDateOrTimestamp(type)) return `epoch(${value}) * 1000`
  return isNumeric(type) ? `${value}::DOUBLE` : undefined
}

/** A string constant is cast to the column's type. A VARCHAR column would itself be cast, and FLOAT would round it. */
function keepsOrder(column: DataType, constant: DataType): boolean {
  if (constant.kind === 'text') return true
  if (isDateOrTimestamp(column)) return isDateOrTimestamp(constant)
  return isNumeric(column) && isNumeric(constant) && (!isSameType(constant, FLOAT) || column.kind === 'float')
}

/** A rounded constant is only adjacent to the real one, so strict comparisons must be relaxed. */
function mayHold(
  operator: Operator,
  { min, max }: ColumnStatistics,
  { low, high, isExact }: Constant,
): boolean {
  const isStrict = isExact && (operator === '<' || operator === '>')
  const mayBeBelow = min === undefined || (isStrict ? min < high : min <= high)
  const mayBeAbove = max === undefined || (isStrict ? max > low : max >= low)
  return operator === '=' ? mayBeBelow && mayBeAbove : operator[0] === '<' ? mayBeBelow : mayBeAbove
}
