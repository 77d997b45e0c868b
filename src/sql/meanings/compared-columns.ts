import {
  containsKind,
  containsType,
  DATE,
  DECIMAL_DIGITS_MAX,
  decimalType,
  isDateOrTimestamp,
  isNumeric,
  scaleOf,
  VARCHAR,
  type DataType,
} from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { conversionOf } from '../conversions/conversion.ts'
import { LOSSES } from '../conversions/losses.ts'
import { castOperand, hasIgnoredEnding, IGNORED_ENDING } from '../conversions/time-casts.ts'
import { atUtc } from '../duckdb/values/instants.ts'
import { FAILURE_MARK, failingCondition } from '../duckdb/sql-errors.ts'
import { literal } from '../duckdb/sql-text.ts'
import type { Flow } from '../lineage/flows.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { isRandomCall } from '../parser/functions.ts'
import {
  argumentsOf,
  calledName,
  castKind,
  column,
  constantValue,
  operationName,
  signature,
  withColumns,
} from '../parser/nodes.ts'
import { groupsIn, operandGroups, type Operand } from '../parser/operand-groups.ts'
import {
  isExpression,
  isFrom,
  isQuery,
  ownExpressions,
  queriesIn,
  replaceNode,
  walk,
  type Expression,
  type Query,
} from '../parser/tree.ts'
import { withReplaced, type QueryPart } from '../parser/binding/type-probe.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/** DuckDB casts a text that is no constant only for these comparisons. For the others it demands a written cast. */
const EQUALITY = /^(?:COMPARE_(?:EQUAL|NOTEQUAL|(?:NOT_)?(?:IN|DISTINCT_FROM))|nullif)$/
/** DuckDB casts all of these as it does a text. */
const TEXT_KINDS: readonly DataType['kind'][] = ['text', 'json', 'enum']
const TIME_KINDS: readonly DataType['kind'][] = ['date', 'timestamp', 'timestamptz']
const SHORT_YEAR_ADVICE = `has no year of four digits: give its format, as in strptime(text, '%d/%m/%y')`

/**
 * A text that is compared with another type may also arrive as a column, as from the source of a MERGE. This converts it
 * as a write does, so that a key matches its stored value:
 *
 *   seen = text_column  →  seen = timezone('UTC', text_column::TIMESTAMPTZ)
 *   day = text_column   →  day = CASE WHEN ‹it has a short year› THEN ‹failure› ELSE text_column END
 *   2 = text_column     →  2 = CASE WHEN ‹it has a fraction› THEN ‹failure› ELSE text_column END
 *
 * The operand of a written cast, as in `text_column::DATE`, gets the same check for a short year. A text that becomes a
 * TIMESTAMP is also checked for an ending that the cast would ignore, such as `PM`.
 */
export class ComparedColumns {
  readonly #query: CheckedQuery
  readonly #types: OperandTypes
  /** These are made last, because a query does not bind while only one copy of a GROUP BY key has changed. */
  readonly #changes: { operand: Operand; change: (text: Expression) => Promise<Expression> }[] = []

  constructor(query: CheckedQuery) {
    this.#query = query
    this.#types = new OperandTypes(query)
  }

