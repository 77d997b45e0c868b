import { getOrInsert } from '../../base/maps.ts'
import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  isInstant,
  scaleOf,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
} from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { conversionOf } from '../conversions/conversion.ts'
import { LOSSES, lossesOf, type Loss } from '../conversions/losses.ts'
import { atUtc } from '../duckdb/instants.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import {
  calledName,
  constant,
  constantValue,
  operationName,
  parameterOf,
  signature,
} from '../parser/nodes.ts'
import { groupsIn } from '../parser/operand-groups.ts'
import {
  copied,
  isExpression,
  ownExpressions,
  queriesIn,
  replaceNode,
  type Expression,
  type Query,
} from '../parser/tree.ts'
import { typeIn } from '../parser/type-probe.ts'
import { warnOfLoss, type CheckedQuery } from './loss-warnings.ts'
import { marked } from './result-instants.ts'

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
const PATTERNS = [...new Set(Object.values<Loss>(LOSSES).flatMap(({ pattern }) => pattern ?? []))]

/**
 * DuckDB casts a constant text to the type of the value beside it. This avoids what that would lose, or warns of it:
 *
 *   seen < '2026-06-01T00:00:00+02:00'  →  seen < '2026-05-31 22:00:00+00'
 *   count > '1.5'                       →  count > '1.5'::DECIMAL(38,1)
 *   seen = text_column                  →  seen = timezone('UTC', text_column::TIMESTAMPTZ)
 */
export class ComparedTexts {
  readonly #query: CheckedQuery
  #resolved: QueryLineage | undefined
  /** Long conditions repeat their operands, and each probe binds the whole query. */
  readonly #probed = new Map<Query, Map<string, Promise<DataType | undefined>>>()
  /** These are made last, because a query does not bind while only one copy of a GROUP BY key has changed. */
  readonly #replacements = new Map<Expression, Expression>()

  constructor(query: CheckedQuery) {
    this.#query = query
  }

