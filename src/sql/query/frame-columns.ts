import {
  BIGINT,
  DOUBLE,
  INSTANT,
  TIMESTAMP,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import { identifier, literal, renamed } from '../duckdb/sql-text.ts'
import { withoutPointZero } from '../duckdb/values/value-text.ts'
import type { Step } from '../planner/steps/step.ts'
import type { BoundQuery } from './query-run.ts'

const COUNT: DataType = { ...BIGINT, meaning: 'js-number' }

/** The type in which JavaScript gets a value. It differs for the counts and sums of a DataFrame. */
export function receivedType(type: DataType): DataType {
  return type.kind === 'integer' && type.meaning === 'js-number' ? DOUBLE : type
}

/** The columns whose meaning only a DataFrame's compiler knows. */
interface Meanings {
  /** Large integers among them are saved as BIGINT, as in Spark. */
  numbers: readonly { name: string }[]
  instants: readonly { name: string }[]
  /** Those whose source had no value to infer a type from. */
  empty: readonly { name: string }[]
  /** Those of its sources that a table may do without. */
  implicit: readonly { name: string }[]
}

/** Gives the columns of a DataFrame's query their meanings, and lets INSERT and MERGE match them by name. */
export function withFrameColumns(
  query: BoundQuery,
  { numbers, instants, empty, implicit }: Meanings,
): BoundQuery {
  const typeOf = ({ name, type }: TypedColumn): DataType => {
    if (type.kind === 'integer' && type.bits > 32 && numbers.some(each => each.name === name)) return COUNT
    if ((type.kind === 'text' || type.kind === 'json') && empty.some(each => each.name === name))
      return { ...type, meaning: 'no-values' }
    return isSameType(type, TIMESTAMP) && instants.some(each => each.name === name) ? INSTANT : type
  }
  const columns = query.columns.map(column => ({
    ...column,
    type: typeOf(column),
    isField: true,
    isImplicit: implicit.some(({ name }) => name === column.name),
  }))
  const plan: BoundQuery['plan'] = async rowsMax => {
    const planned = await query.plan(rowsMax)
    return { ...planned, last: converted(planned.last, columns, value => value) }
  }
  return { ...query, columns, plan }
}

/** Converts the counts and sums of a DataFrame to numbers, for rows that go to JavaScript. */
export function withNumbers(last: Step): Step {
  const columns = last.columns.map(each => ({ ...each, type: receivedType(each.type) }))
  return converted(last, columns, value => {
    const text = `${literal(`column ${value} has `)} || ${value} || ', which no number holds exactly; cast it to BIGINT after its last operation'`
    return `CASE WHEN abs(${value}::DOUBLE) > ${Number.MAX_SAFE_INTEGER} THEN error(${text}) ELSE ${value} END`
  })
}

/** For `show()`, which prints a whole number without `.0`. */
export function withNumbersAsText(last: Step): Step {
  const columns = last.columns.map(each => (each.type.kind === 'float' ? { ...each, type: VARCHAR } : each))
  return converted(last, columns, withoutPointZero)
}

/** SQL that is applied to a value before its cast. */
type Preparation = (value: string) => string

/** Casts those columns of a step that have another type in `columns`. */
function converted(step: Step, columns: TypedColumn[], prepare: Preparation): Step {
  const isKept = ({ type }: TypedColumn, at: number): boolean => isSameType(type, step.columns[at]!.type)
  if (columns.every(isKept)) return { ...step, columns }
  const items = columns.map((each, at) => {
    const value = identifier(each.name)
    return isKept(each, at) ? value : `CAST(${prepare(value)} AS ${sqlName(each.type)}) AS ${value}`
  })
  return { ...step, sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, columns)}`, columns }
}
