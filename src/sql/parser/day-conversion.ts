import { types } from 'node:util'
import { getOrInsert } from '../../base/maps.ts'
import { DATE, TIMESTAMPTZ, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { asDates, atUtc, isDay, isUtcMidnight } from '../duckdb/instants.ts'
import { folded, identifier, literal } from '../duckdb/sql-text.ts'
import type { Binder } from './binder.ts'
import { calledName, nameParts, parameterOf, signature, typed, withArguments } from './nodes.ts'
import {
  expressionsIn,
  isExpression,
  isFrom,
  isQuery,
  queriesIn,
  replaceNode,
  walk,
  type Expression,
  type Query,
} from './tree.ts'
import { inBindOrder, typeIn, withReplaced, type QueryPart } from './type-probe.ts'
import { operandGroups, type Operand } from './operand-groups.ts'

/** A column that holds `Date` values. */
export interface DateColumn {
  /** The name of its table in the tree. */
  table: string
  name: string
  /** Whether all its values are at midnight UTC. This may run a job. */
  holdsDays(): Promise<boolean>
}

export interface DaySettings {
  parameters: ReadonlyMap<string, unknown>
  settings: { timeZone: string }
}

const EQUALITY = /^COMPARE_(?:EQUAL|NOTEQUAL|(?:NOT_)?(?:IN|DISTINCT_FROM))$/
const DAY = typed('epoch', 'DATE')

/**
 * JavaScript gets a DATE as a `Date` at midnight UTC, but outside UTC DuckDB takes a DATE for local midnight. This turns
 * such a `Date` back into its day wherever it meets a DATE. Hourly events are at midnight UTC once a day, so except in a
 * test for equality, a column counts as days only if all its values do.
 */
export class DayConversion {
  readonly #query: Query
  readonly #dates: readonly DateColumn[]
  readonly #spec: DaySettings
  readonly #binder: Binder
  readonly #hasDates: boolean
  /** Long conditions repeat their columns, and each probe binds the whole query. */
  readonly #known = new Map<Query, Map<string, Promise<DataType | undefined>>>()

  constructor(query: Query, dates: readonly DateColumn[], spec: DaySettings, binder: Binder) {
    this.#query = query
    this.#dates = dates
    this.#spec = spec
    this.#binder = binder
    this.#hasDates = dates.length > 0 || [...spec.parameters.values()].flat().some(types.isDate)
  }

  /** Changes the tree. */
  async convert(): Promise<void> {
    if (!this.#hasDates && !expressionsIn(this.#query).some(each => castsTo(each, TIMESTAMPTZ))) return
    const names = this.#instantNames()
    const mayBeInstant = ({ part, column = '' }: Operand): boolean =>
      isFrom(part) ? names.has(folded(String(column))) : this.#mayHaveInstant(part, names)
    for (const [site, scope] of inBindOrder(this.#query, this.#query)) {
      if (isQuery(site) && !this.#mayHaveInstant(site, names)) continue
      const namesOf = async (part: QueryPart): Promise<string[]> =>
        fieldsOf(await this.#typeOf(part, scope)).map(({ name }) => name)
      for (const group of await operandGroups(site, namesOf))
        if (group.some(mayBeInstant)) await this.#convertGroup(group, site, scope)
    }
  }

  /** Marks the result columns that pass `Date` values on, for the queries that read this one. */
  async marked(columns: TypedColumn[]): Promise<TypedColumn[]> {
    if (!this.#hasDates || !columns.some(({ type }) => type.kind === 'timestamptz')) return columns
    const fields = fieldsOf(await typeIn(this.#query, this.#query, this.#binder, this.#asDays(this.#dates)))
    return columns.map((each, at) =>
      each.type.kind === 'timestamptz' && fields[at]?.type.kind === 'date' ? asDates(each) : each,
    )
  }

  /** The folded names under which a `Date` may appear. Only operands with such a name are worth a probe. */
  #instantNames(): Set<string> {
    const names = new Set([...this.#dates.map(({ name }) => name), ...listedNames(this.#query)].map(folded))
    const naming = [
      ...expressionsIn(this.#query).filter(({ alias }) => alias),
      // One side of a UNION names the values of the other.
      ...queriesIn(this.#query).filter(({ type }) => type !== 'SELECT_NODE'),
    ]
    for (let known = -1; known < names.size;) {
      known = names.size
      for (const part of naming.filter(each => this.#mayHaveInstant(each, names)))
        for (const { alias } of expressionsIn(part)) if (alias) names.add(folded(alias))
    }
    return names
  }

  #mayHaveInstant(part: QueryPart, names: ReadonlySet<string>): boolean {
    return expressionsIn(part).some(
      each =>
        each.class === 'STAR' ||
        castsTo(each, TIMESTAMPTZ) ||
        this.#valuesOf(each).some(types.isDate) ||
        nameParts(each).some(name => names.has(folded(name))),
    )
  }

  async #convertGroup(group: readonly Operand[], site: QueryPart, scope: Query): Promise<void> {
    const fields = []
    for (const operand of group) fields.push(fieldOf(await this.#typeOf(operand.part, scope), operand))
    if (!fields.some(field => field !== undefined && isDateOrDateList(field.type))) return
    for (const [at, operand] of group.entries()) {
      const { part } = operand
      const field = fields[at]
      if (field?.type.kind !== 'timestamptz') continue
      const x = isExpression(part) ? `(${await this.#binder.printExpression(part)})` : identifier(field.name)
      const sql = (await this.#converted(x, operand, site)) ?? localConstant(x, part, site)
      if (sql === undefined) continue
      const value = await this.#binder.expression(sql)
      replaceNode(
        part,
        isExpression(part)
          ? { ...value, alias: part.alias }
          : withReplaced({ ...part }, [{ key: field.name, value }]),
      )
    }
  }

  /** @param x The operand as SQL. @returns undefined if it stays an instant */
  async #converted(x: string, operand: Operand, site: QueryPart): Promise<string | undefined> {
    const local = (instant: string): string =>
      `timezone(CASE WHEN ${isUtcMidnight(instant)} THEN 'UTC' ELSE ${literal(this.#spec.settings.timeZone)} END, ${instant})`
    // The difference of two DATEs would be a number instead of an interval.
    const day = isExpression(site) && calledName(site) === '-' ? atUtc(x) : `${atUtc(x)}::DATE`
    const value = this.#valueOf(operand.part)
    if (Array.isArray(value)) {
      // Data skipping needs the list as a constant.
      const [row] = await this.#binder.database.rows<[string]>(
        `SELECT list_transform(${x}, lambda v: ${local('v')})::VARCHAR`,
      )
      return `${literal(row![0])}::TIMESTAMP[]`
    }
    if (value !== undefined) return isDay(value) ? day : undefined
    const comesFrom = async (dates: readonly DateColumn[]): Promise<boolean> =>
      fieldOf(await typeIn(this.#query, operand.part, this.#binder, this.#asDays(dates)), operand)?.type
        .kind === 'date'
    // Trying the columns that the operand names first saves a probe for each of the others.
    const written = expressionsIn(operand.part).flatMap(nameParts)
    const named = this.#dates.filter(({ name }) => written.map(folded).includes(folded(name)))
    const origins = (await comesFrom(named)) ? named : this.#dates
    if (origins !== named && !(await comesFrom(origins))) return undefined
    if (EQUALITY.test(site.type) && Object.values(site).flat().includes(operand.part)) return local(x)
    for (const date of origins) {
      const isNeeded = !(await comesFrom(origins.filter(each => each !== date)))
      if (isNeeded && !(await date.holdsDays())) return undefined
    }
    return day
  }

  /** Binds these columns, and the days among the parameters, as DATE. What passes them on is then a DATE too. */
  #asDays(dates: readonly DateColumn[]): (node: object) => object | undefined {
    return node => {
      if (isFrom(node) && node.type === 'BASE_TABLE')
        return withReplaced(
          node,
          dates.flatMap(({ table, name }) => (table === node.table_name ? { key: name, value: DAY } : [])),
        )
      if (!isExpression(node) || !this.#valuesOf(node).every(isDay)) return undefined
      const days = { ...withArguments(node, [DAY]), function_name: 'list_value' }
      return Array.isArray(this.#valueOf(node)) ? days : { ...DAY, alias: node.alias }
    }
  }

  async #typeOf(part: QueryPart, scope: Query): Promise<DataType | undefined> {
    if (this.#valueOf(part) !== undefined)
      return this.#valuesOf(part).some(types.isDate) ? TIMESTAMPTZ : undefined
    if (isExpression(part) && part.class === 'CONSTANT') return undefined
    if (isExpression(part) && castsTo(part, DATE)) return DATE
    return await getOrInsert(
      getOrInsert(this.#known, scope, () => new Map()),
      signature(part),
      () => typeIn(this.#query, part, this.#binder),
    )
  }

  /** Undefined unless the part is a parameter. */
  #valueOf(part: QueryPart): unknown {
    return isExpression(part) ? this.#spec.parameters.get(parameterOf(part)) : undefined
  }

  #valuesOf(part: QueryPart): unknown[] {
    return [this.#valueOf(part)].flat().filter(value => value !== null)
  }
}

/** The names in lists such as `t(a, b)`, which rename columns by position. */
function listedNames(query: Query): string[] {
  const names: unknown[] = []
  walk(query, node => void names.push(Reflect.get(node, 'aliases'), Reflect.get(node, 'column_name_alias')))
  return names.flat().filter(name => typeof name === 'string')
}

/** DuckDB's optimizer compares a DATE with a constant instant by its time of day in UTC, which misses local midnight. */
function localConstant(x: string, part: QueryPart, site: QueryPart): string | undefined {
  const isConstant = isExpression(part) && expressionsIn(part).every(each => each.class !== 'COLUMN_REF')
  return isConstant && site.type.startsWith('COMPARE_') ? `${x}::TIMESTAMP` : undefined
}

function castsTo(expression: Expression, type: DataType): boolean {
  return expression.class === 'CAST' && expression.cast_type.id === sqlName(type)
}

function isDateOrDateList(type: DataType): boolean {
  return (type.kind === 'list' ? type.item : type).kind === 'date'
}

function fieldsOf(type: DataType | undefined): readonly TypedColumn[] {
  return type?.kind === 'struct' ? type.fields : []
}

function fieldOf(type: DataType | undefined, { column }: Operand): TypedColumn | undefined {
  if (column === undefined) return type && { name: '', type }
  return typeof column === 'number'
    ? fieldsOf(type)[column]
    : fieldsOf(type).find(({ name }) => folded(name) === folded(column))
}
