import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { caseWhen, constant, constantValue, fieldsOf, itemName, parameterOf } from '../nodes.ts'
import { constantText } from '../constant-text.ts'
import { OPPOSITES } from '../normalized.ts'
import { isSign, isWord } from '../text/tokens.ts'
import type { ComparisonType, Expression, ExpressionOf, FunctionCall, WindowCall } from '../tree.ts'
import { quotedIfNeeded } from './keywords.ts'
import { clauseText, listText, orderText, queryText, type ExpressionPrinter } from './query-text.ts'
import { typeText } from './type-text.ts'
import type { WrittenText } from './written-text.ts'
import { writtenType } from './written-type.ts'

/**
 * Prints the name of a select item that has no alias: `count(*)` is named `count_star()`, and `[1]` is `main.list_value(1)`.
 * Stored tables and views have such names, so they must stay as DuckDB 1.5 printed them, with all its oddities. Today's parser
 * gives other trees, so where a tree does not tell what was written, the printer looks at the query's tokens.
 * In the examples, `→` leads from an item to its name.
 */

/**
 * The stage of a query that a name shows. The stages spell some types and constants differently:
 *
 *   written    the user's text, parsed         1000.0                      CAST(n AS DECIMAL)
 *   printed    the planner's tree              CAST('1000.0' AS DOUBLE)    CAST(n AS DECIMAL(18,3))
 *   reparsed   that tree, printed and parsed   CAST('1000.0' AS "DOUBLE")  CAST(n AS DECIMAL(18, 3))
 */
export type Spelling = 'written' | 'printed' | 'reparsed'

const COMPARISONS: Record<ComparisonType, string> = {
  COMPARE_EQUAL: '=',
  COMPARE_NOTEQUAL: '!=',
  COMPARE_LESSTHAN: '<',
  COMPARE_LESSTHANOREQUALTO: '<=',
  COMPARE_GREATERTHAN: '>',
  COMPARE_GREATERTHANOREQUALTO: '>=',
  COMPARE_DISTINCT_FROM: 'IS DISTINCT FROM',
  COMPARE_NOT_DISTINCT_FROM: 'IS NOT DISTINCT FROM',
}

/** Words that look like functions, but belong to the grammar. */
const SPECIAL_FORMS = ['trim', 'substring', 'position', 'overlay', 'extract', 'row']
/** The functions for other syntax, such as `[1]`, `{a: 1}`, `(a, b)`, AT TIME ZONE and list comprehensions. */
const SYNTAX_FUNCTIONS =
  /^(?:list_(?:value|apply|filter)|struct_(?:pack|extract)|map|row|timezone|i?like_escape)$/
/** The units of EXTRACT that are keywords, and so are normalized. */
const UNITS = /^(year|quarter|month|week|day|hour|minute|(?:milli|micro)?second|decade|century|millennium)s?$/

/**
 * Whether the parser has made the call from special syntax: `[1]` and `trim(s)`, but not `list_value(1)` or `lower(s)`.
 * The names of such calls have the schema `main`.
 */
export function isSpecialSyntax(call: FunctionCall, written: WrittenText): boolean {
  if (call.schema !== '' || isSign(written.tokenOf(call, -1), '.')) return false
  const name = call.function_name
  const token = written.tokenOf(call)
  // A call without a token is one that the parser has added. Of those, only a list comprehension's have the schema.
  if (token === undefined && (name === 'row' || name === 'list_value' || call.children[0]?.class === 'STAR'))
    return false
  const looksLikeCall = isSign(written.tokenOf(call, 1), '(')
  if (!looksLikeCall) return SYNTAX_FUNCTIONS.test(name)
  if (isWord(token, ...SPECIAL_FORMS)) return name === 'timezone' || !call.is_operator
  // Unless the token is the function's name, the parenthesis belongs to an operand, as in `[(1)]`.
  return SYNTAX_FUNCTIONS.test(name) && folded(token!.value) !== name
}

/** A window function's name as written. The parser turns `first` and `last` into `first_value` and `last_value`. */
export function windowName(call: WindowCall, written: WrittenText): string {
  const word = folded(written.tokenOf(call)?.value ?? '')
  return word === 'first' || word === 'last' ? word : call.function_name
}

/** Prints the expressions of one query in one spelling. */
export class ItemPrinter implements ExpressionPrinter {
  readonly #written: WrittenText
  readonly #spelling: Spelling

  constructor(written: WrittenText, spelling: Spelling) {
    this.#written = written
    this.#spelling = spelling
  }