  /** Changes the tree. */
  async convert(): Promise<void> {
    const { tree, tables } = this.#query
    const columns = [...tables.values()].flat()
    const mayConvertColumns = columns.some(({ type }) =>
      containsType(type, part => this.#exactCast(part) !== undefined),
    )
    for (const scope of queriesIn(tree)) {
      for (const site of ownExpressions(Object.values(scope)))
        for (const group of operandsOf(site)) {
          await this.#convertConstants(group, site, scope)
          if (mayConvertColumns && isComparison(site)) await this.#convertColumns(group)
        }
    }
    for (const [text, other] of this.#replacements) replaceNode(text, { ...other, alias: text.alias })
  }

  /** The type in which to compare a value with the texts of a list. @param described The value's own type. */
  async typeForList(texts: readonly string[], value: Expression, described: DataType): Promise<DataType> {
    if (!texts.some(mayLose)) return described
    const to = this.#withMeaning(described, value)
    for (const loss of comparisonLosses(to, 'warn')) await this.#warnOf(loss, texts, to)
    for (const loss of comparisonLosses(to, 'avoid'))
      if ((await this.#suffering(loss, texts, to)).length > 0)
        return loss === LOSSES.offsetOfInstant ? TIMESTAMPTZ : numberTypeFor(texts, to)
    return described
  }

  async #convertConstants(group: readonly Expression[], site: Expression, scope: Query): Promise<void> {
    const constants = group.filter(each => mayLose(this.#textOf(each) ?? ''))
    const to = constants.length === 0 ? undefined : await this.#commonType(group, scope)
    if (to === undefined) return
    const textsOf = (some: readonly Expression[]): string[] => some.map(each => this.#textOf(each)!)
    for (const loss of comparisonLosses(to, 'warn'))
      await this.#warnOf(
        loss,
        textsOf(constants.filter(each => !(loss.roundsDown && mayRoundDown(each, site)))),
        to,
      )
    for (const loss of comparisonLosses(to, 'avoid')) {
      // Another type for the constant would change that of a result, as in coalesce().
      if (loss !== LOSSES.offsetOfInstant && !isComparison(site)) {
        await this.#warnOf(loss, textsOf(constants), to)
        continue
      }
      const exact = await this.#exactValues(await this.#suffering(loss, textsOf(constants), to), to)
      for (const each of constants) {
        const value = exact.get(this.#textOf(each)!)
        if (value !== undefined) this.#replacements.set(each, value)
      }
    }
  }

  /** A constant may also arrive as a column, as from the source of a MERGE. */
  async #convertColumns(group: readonly Expression[]): Promise<void> {
    const { binder } = this.#query
    const values = group.filter(each => this.#textOf(each) === undefined)
    if (values.length < 2) return
    const types = values.map(each => this.#tracedType(each))
    const sql = types.map(type => type && this.#exactCast(type)).find(Boolean)
    if (sql === undefined || !types.some(type => type?.kind === 'text')) return
    const cast = await binder.expression(sql)
    for (const text of values.filter((_, at) => types[at]?.kind === 'text')) {
      const operand = { ...text, alias: '' }
      this.#replacements.set(
        text,
        copied(cast, node =>
          isExpression(node) && node.class === 'COLUMN_REF' ? copied(operand) : undefined,
        ),
      )
    }
  }

  /** SQL that converts the text `x` as a write does, so that a key matches its stored value. Undefined if DuckDB's cast will do. */
  #exactCast(to: DataType): string | undefined {
    if (LOSSES.offsetOfInstant.applies(VARCHAR, to))
      return this.#query.spec.isZoned ? undefined : atUtc('x::TIMESTAMPTZ')
    if (!LOSSES.jsonSyntax.applies(VARCHAR, to) || !containsKind(to, 'text') || containsKind(to, 'enum'))
      return undefined
    const isJson = LOSSES.jsonSyntax.occurs(conversionOf('x', VARCHAR, to))
    return `CASE WHEN ${isJson} THEN coalesce(TRY_CAST(x::JSON AS ${sqlName(to)}), x::${sqlName(to)}) ELSE x::${sqlName(to)} END`
  }

  async #exactValues(texts: readonly string[], to: DataType): Promise<Map<string, Expression>> {
    const { binder } = this.#query
    const values = new Map<string, Expression>()
    if (texts.length === 0) return values
    if (isInstant(to)) {
      const rows = await binder.database.rows<[string, string]>(
        `SELECT v, v::TIMESTAMPTZ::VARCHAR ${fromTexts(texts)}`,
      )
      return new Map(rows.map(([text, inUtc]) => [text, constant(inUtc)]))
    }
    const type = sqlName(numberTypeFor(texts, to))
    for (const text of texts) values.set(text, await binder.expression(`${literal(text)}::${type}`))
    return values
  }

  async #warnOf(loss: Loss, texts: readonly string[], to: DataType): Promise<void> {
    const [text] = await this.#suffering(loss, texts, to)
    if (text !== undefined)
      warnOfLoss(
        this.#query,
        `${literal(text)} is converted to ${sqlName(to)} like the value beside it, and ${loss.reasons?.comparison}`,
      )
  }

  /** The texts that have a loss. Those that are not valid are left to DuckDB's error. */
  async #suffering(loss: Loss, texts: readonly string[], to: DataType): Promise<string[]> {
    const candidates = texts.filter(text => loss.pattern?.test(text))
    if (candidates.length === 0) return []
    const conversion = conversionOf('v', VARCHAR, to)
    const condition = `${conversion.result} IS NOT NULL AND (${loss.occurs(conversion)})`
    const rows = await this.#query.binder.database.rows<[string]>(
      `SELECT v ${fromTexts(candidates)} WHERE ${condition}`,
    )
    return rows.flat()
  }

  /** The type that DuckDB gives the constant texts of a group, if that can lose anything. */
  async #commonType(group: readonly Expression[], scope: Query): Promise<DataType | undefined> {
    const types: DataType[] = []
    for (const value of group.filter(each => this.#textOf(each) === undefined)) {
      const type = this.#tracedType(value) ?? (await this.#probedType(value, scope))
      if (type === undefined) return undefined
      types.push(type.kind === 'list' ? type.item : type)
    }
    const kind = PRECEDENCE.find(each => types.some(type => type.kind === each))
    const candidates = types.filter(type => type.kind === kind).sort((a, b) => scaleOf(b) - scaleOf(a))
    const instant = candidates.find(isInstant)
    return instant !== undefined && this.#query.spec.isZoned ? TIMESTAMPTZ : (instant ?? candidates[0])
  }

  /** The type of a value that is passed on from sources of one type. */
  #tracedType(value: Expression): DataType | undefined {
    const flows = this.#lineage.ofExpression(value)
    const type = flows[0]?.type
    const isCertain = flows.every(
      flow => flow.how === 'passed' && flow.to.length === 0 && signature(flow.type) === signature(type),
    )
    return isCertain ? type : undefined
  }

  async #probedType(value: Expression, scope: Query): Promise<DataType | undefined> {
    const { tree, binder } = this.#query
    const known = getOrInsert(this.#probed, scope, () => new Map())
    const type = await getOrInsert(known, signature(value), () => typeIn(tree, value, binder))
    return type && this.#withMeaning(type, value)
  }

  #withMeaning(type: DataType, value: Expression): DataType {
    return this.#query.spec.isZoned ? type : marked(type, this.#lineage.ofExpression(value), undefined)
  }

  get #lineage(): QueryLineage {
    return (this.#resolved ??= this.#query.lineage())
  }

  #textOf(operand: Expression): string | undefined {
    const value = constantValue(operand) ?? this.#query.spec.parameters.get(parameterOf(operand))
    return typeof value === 'string' ? value : undefined
  }
}

function comparisonLosses(to: DataType, response: 'warn' | 'avoid'): Loss[] {
  return lossesOf({ from: VARCHAR, to }, 'comparison', response)
}

function mayLose(text: string): boolean {
  return PATTERNS.some(pattern => pattern.test(text))
}

/** The groups of operands that get one type without a written cast. */
function operandsOf(site: Expression): Expression[][] {
  if (site.class === 'BETWEEN') return [[site.input, site.lower, site.upper]]
  return site.class === 'CAST' || calledName(site) === 'date' ? [] : groupsIn(site)
}

function isComparison(site: Expression): boolean {
  return /^COMPARE_|^nullif$/.test(operationName(site))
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
