import { types } from 'node:util'
import { timeKindOf } from '../../duckdb/parameters.ts'
import { DATE, TIMESTAMPTZ, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { atUtc, holdsDates, isDay, isUtcMidnight } from '../../duckdb/values/instants.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { candidatesOf, type Flow, type ValueLineage } from '../../lineage/flows.ts'
import type { QueryLineage } from '../../lineage/query-lineage.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { calledName, parameterOf, signature, statedType } from '../../parser/nodes.ts'
import { operandGroups, type Operand } from '../../parser/operand-groups.ts'
import { expressionsIn, isExpression, isQuery, replaceNode, type Query } from '../../parser/tree.ts'
import { inBindOrder, typeIn, withReplaced, type QueryPart } from '../../parser/binding/type-probe.ts'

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

/**
 * JavaScript gets a DATE as a `Date` at midnight UTC, but outside UTC DuckDB takes a DATE for local midnight. This turns
 * such a `Date` back into its day wherever it meets a DATE. Hourly events are at midnight UTC once a day, so except in a
 * test for equality, a column counts as days only if all its values do.
 *
 *     WHERE due < $day
 *     WHERE due < timezone('UTC', $day)::DATE
 */
export class DayConversion {
  readonly #query: Query
  readonly #dates: readonly DateColumn[]
  readonly #spec: DaySettings
  readonly #binder: Binder
  readonly #lineage: QueryLineage
  /** Long conditions repeat their columns, and each probe binds the whole query. */
  readonly #known = new Map<Query, Map<string, Promise<DataType | undefined>>>()

  constructor(
    query: Query,
    lineage: QueryLineage,
    dates: readonly DateColumn[],
    spec: DaySettings,
    binder: Binder,
  ) {
    this.#query = query
    this.#dates = dates
    this.#spec = spec
    this.#binder = binder
    this.#lineage = lineage
  }

  /** Changes the tree. */
  async convert(): Promise<void> {
    if (this.#dates.length === 0 && !this.#statesInstant(this.#query)) return
    const { parameters } = this.#spec
    const mayNeedConversion = (operand: Operand): boolean =>
      passesDates(this.#lineageOf(operand), parameters) ||
      (isExpression(operand.part) && this.#statesInstant(operand.part))
    for (const [site, scope] of inBindOrder(this.#query, this.#query)) {
      if (isQuery(site) && !this.#lineage.ofColumn(site).some(flow => isOfDates(flow, parameters))) continue
      const namesOf = async (part: QueryPart): Promise<string[]> =>
        fieldsOf(await this.#typeOf(part, scope)).map(({ name }) => name)
      for (const group of await operandGroups(site, namesOf))
        if (group.some(mayNeedConversion)) await this.#convertGroup(group, site, scope)
    }
  }

  /** Whether it has a `Date` parameter or a cast to TIMESTAMPTZ. */
  #statesInstant(part: QueryPart): boolean {
    return expressionsIn(part).some(
      each => statedType(each)?.kind === 'timestamptz' || this.#valuesOf(each).some(types.isDate),
    )
  }

  #lineageOf({ part, column }: Operand): ValueLineage {
    return isExpression(part) ? this.#lineage.ofExpression(part) : this.#lineage.ofColumn(part, column)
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
      const sql = await this.#converted(x, operand, site)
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
    const lineage = this.#lineageOf(operand)
    if (!passesDates(lineage, this.#spec.parameters)) return undefined
    if (EQUALITY.test(site.type) && Object.values(site).flat().includes(operand.part)) return local(x)
    for (const { source } of candidatesOf(lineage)) {
      if (source.kind !== 'column') continue
      const date = this.#dates.find(({ table, name }) => table === source.table && name === source.name)
      if (date !== undefined && !(await date.holdsDays())) return undefined
    }
    return day
  }

  async #typeOf(part: QueryPart, scope: Query): Promise<DataType | undefined> {
    if (this.#valueOf(part) !== undefined) {
      const values = this.#valuesOf(part)
      if (values.some(types.isDate)) return TIMESTAMPTZ
      return values.some(value => timeKindOf(value) === 'date') ? DATE : undefined
    }
    if (isExpression(part) && part.class === 'CONSTANT') return undefined
    if (isExpression(part) && statedType(part)?.kind === 'date') return DATE
    return await this.#known
      .getOrInsertComputed(scope, () => new Map())
      .getOrInsertComputed(signature(part), () => typeIn(this.#query, part, this.#binder))
  }

  /** Undefined unless the part is a parameter. */
  #valueOf(part: QueryPart): unknown {
    return isExpression(part) ? this.#spec.parameters.get(parameterOf(part)) : undefined
  }

  #valuesOf(part: QueryPart): unknown[] {
    return [this.#valueOf(part)].flat().filter(value => value !== null)
  }
}

/** Whether a value is a column of `Date` values or a day among the parameters, or a choice between those and DATEs. */
export function passesDates(value: ValueLineage, parameters: DaySettings['parameters']): boolean {
  const candidates = candidatesOf(value)
  // A text literal takes the type of the values beside it.
  const mayBeDay = (flow: Flow): boolean =>
    isOfDates(flow, parameters) || flow.type?.kind === 'date' || flow.type?.kind === 'text'
  return candidates.some(flow => isOfDates(flow, parameters)) && candidates.every(mayBeDay)
}

function isOfDates({ source, from, type, how }: Flow, parameters: DaySettings['parameters']): boolean {
  if (how !== 'passed' && how !== 'unknown') return false
  if (source.kind === 'column') return from.length === 0 && type !== undefined && holdsDates(type)
  const values = [parameters.get(parameterOf(source.expression))].flat()
  return values.every(value => value === null || isDay(value))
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