  get isAsWritten(): boolean {
    return this.#spelling === 'written'
  }

  text(node: Expression): string {
    switch (node.class) {
      case 'BETWEEN':
        return `(${this.text(node.input)} BETWEEN ${this.text(node.lower)} AND ${this.text(node.upper)})`
      case 'CASE': {
        const checks = node.case_checks.map(
          ({ when_expr: when, then_expr: then }) => ` WHEN (${this.text(when)}) THEN (${this.text(then)})`,
        )
        return `CASE ${checks.join('')} ELSE ${this.text(node.else_expr)} END`
      }
      case 'CAST':
        return `${node.try_cast ? 'TRY_' : ''}CAST(${this.text(node.child)} AS ${this.#type(node)})`
      case 'COLLATE':
        return `${this.text(node.child)} COLLATE ${quotedIfNeeded(node.collation)}`
      case 'COLUMN_REF':
        return node.column_names.map(quotedIfNeeded).join('.')
      case 'COMPARISON':
        return `(${this.text(node.left)} ${COMPARISONS[node.type]} ${this.text(node.right)})`
      case 'CONJUNCTION':
        return `(${node.children.map(each => this.text(each)).join(node.type === 'CONJUNCTION_OR' ? ' OR ' : ' AND ')})`
      case 'CONSTANT':
        return this.#constant(node)
      case 'DEFAULT':
        return 'DEFAULT'
      case 'FUNCTION':
        return this.#function(node)
      case 'LAMBDA':
        return node.syntax_type === 'LAMBDA_KEYWORD' && this.isAsWritten
          ? `(lambda ${listText(fieldsOf(node.lhs), this)}: ${this.text(node.expr)})`
          : `(${this.text(node.lhs)} -> ${this.text(node.expr)})`
      case 'OPERATOR':
        return this.#operator(node)
      case 'PARAMETER':
        return `$${node.identifier}`
      case 'POSITIONAL_REFERENCE':
        return `#${node.index}`
      case 'STAR':
        return this.#star(node)
      case 'SUBQUERY': {
        const query = `(${queryText(node.subquery.node, this)})`
        if (node.comparison_type === 'INVALID')
          return node.subquery_type === 'EXISTS' ? `EXISTS${query}` : query
        return `(${this.text(node.child!)} ${COMPARISONS[node.comparison_type]} ANY${query})`
      }
      case 'WINDOW':
        return this.#window(node)
    }
  }

