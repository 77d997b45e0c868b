import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { caseWhen, constant, constantValue, fieldsOf, itemName, parameterOf } from '../nodes.ts'
import { constantText } from '../constant-text.ts'
import { OPPOSITES } from '../normalized.ts'
import { argumentsAt, isSign, isWord } from '../text/tokens.ts'
import type { ComparisonType, Expression, ExpressionOf, FunctionCall, WindowCall } from '../tree.ts'
import { quotedIfNeeded } from './keywords.ts'
import { clauseText, listText, orderText, queryText, type ExpressionPrinter } from './query-text.ts'
import { innermostTypeId, typeText } from './type-text.ts'
import type { WrittenText } from './written-text.ts'

/**
 * Shoal 0.8 took a name from one of three stages of a query, which spell some types and constants differently:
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

/** The types that may be written with parameters, by their ids. */
const WITH_PARAMETERS = new Map([
  ...['DECIMAL', 'VARCHAR', 'BIT'].map(id => [id, id] as const),
  ...['', '_S', '_MS', '_NS'].map(unit => [`TIMESTAMP${unit}`, 'TIMESTAMP'] as const),
])

/** Whether special syntax has made a call. DuckDB 1.5 put such calls in the schema `main`. */
export function isSpecialSyntax(call: FunctionCall, written: WrittenText): boolean {
  if (call.schema !== '' || isSign(written.tokenOf(call, -1), '.')) return false
  const token = written.tokenOf(call)
  // Of the calls that the parser makes up, only those of a list comprehension were in that schema.
  if (token === undefined && (call.function_name === 'row' || call.function_name === 'list_value'))
    return false
  if (call.children[0]?.class === 'STAR' && token === undefined) return false
  if (!isSign(written.tokenOf(call, 1), '(')) return SYNTAX_FUNCTIONS.test(call.function_name)
  if (isWord(token, ...SPECIAL_FORMS)) return call.function_name === 'timezone' || !call.is_operator
  return SYNTAX_FUNCTIONS.test(call.function_name) && folded(token!.value) !== call.function_name
}

/** The parser turns `first` and `last` into `first_value` and `last_value`. */
export function windowName(call: WindowCall, written: WrittenText): string {
  const word = folded(written.tokenOf(call)?.value ?? '')
  return word === 'first' || word === 'last' ? word : call.function_name
}

