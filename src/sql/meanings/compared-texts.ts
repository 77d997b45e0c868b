import {
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  isDateOrTimestamp,
  isInstant,
  isNumeric,
  scaleOf,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
} from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { conversionOf } from '../conversions/conversion.ts'
import { LOSSES, lossesOf, type Loss } from '../conversions/losses.ts'
import { castOperand } from '../conversions/time-casts.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import { argumentsOf, calledName, constant, fieldsOf, operationName, statedType } from '../parser/nodes.ts'
import { groupsIn, type Operand } from '../parser/operand-groups.ts'
import {
  isExpression,
  ownExpressions,
  queriesIn,
  replaceNode,
  type Expression,
  type Query,
} from '../parser/tree.ts'
import { warnOfLoss, type CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/** Among operands of several kinds, DuckDB converts to the first of these. */
const PRECEDENCE: readonly DataType['kind'][] = [
  'float',
  'decimal',
  'integer',
  'timestamptz',
  'timestamp',
  'date',
]
/** With more places, a decimal would have no room for a BIGINT. */
const PLACES_MAX = 19
const REPORTED = ['refuse', 'warn'] as const
type Report = (typeof REPORTED)[number]
const PATTERNS = [...new Set(Object.values<Loss>(LOSSES).flatMap(({ pattern }) => pattern ?? []))]
/** These convert a text to the type of their result, which for some numbers is not that of the other operand. */
const ARITHMETIC = /^(?:[-*%]|\/\/)$/
const SEARCHES = /^(?:list|array)_(?:position|indexof)$/

/**
 * DuckDB casts a constant text to the type of the value beside it. This avoids what that would lose, refuses it, or warns of it:
 *
 *   seen < '2026-06-01T00:00:00+02:00'  →  seen < '2026-05-31 22:00:00+00'
 *   count > '1.5'                       →  count > '1.5'::DECIMAL(38,1)
 *   day > '22/01/26'                    →  an error
 */
export class ComparedTexts {
  readonly #query: CheckedQuery
  readonly #types: OperandTypes
  /** These are made last, because a query does not bind while only one copy of a GROUP BY key has changed. */
  readonly #replacements = new Map<Expression, Expression>()

  constructor(query: CheckedQuery) {
    this.#query = query
    this.#types = new OperandTypes(query)
  }

  /** Changes the tree. @throws SQL_INVALID */
  async convert(): Promise<void> {
    for (const scope of queriesIn(this.#query.tree))
      for (const site of ownExpressions(Object.values(scope))) {
        for (const cast of checkedCasts(site)) await this.#checkYears(cast, scope)
        for (const group of operandsOf(site)) await this.#convertConstants(group, site, scope)
      }
    for (const [text, other] of this.#replacements) replaceNode(text, { ...other, alias: text.alias })
  }

  /**
   * The type in which to compare a value with the texts of a list.
   * @param described The value's own type.
   * @throws SQL_INVALID
   */
  async typeForList(texts: readonly string[], value: Expression, described: DataType): Promise<DataType> {
    if (!texts.some(mayLose)) return described
    const to = this.#types.withMeaning(described, { part: value })
    for (const response of REPORTED)
      for (const loss of comparisonLosses(to, response)) await this.#report(loss, texts, to, response)
    for (const loss of comparisonLosses(to, 'avoid'))
      if (isDateOrTimestamp(to) && !isInstant(to)) await this.#report(loss, texts, to, 'refuse')
      else if ((await this.#suffering(loss, texts, to)).length > 0)
        return loss === LOSSES.offsetOfInstant ? TIMESTAMPTZ : numberTypeFor(texts, to)
    return described
  }

  async #convertConstants(group: readonly Operand[], site: Expression, scope: Query): Promise<void> {
    const constants = group
      .map(({ part }) => part)
      .filter(isExpression)
      .filter(each => mayLose(this.#types.textOf(each) ?? ''))
    const to = constants.length === 0 ? undefined : await this.#commonType(group, site, scope)
    if (to === undefined) return
    const textsOf = (some: readonly Expression[]): string[] => some.map(each => this.#types.textOf(each)!)
    const report = (loss: Loss, response: Report): Promise<void> => {
      const affected = constants.filter(each => !(loss.roundsDown && mayRoundDown(each, site)))
      return this.#report(loss, textsOf(affected), to, response)
    }
    for (const response of REPORTED)
      for (const loss of comparisonLosses(to, response)) await report(loss, response)
    for (const loss of comparisonLosses(to, 'avoid')) {
      // Another type for the constant would change that of a result, as in coalesce().
      if (!isDateOrTimestamp(to) && !isComparison(site)) {
        await report(loss, 'refuse')
        continue
      }
      const exact = await this.#exactValues(await this.#suffering(loss, textsOf(constants), to), to)
      for (const each of constants) {
        const value = exact.get(this.#types.textOf(each)!)
        if (value !== undefined) this.#replacements.set(each, value)
      }
    }
  }

  /** A written cast may drop a time or round a number on purpose, but `DATE '22/01/26'` never means the year 22. */
  async #checkYears(cast: Expression, scope: Query): Promise<void> {
    const texts = (cast.class === 'CAST' ? [cast.child] : argumentsOf(cast))
      .flatMap(itemsOf)
      .flatMap(each => this.#types.valueOf(each))
      .filter(value => typeof value === 'string')
      .filter(text => LOSSES.century.pattern.test(text))
    if (texts.length === 0) return
    const type = statedType(cast) ?? (await this.#types.of({ part: cast }, scope))
    const to = type?.kind === 'list' ? type.item : type
    if (to === undefined || !LOSSES.century.applies(VARCHAR, to)) return
    const [text] = await this.#suffering(LOSSES.century, texts, to)
    if (text !== undefined)
      throw sqlInvalid(`${literal(text)} is cast to ${sqlName(to)}, but ${LOSSES.century.reasons.comparison}`)
  }

  async #exactValues(texts: readonly string[], to: DataType): Promise<Map<string, Expression>> {
    const { binder } = this.#query
    const values = new Map<string, Expression>()
    if (texts.length === 0) return values
    if (isDateOrTimestamp(to)) {
      const converted = isInstant(to) ? 'v::TIMESTAMPTZ::VARCHAR' : castOperand('v', VARCHAR, to)
      const rows = await binder.database.rows<[string, string]>(`SELECT v, ${converted} ${fromTexts(texts)}`)
      return new Map(rows.map(([text, inUtc]) => [text, constant(inUtc)]))
    }
    const type = sqlName(numberTypeFor(texts, to))
    for (const text of texts) values.set(text, await binder.expression(`${literal(text)}::${type}`))
    return values
  }

  async #report(loss: Loss, texts: readonly string[], to: DataType, response: Report): Promise<void> {
    const [text] = await this.#suffering(loss, texts, to)
    if (text === undefined) return
    const message = `${literal(text)} is converted to ${sqlName(to)} like the value beside it, and ${loss.reasons?.comparison}`
    if (response === 'refuse') throw sqlInvalid(message)
    warnOfLoss(this.#query, message)
  }

  /** The texts that have a loss. Those that are not valid are left to DuckDB's error. */
  async #suffering(loss: Loss, texts: readonly string[], to: DataType): Promise<string[]> {
    const candidates = texts.filter(text => loss.pattern?.test(text))
    if (candidates.length === 0) return []
    const conversion = conversionOf('v', VARCHAR, to)
    const result = `coalesce(${conversion.result}, TRY_CAST(v AS ${sqlName(to)}))`
    const condition = `${result} IS NOT NULL AND (${loss.occurs(conversion)})`
    const rows = await this.#query.binder.database.rows<[string]>(
      `SELECT v ${fromTexts(candidates)} WHERE ${condition}`,
    )
    return rows.flat()
  }

  /** The type that DuckDB gives the constant texts of a group, if that can lose anything. */
  async #commonType(
    group: readonly Operand[],
    site: Expression,
    scope: Query,
  ): Promise<DataType | undefined> {
    const types: DataType[] = []
    for (const value of group.filter(
      ({ part }) => !isExpression(part) || this.#types.textOf(part) === undefined,
    )) {
      const type = await this.#types.of(value, scope)
      if (type === undefined) return undefined
      types.push(type.kind === 'list' ? type.item : type)
    }
    if (ARITHMETIC.test(calledName(site)) && types.every(isNumeric))
      return await this.#types.of({ part: site }, scope)
    const kind = PRECEDENCE.find(each => types.some(type => type.kind === each))
    const candidates = types.filter(type => type.kind === kind).sort((a, b) => scaleOf(b) - scaleOf(a))
    const instant = candidates.find(isInstant)
    return instant !== undefined && this.#query.spec.isZoned ? TIMESTAMPTZ : (instant ?? candidates[0])
  }
}

function comparisonLosses(to: DataType, response: Report | 'avoid'): Loss[] {
  return lossesOf({ from: VARCHAR, to }, 'comparison', response)
}

function mayLose(text: string): boolean {
  return PATTERNS.some(pattern => pattern.test(text))
}

/** The groups of operands that get one type without a written cast. */
function operandsOf(site: Expression): Operand[][] {
  const asOperands = (parts: readonly Expression[]): Operand[] => parts.map(part => ({ part }))
  if (site.class === 'BETWEEN') return [asOperands([site.input, site.lower, site.upper])]
  if (isCast(site)) return []
  if (ARITHMETIC.test(calledName(site))) return [asOperands(argumentsOf(site))]
  if (site.class === 'SUBQUERY' && site.child)
    return fieldsOf(site.child).map((part, column) => [{ part }, { part: site.subquery.node, column }])
  const groups = SEARCHES.test(calledName(site)) ? [argumentsOf(site)] : groupsIn(site)
  return groups.map(group => asOperands(isComparison(site) ? group.flatMap(itemsOf) : group))
}

/** The items of a list that is written out, or else the value itself. */
function itemsOf(value: Expression): Expression[] {
  const isList = calledName(value) === 'list_value' || value.type === 'ARRAY_CONSTRUCTOR'
  return isList ? argumentsOf(value) : [value]
}

function isCast(site: Expression): boolean {
  return site.class === 'CAST' || calledName(site) === 'date'
}

/** A TRY_CAST counts only as the operand of a comparison. Elsewhere it may be a test whether the text is valid. */
function checkedCasts(site: Expression): Expression[] {
  const isTry = (each: Expression): boolean => each.class === 'CAST' && each.try_cast
  if (isCast(site)) return isTry(site) ? [] : [site]
  return isComparison(site) ? groupsIn(site).flat().filter(isTry) : []
}

function isComparison(site: Expression): boolean {
  return /^COMPARE_|^nullif$|^SUBQUERY$/.test(operationName(site))
}

/** `day <= '2026-01-31 23:59:59'` means the same without its time, and so does `date_diff('day', …)`. */
function mayRoundDown(text: Expression, site: Expression): boolean {
  if (site.class === 'BETWEEN') return text === site.upper
  if (site.class !== 'COMPARISON') return !isComparison(site)
  return text === site.right
    ? site.type === 'COMPARE_LESSTHANOREQUALTO' || site.type === 'COMPARE_GREATERTHAN'
    : site.type === 'COMPARE_GREATERTHANOREQUALTO' || site.type === 'COMPARE_LESSTHAN'
}

/** A type with the places of these numbers and of the other operand. */
function numberTypeFor(texts: readonly string[], other: DataType): DataType {
  const placesOf = (text: string): number =>
    (/\.(\d*)/.exec(text)?.[1]?.length ?? 0) - Number(/e([+-]?\d+)/i.exec(text)?.[1] ?? 0)
  const places = texts.reduce((most, text) => Math.max(most, placesOf(text)), scaleOf(other))
  return places > PLACES_MAX ? DOUBLE : decimalType(DECIMAL_DIGITS_MAX, places)
}

function fromTexts(texts: readonly string[]): string {
  return `FROM unnest(${literalList(texts)}) AS texts(v)`
}