  #constant(node: ExpressionOf<'CONSTANT'>): string {
    const { type, value } = node.value
    if (typeof value === 'boolean') {
      // true → CAST('t' AS BOOLEAN). Only the constant that the parser adds for a test such as IS TRUE may stay a word.
      return this.#isAdded(node) && this.isAsWritten
        ? String(value)
        : `CAST('${value ? 't' : 'f'}' AS BOOLEAN)`
    }
    if (type.id !== 'DOUBLE' || this.isAsWritten) return constantText(node.value)
    return `CAST('${JSON.stringify(value)}' AS ${typeText(type, this.#spelling === 'reparsed')})`
  }

  #type(cast: ExpressionOf<'CAST'>): string {
    const at = this.#written.indexOf(cast)
    if (this.isAsWritten && at !== undefined) return writtenType(cast, this.#written.tokens, at)
    return typeText(cast.cast_type, this.#spelling === 'reparsed')
  }

  /** Whether the parser has added the node, which then has no token. */
  #isAdded(node: Expression): boolean {
    return this.#written.indexOf(node) === undefined
  }

  #operator({ type, children }: ExpressionOf<'OPERATOR'>): string {
    if (type === 'OPERATOR_NOT') {
      const negated = this.#negated(children[0]!)
      return negated ? this.text(negated) : `(NOT ${this.text(children[0]!)})`
    }
    const texts = children.map(each => (isOmittedBound(each) ? '' : this.text(each)))
    const [first, ...rest] = texts
    switch (type) {
      case 'OPERATOR_IS_NULL':
        return `(${first} IS NULL)`
      case 'OPERATOR_IS_NOT_NULL':
        return `(${first} IS NOT NULL)`
      case 'COMPARE_IN':
      case 'COMPARE_NOT_IN':
        return `(${first} ${type === 'COMPARE_IN' ? 'IN' : 'NOT IN'} (${rest.join(', ')}))`
      case 'ARRAY_EXTRACT':
      case 'ARRAY_SLICE': {
        // Before a step, an omitted end is a dash: l[1:-:2].
        const hasStep = rest.length > 2
        const bounds = hasStep && rest[1] === '' ? rest.with(1, '-') : rest
        return `${first}[${bounds.join(':')}]`
      }
      case 'ARRAY_CONSTRUCTOR':
        return `(ARRAY[${texts.join(', ')}])`
      case 'STRUCT_EXTRACT':
        return `(${first}).${quotedIfNeeded(String(constantValue(children[1])))}`
      case 'GROUPING_FUNCTION':
        return `GROUPING(${texts.join(', ')})`
      case 'OPERATOR_COALESCE':
      case 'OPERATOR_TRY':
      case 'OPERATOR_UNPACK':
        return `${type.slice('OPERATOR_'.length)}(${texts.join(', ')})`
    }
  }

  /** Moves a NOT into its condition: `NOT a < b` → `(a >= b)`. Undefined if the name keeps the NOT. */
  #negated(condition: Expression): Expression | undefined {
    const operand = (condition.type === 'OPERATOR_NOT' && this.#negated(condition.children[0]!)) || condition
    if (operand.class === 'COMPARISON') return { ...operand, type: OPPOSITES[operand.type] }
    if (operand.type === 'COMPARE_IN') return { ...operand, type: 'COMPARE_NOT_IN' }
    if (operand.class !== 'FUNCTION' || !operand.is_operator || operand.children.length !== 3)
      return undefined
    // a NOT LIKE b ESCAPE c → main.not_like_escape(a, b, c)
    const isNotLike = operand.schema === '' && isWord(this.#written.tokenOf(operand, -1), 'not')
    return isNotLike
      ? { ...operand, schema: 'main', function_name: `not_${operand.function_name}` }
      : undefined
  }

  #function(call: FunctionCall): string {
    return this.#asOperator(call) ?? this.#asEquivalent(call) ?? this.#asCall(call)
  }

  #asOperator(call: FunctionCall): string | undefined {
    const { function_name: name, children } = call
    const [first, second] = children
    if (call.is_operator && children.length === 1) return `${name}(${this.text(first!)})`
    if (call.is_operator && children.length === 2)
      return `(${this.text(first!)} ${name} ${this.text(second!)})`
    if (name === 'factorial' && isSign(this.#written.tokenOf(call), '!')) return `((${this.text(first!)})!)`
    return undefined
  }

  /** Some calls are named after another expression with the same value. */
  #asEquivalent(call: FunctionCall): string | undefined {
    const { function_name: name, children, order_bys: order } = call
    const [first, second, third] = children
    if (name === 'if' && children.length === 3) return this.text(caseWhen(first!, second!, third!))
    if (name === 'count' && first?.class === 'STAR' && !first.columns)
      return this.text({ ...call, function_name: 'count_star', children: [] })
    // The planner's tree has this call in place of a parameter.
    if (name === 'getvariable' && !this.isAsWritten) return `$${parameterOf(call)}`
    // list(a ORDER BY a DESC NULLS LAST) → list_sort(list(a), 'DESCENDING', 'NULLS LAST')
    const key = name === 'list' && order.orders.length === 1 ? order.orders[0] : undefined
    if (key && folded(this.text(key.expression)) === folded(listText(children, this))) {
      const unsorted = this.text({ ...call, order_bys: { ...order, orders: [] } })
      return `list_sort(${unsorted}, ${literal(key.type)}, ${literal(key.null_order)})`
    }
    return undefined
  }

  #asCall(call: FunctionCall): string {
    const { function_name: name, children, order_bys: order } = call
    const isWithinGroup = order.orders.length > 0 && children.length === 0
    const schema = isSpecialSyntax(call, this.#written) ? 'main' : call.schema
    return [
      [call.catalog, schema, name].filter(Boolean).map(quotedIfNeeded).join('.'),
      `(${call.distinct ? 'DISTINCT ' : ''}${this.#arguments(call).join(', ')}`,
      isWithinGroup ? ') WITHIN GROUP (' : '',
      `${orderText(order.orders, this)})`,
      call.filter ? ` FILTER (WHERE ${this.text(call.filter)})` : '',
      call.export_state ? ' EXPORT_STATE' : '',
    ].join('')
  }

  #arguments(call: FunctionCall): string[] {
    const { function_name: name, children } = call
    // EXTRACT(years FROM d) → main.date_part('year', d)
    if (name === 'date_part' && isWord(this.#written.tokenOf(call), 'extract')) {
      const isQuoted = this.#written.tokenOf(call, 2)?.kind !== 'word'
      const unit = isQuoted ? undefined : UNITS.exec(folded(String(constantValue(children[0]))))?.[1]
      return [this.text(unit ? constant(unit) : children[0]!), this.text(children[1]!)]
    }
    // SUBSTRING(s FOR n) → main."substring"(s, 1, CAST(n AS INTEGER))
    if (name === 'substring' && children.length === 3 && isWord(this.#written.tokenOf(call), name)) {
      const [text, start, length] = children.map(each => this.text(each))
      if (start === '1' && this.#isAdded(children[1]!)) return [text!, start, `CAST(${length} AS INTEGER)`]
      return [text!, start!, length!]
    }
    // MAP {1: 2} → main."map"(main.list_value(1), main.list_value(2))
    if (name === 'map' && isSpecialSyntax(call, this.#written))
      return children.map(each => `main.${this.text(each)}`)
    return children.map(each => {
      // Once it has been printed and parsed, struct_pack(a) is struct_pack(a := a).
      const label = name === 'struct_pack' && this.#spelling === 'reparsed' ? itemName(each) : each.alias
      return (label && `${quotedIfNeeded(label)} := `) + this.text(each)
    })
  }

  #window(call: WindowCall): string {
    const name = windowName(call, this.#written)
    const operands = [...call.children, call.offset_expr, call.default_expr].filter(each => each !== null)
    const over = [
      call.partitions.length === 0 ? '' : ` PARTITION BY ${listText(call.partitions, this)}`,
      orderText(call.orders, this),
      this.#frame(call),
    ]
    return [
      `${call.schema && `${call.schema}.`}${name}(${call.distinct ? 'DISTINCT ' : ''}${listText(operands, this)}`,
      `${orderText(call.arg_orders, this)}${call.ignore_nulls ? ' IGNORE NULLS' : ''})`,
      call.filter_expr ? ` FILTER (WHERE ${this.text(call.filter_expr)})` : '',
      ` OVER (${over.join('').trimStart()})`,
    ].join('')
  }

  #frame({ start, end, start_expr: from, end_expr: to, exclude_clause: excluded }: WindowCall): string {
    // The default frame is left out.
    if (start === 'UNBOUNDED_PRECEDING' && end === 'CURRENT_ROW_RANGE' && excluded === 'NO_OTHER') return ''
    // A bound's kind is two words and a unit, as in EXPR_PRECEDING_ROWS or CURRENT_ROW_RANGE. UNBOUNDED_FOLLOWING has no unit.
    const unit = end.split('_')[2] ?? start.split('_')[2] ?? 'ROWS'
    const bound = (kind: string, offset: Expression | null): string => {
      // The offset takes the place of the word EXPR.
      const [firstWord, secondWord] = kind.split('_')
      return `${clauseText('', offset, this) || firstWord} ${secondWord}`
    }
    const exclusion = excluded === 'NO_OTHER' ? '' : ` EXCLUDE ${excluded.replace('_', ' ')}`
    return ` ${unit} BETWEEN ${bound(start, from)} AND ${bound(end, to)}${exclusion}`
  }

  #star(star: ExpressionOf<'STAR'>): string {
    if (star.expr) return `COLUMNS(${this.text(star.expr)})`
    const list = (keyword: string, items: string[]): string =>
      items.length === 0 ? '' : ` ${keyword} (${items.join(', ')})`
    const path = ({ table, column }: { table: string; column: string }): string =>
      [table, column].filter(Boolean).map(quotedIfNeeded).join('.')
    const replaced = star.replace_list.map(
      ({ key, value }) => `${this.text(value)} AS ${quotedIfNeeded(key)}`,
    )
    const renamed = star.rename_list.map(({ key, value }) => `${path(key)} AS ${quotedIfNeeded(value)}`)
    const text = [
      star.relation_name
        ? `${this.isAsWritten ? star.relation_name : identifier(star.relation_name)}.*`
        : '*',
      list('EXCLUDE', [...star.exclude_list.map(quotedIfNeeded), ...star.qualified_exclude_list.map(path)]),
      list('REPLACE', replaced),
      list('RENAME', renamed),
    ].join('')
    return star.columns ? `COLUMNS(${text})` : text
  }
}

/** The parser has an empty list for a bound that a slice leaves out. */
function isOmittedBound(bound: Expression): boolean {
  return bound.class === 'CONSTANT' && bound.value.type.id === 'LIST'
}