/** Prints an expression as DuckDB 1.5 did, from the tree of a later parser. */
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
      const isOfTest = this.#written.indexOf(node) === undefined
      return isOfTest && this.isAsWritten ? String(value) : `CAST('${value ? 't' : 'f'}' AS BOOLEAN)`
    }
    if (type.id !== 'DOUBLE' || this.isAsWritten) return constantText(node.value)
    return `CAST('${JSON.stringify(value)}' AS ${typeText(type, this.#spelling === 'reparsed')})`
  }

  #type(cast: ExpressionOf<'CAST'>): string {
    const at = this.#written.indexOf(cast)
    if (!this.isAsWritten || at === undefined) return typeText(cast.cast_type, this.#spelling === 'reparsed')
    // The tree has filled in or dropped the parameters of these types.
    const text = typeText(cast.cast_type, true)
    const name = WITH_PARAMETERS.get(innermostTypeId(cast.cast_type))
    if (name === undefined) return text
    const { tokens } = this.#written
    const isCall = isWord(tokens[at], 'cast', 'try_cast')
    const { close } = isCall ? argumentsAt(tokens, at + 1) : { close: at }
    let start = isCall ? tokens.slice(0, close).findLastIndex(each => isWord(each, 'as')) + 1 : at
    while (isSign(tokens[start], ':')) start++
    const given = isSign(tokens[start + 1], '(') ? argumentsAt(tokens, start + 1).items.flat() : []
    const implied =
      isWord(tokens[start], 'char', 'character', 'bit') && !isWord(tokens[start + 1], 'varying') ? '1' : ''
    const parameters = given.map(({ value }) => value).join(', ') || implied
    if (parameters === '' && name === 'TIMESTAMP') return text
    return text.replace(/^[^[]*/, parameters === '' ? name : `${name}(${parameters})`)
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
      case 'ARRAY_SLICE':
        return `${first}[${rest.map((each, at) => each || (at === 1 && rest.length > 2 ? '-' : '')).join(':')}]`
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

  /** What DuckDB 1.5's parser made of a NOT, unless it kept it. */
  #negated(condition: Expression): Expression | undefined {
    const operand = (condition.type === 'OPERATOR_NOT' && this.#negated(condition.children[0]!)) || condition
    if (operand.class === 'COMPARISON') return { ...operand, type: OPPOSITES[operand.type] }
    if (operand.type === 'COMPARE_IN') return { ...operand, type: 'COMPARE_NOT_IN' }
    if (operand.class !== 'FUNCTION' || !operand.is_operator || operand.children.length !== 3)
      return undefined
    const isNotLike = operand.schema === '' && isWord(this.#written.tokenOf(operand, -1), 'not')
    return isNotLike
      ? { ...operand, schema: 'main', function_name: `not_${operand.function_name}` }
      : undefined
  }

  #function(call: FunctionCall): string {
    const { function_name: name, children, order_bys: order } = call
    const [first, second, third] = children
    const token = this.#written.tokenOf(call)
    if (call.is_operator && children.length === 1) return `${name}(${this.text(first!)})`
    if (call.is_operator && children.length === 2)
      return `(${this.text(first!)} ${name} ${this.text(second!)})`
    if (name === 'factorial' && isSign(token, '!')) return `((${this.text(first!)})!)`
    if (name === 'if' && children.length === 3) return this.text(caseWhen(first!, second!, third!))
    if (name === 'count' && first?.class === 'STAR' && !first.columns)
      return this.text({ ...call, function_name: 'count_star', children: [] })
    if (name === 'getvariable' && !this.isAsWritten) return `$${parameterOf(call)}`
    // list(a ORDER BY a) was named as a list_sort of list(a).
    const [key, otherKey] = order.orders
    if (
      name === 'list' &&
      key &&
      !otherKey &&
      folded(this.text(key.expression)) === folded(listText(children, this))
    ) {
      const unsorted = this.text({ ...call, order_bys: { ...order, orders: [] } })
      return `list_sort(${unsorted}, ${literal(key.type)}, ${literal(key.null_order)})`
    }
    const schema = isSpecialSyntax(call, this.#written) ? 'main' : call.schema
    return [
      [call.catalog, schema, name].filter(Boolean).map(quotedIfNeeded).join('.'),
      `(${call.distinct ? 'DISTINCT ' : ''}${this.#arguments(call).join(', ')}`,
      key && children.length === 0 ? ') WITHIN GROUP (' : '',
      `${orderText(order.orders, this)})`,
      call.filter ? ` FILTER (WHERE ${this.text(call.filter)})` : '',
      call.export_state ? ' EXPORT_STATE' : '',
    ].join('')
  }

  #arguments(call: FunctionCall): string[] {
    const { function_name: name, children } = call
    const isMadeUp = (each: Expression): boolean => this.#written.indexOf(each) === undefined
    // EXTRACT(years FROM d) has the arguments 'year' and d.
    if (name === 'date_part' && isWord(this.#written.tokenOf(call), 'extract')) {
      const isQuoted = this.#written.tokenOf(call, 2)?.kind !== 'word'
      const [, unit] = (!isQuoted && UNITS.exec(folded(String(constantValue(children[0]))))) || []
      return [this.text(unit ? constant(unit) : children[0]!), this.text(children[1]!)]
    }
    // SUBSTRING(s FOR n) has the arguments s, 1 and CAST(n AS INTEGER).
    if (name === 'substring' && children.length === 3 && isWord(this.#written.tokenOf(call), name)) {
      const [text, start, length] = children.map(each => this.text(each))
      if (start === '1' && isMadeUp(children[1]!)) return [text!, start, `CAST(${length} AS INTEGER)`]
      return [text!, start!, length!]
    }
    if (name === 'map' && isSpecialSyntax(call, this.#written))
      return children.map(each => `main.${this.text(each)}`)
    return children.map(each => {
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
    if (start === 'UNBOUNDED_PRECEDING' && end === 'CURRENT_ROW_RANGE' && excluded === 'NO_OTHER') return ''
    // A bound is named like EXPR_PRECEDING_ROWS, or has no unit if it is unbounded.
    const unit = end.split('_')[2] ?? start.split('_')[2] ?? 'ROWS'
    const bound = (kind: string, offset: Expression | null): string => {
      const [first, second] = kind.split('_')
      return `${clauseText('', offset, this) || first} ${second}`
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