  /** Changes the tree. */
  async convert(): Promise<void> {
    const { tree, tables } = this.#query
    const mayCast = [...tables.values()]
      .flat()
      .some(({ type }) => containsType(type, part => this.#exactCast(part) !== undefined))
    for (const scope of queriesIn(tree)) {
      const sites = sitesIn(scope)
      const checked = new Set(ownExpressions(sites.filter(isGeneratedCheck)))
      for (const site of sites) {
        if (isExpression(site) && !checked.has(site)) await this.#checkCast(site, scope)
        for (const group of await this.#groupsOf(site, scope)) {
          if (group.length < 2) continue
          if (mayCast && isExpression(site)) this.#castExactly(group)
          await this.#checkTexts(group, scope)
        }
      }
    }
    // A change copies its operand, so the changes within that come first.
    for (const { operand, change } of this.#changes.toReversed()) {
      const { part } = operand
      if (isExpression(part)) replaceNode(part, { ...(await change(part)), alias: part.alias })
      else {
        const key = String(operand.column)
        replaceNode(part, withReplaced({ ...part }, [{ key, value: await change(column(key)) }]))
      }
    }
  }

  /** The operands of a test for equality, or of a join's USING, apart from the texts that are literals or parameters. */
  async #groupsOf(site: QueryPart, scope: Query): Promise<Operand[][]> {
    if (site.type === 'JOIN')
      return await operandGroups(site, async part =>
        (await this.#types.columnsOf(part, scope)).map(({ name }) => name),
      )
    if (!isExpression(site) || !EQUALITY.test(operationName(site))) return []
    return groupsIn(site).map(group =>
      group.filter(each => this.#types.textOf(each) === undefined).map(part => ({ part })),
    )
  }

  /** Asking DuckDB for a type binds the whole query, so it is done only for operands whose lineage suggests that type. */
  async #checkTexts(group: readonly Operand[], scope: Query): Promise<void> {
    const types = this.#types
    const candidates = group.filter(each => types.lineageOf(each).some(suggestsText))
    const others = group.filter(
      each =>
        candidates.some(text => text !== each) &&
        !printsDate(each) &&
        types.lineageOf(each).some(suggestsDateOrNumber),
    )
    for (const operand of candidates) {
      const beside = others.filter(each => each !== operand)
      const from = beside.length === 0 ? undefined : await types.of(operand, scope)
      if (from === undefined || !TEXT_KINDS.includes(from.kind)) continue
      const to = await this.#commonType(beside, scope)
      if (to !== undefined)
        this.#changes.push({ operand, change: text => withCheck(text, from, to, this.#query.binder) })
    }
  }

  async #checkCast(cast: Expression, scope: Query): Promise<void> {
    const part = operandOfTimeCast(cast)
    if (part === undefined) return
    const types = this.#types
    const operand = { part }
    const isTry = cast.class === 'CAST' && cast.try_cast
    const isWallClock = cast.class === 'CAST' && castKind(cast) === 'timestamp'
    const constant = types.textOf(part) ?? ''
    // `ComparedTexts` has refused the other constants that have a short year.
    const isMisread =
      (isTry && LOSSES.century.pattern.test(constant)) || (isWallClock && IGNORED_ENDING.test(constant))
    if (types.valueOf(part) !== undefined && !isMisread) return
    if (!types.lineageOf(operand).some(mayBeText)) return
    // `COLUMNS(…)` may stand for columns of several types.
    const hasStar = ownExpressions(part).some(each => each.class === 'STAR')
    const from = hasStar ? VARCHAR : await types.of(operand, scope)
    if (from === undefined || !TEXT_KINDS.includes(from.kind)) return
    const checked = (value: string): string => {
      const text = textIn(value, from)
      const failure = failingCondition(
        `${text} || ${literal(` is cast to a date, but ${SHORT_YEAR_ADVICE}`)}`,
      )
      const result = (failing: string): string =>
        isTry ? 'NULL' : `cast_to_type(${failing}::VARCHAR, ${value})`
      const ending = isWallClock ? ` WHEN ${hasIgnoredEnding(text)} THEN ${result(endingFailure(text))}` : ''
      return `CASE WHEN ${hasShortYear(text)} THEN ${result(failure)}${ending} ELSE ${value} END`
    }
    this.#changes.push({ operand, change: text => usedInCheck(text, checked, this.#query.binder) })
  }

  /** A date or timestamp among the operands' types, or else the number with the most places. */
  async #commonType(operands: readonly Operand[], scope: Query): Promise<DataType | undefined> {
    // One question to DuckDB serves all constants of a kind, because an IN list may have thousands.
    const kindOf = (operand: Operand): unknown => {
      const { part } = operand
      if (!isExpression(part)) return operand
      if (part.class === 'CONSTANT') return signature(part.value.type)
      const value = this.#types.valueOf(part)
      return value === undefined ? operand : `${typeof value} ${Number.isInteger(value)}`
    }
    const types: DataType[] = []
    for (const operand of new Map(operands.map(each => [kindOf(each), each])).values()) {
      const type = await this.#types.of(operand, scope)
      if (type !== undefined) types.push(type)
    }
    const numbers = types.filter(isNumeric).sort((a, b) => scaleOf(b) - scaleOf(a))
    return types.find(isDateOrTimestamp) ?? numbers.find(({ kind }) => kind === 'float') ?? numbers[0]
  }

