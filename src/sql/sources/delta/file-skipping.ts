import { textKey } from '../../../rdd/plan/inputs/may-match.ts'
import { FLOAT, isDateOrTimestamp, isNumeric, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, parseSqlType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { dataTypeOf, duckTypeOf, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { dataFilesOf, partitionFields, type DataFile } from '../../delta/read/data-files.ts'
import { statisticsOf, type ColumnStatistics, type Key } from '../../delta/read/statistics.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { identifier, literalList } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binder.ts'
import { argumentsOf, bareName, calledName, select } from '../../parser/nodes.ts'
import { ownExpressions, type Expression } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'

/** Partition pruning and data skipping for Delta tables: drops the files in which no row can satisfy a predicate. */

/** Returns false only if no row of the file can match. */
type FilePredicate = (file: DataFile) => boolean
type Operator = '=' | '<' | '<=' | '>' | '>='

/** A constant, cast to the type of a column. */
interface Constant {
  low: Key
  high: Key
  /** The cast has not rounded it. */
  isExact: boolean
}

const ANY: FilePredicate = () => true
/** With the column on the left, and on the right. */
const OPERATORS = new Map<string, [Operator, Operator]>([
  ['COMPARE_EQUAL', ['=', '=']],
  ['COMPARE_LESSTHAN', ['<', '>']],
  ['COMPARE_LESSTHANOREQUALTO', ['<=', '>=']],
  ['COMPARE_GREATERTHAN', ['>', '<']],
  ['COMPARE_GREATERTHANOREQUALTO', ['>=', '<=']],
])
const CONSTANTS_MAX = 1_000
/** Around a daylight saving transition, local times sort differently from their instants. */
const ZONE_SLACK_MS = 86_400_000

/** @param conditions Over the table's columns by their own names, without volatile functions. */
export async function filesMatching(
  snapshot: Snapshot,
  conditions: readonly Expression[],
  binder: Binder,
): Promise<readonly DataFile[]> {
  let files = dataFilesOf(snapshot)
  for (const condition of conditions) {
    const test = await new PredicateBuilder(snapshot, files, binder).of(condition)
    if (test !== ANY) files = files.filter(test)
  }
  return files
}

class PredicateBuilder {
  readonly #fields: readonly Field[]
  readonly #partitions: readonly Field[]
  readonly #files: readonly DataFile[]
  readonly #binder: Binder

  constructor(snapshot: Snapshot, files: readonly DataFile[], binder: Binder) {
    this.#fields = snapshot.fields
    this.#partitions = partitionFields(snapshot)
    this.#files = files
    this.#binder = binder
  }

  async of(condition: Expression): Promise<FilePredicate> {
    try {
      const names = columnsIn(condition)
      const used = this.#partitions.filter(({ name }) => names.has(name))
      return used.length === names.size
        ? await this.#byPartition(condition, used)
        : await this.#byStatistics(condition)
    } catch (error) {
      // The query will raise the error itself if it evaluates this predicate.
      if (error instanceof DuckError || error instanceof NotDistributable) return ANY
      throw error
    }
  }

  /** DuckDB evaluates the condition once for each combination of values. */
  async #byPartition(condition: Expression, used: readonly Field[]): Promise<FilePredicate> {
    const places = used.map(field => this.#partitions.indexOf(field))
    const keyOf = ({ values }: DataFile): string | null =>
      places.length === 1 ? values[places[0]!]! : JSON.stringify(places.map(at => values[at]))
    const distinct = new Map<string | null, DataFile>()
    for (const file of this.#files) distinct.set(keyOf(file), file)
    const examples = [...distinct.values()]
    const number = identifier(`__${used.map(({ name }) => name).join('')}`)
    const items = used.map(({ name, type }, at) => {
      const values = literalList(examples.map(file => file.values[places[at]!]!))
      return `unnest(${values}::VARCHAR[])::${duckTypeOf(type)} AS ${identifier(name)}`
    })
    const all = `SELECT ${[`unnest(range(${examples.length}))::INTEGER AS ${number}`, ...items].join(', ')}`
    const rows = await this.#binder.database.rows<[number]>(
      `SELECT ${number} FROM (${all}) WHERE ${await this.#binder.printExpression(condition)}`,
    )
    const matching = new Set(rows.map(([index]) => keyOf(examples[index]!)))
    return file => matching.has(keyOf(file))
  }

  async #byStatistics(condition: Expression): Promise<FilePredicate> {
    const { type } = condition
    const [first, second] = argumentsOf(condition)
    if (type === 'CONJUNCTION_AND' || type === 'CONJUNCTION_OR') {
      const tests: FilePredicate[] = []
      for (const child of argumentsOf(condition)) tests.push(await this.of(child))
      return type === 'CONJUNCTION_AND'
        ? file => tests.every(test => test(file))
        : file => tests.some(test => test(file))
    }
    if (type === 'OPERATOR_IS_NULL' || type === 'OPERATOR_IS_NOT_NULL') {
      const field = this.#fieldOf(first)
      if (field === undefined) return ANY
      const statistics = statisticsOf(field)
      return ({ add }) => !statistics(add)[type === 'OPERATOR_IS_NULL' ? 'hasNoNulls' : 'hasOnlyNulls']
    }
    const [forward, backward] = OPERATORS.get(type) ?? []
    if (forward && backward && condition.class === 'COMPARISON')
      return this.#fieldOf(condition.left) === undefined
        ? await this.#compared(condition.right, [condition.left], [backward])
        : await this.#compared(condition.left, [condition.right], [forward])
    if (condition.class === 'BETWEEN')
      return await this.#compared(condition.input, [condition.lower, condition.upper], ['>=', '<='])
    if (type === 'COMPARE_IN') return await this.#compared(first, argumentsOf(condition).slice(1), 'among')
    // `x IN $list` and `x IN [1, 2]`
    if (calledName(condition) === 'contains' && first) return await this.#compared(second, [first], 'in list')
    return ANY
  }

  /**
   * @param how One operator per constant, all of which must hold; or membership among the constants, or in one list.
   */
  async #compared(
    column: Expression | undefined,
    given: readonly Expression[],
    how: readonly Operator[] | 'among' | 'in list',
  ): Promise<FilePredicate> {
    const field = this.#fieldOf(column)
    if (field === undefined || given.length > CONSTANTS_MAX || columnsIn(given).size > 0) return ANY
    const query = await this.#binder.print(select(given.map(each => ({ ...each, alias: '' }))))
    const items = query.slice('SELECT '.length)
    const type = dataTypeOf(field.type)
    // Several constants get one type with the column: alone, `[DATE '…', '… 12:00']` would be two dates.
    const list =
      how === 'in list' ? items : given.length > 1 ? `[NULL::${sqlName(type)}, ${items}][2:]` : `[${items}]`
    const constants = await this.#constants(list, type)
    if (constants === undefined) return ANY
    const statistics = statisticsOf(field)
    const mayHaveNaN = type.kind === 'float'
    return ({ add }) => {
      const bounds = statistics(add)
      if (bounds.hasOnlyNulls) return false
      return typeof how === 'string'
        ? constants.some(constant => mayHold('=', bounds, constant))
        : how.every(
            (operator, at) =>
              (mayHaveNaN && operator[0] === '>') || mayHold(operator, bounds, constants[at]!),
          )
    }
  }

  /** Undefined unless DuckDB compares all of them with the column in the order of its statistics. */
  async #constants(list: string, type: DataType): Promise<Constant[] | undefined> {
    const key = keyExpression('k', type)
    if (key === undefined) return undefined
    const values = `SELECT unnest(list_slice(${list}, 1, ${CONSTANTS_MAX + 1})) AS v`
    const rows = await this.#binder.database.rows<[string, Key | null, boolean | null]>(
      `SELECT typeof(v), ${key}, k = v FROM (SELECT v, TRY_CAST(v AS ${sqlName(type)}) AS k FROM (${values}))`,
    )
    const constants: Constant[] = []
    for (const [typeName, value, isExact] of rows) {
      const own = parseSqlType(typeName)
      if (value === null || Number.isNaN(value) || !keepsOrder(type, own)) return undefined
      const slackMs = own.kind === 'timestamptz' && type.kind !== 'timestamptz' ? ZONE_SLACK_MS : 0
      const [low, high] =
        typeof value === 'string' ? [textKey(value), textKey(value)] : [value - slackMs, value + slackMs]
      constants.push({ low, high, isExact: isExact === true })
    }
    return constants.length > CONSTANTS_MAX ? undefined : constants
  }

  /** Resolves an expression to a non-partition column. */
  #fieldOf(expression: Expression | undefined): Field | undefined {
    const name = expression && bareName(expression)
    return this.#fields.find(field => field.name === name && !this.#partitions.includes(field))
  }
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
