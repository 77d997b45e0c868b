import type { DataType } from '../../../rows/types/data-type.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { isSign, tokensOf, type Token } from '../../parser/text/tokens.ts'
import type { CallNode, ExpressionNode } from '../compiler/expression-tree.ts'
import type { Select } from '../tree/query.ts'
import { castShape } from '../tree/shape.ts'
import { composite, NOTHING, sql, typeName, type ColumnReference } from '../tree/sql.ts'
import { callNode, nodeOf } from './nodes.ts'

/** The `sql` template. Its text is tokenized once, when it is built. */

/** Stands for an operand while the text is tokenized. */
const PLACEHOLDER = '@'
const RANDOM_FUNCTIONS = ['random', 'uuid', 'uuidv4', 'uuidv7', 'gen_random_uuid']
/** These words begin a literal, as in `date '2026-03-01'`. */
const LITERAL_TYPES = ['interval', 'date', 'time', 'timestamp', 'timestamptz']

interface ParsedTemplate {
  /** Text, and the indexes of operands. */
  parts: (string | number)[]
  /** All that may be names of columns, folded. */
  names: Set<string>
  /** Those of them that stand before a parenthesis. */
  calls: Set<string>
}

export function templateNode(
  type: DataType,
  texts: readonly string[],
  operands: readonly unknown[],
): CallNode {
  const nodes = operands.map(nodeOf)
  const { parts, names, calls } = parseTemplate(texts, nodes)
  const drawsRandom = RANDOM_FUNCTIONS.some(name => calls.has(name))
  const render: CallNode['render'] = (terms, { sides, over = NOTHING }) => {
    const filled = composite(parts.map(part => (typeof part === 'string' ? part : terms[part]!.sql)))
    const body = {
      ...filled,
      isRandom: filled.isRandom || drawsRandom,
      alsoReads: columnsNamed(names, sides),
    }
    // The line break ends a comment in the template.
    return { sql: sql`CAST((${body}\n${over}) AS ${typeName(type)})`, shape: castShape(type) }
  }
  return callNode('sql', nodes, render, {
    isTemplate: true,
    templateCalls: calls,
    isCondition: type.kind === 'boolean',
  })
}

function parseTemplate(texts: readonly string[], operands: readonly ExpressionNode[]): ParsedTemplate {
  const tokens = tokensOf(texts.join(PLACEHOLDER))
  for (const token of tokens) checkToken(token)
  const parts: ParsedTemplate['parts'] = [texts[0]!]
  let position = texts[0]!.length
  for (const [operand, after] of texts.slice(1).entries()) {
    const token = tokens.find(({ start, end }) => start <= position && position < end)
    if (token?.kind === 'text' || token?.kind === 'name') throw quotedOperand(token)
    const before = token && tokens[tokens.indexOf(token) - 1]
    const type = before?.kind === 'word' ? folded(before.value) : ''
    // Without a token, the operand is in a comment.
    if (token === undefined) parts.push(PLACEHOLDER, after)
    else if (type === 'interval' && operands[operand]!.kind === 'call') parts.push('(', operand, ')', after)
    else if (LITERAL_TYPES.includes(type)) throw operandOfLiteral(type)
    else parts.push(operand, after)
    position += PLACEHOLDER.length + after.length
  }
  const words = tokens.filter(({ kind }) => kind === 'word' || kind === 'name')
  const called = tokens.filter((_, at) => isSign(tokens[at + 1], '('))
  return { parts, names: foldedValues(words), calls: foldedValues(called) }
}

function foldedValues(tokens: readonly Token[]): Set<string> {
  return new Set(tokens.map(({ value }) => folded(value)))
}

/** Refuses what would reach into the rest of the query. */
function checkToken({ kind, value }: Token): void {
  if (kind === 'parameter')
    throw sqlInvalid(`an sql template cannot have the parameter ${value}: write \${value}`)
  // A single quotation mark is a sign whose value is empty.
  if (kind === 'sign' && (value === '' || value === '/*'))
    throw sqlInvalid('an sql template has a quotation or a comment without its end')
}

function quotedOperand({ kind }: Token): Error {
  const advice =
    kind === 'text'
      ? "remove the quotes, and join texts as in '%' || ${word} || '%'"
      : 'write ${e[name]} for a column'
  return sqlInvalid(`an sql template cannot have \${…} inside quotes: ${advice}`)
}

function operandOfLiteral(type: string): Error {
  const advice = type === 'interval' ? 'to_minutes(${15}), to_days(${7}) or the like' : `\${value}::${type}`
  return sqlInvalid(
    `an sql template cannot have \${…} right after "${type}", which takes only a literal: write ${advice}`,
  )
}

/** `COLUMNS(…)` may select any column. */
function columnsNamed(names: ReadonlySet<string>, sides: readonly Select[]): ColumnReference[] {
  const all = sides.flatMap(({ columns }) => Array.from(columns.values(), item => item.sql))
  const references = all.filter(node => node.kind === 'column')
  return names.has('columns') ? references : references.filter(({ name }) => names.has(folded(name)))
}