  #castExactly(group: readonly Operand[]): void {
    const { binder } = this.#query
    const types = group.map(each => this.#types.traced(each))
    const sql = types.map(type => type && this.#exactCast(type)).find(Boolean)
    if (sql === undefined) return
    for (const operand of group.filter((_, at) => types[at]?.kind === 'text'))
      this.#changes.push({
        operand,
        change: async text => withColumns(await binder.expression(sql), { x: text }),
      })
  }

  /** SQL that converts the text `x` as a write does. Undefined if DuckDB's cast will do. */
  #exactCast(to: DataType): string | undefined {
    if (LOSSES.offsetOfInstant.applies(VARCHAR, to))
      return this.#query.spec.isZoned ? undefined : atUtc('x::TIMESTAMPTZ')
    if (LOSSES.offsetOfNanoseconds.applies(VARCHAR, to))
      return `${castOperand('x', VARCHAR, to)}::${sqlName(to)}`
    if (!LOSSES.jsonSyntax.applies(VARCHAR, to) || !containsKind(to, 'text') || containsKind(to, 'enum'))
      return undefined
    const isJson = LOSSES.jsonSyntax.occurs(conversionOf('x', VARCHAR, to))
    return `CASE WHEN ${isJson} THEN coalesce(TRY_CAST(x::JSON AS ${sqlName(to)}), x::${sqlName(to)}) ELSE x::${sqlName(to)} END`
  }
}

/** The expressions and joins of a query without those of its subqueries, the outer ones first. */
function sitesIn(scope: Query): QueryPart[] {
  const sites: QueryPart[] = []
  walk(Object.values(scope), node => {
    if (isExpression(node) || (isFrom(node) && node.type === 'JOIN')) sites.push(node)
    return !isQuery(node)
  })
  return sites
}

/** What `x::DATE`, `date(x)` or a cast to a timestamp converts. */
function operandOfTimeCast(site: Expression): Expression | undefined {
  if (site.class !== 'CAST') return calledName(site) === 'date' ? argumentsOf(site)[0] : undefined
  return TIME_KINDS.includes(castKind(site)) ? site.child : undefined
}

/** A CASE with which a DataFrame, PostgreSQL's dialect or `withCheck` guards the casts in it. */
function isGeneratedCheck(site: QueryPart): boolean {
  if (!isExpression(site) || site.class !== 'CASE') return false
  const constants = new Set<unknown>()
  walk(
    site.case_checks.map(each => each.when_expr),
    node => {
      if (!isExpression(node)) return !isQuery(node)
      constants.add(constantValue(node))
      return node.class !== 'CASE'
    },
  )
  return constants.has(LOSSES.century.pattern.source) || constants.has(FAILURE_MARK)
}

/** Copies of checks within checks would grow exponentially. */
function isCopyable(part: Expression): boolean {
  return (
    part.class !== 'SUBQUERY' &&
    calledName(part) !== 'unnest' &&
    !isRandomCall(part) &&
    !isGeneratedCheck(part)
  )
}

/** The usual way to compare a date with a text. */
function printsDate({ part }: Operand): boolean {
  return isExpression(part) && operationName(part) === 'strftime'
}

function suggestsText({ type }: Flow): boolean {
  return type !== undefined && containsKind(type, ...TEXT_KINDS)
}

function mayBeText(flow: Flow): boolean {
  return flow.type === undefined || flow.how === 'printed' || suggestsText(flow)
}

function suggestsDateOrNumber({ type, how }: Flow): boolean {
  if (how === 'printed') return false
  return type === undefined || containsType(type, part => isDateOrTimestamp(part) || isNumeric(part))
}

/** The same text, but the query fails for a value that a cast to `to` would misread. */
export async function withCheck(
  operand: Expression,
  from: DataType,
  to: DataType,
  binder: Binder,
): Promise<Expression> {
  if (!isDateOrTimestamp(to) && to.kind !== 'integer' && to.kind !== 'decimal') return operand
  const checked = (value: string): string => {
    const { occurs, reason } = isDateOrTimestamp(to)
      ? { occurs: hasShortYear(textIn(value, from)), reason: `a date, but ${SHORT_YEAR_ADVICE}` }
      : roundingOf(value, to)
    const failure = failingCondition(`${value} || ${literal(` is compared with ${reason}`)}`)
    const type = from.kind === 'json' ? 'JSON' : 'VARCHAR'
    const text = textIn(value, from)
    const ending =
      to.kind === 'timestamp' ? ` WHEN ${hasIgnoredEnding(text)} THEN ${endingFailure(text)}::${type}` : ''
    return `CASE WHEN ${occurs} THEN ${failure}::${type}${ending} ELSE ${value} END`
  }
  return await usedInCheck(operand, checked, binder)
}

/**
 * SQL that uses an operand several times. A lambda computes a udf, a random value or a subquery only once. All else is copied, because a
 * condition with a lambda skips no files and is no key of a join.
 *
 *   copied    CASE WHEN ‹test of code› THEN … ELSE code END
 *   computed  list_transform([f(code)], lambda v: CASE WHEN ‹test of v› THEN … ELSE v END)[1]
 *
 * @param others The expressions that further names in the SQL stand for.
 */
export async function usedInCheck(
  operand: Expression,
  use: (value: string) => string,
  binder: Binder,
  others: Readonly<Record<string, Expression>> = {},
): Promise<Expression> {
  const isCopied = !binder.callsUdf(operand) && ownExpressions(operand).every(isCopyable)
  const sql = isCopied ? use('x') : `list_transform([x], lambda v: ${use('v')})[1]`
  return withColumns(await binder.expression(sql), { ...others, x: operand })
}

/** A cast reads a JSON string without its quotes. */
function textIn(value: string, type: DataType): string {
  return type.kind === 'json' ? `(${value} ->> '$')` : `${value}::VARCHAR`
}

/** It leaves a text that is not valid to DuckDB's error. */
function hasShortYear(text: string): string {
  const conversion = conversionOf(text, VARCHAR, DATE)
  return `${LOSSES.century.occurs(conversion)} AND ${conversion.result} IS NOT NULL`
}

function endingFailure(text: string): string {
  return failingCondition(
    `${text} || ${literal(` is cast to a TIMESTAMP, and ${LOSSES.endingOfTime.reasons.comparison}`)}`,
  )
}

/** `occurs` is SQL. It leaves a text that is not valid to DuckDB's error. */
function roundingOf(text: string, to: DataType): { occurs: string; reason: string } {
  const conversion = conversionOf(text, VARCHAR, decimalType(DECIMAL_DIGITS_MAX, scaleOf(to)))
  // These tests rule out most values, for much less than the casts cost.
  const hasPlaces = `contains(${text}, '.') AND ${text} LIKE '%.${'_'.repeat(scaleOf(to) + 1)}%'`
  const hasExponent = `contains(${text}, '-') AND contains(lower(${text}), 'e-')`
  const isRounded = `regexp_matches(${text}, ${literal(LOSSES.placesOfText.pattern.source)}) AND (${LOSSES.placesOfText.occurs(conversion)})`
  return {
    occurs: `(${hasPlaces} OR ${hasExponent}) AND ${isRounded} AND ${conversion.result} IS NOT NULL`,
    reason: `${sqlName(to)}, and would be rounded: compare texts, as in code = '7', or cast the text to a DECIMAL that holds all its digits, as in code::DECIMAL(38,10)`,
  }
}
